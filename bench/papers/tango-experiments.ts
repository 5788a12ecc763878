/** The experiments of Tango (SOSP 2013), as listed in docs/internals/papers.md. */

import { DEFAULT_TIMES } from '../../runtime/log/client-options.ts';
import { streamHeaderWords } from '../../shared-memory/entry-layout.ts';
import { allocateSequencer } from '../../shared-memory/sequencer-memory.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';
import {
  appendRate,
  IN_FLIGHT as REQUESTS_IN_FLIGHT,
  scanLatency,
  sealLatency,
  tailLatency,
  tokenRate,
} from './model/log-loads.ts';
import { TANGO } from './model/parameters.ts';
import {
  catchUpLatency,
  latencyOfSecondView,
  rateOfOneView,
  readRateOfRegister,
  readRateOfSecondView,
} from './model/register-loads.ts';
import {
  commonMap,
  crossMapWrites,
  lockingRates,
  moves,
  ownMaps,
  replicatedMap,
  IN_FLIGHT as TRANSACTIONS_IN_FLIGHT,
  type TransactionLoad,
  transactionRates,
} from './model/transaction-loads.ts';
import type { Constant, ModelSeries, PaperExperiment } from './paper-experiment.ts';

/** The number of backpointers per stream, called K in the paper. */
const BACKPOINTERS = 4;
/** The paper states the size of the sequencer's state for a million streams. */
const STREAMS = 1 << 20;
const WINDOWS = [8, 16, 32, 64, 128, 256];
const SHARE_PERCENTS = [0, 1, 2, 4, 8, 16, 32, 64, 100];

const transactions = (knobs: Readonly<Record<string, KnobValue>>): Point => ({
  workload: 'transactions',
  knobs: { window: 64, ...knobs },
});

const SERVERS = 18;
const CLIENTS = 18;
/** The number of clients in T5 wherever the paper's curves for 2 to 8 clients coincide. */
const T5_CLIENTS = 4;

const IN_FLIGHT_NOTE = `Each client has ${TRANSACTIONS_IN_FLIGHT} transactions in flight, four per entry.`;

/** Throughput counts all transactions per second, and goodput only the transactions that commit. */
const throughputOf = (load: TransactionLoad): number => transactionRates(load, TANGO).completed;
const goodput = (load: TransactionLoad): number => transactionRates(load, TANGO).tookEffect;
const goodputPercent = (load: TransactionLoad): number => {
  const rates = transactionRates(load, TANGO);
  return (100 * rates.tookEffect) / rates.completed;
};

/** Returns a function from the number of readers to their total reads per second. */
const manyReaders = (units: number) => (readers: number) =>
  readRateOfRegister({ units, readers, readsPerS: 10_000, writesPerS: 10_000 }, TANGO);

const zipfByClients = [2, 3, 8].map((clients) => ({
  series: `zipf, ${clients} nodes`,
  xs: [100_000, 1_000_000],
  at: (keys: number) => goodput(replicatedMap(clients, keys, 'zipf')),
}));

const colocated: ModelSeries = {
  series: '18 servers, clients on the same machines',
  xs: [2, 9, 18],
  axes: { x: 'clients', y: 'rate_per_s' },
  at: (clients) => throughputOf({ ...ownMaps(clients, SERVERS), isColocated: true }),
};

/** A checkpoint entry holds this many keys, at 64 bytes per key and value. */
const KEYS_PER_ENTRY = 64;

/** Returns the time for a new client to read and apply a checkpoint, in microseconds. */
const fromCheckpoint = (keys: number): number =>
  scanLatency({ units: SERVERS, clients: 1 }, Math.ceil(keys / KEYS_PER_ENTRY), TANGO) +
  keys * TANGO.operationUs;

export const tangoExperiments: readonly PaperExperiment[] = [
  {
    name: 'T1',
    title: 'Sequencer throughput by number of clients',
    paper: '1 to 38 client machines request tokens, one token per request.',
    here: 'One thread requests tokens, by message and through shared memory.',
    experiments: ['token-throughput'],
    compared: [{ names: ['tokens'], x: 'clients', y: 'rate_per_s' }],
    model: {
      parameters: TANGO,
      load: `Each client has ${REQUESTS_IN_FLIGHT} requests in flight, for one token each.`,
      series: [{ series: 'tokens', at: (clients) => tokenRate(clients, TANGO) }],
    },
  },
  {
    name: 'T2',
    title: 'A register with one view',
    paper: 'One client has 8 to 256 operations in flight, of which 0 to 100 % are writes.',
    here: 'One thread, whose reads are served from its own memory.',
    sweep: [0, 0.1, 0.5, 0.9, 1].flatMap((writeRatio) =>
      WINDOWS.map((window) => ({
        workload: 'objects',
        knobs: { object: 'register', writeRatio, window },
      })),
    ),
    model: {
      parameters: TANGO,
      load:
        'The window is the number of operations that the client has in flight. "writes only, knee" is ' +
        "the rate at which the paper's write-only curve levels off, and is modelled with a window of 128. " +
        'Latency is the window divided by the rate.',
      series: [
        ...Object.entries({ no: 0, '10 %': 0.1, '50 %': 0.5, '90 %': 0.9 }).map(
          ([share, writeRatio]) => ({
            series: `rate, ${share} writes`,
            at: (window: number) => rateOfOneView({ units: SERVERS, window, writeRatio }, TANGO),
          }),
        ),
        {
          series: 'writes only, knee',
          at: (writeRatio) => rateOfOneView({ units: SERVERS, window: 128, writeRatio }, TANGO),
        },
      ],
    },
  },
  {
    name: 'T3',
    title: 'A register with two views',
    paper: 'One client writes up to 40,000 times per second while another client reads.',
    here: "The same on two threads. A read is served from the thread's own memory.",
    experiments: ['register-views'],
    compared: [
      {
        names: ['read', 'write, meanwhile'],
        x: 'writes_per_s',
        y: 'rate_per_s',
        parameter: 'writesPerSecond',
      },
    ],
    model: {
      parameters: TANGO,
      load: 'One client writes at a fixed rate, and another client has 32 reads in flight.',
      series: [
        {
          series: 'reads and writes',
          at: (writesPerS) => writesPerS + readRateOfSecondView(SERVERS, writesPerS, TANGO),
        },
        {
          series: 'latency of reads',
          at: (writesPerS) => latencyOfSecondView(readRateOfSecondView(SERVERS, writesPerS, TANGO)),
        },
      ],
    },
  },
  {
    name: 'T4',
    title: 'A register with many views',
    paper: '1 to 18 clients each read 10,000 times per second, and one client writes at that rate.',
    here: 'The same with up to eight readers, which compete for the cores.',
    experiments: ['register-views'],
    compared: [
      { names: ['read by the clock'], x: 'readers', y: 'rate_per_s', parameter: 'readers' },
    ],
    model: {
      parameters: TANGO,
      load: 'Each reader and the single writer start 10,000 operations per second.',
      series: [
        { series: '18 servers', at: manyReaders(18) },
        { series: '2 servers', at: manyReaders(2) },
      ],
    },
  },
  {
    name: 'T5',
    title: 'Transactions on one fully replicated map',
    paper:
      '2 to 8 clients, 10 to 10 million keys. A transaction reads three keys and writes three others.',
    here: 'One and two threads, up to 100,000 keys.',
    sweep: ['uniform', 'zipf'].flatMap((distribution) =>
      [10, 100, 1_000, 10_000, 100_000].flatMap((keys) =>
        [1, 2].map((clients) => transactions({ clients, keys, distribution })),
      ),
    ),
    model: {
      parameters: TANGO,
      load:
        `${IN_FLIGHT_NOTE} Keys have a uniform or a Zipf distribution (exponent 0.99, as in YCSB). ` +
        'Throughput includes aborts and uses 100,000 uniform keys. ' +
        'The other series are goodput, which counts only commits, ' +
        `with ${T5_CLIENTS} clients unless stated otherwise.`,
      series: [
        {
          series: 'throughput',
          at: (clients) => throughputOf(replicatedMap(clients, 100_000, 'uniform')),
        },
        { series: 'uniform', at: (keys) => goodput(replicatedMap(T5_CLIENTS, keys, 'uniform')) },
        { series: 'zipf', at: (keys) => goodput(replicatedMap(T5_CLIENTS, keys, 'zipf')) },
        ...zipfByClients,
        {
          series: 'uniform, of throughput',
          at: (keys) => goodputPercent(replicatedMap(T5_CLIENTS, keys, 'uniform')),
        },
        {
          series: 'zipf, of throughput',
          at: (keys) => goodputPercent(replicatedMap(T5_CLIENTS, keys, 'zipf')),
        },
      ],
    },
  },
  {
    name: 'T6',
    title: 'Transactions on a map for each client',
    paper: '2 to 18 clients, on a log of 18 servers and on a log of 6 servers.',
    here: 'One and two threads.',
    sweep: [1, 2].map((clients) => transactions({ clients, keys: 100_000, objects: 'own' })),
    model: {
      parameters: TANGO,
      load:
        `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys. A client on the machine of a storage ` +
        "unit shares the unit's network link, but has its own processor.",
      series: [
        ...[18, 6].map((servers) => ({
          series: `${servers} servers`,
          at: (clients: number) => throughputOf(ownMaps(clients, servers)),
        })),
        colocated,
      ],
    },
  },
  {
    name: 'T7',
    title: "Transactions that change another client's map, compared with two-phase locking",
    paper:
      "18 clients have a map each. 0 to 100 % of the transactions also write another client's map.",
    here: 'Both protocols are only modelled, because threads share memory and need no remote locks.',
    model: {
      parameters: TANGO,
      load:
        `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys. Lock requests cost as much as other ` +
        'messages. While a client waits for a lock, it runs other transactions, except in the variant ' +
        '"one by one".',
      series: [
        { series: 'Tango', at: (percent) => throughputOf(crossMapWrites(percent)) },
        {
          series: 'two-phase locking',
          at: (percent) => lockingRates(crossMapWrites(percent), TANGO).completed,
        },
        {
          series: 'two-phase locking',
          variant: 'one by one',
          at: (percent) => lockingRates(crossMapWrites(percent), TANGO, true).completed,
        },
        { series: 'goodput of both', at: (percent) => goodputPercent(crossMapWrites(percent)) },
      ],
    },
  },
  {
    name: 'T8',
    title: 'Transactions that use a common map',
    paper:
      '4 clients have a map each and one common map, which 0 to 100 % of the transactions use.',
    here: 'Two threads.',
    sweep: SHARE_PERCENTS.map((sharePercent) =>
      transactions({ clients: 2, keys: 100_000, objects: 'own', sharePercent }),
    ),
    model: {
      parameters: TANGO,
      load: `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys.`,
      series: [
        { series: 'Tango', at: (percent) => throughputOf(commonMap(percent)) },
        { series: 'goodput', at: (percent) => goodputPercent(commonMap(percent)) },
      ],
    },
  },
  {
    name: 'T9',
    title: 'TangoZK: namespaces, and moves between them',
    paper:
      '18 clients have a namespace each. Some transactions move a tree node to another namespace.',
    here: 'One and two threads, compared with ZooKeeper if it is installed.',
    experiments: ['namespace'],
    compared: [
      { names: ['create', 'set', 'move'], x: 'clients', y: 'rate_per_s', parameter: 'threads' },
    ],
    model: {
      parameters: TANGO,
      load:
        `${IN_FLIGHT_NOTE} Within a namespace, the load is as in T6. A move reads and deletes a tree node, ` +
        "and creates it in another client's namespace.",
      series: [
        {
          series: 'namespaces by themselves',
          at: (clients) => throughputOf(ownMaps(clients, SERVERS)),
        },
        { series: 'moves between namespaces', at: (clients) => throughputOf(moves(clients)) },
      ],
    },
  },
  {
    name: 'T10',
    title: 'TangoBK: ledgers',
    paper: 'Writes of 4 KB to ledgers on a log of 18 servers.',
    here: 'One and two writers, compared with appending directly to the log.',
    experiments: ['ledgers'],
    compared: [{ names: ['append'], x: 'servers', y: 'rate_per_s' }],
    model: {
      parameters: TANGO,
      load: `${CLIENTS} clients have ${REQUESTS_IN_FLIGHT} writes in flight each, one per entry.`,
      series: [
        {
          series: 'ledger writes, more than',
          at: (units) => appendRate({ units, clients: CLIENTS }, TANGO),
        },
      ],
    },
  },
  {
    name: 'T11',
    title: 'A sequencer fails',
    paper: 'A new sequencer takes over within 10 ms.',
    here: 'The thread of the sequencer is killed every 100 ms.',
    sweep: [{ workload: 'failover', knobs: { kill: 'sequencer', clients: 2, killEveryMs: 100 } }],
    experiments: ['failover'],
    model: {
      parameters: TANGO,
      load:
        'All units are sealed at once, and their replies yield the tail. Then a new sequencer scans the ' +
        `log to rebuild the stream state, with ${REQUESTS_IN_FLIGHT} reads in flight. ` +
        'A failover takes the sum of both times.',
      series: [
        {
          series: 'units sealed',
          xs: [SERVERS],
          axes: { x: 'servers', y: 'latency_us' },
          at: (units) => sealLatency(units, TANGO),
        },
        {
          series: 'streams learnt from the log',
          xs: [100, 1000, 10_000],
          axes: { x: 'entries', y: 'latency_us' },
          at: (entries) => scanLatency({ units: SERVERS, clients: 1 }, entries, TANGO),
        },
      ],
    },
  },
  {
    name: 'T12',
    title: 'Sizes and limits',
    paper:
      'The size of the sequencer state and of an entry header, and the timeout for filling a hole.',
    here: 'The corresponding values of this implementation.',
    constants: sizes,
    model: {
      parameters: TANGO,
      load: 'On an idle log, a client asks the sequencer for the tail, or asks all units at once.',
      series: [
        {
          series: 'tail from the sequencer, less than',
          at: () => tailLatency({ units: SERVERS, clients: 1 }, TANGO),
        },
        // Asking all units for the tail costs the same messages as sealing them.
        { series: 'tail from the units, more than', at: () => sealLatency(SERVERS, TANGO) },
      ],
    },
  },
  {
    name: 'T13',
    title: 'An HDFS namenode over TangoZK and TangoBK',
    paper:
      'The namenode recovered after a reboot and failed over to a backup. The paper gives no numbers.',
    here:
      'No namenode runs. This measures the time to rebuild a sequencer, restore a map and reopen a ' +
      'store. T9 and T10 measure the objects that the namenode was built on.',
    experiments: ['recovery'],
    compared: [
      { names: ['sequencer'], x: 'entries', y: 'latency_us', parameter: 'entries' },
      {
        names: ['map from a checkpoint', 'store from disk'],
        x: 'keys',
        y: 'latency_us',
        parameter: 'keys',
      },
    ],
    model: {
      parameters: TANGO,
      load: `A new client plays 4 changes per entry, or reads ${KEYS_PER_ENTRY} checkpointed keys per entry.`,
      series: [
        {
          series: 'a new client has played the log',
          xs: [10, 100, 1000, 4000],
          axes: { x: 'entries', y: 'latency_us' },
          at: (entries) => catchUpLatency(SERVERS, entries, TANGO),
        },
        {
          series: 'a new client has read a checkpoint',
          xs: [1000, 10_000, 100_000, 1_000_000],
          axes: { x: 'keys', y: 'latency_us' },
          at: fromCheckpoint,
        },
      ],
    },
  },
  {
    name: 'T14',
    title: 'Claims of the abstract',
    paper:
      '180,000 reads/s during 10,000 writes/s, and 100,000 transactions/s if 16 % span two maps.',
    here: 'These points of T4 and T7 need 18 clients, so they are only modelled.',
    model: {
      parameters: TANGO,
      load: 'The loads of T4 and T7.',
      series: [
        { series: 'reads beside 10K writes/s', at: manyReaders(SERVERS) },
        {
          series: 'transactions, more than',
          at: (percent) => throughputOf(crossMapWrites(percent)),
        },
      ],
    },
  },
];

function sizes(): Constant[] {
  const sequencer = allocateSequencer({ backpointers: BACKPOINTERS, streamsMax: STREAMS });
  const header = streamHeaderWords(BACKPOINTERS) * WORD_BYTES;
  return [
    {
      what: 'sequencer state for a million streams',
      paper: '32 MB',
      here: `${Math.round(sequencer.byteLength / 1e6)} MB`,
    },
    { what: 'entry header, per stream', paper: '12 bytes', here: `${header} bytes` },
    {
      what: 'timeout before a hole is filled',
      paper: '100 ms',
      here: `${DEFAULT_TIMES.holeFillMs} ms`,
    },
  ];
}

/**
 * The modelled curves of the experiments in tango-experiments.ts. Series without `axes` are named as in
 * tango-values.ts.
 */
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
  moves,
  ownMaps,
  replicatedMap,
} from './model/transaction-loads.ts';
import {
  lockingRates,
  IN_FLIGHT as TRANSACTIONS_IN_FLIGHT,
  type TransactionLoad,
  transactionRates,
} from './model/transaction-rates.ts';
import type { Model, ModelSeries } from './paper-experiment.ts';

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

export const tokens: Model = {
  parameters: TANGO,
  load: `Each client has ${REQUESTS_IN_FLIGHT} requests in flight, for one token each.`,
  series: [{ series: 'tokens', at: (clients) => tokenRate(clients, TANGO) }],
};

export const oneView: Model = {
  parameters: TANGO,
  load:
    'The window is the number of operations that the client has in flight. "writes only, knee" is the rate ' +
    "at which the paper's write-only curve levels off, and is modelled with a window of 128. " +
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
};

export const twoViews: Model = {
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
};

/** Returns a function from the number of readers to their total reads per second. */
const manyReaders = (units: number) => (readers: number) =>
  readRateOfRegister({ units, readers, readsPerS: 10_000, writesPerS: 10_000 }, TANGO);

export const manyViews: Model = {
  parameters: TANGO,
  load: 'Each reader and the single writer start 10,000 operations per second.',
  series: [
    { series: '18 servers', at: manyReaders(18) },
    { series: '2 servers', at: manyReaders(2) },
  ],
};

const zipfByClients = [2, 3, 8].map((clients) => ({
  series: `zipf, ${clients} nodes`,
  xs: [100_000, 1_000_000],
  at: (keys: number) => goodput(replicatedMap(clients, keys, 'zipf')),
}));

export const replicated: Model = {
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
};

const colocated: ModelSeries = {
  series: '18 servers, clients on the same machines',
  xs: [2, 9, 18],
  axes: { x: 'clients', y: 'rate_per_s' },
  at: (clients) => throughputOf({ ...ownMaps(clients, SERVERS), isColocated: true }),
};

export const partitioned: Model = {
  parameters: TANGO,
  load:
    `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys. A client on the machine of a storage unit ` +
    "shares the unit's network link, but has its own processor.",
  series: [
    ...[18, 6].map((servers) => ({
      series: `${servers} servers`,
      at: (clients: number) => throughputOf(ownMaps(clients, servers)),
    })),
    colocated,
  ],
};

export const versusLocking: Model = {
  parameters: TANGO,
  load:
    `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys. Lock requests cost as much as other messages. ` +
    'While a client waits for a lock, it runs other transactions, except in the variant "one by one".',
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
};

export const common: Model = {
  parameters: TANGO,
  load: `${IN_FLIGHT_NOTE} Each map has 100,000 uniform keys.`,
  series: [
    { series: 'Tango', at: (percent) => throughputOf(commonMap(percent)) },
    { series: 'goodput', at: (percent) => goodputPercent(commonMap(percent)) },
  ],
};

export const namespaces: Model = {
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
};

export const ledgers: Model = {
  parameters: TANGO,
  load: `${CLIENTS} clients have ${REQUESTS_IN_FLIGHT} writes in flight each, one per entry.`,
  series: [
    {
      series: 'ledger writes, more than',
      at: (units) => appendRate({ units, clients: CLIENTS }, TANGO),
    },
  ],
};

export const failover: Model = {
  parameters: TANGO,
  load:
    'All units are sealed at once, and their replies yield the tail. Then a new sequencer scans the log ' +
    `to rebuild the stream state, with ${REQUESTS_IN_FLIGHT} reads in flight. ` +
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
};

export const limits: Model = {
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
};

/** A checkpoint entry holds this many keys, at 64 bytes per key and value. */
const KEYS_PER_ENTRY = 64;

/** Returns the time for a new client to read and apply a checkpoint, in microseconds. */
const fromCheckpoint = (keys: number): number =>
  scanLatency({ units: SERVERS, clients: 1 }, Math.ceil(keys / KEYS_PER_ENTRY), TANGO) +
  keys * TANGO.operationUs;

export const history: Model = {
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
};

export const claims: Model = {
  parameters: TANGO,
  load: 'The loads of T4 and T7.',
  series: [
    { series: 'reads beside 10K writes/s', at: manyReaders(SERVERS) },
    { series: 'transactions, more than', at: (percent) => throughputOf(crossMapWrites(percent)) },
  ],
};

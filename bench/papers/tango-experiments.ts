/** The experiments of Tango (SOSP 2013), as listed in docs/internals/papers.md. */
import { DEFAULT_TIMES } from '../../runtime/log/client-options.ts';
import { streamHeaderWords } from '../../shared-memory/entry-layout.ts';
import { allocateSequencer } from '../../shared-memory/sequencer-sizes.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';
import type { KnobValue } from '../sweep/trial.ts';
import type { Constant, PaperExperiment, SweepPoint } from './paper-experiment.ts';
import * as models from './tango-models.ts';

/** The number of backpointers per stream, called K in the paper. */
const BACKPOINTERS = 4;
/** The paper states the size of the sequencer's state for a million streams. */
const STREAMS = 1 << 20;
const WINDOWS = [8, 16, 32, 64, 128, 256];
const SHARE_PERCENTS = [0, 1, 2, 4, 8, 16, 32, 64, 100];

const transactions = (knobs: Readonly<Record<string, KnobValue>>): SweepPoint => ({
  workload: 'transactions',
  knobs: { window: 64, ...knobs },
});

export const tangoExperiments: readonly PaperExperiment[] = [
  {
    name: 'T1',
    title: 'Sequencer throughput by number of clients',
    paper: '1 to 38 client machines request tokens, one token per request.',
    here: 'One thread requests tokens, by message and through shared memory.',
    experiments: ['token-throughput'],
    compared: [{ names: ['tokens'], x: 'clients', y: 'rate_per_s' }],
    model: models.tokens,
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
    model: models.oneView,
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
    model: models.twoViews,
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
    model: models.manyViews,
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
    model: models.replicated,
  },
  {
    name: 'T6',
    title: 'Transactions on a map for each client',
    paper: '2 to 18 clients, on a log of 18 servers and on a log of 6 servers.',
    here: 'One and two threads.',
    sweep: [1, 2].map((clients) => transactions({ clients, keys: 100_000, objects: 'own' })),
    model: models.partitioned,
  },
  {
    name: 'T7',
    title: "Transactions that change another client's map, compared with two-phase locking",
    paper:
      "18 clients have a map each. 0 to 100 % of the transactions also write another client's map.",
    here: 'Both protocols are only modelled, because threads share memory and need no remote locks.',
    model: models.versusLocking,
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
    model: models.common,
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
    model: models.namespaces,
  },
  {
    name: 'T10',
    title: 'TangoBK: ledgers',
    paper: 'Writes of 4 KB to ledgers on a log of 18 servers.',
    here: 'One and two writers, compared with appending directly to the log.',
    experiments: ['ledgers'],
    compared: [{ names: ['append'], x: 'servers', y: 'rate_per_s' }],
    model: models.ledgers,
  },
  {
    name: 'T11',
    title: 'A sequencer fails',
    paper: 'A new sequencer takes over within 10 ms.',
    here: 'The thread of the sequencer is killed every 100 ms.',
    sweep: [{ workload: 'failover', knobs: { kill: 'sequencer', clients: 2, killEveryMs: 100 } }],
    experiments: ['failover'],
    model: models.failover,
  },
  {
    name: 'T12',
    title: 'Sizes and limits',
    paper:
      'The size of the sequencer state and of an entry header, and the timeout for filling a hole.',
    here: 'The corresponding values of this implementation.',
    constants: sizes,
    model: models.limits,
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
    model: models.history,
  },
  {
    name: 'T14',
    title: 'Claims of the abstract',
    paper:
      '180,000 reads/s during 10,000 writes/s, and 100,000 transactions/s if 16 % span two maps.',
    here: 'These points of T4 and T7 need 18 clients, so they are only modelled.',
    model: models.claims,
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

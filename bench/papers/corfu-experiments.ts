/** The experiments of CORFU (NSDI 2012, TOCS 2013), as listed in docs/internals/papers.md. */
import type { Point } from '../sweep/trial.ts';
import {
  appendRate,
  commandRate,
  IN_FLIGHT,
  latencyOf,
  multiGetRate,
  multiPutRate,
  sealLatency,
  tokenRate,
} from './model/log-loads.ts';
import { CORFU } from './model/parameters.ts';
import type { Model, PaperExperiment } from './paper-experiment.ts';

const ENTRY = { entryBytes: 4096, replicas: 2 };
const LINKS = ['direct', 'mailbox'] as const;

/** The axes of the CORFU-Store results: the rate by the number of keys per call. */
const BY_KEYS = { x: 'keys', y: 'rate_per_s', parameter: 'keysPerCall' };

/** One operation at a time. A read is measured once, because it sends no message on either link. */
const singleOperations: readonly Point[] = [
  ...LINKS.map((link) => ({ workload: 'append', knobs: { ...ENTRY, window: 1, link } })),
  { workload: 'read', knobs: { ...ENTRY, entries: 10_000 } },
  ...LINKS.map((link) => ({ workload: 'fill', knobs: { replicas: 2, link } })),
];

/** The number of client processes in the paper. */
const CLIENTS = 44;
const FULL_CLUSTER = { units: 32, clients: CLIENTS };
/** The second configuration of C1, a server that stores entries in RAM. */
const RAM = { ...CORFU, flashReadUs: 0, flashWriteUs: 0 };

const IDLE_LOG_NOTE = 'One operation on an otherwise idle log.';
const FULL_LOAD_NOTE =
  `${CLIENTS} client processes have ${IN_FLIGHT} operations in flight each. ` +
  'Reads choose positions at random.';

const seals: Model = {
  parameters: CORFU,
  load: 'A client sends a seal to all units at once, and waits for their replies.',
  series: [{ series: 'seal', at: (units) => sealLatency(units, CORFU) }],
};

/** Returns the commands that each replica executes per second. */
const commands = (replicas: number): number =>
  commandRate({ units: FULL_CLUSTER.units, replicas, proposedPerS: 7_000, perEntry: 7 }, CORFU);

export const corfuExperiments: readonly PaperExperiment[] = [
  {
    name: 'C1',
    title: 'Latency of reads, appends and fills',
    paper:
      'Four kinds of storage unit: a server (TCP and flash, TCP and RAM, UDP and RAM), and an FPGA.',
    here: 'One thread reads, and appends and fills on both links. The model covers only the TCP server.',
    sweep: singleOperations,
    model: {
      parameters: CORFU,
      load: IDLE_LOG_NOTE,
      series: (['read', 'append', 'fill'] as const).map((operation) => ({
        series: operation,
        // The paper's configurations 1 (flash) and 2 (RAM).
        xs: [1, 2],
        at: (configuration: number) => latencyOf(operation, configuration === 1 ? CORFU : RAM),
      })),
    },
  },
  {
    name: 'C2',
    title: 'Distribution of latencies',
    paper:
      'Latency histograms of reads, appends and fills on a server and on an FPGA. Latencies vary little.',
    here: 'Latency histograms of one thread that reads, and appends and fills on both links.',
    sweep: singleOperations,
  },
  {
    name: 'C3',
    title: 'Throughput by number of storage units',
    paper: 'Reads and appends of 44 client processes, with 4 to 32 drives.',
    here: 'All units share the memory of one machine, so adding units does not add throughput.',
    sweep: [4, 8, 16, 32].flatMap((units) => [
      { workload: 'append', knobs: { ...ENTRY, units, clients: 2, window: 16 } },
      { workload: 'read', knobs: { ...ENTRY, units, clients: 2, entries: 10_000 } },
    ]),
    model: {
      parameters: CORFU,
      load: FULL_LOAD_NOTE,
      series: [
        { series: 'read', at: (units) => multiGetRate({ units, clients: CLIENTS }, 1, CORFU) },
        { series: 'append', at: (units) => appendRate({ units, clients: CLIENTS }, CORFU) },
      ],
    },
  },
  {
    name: 'C4',
    title: 'A storage unit fails under load',
    paper:
      'A reader and an appender run for 35 s. A drive fails at 25 s, and is replaced after a 1 s timeout.',
    here:
      "The sweep kills a unit's thread every 100 ms while two threads append. A second run has one " +
      'appender and one reader. A failure is detected immediately, without a timeout.',
    sweep: [{ workload: 'failover', knobs: { kill: 'unit', clients: 2, killEveryMs: 100 } }],
    experiments: ['unit-failure'],
  },
  {
    name: 'C5',
    title: 'Duration of a reconfiguration',
    paper:
      'All 32 drives are sealed. Writing the projection to a file share then takes 25 of the 30 ms.',
    here:
      'Units are sealed and the next projection is installed, both in memory. A second run kills and ' +
      'replaces units. The model covers sealing by message, but not the file share.',
    experiments: ['seal', 'replace-unit'],
    compared: [
      { names: ['seal', 'next projection'], x: 'units', y: 'latency_p50_us', parameter: 'units' },
    ],
    model: seals,
  },
  {
    name: 'C6',
    title: 'Duration of a seal by number of storage units',
    paper: '4 to 32 drives are sealed in parallel.',
    here: 'Sealing a unit writes one word of shared memory, either directly or on receipt of a message.',
    experiments: ['seal'],
    compared: [{ names: ['seal'], x: 'units', y: 'latency_us', parameter: 'units' }],
    model: seals,
  },
  {
    name: 'C7',
    title: 'CORFU-Store: multi-gets',
    paper: 'Gets of 1 to 8 keys. Log reads are the bottleneck, so the rate falls as 1/keys.',
    here: 'CORFU-Store runs on the threads of one machine.',
    experiments: ['corfu-store'],
    compared: [{ names: ['multi-get', 'multi-get, reads'], ...BY_KEYS }],
    model: {
      parameters: CORFU,
      load: FULL_LOAD_NOTE,
      series: [{ series: 'multi-get', at: (keys) => multiGetRate(FULL_CLUSTER, keys, CORFU) }],
    },
  },
  {
    name: 'C8',
    title: 'CORFU-Store: multi-puts',
    paper:
      'Puts of 1 to 8 keys, with one append per key and one to commit. With few keys, the bottleneck is ' +
      'the service that maps keys to log positions.',
    here: 'CORFU-Store runs on the threads of one machine.',
    experiments: ['corfu-store'],
    compared: [{ names: ['multi-put', 'multi-put, appends'], ...BY_KEYS }],
    model: {
      parameters: CORFU,
      load: FULL_LOAD_NOTE,
      series: [{ series: 'multi-put', at: (keys) => multiPutRate(FULL_CLUSTER, keys, CORFU) }],
    },
  },
  {
    name: 'C9',
    title: 'CORFU-SMR: replicas that execute all commands',
    paper:
      'Each of 1 to 14 replicas proposes 7,000 commands per second. A replica can execute up to 70,000.',
    here: 'Replicas are threads, which compete for the cores.',
    experiments: ['corfu-smr'],
    compared: [{ names: ['executed'], x: 'replicas', y: 'rate_per_s', parameter: 'replicas' }],
    model: {
      parameters: CORFU,
      load: 'Each replica proposes 7,000 commands per second, seven per entry, and executes all commands.',
      series: [
        { series: 'commands, 7K from each replica', at: commands },
        { series: 'commands, at the limit of playback', at: commands },
      ],
    },
  },
  {
    name: 'C10',
    title: 'Results stated in the text',
    paper:
      'Tokens per second, multi-gets and multi-puts of 10 keys, recovery from a hole and from a lost ' +
      'drive, flash wear, and power.',
    here: 'Tokens, calls of up to 8 keys and unit recovery are measured. Hole recovery is only modelled.',
    experiments: ['token-throughput', 'corfu-store', 'replace-unit'],
    compared: [
      { names: ['tokens'], x: 'sequencers', y: 'rate_per_s' },
      { names: ['multi-get', 'multi-put'], ...BY_KEYS },
      { names: ['gap in appends'], x: 'drives', y: 'latency_us' },
    ],
    model: {
      parameters: CORFU,
      load: `${FULL_LOAD_NOTE} A hole is filled on an otherwise idle log.`,
      series: [
        { series: 'tokens, 2012', at: () => tokenRate(CLIENTS, CORFU) },
        { series: 'multi-get', at: (keys) => multiGetRate(FULL_CLUSTER, keys, CORFU) },
        { series: 'multi-put', at: (keys) => multiPutRate(FULL_CLUSTER, keys, CORFU) },
        { series: 'recovery from a hole, less than', at: () => latencyOf('fill', CORFU) },
      ],
    },
  },
];

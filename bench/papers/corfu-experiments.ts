/** The experiments of CORFU (NSDI 2012, TOCS 2013), as listed in docs/internals/papers.md. */
import * as models from './corfu-models.ts';
import type { Knobs, PaperExperiment } from './paper-experiment.ts';

const ENTRY = { entryBytes: 4096, replicas: 2 };
const LINKS = ['direct', 'mailbox'] as const;

/** The axes of the CORFU-Store results, which vary the number of keys per call. */
const BY_KEYS = { x: 'keys', y: 'rate_per_s', parameter: 'keysPerCall' };

/** One operation at a time, over each link. */
const singleOperations: readonly Knobs[] = LINKS.flatMap((link) => [
  { workload: 'append', knobs: { ...ENTRY, window: 1, link } },
  { workload: 'read', knobs: { ...ENTRY, entries: 10_000, link } },
  { workload: 'fill', knobs: { replicas: 2, link } },
]);

export const corfuExperiments: readonly PaperExperiment[] = [
  {
    name: 'C1',
    title: 'Latency of reads, appends and fills',
    paper: 'Servers over TCP and UDP, with flash and with RAM, and an FPGA with its own flash.',
    here: 'One thread reads, appends and fills through shared memory. The model covers the two TCP servers.',
    sweep: singleOperations,
    model: models.latencies,
  },
  {
    name: 'C2',
    title: 'Distribution of latencies',
    paper:
      'Histograms of reads, appends and fills on a server and on an FPGA. All of them are narrow.',
    here: 'Histograms of the reads, appends and fills of one thread through shared memory.',
    sweep: singleOperations,
  },
  {
    name: 'C3',
    title: 'Throughput by storage units',
    paper: 'Reads and appends of 44 client processes, with 4 to 32 drives.',
    here: 'All units share the memory of one machine, so adding units does not add throughput.',
    sweep: [4, 8, 16, 32].flatMap((units) => [
      { workload: 'append', knobs: { ...ENTRY, units, clients: 2, window: 16 } },
      { workload: 'read', knobs: { ...ENTRY, units, clients: 2, entries: 10_000 } },
    ]),
    model: models.throughput,
  },
  {
    name: 'C4',
    title: 'A storage unit fails under load',
    paper:
      'A reader and an appender run for 35 s. A drive fails at 25 s, and the clients wait for 1 s.',
    here:
      "The sweep kills a unit's thread every 100 ms while two threads append. A second run has one " +
      'appender and one reader. Other threads detect a failure immediately.',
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
    model: models.seals,
  },
  {
    name: 'C6',
    title: 'Duration of a seal by storage units',
    paper: '4 to 32 drives are sealed in parallel.',
    here: 'A seal is a word in shared memory. A thread writes it or asks another thread to write it.',
    experiments: ['seal'],
    compared: [{ names: ['seal'], x: 'units', y: 'latency_us', parameter: 'units' }],
    model: models.seals,
  },
  {
    name: 'C7',
    title: 'CORFU-Store: multi-gets',
    paper: 'Gets of 1 to 8 keys. Log reads are the bottleneck, so k keys take k times as long.',
    here: 'The same store on threads of one machine.',
    experiments: ['corfu-store'],
    compared: [{ names: ['multi-get', 'multi-get, reads'], ...BY_KEYS }],
    model: models.multiGets,
  },
  {
    name: 'C8',
    title: 'CORFU-Store: multi-puts',
    paper:
      'Puts of 1 to 8 keys, with one append per key and one to commit. The map service limits small puts.',
    here: 'The same store on threads of one machine.',
    experiments: ['corfu-store'],
    compared: [{ names: ['multi-put', 'multi-put, appends'], ...BY_KEYS }],
    model: models.multiPuts,
  },
  {
    name: 'C9',
    title: 'CORFU-SMR: replicas that execute all commands',
    paper:
      'Each of 1 to 14 replicas proposes 7,000 commands per second. One replica can play 70,000.',
    here: 'Replicas are threads, which compete for the cores.',
    experiments: ['corfu-smr'],
    compared: [{ names: ['executed'], x: 'replicas', y: 'rate_per_s', parameter: 'replicas' }],
    model: models.replicas,
  },
  {
    name: 'C10',
    title: 'Results stated in the text',
    paper:
      'Tokens per second, multi-gets and multi-puts of 10 keys, recovery from a hole and from a lost ' +
      'drive, flash wear, and power.',
    here: 'Tokens, multi-gets, multi-puts and a lost unit are measured. A hole is only modelled.',
    experiments: ['token-throughput', 'corfu-store', 'replace-unit'],
    compared: [
      { names: ['tokens'], x: 'sequencers', y: 'rate_per_s' },
      { names: ['multi-get', 'multi-put'], ...BY_KEYS },
      { names: ['gap in appends'], x: 'drives', y: 'latency_us' },
    ],
    model: models.statedInText,
  },
];

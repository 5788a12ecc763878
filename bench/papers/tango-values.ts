/**
 * The results published in the Tango paper (SOSP 2013). T1 to T14 are the experiments in
 * tango-experiments.ts. `PaperSeries` explains the names of series and axes.
 */
import { readOff, stated } from './paper-experiment.ts';

const SETUP =
  '36 machines of 8 cores in two racks: 18 clients, and 18 storage nodes in 9 mirrored pairs; the ' +
  'sequencer has 32 cores; 1 Gbps; 4 KB entries; 4 commit records per entry';

const plotOf = (experiment: string, x: string, y: string) => ({ experiment, x, y, setup: SETUP });

const upTo = (count: number): number[] => Array.from({ length: count }, (_one, index) => index + 1);
const thousands = (values: readonly number[]): number[] =>
  values.map((value) => Math.round(value * 1000));

const sequencer = [
  readOff(plotOf('T1', 'clients', 'rate_per_s'), [1, 10, 20, 28, 38], {
    tokens: thousands([28, 250, 460, 570, 570]),
  }),
  stated(plotOf('T1', 'batch', 'rate_per_s'), [4], { 'tokens in batches, more than': [2_000_000] }),
];

/** Latency against rate. Each point has twice as many operations in flight as the previous point. */
const LATENCY_BY_RATE = plotOf('T2', 'rate_per_s', 'latency_us');
/** The same points, plotted as rate against the window, which is the number of operations in flight. */
const RATE_BY_WINDOW = plotOf('T2', 'window', 'rate_per_s');
const WINDOWS = [8, 16, 32, 64, 128, 256];

/** One register with one view, with two views, and with many views. */
const register = [
  readOff(LATENCY_BY_RATE, thousands([20, 42, 71, 101, 135, 167]), {
    'no writes': [420, 400, 460, 630, 950, 1550],
  }),
  readOff(LATENCY_BY_RATE, thousands([8, 13, 27, 47, 74, 111]), {
    '10 % writes': [1000, 1200, 1200, 1350, 1750, 2300],
  }),
  readOff(LATENCY_BY_RATE, thousands([7, 11, 20, 36, 58, 78]), {
    '50 % writes': [1100, 1450, 1600, 1800, 2200, 3300],
  }),
  readOff(LATENCY_BY_RATE, thousands([48, 49]), { '90 % writes': [2650, 5200] }),
  readOff(RATE_BY_WINDOW, WINDOWS, {
    'rate, no writes': thousands([20, 42, 71, 101, 135, 167]),
    'rate, 10 % writes': thousands([8, 13, 27, 47, 74, 111]),
    'rate, 50 % writes': thousands([7, 11, 20, 36, 58, 78]),
  }),
  readOff(RATE_BY_WINDOW, [128, 256], { 'rate, 90 % writes': thousands([48, 49]) }),
  // The knee is the point of the curve after which latency rises steeply and the rate barely grows.
  readOff(plotOf('T2', 'write_ratio', 'rate_per_s'), [1], { 'writes only, knee': [47_000] }),
  stated(LATENCY_BY_RATE, [135_000], { 'reads, less than': [1_000] }),
  stated(LATENCY_BY_RATE, [38_000], { 'writes, less than': [2_000] }),
  readOff(plotOf('T3', 'writes_per_s', 'rate_per_s'), [0, 1_000, 1_000, 25_000, 25_000, 37_000], {
    'reads and writes': [68_000, 36_000, 40_000, 36_000, 40_000, 50_000],
  }),
  readOff(plotOf('T3', 'writes_per_s', 'latency_us'), [0, 1_000, 37_000], {
    'latency of reads': [500, 950, 2450],
  }),
  readOff(plotOf('T4', 'readers', 'rate_per_s'), upTo(18), {
    '18 servers': upTo(18).map((readers) => readers * 10_000),
  }),
  readOff(plotOf('T4', 'readers', 'rate_per_s'), [...upTo(10), 14, 18], {
    '2 servers': [...upTo(10).map((readers) => readers * 10_000), 123_000, 115_000],
  }),
  stated(plotOf('T4', 'readers', 'latency_us'), [18], { '18 servers, latency': [1_000] }),
];

/** Goodput counts only the transactions that commit. Throughput also counts aborts. */
const GOODPUT = plotOf('T5', 'keys', 'rate_per_s');
const MANY_KEYS = [100_000, 1_000_000, 10_000_000];

/** A fully replicated map, with transactions of three reads and three writes to other keys. */
const replicated = [
  readOff(plotOf('T5', 'clients', 'attempts_per_s'), [2, 3, 4, 5, 6, 7, 8], {
    throughput: thousands([18, 23, 25, 26, 26, 28, 28]),
  }),
  // Up to 10,000 keys, the curves for 2 to 8 nodes (clients) coincide.
  readOff(GOODPUT, [10, 100, 1_000, 10_000, 10_000], { zipf: thousands([1, 4.5, 11.5, 15, 16]) }),
  readOff(GOODPUT, MANY_KEYS, {
    'zipf, 2 nodes': thousands([13.5, 13.5, 13.5]),
    'zipf, 3 nodes': thousands([15.5, 15.5, 15.5]),
    'zipf, 8 nodes': thousands([17, 17, 17]),
  }),
  readOff(GOODPUT, [10], { 'uniform, less than': [1_000] }),
  readOff(GOODPUT, [100, 1_000, 10_000, 10_000], { uniform: thousands([4, 14, 21, 23]) }),
  // Goodput as a percentage of throughput.
  stated(plotOf('T5', 'keys', 'goodput_percent'), [10_000], {
    'uniform, of throughput': [99],
    'zipf, of throughput': [70],
  }),
  stated(plotOf('T5', 'clients', 'latency_us'), [2], { '2 nodes, 100K keys': [6_500] }),
];

const CLIENTS = upTo(18).slice(1);
/** The percentage of transactions that use another client's map (T7) or the common map (T8). */
const SHARE_PERCENTS = [0, 1, 2, 4, 8, 16, 32, 64, 100];

const partitioned = [
  readOff(plotOf('T6', 'clients', 'rate_per_s'), CLIENTS, {
    '18 servers': thousands([
      28, 42, 55, 67, 81, 94, 108, 108, 133, 145, 157, 169, 179, 186, 196, 208, 217,
    ]),
    '6 servers': thousands([
      28, 41, 54, 66, 79, 90, 103, 113, 125, 135, 145, 152, 156, 161, 157, 155, 154,
    ]),
  }),
  readOff(plotOf('T7', 'share_percent', 'rate_per_s'), SHARE_PERCENTS, {
    Tango: thousands([209, 161, 156, 145, 130, 108, 81, 46, 28]),
    'two-phase locking': thousands([159, 143, 138, 113, 89, 53, 29, 15, 10]),
  }),
  readOff(plotOf('T7', 'share_percent', 'goodput_percent'), [0, 100], {
    'goodput of both': [99, 99],
  }),
  readOff(plotOf('T8', 'share_percent', 'rate_per_s'), SHARE_PERCENTS, {
    Tango: thousands([55.9, 23.9, 22.6, 19.9, 17.0, 14.1, 10.5, 5.7, 3.6]),
  }),
  readOff(plotOf('T8', 'share_percent', 'goodput_percent'), [0, 100], { goodput: [99, 98] }),
];

/** Results that are single values. T13, the HDFS namenode, has none because the paper did not measure it. */
const singleValues = [
  readOff(plotOf('T9', 'clients', 'rate_per_s'), [18], {
    'namespaces by themselves': [200_000],
    'moves between namespaces': [20_000],
  }),
  stated(plotOf('T10', 'servers', 'rate_per_s'), [18], { 'ledger writes, more than': [200_000] }),
  stated(plotOf('T11', 'servers', 'latency_us'), [18], { 'sequencer replaced, at most': [10_000] }),
  stated(plotOf('T12', 'streams', 'size_mb'), [1_000_000], { 'state of the sequencer': [32] }),
  stated(plotOf('T12', 'streams', 'size_bytes'), [1], { 'header of an entry': [12] }),
  stated(plotOf('T12', 'holes', 'latency_us'), [1], { 'a hole is filled after': [100_000] }),
  stated(plotOf('T12', 'sequencers', 'latency_us'), [1], {
    'tail from the sequencer, less than': [1_000],
  }),
  stated(plotOf('T12', 'sequencers', 'latency_us'), [0], {
    'tail from the units, more than': [10_000],
  }),
  stated(plotOf('T14', 'clients', 'rate_per_s'), [18], { 'reads beside 10K writes/s': [180_000] }),
  stated(plotOf('T14', 'share_percent', 'rate_per_s'), [16], {
    'transactions, more than': [100_000],
  }),
];

export const tangoValues = [sequencer, register, replicated, partitioned, singleValues].flat(2);

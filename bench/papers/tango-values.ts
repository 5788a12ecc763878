/**
 * The results published in the Tango paper (SOSP 2013). T1 to T14 are the experiments in
 * tango-experiments.ts. paper-series.ts explains the names of series and axes.
 */
import { type PaperSeries, readOff, type SeriesDescription, stated } from './paper-series.ts';

const SETUP =
  '36 machines of 8 cores in two racks: 18 clients, and 18 storage nodes in 9 mirrored pairs; the ' +
  'sequencer has 32 cores; 1 Gbps; 4 KB entries; 4 commit records per entry';

const seriesOf = (experiment: string, series: string, x: string, y: string): SeriesDescription => ({
  experiment,
  series,
  x,
  y,
  setup: SETUP,
});

const upTo = (count: number): number[] => Array.from({ length: count }, (_one, index) => index + 1);
const thousands = (values: readonly number[]): number[] =>
  values.map((value) => Math.round(value * 1000));

const sequencer: readonly PaperSeries[] = [
  readOff(
    seriesOf('T1', 'tokens', 'clients', 'rate_per_s'),
    [1, 10, 20, 28, 38],
    thousands([28, 250, 460, 570, 570]),
  ),
  stated(seriesOf('T1', 'tokens in batches, more than', 'batch', 'rate_per_s'), [4], [2_000_000]),
];

/** Latency against rate. Each point has twice as many operations in flight as the previous point. */
const latencyByRate = (series: string): SeriesDescription =>
  seriesOf('T2', series, 'rate_per_s', 'latency_us');
/** The same points, plotted as rate against the window, which is the number of operations in flight. */
const rateByWindow = (series: string): SeriesDescription =>
  seriesOf('T2', series, 'window', 'rate_per_s');
const WINDOWS = [8, 16, 32, 64, 128, 256];

/** One register with one view, with two views, and with many views. */
const register: readonly PaperSeries[] = [
  readOff(
    latencyByRate('no writes'),
    thousands([20, 42, 71, 101, 135, 167]),
    [420, 400, 460, 630, 950, 1550],
  ),
  readOff(
    latencyByRate('10 % writes'),
    thousands([8, 13, 27, 47, 74, 111]),
    [1000, 1200, 1200, 1350, 1750, 2300],
  ),
  readOff(
    latencyByRate('50 % writes'),
    thousands([7, 11, 20, 36, 58, 78]),
    [1100, 1450, 1600, 1800, 2200, 3300],
  ),
  readOff(latencyByRate('90 % writes'), thousands([48, 49]), [2650, 5200]),
  readOff(rateByWindow('rate, no writes'), WINDOWS, thousands([20, 42, 71, 101, 135, 167])),
  readOff(rateByWindow('rate, 10 % writes'), WINDOWS, thousands([8, 13, 27, 47, 74, 111])),
  readOff(rateByWindow('rate, 50 % writes'), WINDOWS, thousands([7, 11, 20, 36, 58, 78])),
  readOff(rateByWindow('rate, 90 % writes'), [128, 256], thousands([48, 49])),
  // The knee is the point of the curve after which latency rises steeply and the rate barely grows.
  readOff(seriesOf('T2', 'writes only, knee', 'write_ratio', 'rate_per_s'), [1], [47_000]),
  stated(latencyByRate('reads, less than'), [135_000], [1_000]),
  stated(latencyByRate('writes, less than'), [38_000], [2_000]),
  readOff(
    seriesOf('T3', 'reads and writes', 'writes_per_s', 'rate_per_s'),
    [0, 1_000, 1_000, 25_000, 25_000, 37_000],
    [68_000, 36_000, 40_000, 36_000, 40_000, 50_000],
  ),
  readOff(
    seriesOf('T3', 'latency of reads', 'writes_per_s', 'latency_us'),
    [0, 1_000, 37_000],
    [500, 950, 2450],
  ),
  readOff(
    seriesOf('T4', '18 servers', 'readers', 'rate_per_s'),
    upTo(18),
    upTo(18).map((readers) => readers * 10_000),
  ),
  readOff(
    seriesOf('T4', '2 servers', 'readers', 'rate_per_s'),
    [...upTo(10), 14, 18],
    [...upTo(10).map((readers) => readers * 10_000), 123_000, 115_000],
  ),
  stated(seriesOf('T4', '18 servers, latency', 'readers', 'latency_us'), [18], [1_000]),
];

/** Goodput counts only the transactions that commit. Throughput also counts aborts. */
const goodput = (series: string): SeriesDescription => seriesOf('T5', series, 'keys', 'rate_per_s');
const MANY_KEYS = [100_000, 1_000_000, 10_000_000];

/** A fully replicated map, with transactions of three reads and three writes to other keys. */
const replicated: readonly PaperSeries[] = [
  readOff(
    seriesOf('T5', 'throughput', 'clients', 'attempts_per_s'),
    [2, 3, 4, 5, 6, 7, 8],
    thousands([18, 23, 25, 26, 26, 28, 28]),
  ),
  // Up to 10,000 keys, the curves for 2 to 8 nodes (clients) coincide.
  readOff(goodput('zipf'), [10, 100, 1_000, 10_000, 10_000], thousands([1, 4.5, 11.5, 15, 16])),
  readOff(goodput('zipf, 2 nodes'), MANY_KEYS, thousands([13.5, 13.5, 13.5])),
  readOff(goodput('zipf, 3 nodes'), MANY_KEYS, thousands([15.5, 15.5, 15.5])),
  readOff(goodput('zipf, 8 nodes'), MANY_KEYS, thousands([17, 17, 17])),
  readOff(goodput('uniform, less than'), [10], [1_000]),
  readOff(goodput('uniform'), [100, 1_000, 10_000, 10_000], thousands([4, 14, 21, 23])),
  // Goodput as a percentage of throughput.
  stated(seriesOf('T5', 'uniform, of throughput', 'keys', 'goodput_percent'), [10_000], [99]),
  stated(seriesOf('T5', 'zipf, of throughput', 'keys', 'goodput_percent'), [10_000], [70]),
  stated(seriesOf('T5', '2 nodes, 100K keys', 'clients', 'latency_us'), [2], [6_500]),
];

const CLIENTS = upTo(18).slice(1);
/** The percentage of transactions that use another client's map (T7) or the common map (T8). */
const SHARE_PERCENTS = [0, 1, 2, 4, 8, 16, 32, 64, 100];

const partitioned: readonly PaperSeries[] = [
  readOff(
    seriesOf('T6', '18 servers', 'clients', 'rate_per_s'),
    CLIENTS,
    thousands([28, 42, 55, 67, 81, 94, 108, 108, 133, 145, 157, 169, 179, 186, 196, 208, 217]),
  ),
  readOff(
    seriesOf('T6', '6 servers', 'clients', 'rate_per_s'),
    CLIENTS,
    thousands([28, 41, 54, 66, 79, 90, 103, 113, 125, 135, 145, 152, 156, 161, 157, 155, 154]),
  ),
  readOff(
    seriesOf('T7', 'Tango', 'share_percent', 'rate_per_s'),
    SHARE_PERCENTS,
    thousands([209, 161, 156, 145, 130, 108, 81, 46, 28]),
  ),
  readOff(
    seriesOf('T7', 'two-phase locking', 'share_percent', 'rate_per_s'),
    SHARE_PERCENTS,
    thousands([159, 143, 138, 113, 89, 53, 29, 15, 10]),
  ),
  readOff(
    seriesOf('T7', 'goodput of both', 'share_percent', 'goodput_percent'),
    [0, 100],
    [99, 99],
  ),
  readOff(
    seriesOf('T8', 'Tango', 'share_percent', 'rate_per_s'),
    SHARE_PERCENTS,
    thousands([55.9, 23.9, 22.6, 19.9, 17.0, 14.1, 10.5, 5.7, 3.6]),
  ),
  readOff(seriesOf('T8', 'goodput', 'share_percent', 'goodput_percent'), [0, 100], [99, 98]),
];

/** Results that are single values. T13, the HDFS namenode, has none because the paper did not measure it. */
const singleValues: readonly PaperSeries[] = [
  readOff(seriesOf('T9', 'namespaces by themselves', 'clients', 'rate_per_s'), [18], [200_000]),
  readOff(seriesOf('T9', 'moves between namespaces', 'clients', 'rate_per_s'), [18], [20_000]),
  stated(seriesOf('T10', 'ledger writes, more than', 'servers', 'rate_per_s'), [18], [200_000]),
  stated(seriesOf('T11', 'sequencer replaced, at most', 'servers', 'latency_us'), [18], [10_000]),
  stated(seriesOf('T12', 'state of the sequencer', 'streams', 'size_mb'), [1_000_000], [32]),
  stated(seriesOf('T12', 'header of an entry', 'streams', 'size_bytes'), [1], [12]),
  stated(seriesOf('T12', 'a hole is filled after', 'holes', 'latency_us'), [1], [100_000]),
  stated(
    seriesOf('T12', 'tail from the sequencer, less than', 'sequencers', 'latency_us'),
    [1],
    [1_000],
  ),
  stated(
    seriesOf('T12', 'tail from the units, more than', 'sequencers', 'latency_us'),
    [0],
    [10_000],
  ),
  stated(seriesOf('T14', 'reads beside 10K writes/s', 'clients', 'rate_per_s'), [18], [180_000]),
  stated(
    seriesOf('T14', 'transactions, more than', 'share_percent', 'rate_per_s'),
    [16],
    [100_000],
  ),
];

export const tangoValues: readonly PaperSeries[] = [
  ...sequencer,
  ...register,
  ...replicated,
  ...partitioned,
  ...singleValues,
];

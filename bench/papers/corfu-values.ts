/**
 * The results published in the CORFU papers (NSDI 2012, TOCS 2013). C1 to C10 are the experiments in
 * corfu-experiments.ts. paper-series.ts explains the names of series and axes.
 */
import { type PaperSeries, readOff, type SeriesDescription, stated } from './paper-series.ts';

const SETUP =
  '32 Intel X25-V drives in 16 servers, mirrored across two racks; 44 client processes on 22 ' +
  'machines, 11 in each rack; 1 Gbps; 4 KB entries; SSD writes are emulated';

/** The x axis of C1 and C2, which numbers the paper's four hardware configurations. */
const CONFIGURATION =
  'configuration (1 server TCP flash, 2 server TCP RAM, 3 server UDP RAM, 4 FPGA UDP flash)';
const CONFIGURATIONS = [1, 2, 3, 4];
const UNITS = [4, 8, 12, 16, 20, 24, 28, 32];
const KEYS = [1, 2, 3, 4, 5, 6, 7, 8];

const seriesOf = (experiment: string, series: string, x: string, y: string): SeriesDescription => ({
  experiment,
  series,
  x,
  y,
  setup: SETUP,
});

const latency: readonly PaperSeries[] = [
  readOff(
    seriesOf('C1', 'read', CONFIGURATION, 'latency_us'),
    CONFIGURATIONS,
    [670, 540, 490, 400],
  ),
  readOff(
    seriesOf('C1', 'append', CONFIGURATION, 'latency_us'),
    CONFIGURATIONS,
    [2000, 1660, 1420, 810],
  ),
  readOff(
    seriesOf('C1', 'fill', CONFIGURATION, 'latency_us'),
    CONFIGURATIONS,
    [1870, 1460, 1120, 630],
  ),
  stated(seriesOf('C1', 'read, less than', CONFIGURATION, 'latency_us'), [4], [500]),
  stated(seriesOf('C1', 'append, as stated in the text', CONFIGURATION, 'latency_us'), [4], [750]),
  stated(seriesOf('C1', 'fill, as stated in the text', CONFIGURATION, 'latency_us'), [4], [650]),
  readOff(seriesOf('C2', 'read', CONFIGURATION, 'latency_p50_us'), [1, 4], [700, 400]),
  readOff(seriesOf('C2', 'append', CONFIGURATION, 'latency_p50_us'), [1, 4], [2100, 800]),
  readOff(seriesOf('C2', 'fill', CONFIGURATION, 'latency_p50_us'), [1, 4], [1900, 600]),
];

const throughput: readonly PaperSeries[] = [
  readOff(
    seriesOf('C3', 'read', 'units', 'rate_per_s'),
    UNITS,
    [42_000, 100_000, 150_000, 207_000, 250_000, 318_000, 374_000, 404_000],
  ),
  readOff(
    seriesOf('C3', 'append', 'units', 'rate_per_s'),
    UNITS,
    [20_000, 38_000, 60_000, 90_000, 110_000, 133_000, 172_000, 176_000],
  ),
  readOff(seriesOf('C3', 'append, at most', 'units', 'rate_per_s'), [32], [180_000]),
];

/**
 * A unit fails at 25 s, and the clients wait for 1 s before they replace it. Nothing is appended during
 * that second. The reader's rate dips only for an instant, so it has three points at 25 s.
 */
const reconfiguration: readonly PaperSeries[] = [
  readOff(
    seriesOf('C4', 'reader', 'time_s', 'rate_per_s'),
    [0, 25, 25, 25, 35],
    [23_000, 23_000, 20_600, 23_000, 23_000],
  ),
  readOff(
    seriesOf('C4', 'appender', 'time_s', 'rate_per_s'),
    [0, 25, 25, 26, 26, 35],
    [5_700, 5_700, 0, 0, 5_700, 5_700],
  ),
  readOff(seriesOf('C5', 'seal', 'units', 'latency_p50_us'), [32], [5_000]),
  readOff(seriesOf('C5', 'seal and layout store', 'units', 'latency_p50_us'), [32], [30_000]),
  readOff(
    seriesOf('C6', 'seal', 'units', 'latency_us'),
    UNITS,
    [2700, 3000, 3250, 3700, 4150, 4300, 4800, 5200],
  ),
];

const storeSeries = (experiment: string, series: string): SeriesDescription =>
  seriesOf(experiment, series, 'keys', 'rate_per_s');

const applications: readonly PaperSeries[] = [
  readOff(
    storeSeries('C7', 'multi-get'),
    KEYS,
    [416_000, 208_000, 139_000, 104_000, 84_000, 70_000, 60_000, 52_000],
  ),
  readOff(storeSeries('C7', 'reads of the log'), [1, 8], [415_000, 415_000]),
  readOff(
    storeSeries('C8', 'multi-put'),
    KEYS,
    [54_000, 48_000, 42_000, 37_500, 32_000, 28_000, 24_000, 22_000],
  ),
  readOff(
    storeSeries('C8', 'appends to the log'),
    KEYS,
    [108_000, 144_000, 168_000, 188_000, 193_000, 196_000, 195_000, 196_000],
  ),
  readOff(
    seriesOf('C8', 'multi-put, bottlenecked by the map service', 'keys', 'rate_per_s'),
    [1],
    [50_000],
  ),
  stated(
    seriesOf('C8', 'multi-put, bottlenecked by log appends', 'keys', 'rate_per_s'),
    [5],
    [30_000],
  ),
  stated(
    seriesOf('C9', 'commands, 7K from each replica', 'replicas', 'rate_per_s'),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
    [7_000, 14_000, 21_000, 28_000, 35_000, 42_000, 49_000, 56_000, 63_000, 70_000],
  ),
  // Above 10 replicas, playback is the bottleneck. Two values at one x are the ends of a range.
  readOff(
    seriesOf('C9', 'commands, at the limit of playback', 'replicas', 'rate_per_s'),
    [11, 11, 14, 14],
    [68_000, 71_000, 68_000, 71_000],
  ),
];

const statedInText: readonly PaperSeries[] = [
  // The papers of 2012 and 2013 state different rates.
  stated(seriesOf('C10', 'tokens, 2012', 'sequencers', 'rate_per_s'), [1], [200_000]),
  stated(seriesOf('C10', 'tokens, 2013', 'sequencers', 'rate_per_s'), [1], [500_000]),
  stated(seriesOf('C10', 'multi-get', 'keys', 'rate_per_s'), [10], [40_000]),
  stated(seriesOf('C10', 'multi-put', 'keys', 'rate_per_s'), [10], [20_000]),
  stated(seriesOf('C10', 'recovery from a hole, less than', 'holes', 'latency_us'), [1], [1_000]),
  stated(
    seriesOf('C10', 'recovery from a lost drive, less than', 'drives', 'latency_us'),
    [1],
    [30_000],
  ),
  stated(seriesOf('C10', 'life of 1 TB of MLC flash', 'rate_per_s', 'time_months'), [180_000], [4]),
  stated(seriesOf('C10', 'power of an FPGA unit', 'units', 'power_w'), [1], [15]),
  stated(seriesOf('C10', 'power of a server', 'units', 'power_w'), [1], [250]),
];

export const corfuValues: readonly PaperSeries[] = [
  ...latency,
  ...throughput,
  ...reconfiguration,
  ...applications,
  ...statedInText,
];

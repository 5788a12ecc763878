/**
 * The results published in the CORFU papers (NSDI 2012, TOCS 2013). C1 to C10 are the experiments in
 * corfu-experiments.ts. `PaperSeries` explains the names of series and axes.
 */
import { readOff, stated } from './paper-experiment.ts';

const SETUP =
  '32 Intel X25-V drives in 16 servers, mirrored across two racks; 44 client processes on 22 ' +
  'machines, 11 in each rack; 1 Gbps; 4 KB entries; SSD writes are emulated';

/** The x axis of C1 and C2, which numbers the paper's four hardware configurations. */
const CONFIGURATION =
  'configuration (1 server TCP flash, 2 server TCP RAM, 3 server UDP RAM, 4 FPGA UDP flash)';
const CONFIGURATIONS = [1, 2, 3, 4];
const UNITS = [4, 8, 12, 16, 20, 24, 28, 32];
const KEYS = [1, 2, 3, 4, 5, 6, 7, 8];

const plotOf = (experiment: string, x: string, y: string) => ({ experiment, x, y, setup: SETUP });

const latency = [
  readOff(plotOf('C1', CONFIGURATION, 'latency_us'), CONFIGURATIONS, {
    read: [670, 540, 490, 400],
    append: [2000, 1660, 1420, 810],
    fill: [1870, 1460, 1120, 630],
  }),
  stated(plotOf('C1', CONFIGURATION, 'latency_us'), [4], {
    'read, less than': [500],
    'append, as stated in the text': [750],
    'fill, as stated in the text': [650],
  }),
  readOff(plotOf('C2', CONFIGURATION, 'latency_p50_us'), [1, 4], {
    read: [700, 400],
    append: [2100, 800],
    fill: [1900, 600],
  }),
];

const throughput = [
  readOff(plotOf('C3', 'units', 'rate_per_s'), UNITS, {
    read: [42_000, 100_000, 150_000, 207_000, 250_000, 318_000, 374_000, 404_000],
    append: [20_000, 38_000, 60_000, 90_000, 110_000, 133_000, 172_000, 176_000],
  }),
  readOff(plotOf('C3', 'units', 'rate_per_s'), [32], { 'append, at most': [180_000] }),
];

/**
 * A unit fails at 25 s, and the clients wait for 1 s before they replace it. Nothing is appended during
 * that second. The reader's rate dips only for an instant, so it has three points at 25 s.
 */
const reconfiguration = [
  readOff(plotOf('C4', 'time_s', 'rate_per_s'), [0, 25, 25, 25, 35], {
    reader: [23_000, 23_000, 20_600, 23_000, 23_000],
  }),
  readOff(plotOf('C4', 'time_s', 'rate_per_s'), [0, 25, 25, 26, 26, 35], {
    appender: [5_700, 5_700, 0, 0, 5_700, 5_700],
  }),
  readOff(plotOf('C5', 'units', 'latency_p50_us'), [32], {
    seal: [5_000],
    'seal and layout store': [30_000],
  }),
  readOff(plotOf('C6', 'units', 'latency_us'), UNITS, {
    seal: [2700, 3000, 3250, 3700, 4150, 4300, 4800, 5200],
  }),
];

const applications = [
  readOff(plotOf('C7', 'keys', 'rate_per_s'), KEYS, {
    'multi-get': [416_000, 208_000, 139_000, 104_000, 84_000, 70_000, 60_000, 52_000],
  }),
  readOff(plotOf('C7', 'keys', 'rate_per_s'), [1, 8], { 'reads of the log': [415_000, 415_000] }),
  readOff(plotOf('C8', 'keys', 'rate_per_s'), KEYS, {
    'multi-put': [54_000, 48_000, 42_000, 37_500, 32_000, 28_000, 24_000, 22_000],
    'appends to the log': [108_000, 144_000, 168_000, 188_000, 193_000, 196_000, 195_000, 196_000],
  }),
  readOff(plotOf('C8', 'keys', 'rate_per_s'), [1], {
    'multi-put, bottlenecked by the map service': [50_000],
  }),
  stated(plotOf('C8', 'keys', 'rate_per_s'), [5], {
    'multi-put, bottlenecked by log appends': [30_000],
  }),
  stated(plotOf('C9', 'replicas', 'rate_per_s'), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10], {
    'commands, 7K from each replica': [
      7_000, 14_000, 21_000, 28_000, 35_000, 42_000, 49_000, 56_000, 63_000, 70_000,
    ],
  }),
  // Above 10 replicas, playback is the bottleneck. Two values at one x are the ends of a range.
  readOff(plotOf('C9', 'replicas', 'rate_per_s'), [11, 11, 14, 14], {
    'commands, at the limit of playback': [68_000, 71_000, 68_000, 71_000],
  }),
];

const statedInText = [
  // The papers of 2012 and 2013 state different rates.
  stated(plotOf('C10', 'sequencers', 'rate_per_s'), [1], {
    'tokens, 2012': [200_000],
    'tokens, 2013': [500_000],
  }),
  stated(plotOf('C10', 'keys', 'rate_per_s'), [10], {
    'multi-get': [40_000],
    'multi-put': [20_000],
  }),
  stated(plotOf('C10', 'holes', 'latency_us'), [1], { 'recovery from a hole, less than': [1_000] }),
  stated(plotOf('C10', 'drives', 'latency_us'), [1], {
    'recovery from a lost drive, less than': [30_000],
  }),
  stated(plotOf('C10', 'rate_per_s', 'time_months'), [180_000], {
    'life of 1 TB of MLC flash': [4],
  }),
  stated(plotOf('C10', 'units', 'power_w'), [1], {
    'power of an FPGA unit': [15],
    'power of a server': [250],
  }),
];

export const corfuValues = [latency, throughput, reconfiguration, applications, statedInText].flat(
  2,
);

/**
 * What one client has done, in shared memory, so that it outlives the client's thread:
 *
 *   | latency: a count for each range of values | service: the same | operations ended in each interval |
 *
 * The ranges are those of an HdrHistogram with three significant digits, and become one without a loss.
 * Recording costs about 5 ns, a look at the clock 40 to 100 ns (Node 20); recordValue of hdr-histogram-js,
 * which is not used for that reason, 170 ns.
 */
import { createRequire } from 'node:module';
import type { Histogram } from 'hdr-histogram-js';

/** Values below it have a count of their own; from there on each doubling has half as many ranges. */
const EXACT = 2048;
const HALF_BITS = 10;
const HALF = 1 << HALF_BITS;
/** More than an hour, in nanoseconds. */
const VALUE_BITS = 42;
const HIGHEST = 2 ** VALUE_BITS - 1;
const CELLS = (VALUE_BITS - HALF_BITS + 1) * HALF;
/** Bits that do not fit an integer of 32 are cut off, and the rest is looked at. */
const LOW_BITS = 21;
const LOW = 2 ** LOW_BITS;
const INTEGER_LIMIT = 2 ** 31;
const NANOSECONDS_PER_MS = 1e6;

export interface RecordPlan {
  /** Of the load. */
  readonly ms: number;
  /** Of an interval. */
  readonly intervalMs: number;
}

export class LoadRecord {
  /** Give it to the constructor in another thread. */
  readonly buffer: SharedArrayBuffer;
  readonly #latency: Float64Array;
  readonly #service: Float64Array;
  readonly #ended: Float64Array;
  readonly #intervalMs: number;
  #startMs = 0;
  #operations = 0;

  constructor({ ms, intervalMs }: RecordPlan, buffer?: SharedArrayBuffer) {
    // Without the rounding error of 0.3 s in tenths.
    const intervals = Math.ceil(ms / intervalMs - 1e-6);
    const bytes = (2 * CELLS + intervals) * Float64Array.BYTES_PER_ELEMENT;
    this.buffer = buffer ?? new SharedArrayBuffer(bytes);
    const cells = new Float64Array(this.buffer);
    this.#latency = cells.subarray(0, CELLS);
    this.#service = cells.subarray(CELLS, 2 * CELLS);
    this.#ended = cells.subarray(2 * CELLS);
    this.#intervalMs = intervalMs;
  }

  /** Since the beginning, of this thread's calls. */
  get operations(): number {
    return this.#operations;
  }

  /** Forgets everything. The load begins at `startMs`, on the clock of the calling thread. */
  begin(startMs: number): void {
    for (const cells of [this.#latency, this.#service, this.#ended]) cells.fill(0);
    this.#startMs = startMs;
    this.#operations = 0;
  }

  /** A call of that many operations has ended, which was begun when it was planned. */
  add(beganMs: number, endedMs: number, operations: number): void {
    this.#latency[cellOf((endedMs - beganMs) * NANOSECONDS_PER_MS)]++;
    this.#count(beganMs, endedMs, operations);
  }

  /** The same of a call that was planned for `plannedMs`. */
  addPlanned(plannedMs: number, beganMs: number, endedMs: number, operations: number): void {
    this.#service[cellOf((endedMs - beganMs) * NANOSECONDS_PER_MS)]++;
    this.#latency[cellOf((endedMs - plannedMs) * NANOSECONDS_PER_MS)]++;
    this.#count(beganMs, endedMs, operations);
  }

  /** What ends after the last interval has a latency, and is not part of the rate. */
  #count(beganMs: number, endedMs: number, operations: number): void {
    this.#operations += operations;
    if (operations > 1) return this.#spread(beganMs, endedMs, operations);
    const interval = Math.floor((endedMs - this.#startMs) / this.#intervalMs);
    if (interval < this.#ended.length) this.#ended[interval] += operations;
  }

  /** Operations of one call end at equal distances: a long call counts as far as it got in time. */
  #spread(beganMs: number, endedMs: number, operations: number): void {
    const fromMs = beganMs - this.#startMs;
    const toMs = endedMs - this.#startMs;
    const last = Math.floor(toMs / this.#intervalMs);
    let counted = 0;
    for (let i = Math.floor(fromMs / this.#intervalMs); i <= last; i++) {
      if (i >= this.#ended.length) return;
      const share = i === last ? 1 : ((i + 1) * this.#intervalMs - fromMs) / (toMs - fromMs);
      const soFar = Math.floor(operations * share);
      this.#ended[i] += soFar - counted;
      counted = soFar;
    }
  }

  /** Adds all of it to histograms and intervals of all clients. */
  addTo(all: LoadTotals): void {
    addCells(this.#latency, all.latency);
    addCells(this.#service, all.service);
    for (const [i, operations] of this.#ended.entries()) {
      all.ended[i] = (all.ended[i] ?? 0) + operations;
    }
  }
}

export interface LoadTotals {
  /** Nanoseconds. */
  readonly latency: Histogram;
  readonly service: Histogram;
  /** By interval. */
  readonly ended: number[];
}

export function emptyTotals(): LoadTotals {
  return { latency: emptyHistogram(), service: emptyHistogram(), ended: [] };
}

function emptyHistogram(): Histogram {
  // Client threads only record, and start sooner without it.
  const hdr: typeof import('hdr-histogram-js') = createRequire(import.meta.url)('hdr-histogram-js');
  return hdr.build({
    bitBucketSize: 64,
    lowestDiscernibleValue: 1,
    highestTrackableValue: HIGHEST,
    numberOfSignificantValueDigits: 3,
  });
}

function cellOf(nanoseconds: number): number {
  if (nanoseconds < INTEGER_LIMIT) {
    const value = Math.max(0, nanoseconds | 0);
    const shift = Math.max(0, 31 - HALF_BITS - Math.clz32(value));
    return (shift << HALF_BITS) + (value >>> shift);
  }
  const high = Math.min(nanoseconds, HIGHEST) / LOW;
  const shift = 31 - HALF_BITS - Math.clz32(high);
  return ((shift + LOW_BITS) << HALF_BITS) + (high >>> shift);
}

function lowestOf(cell: number): number {
  if (cell < EXACT) return cell;
  const shift = (cell >>> HALF_BITS) - 1;
  return (cell - (shift << HALF_BITS)) * 2 ** shift;
}

function addCells(cells: Float64Array, histogram: Histogram): void {
  for (let cell = 0; cell < CELLS; cell++) {
    if (cells[cell] > 0) histogram.recordValueWithCount(lowestOf(cell), cells[cell]);
  }
}

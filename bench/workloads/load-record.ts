/**
 * Records the operations of one client in shared memory, so that the data survives if its thread is killed:
 *
 *   | buckets: latency, service, backlog, kinds | calls: all, kinds | operations: all, per interval |
 *
 * The service time of a call runs from its actual start. In a paced load, the latency runs from its scheduled
 * start. In an unpaced load (no target rate) the two are equal, and only the latency is recorded. A call
 * that fails is counted, but has no times. The backlog consists of the calls that were due but never started.
 *
 * The buckets match an HdrHistogram with three significant digits, so the conversion is lossless. Recording
 * costs about 5 ns, and reading the clock 40 to 100 ns (Node 20). `recordValue` of hdr-histogram-js is not
 * used because it costs 170 ns.
 */
import { createRequire } from 'node:module';
import type { Histogram } from 'hdr-histogram-js';

/** Each value below this has its own bucket. Above it, each power of two has half this many buckets. */
const EXACT_LIMIT = 2048;
const SUB_BUCKET_BITS = 10;
const SUB_BUCKETS = 1 << SUB_BUCKET_BITS;
/** Enough bits for more than an hour in nanoseconds. */
const VALUE_BITS = 42;
const VALUE_MAX = 2 ** VALUE_BITS - 1;
const BUCKETS = (VALUE_BITS - SUB_BUCKET_BITS + 1) * SUB_BUCKETS;
/** A value that exceeds 31 bits is bucketed by its high bits, after this many low bits are dropped. */
const LOW_BITS = 21;
const LOW_DIVISOR = 2 ** LOW_BITS;
const INTEGER_LIMIT = 2 ** 31;
const NANOSECONDS_PER_MS = 1e6;
/** Every record has space for this many intervals of a warm-up. */
export const SAMPLES_MAX = 100;

export interface RecordPlan {
  /** The duration of the load. */
  readonly ms: number;
  /** Completed operations are counted in intervals of this length. */
  readonly intervalMs: number;
  /** See `Settings.kinds`. */
  readonly kinds?: readonly string[] | undefined;
}

interface KindRecord {
  readonly buckets: Float64Array;
  /** The index of the kind's count of calls. */
  readonly index: number;
}

export class LoadRecord {
  /** Pass this buffer to the constructor in another thread to share the record. */
  readonly buffer: SharedArrayBuffer;
  readonly #latency: Float64Array;
  readonly #service: Float64Array;
  readonly #backlog: Float64Array;
  readonly #calls: Float64Array;
  readonly #ended: Float64Array;
  /** The intervals of the plan's load. */
  readonly #planned: { readonly intervals: number; readonly intervalMs: number };
  readonly #kinds: ReadonlyMap<unknown, KindRecord> | undefined;
  readonly #operations: Float64Array;
  #startMs = 0;
  #intervalMs: number;
  /** Set if the call that is recorded next has failed. See `watchFailures`. */
  hasFailed = false;

  constructor({ ms, intervalMs, kinds }: RecordPlan, buffer?: SharedArrayBuffer) {
    // The epsilon prevents a rounding error from adding an interval, as with 0.3 s in tenths.
    const intervals = Math.ceil(ms / intervalMs - 1e-6);
    const buckets = (3 + (kinds?.length ?? 0)) * BUCKETS;
    const operationsAt = buckets + 1 + (kinds?.length ?? 0);
    const bytes =
      (operationsAt + 1 + Math.max(intervals, SAMPLES_MAX)) * Float64Array.BYTES_PER_ELEMENT;
    this.buffer = buffer ?? new SharedArrayBuffer(bytes);
    const counts = new Float64Array(this.buffer);
    const histogram = (i: number) => counts.subarray(i * BUCKETS, (i + 1) * BUCKETS);
    this.#latency = histogram(0);
    this.#service = histogram(1);
    this.#backlog = histogram(2);
    this.#kinds =
      kinds && new Map(kinds.map((kind, i) => [kind, { buckets: histogram(3 + i), index: 1 + i }]));
    this.#calls = counts.subarray(buckets, operationsAt);
    this.#operations = counts.subarray(operationsAt, operationsAt + 1);
    this.#ended = counts.subarray(operationsAt + 1);
    this.#planned = { intervals, intervalMs };
    this.#intervalMs = intervalMs;
  }

  /** The number of operations since `begin()`, including those that completed after the load. */
  get operations(): number {
    return this.#operations[0];
  }

  /** Clears the record. The load starts at `startMs` on the calling thread's clock. */
  begin(startMs: number, intervalMs = this.#planned.intervalMs): void {
    new Float64Array(this.buffer).fill(0);
    this.#startMs = startMs;
    this.#intervalMs = intervalMs;
    this.hasFailed = false;
  }

  /** Records an unpaced call that performed `operations` operations and returned `result`. */
  add(beganMs: number, endedMs: number, operations: number, result?: unknown): void {
    this.#addLatency(endedMs - beganMs, result);
    this.count(beganMs, endedMs, operations);
  }

  /** Records a paced call that was scheduled for `dueMs`. */
  addPaced(dueMs: number, beganMs: number, endedMs: number, count: number, result?: unknown): void {
    if (!this.hasFailed) this.#service[bucketOf((endedMs - beganMs) * NANOSECONDS_PER_MS)]++;
    this.#addLatency(endedMs - dueMs, result);
    this.count(beganMs, endedMs, count);
  }

  /**
   * Records `calls` calls that were due but never started. The first has waited `longestMs`, and each later
   * call `everyMs` less. The cost does not depend on their number, which may be billions.
   */
  addBacklog(calls: number, longestMs: number, everyMs: number): void {
    for (let added = 0; added < calls;) {
      const ms = longestMs - added * everyMs;
      const bucket = bucketOf(ms * NANOSECONDS_PER_MS);
      const widthMs = Math.max(0, ms - lowestValueOf(bucket) / NANOSECONDS_PER_MS);
      const inBucket = Math.min(calls - added, 1 + Math.floor(widthMs / everyMs));
      this.#backlog[bucket] += inBucket;
      added += inBucket;
    }
  }

  #addLatency(ms: number, kind: unknown): void {
    const bucket = bucketOf(ms * NANOSECONDS_PER_MS);
    const timedCalls = this.hasFailed ? 0 : 1;
    this.hasFailed = false;
    this.#latency[bucket] += timedCalls;
    this.#calls[0]++;
    if (this.#kinds === undefined) return;
    const ofKind = this.#kinds.get(kind);
    if (ofKind === undefined)
      throw new Error(`a call must return one of the kinds: result=${kind}`);
    ofKind.buckets[bucket] += timedCalls;
    this.#calls[ofKind.index]++;
  }

  /**
   * Counts completed operations. Those that complete after the last interval do not count towards the rate.
   */
  count(beganMs: number, endedMs: number, operations: number): void {
    this.#operations[0] += operations;
    if (operations > 1) return this.#spread(beganMs, endedMs, operations);
    const interval = Math.floor((endedMs - this.#startMs) / this.#intervalMs);
    if (interval < this.#ended.length) this.#ended[interval] += operations;
  }

  /**
   * Spreads the operations of one call evenly over its duration. If the call ends after the load, only the
   * operations that fall within the load are counted.
   */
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

  /** Returns the operations per second in the first intervals, the last of which extends to `elapsedMs`. */
  rates(intervals: number, elapsedMs: number): number[] {
    const earlier = this.#ended.subarray(0, intervals - 1);
    const lastMs = elapsedMs - earlier.length * this.#intervalMs;
    return [
      ...Array.from(earlier, (operations) => (1000 * operations) / this.#intervalMs),
      (1000 * (this.operations - sumOf(earlier))) / lastMs,
    ];
  }

  /** Adds this record to the totals of all clients. */
  addTo(totals: LoadTotals): void {
    addBuckets(this.#latency, totals.latency);
    addBuckets(this.#backlog, totals.latency);
    addBuckets(this.#service, totals.service);
    totals.calls += this.#calls[0];
    totals.backlog += sumOf(this.#backlog);
    for (const [kind, { buckets, index }] of this.#kinds ?? []) {
      const name = String(kind);
      totals.kinds[name] ??= emptyHistogram();
      addBuckets(buckets, totals.kinds[name]);
      // A call that never started has no kind, so each kind gets its share of the backlog.
      addBuckets(this.#backlog, totals.kinds[name], sumOf(buckets) / (sumOf(this.#latency) || 1));
      totals.callsByKind[name] = (totals.callsByKind[name] ?? 0) + this.#calls[index];
    }
    for (const [i, operations] of this.#ended.subarray(0, this.#planned.intervals).entries()) {
      totals.ended[i] = (totals.ended[i] ?? 0) + operations;
    }
  }
}

/**
 * Marks the record whenever a call increments `counts.failed`, so that the next recorded call gets no times.
 *
 * With several calls in flight, other calls may have completed but not yet been recorded. The mark is then
 * set in a microtask, which runs AFTER those calls are recorded and BEFORE the call that is about to return.
 */
export function watchFailures(
  counts: Record<string, number>,
  record: LoadRecord,
  isConcurrent: boolean,
): void {
  let failed = counts.failed;
  const mark = (): void => {
    record.hasFailed = true;
  };
  const set = (count: number): void => {
    if (failed === undefined) Object.defineProperty(counts, 'failed', { enumerable: true });
    const isFailure = count > (failed ?? 0);
    if (isFailure && isConcurrent) void Promise.resolve().then(mark);
    else if (isFailure) mark();
    failed = count;
  };
  const enumerable = failed !== undefined;
  Object.defineProperty(counts, 'failed', {
    get: () => failed,
    set,
    enumerable,
    configurable: true,
  });
}

export interface LoadTotals {
  /** All histograms are in nanoseconds. */
  readonly latency: Histogram;
  readonly service: Histogram;
  readonly kinds: Record<string, Histogram>;
  /** The number of completed calls, including the calls that failed. */
  calls: number;
  readonly callsByKind: Record<string, number>;
  /** The number of calls that were due but never started. */
  backlog: number;
  /** The number of completed operations in each interval. */
  readonly ended: number[];
}

export function emptyTotals(): LoadTotals {
  const histograms = { latency: emptyHistogram(), service: emptyHistogram(), kinds: {} };
  return { ...histograms, calls: 0, callsByKind: {}, backlog: 0, ended: [] };
}

export function emptyHistogram(): Histogram {
  // Loaded lazily, because client threads only record and start faster without this package.
  const hdr: typeof import('hdr-histogram-js') = createRequire(import.meta.url)('hdr-histogram-js');
  return hdr.build({
    bitBucketSize: 64,
    lowestDiscernibleValue: 1,
    highestTrackableValue: VALUE_MAX,
    numberOfSignificantValueDigits: 3,
  });
}

/** Returns the index of the histogram bucket that counts a duration. */
function bucketOf(nanoseconds: number): number {
  if (nanoseconds < INTEGER_LIMIT) {
    const value = Math.max(0, nanoseconds | 0);
    const shift = Math.max(0, 31 - SUB_BUCKET_BITS - Math.clz32(value));
    return (shift << SUB_BUCKET_BITS) + (value >>> shift);
  }
  const high = Math.min(nanoseconds, VALUE_MAX) / LOW_DIVISOR;
  const shift = 31 - SUB_BUCKET_BITS - Math.clz32(high);
  return ((shift + LOW_BITS) << SUB_BUCKET_BITS) + (high >>> shift);
}

function lowestValueOf(bucket: number): number {
  if (bucket < EXACT_LIMIT) return bucket;
  const shift = (bucket >>> SUB_BUCKET_BITS) - 1;
  return (bucket - (shift << SUB_BUCKET_BITS)) * 2 ** shift;
}

/** Adds the fraction `share` of the counts. Rounding errors carry over to the next bucket. */
function addBuckets(counts: Float64Array, histogram: Histogram, share = 1): void {
  for (let bucket = 0, total = 0, added = 0; bucket < BUCKETS; bucket++) {
    total += counts[bucket];
    const count = Math.round(total * share) - added;
    if (count > 0) histogram.recordValueWithCount(lowestValueOf(bucket), count);
    added += count;
  }
}

function sumOf(counts: Float64Array): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

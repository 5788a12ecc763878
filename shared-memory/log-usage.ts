/**
 * How many bytes the log holds, and how many it may hold. Checkpoints, history, the window and the limit are
 * all decided by these numbers. They are estimates: no promise about the log's contents depends on them.
 *
 *    0 +---------------------------------------------------------------+
 *      | the fields below, 64 bits each                                |
 *  128 +---------------------------------------------------------------+
 *      | a ring of samples: sample k is the position at which the      |
 *      | total passed k steps                                          |
 *      +---------------------------------------------------------------+
 */
import { ceilPowerOfTwo, LONG_BYTES, loadLong, raiseLong, storeLong } from './words.ts';

/** The bytes of all entries that were ever counted. */
const TOTAL = 0;
const STEP = 1;
/** For each chain; 0: there is none. */
const LIMIT = 2;
/** 1 + the bytes that the store's file can still take; 0: unknown. */
const DISK_FREE = 3;
/** The current state of the objects depends on no position below it. */
const STATE_START = 4;
/**
 * Sums over the changes whose effect on the data was estimated: see
 * runtime/objects/checkpoints/data-limit.ts.
 */
const [TRACKED_GROWTH, TRACKED_BYTES, BULK_REMOVALS] = [5, 6, 7];
/** The last measurement, minus the sums at that time. */
const [BASE_DATA, BASE_BYTES, BASE_REMOVALS] = [8, 9, 10];
const MEASURED_TOTAL = 11;
const FIELDS = 16;

const SAMPLES = 2 ** 16;
/** For a log that has no limit, or whose limit may be raised: 1 TiB in usual steps. Touched as it is used. */
export const SAMPLES_UNBOUNDED = 2 ** 22;
/** The largest step must stay below the window and the backlog, which are measured in steps. */
const [STEP_MIN, STEP_USUAL, STEP_MAX] = [256, 256 * 1024, 1024 * 1024];
const STEPS_PER_LIMIT = 256;
/** The ring covers several times the history, since checkpoints lie between the changes. */
const HISTORIES_PER_RING = 8;

/** `limit` and `historyBytes` may be Infinity. */
export function allocateUsage(
  limit: number,
  historyBytes = 0,
  samples = SAMPLES,
): SharedArrayBuffer {
  const buffer = new SharedArrayBuffer((FIELDS + samples) * LONG_BYTES);
  const longs = new BigInt64Array(buffer);
  const forHistory = Number.isFinite(historyBytes)
    ? (historyBytes * HISTORIES_PER_RING) / samples
    : 0;
  const step = Math.min(limit / STEPS_PER_LIMIT, STEP_MAX, Math.max(STEP_USUAL, forHistory));
  storeLong(longs, STEP, ceilPowerOfTwo(Math.max(STEP_MIN, step)));
  storeLong(longs, LIMIT, Number.isFinite(limit) ? limit : 0);
  return buffer;
}

/** The counters at the moment that a measurement of the data refers to. */
export interface UsageMoment {
  readonly total: number;
  readonly growth: number;
  readonly bytes: number;
  readonly removals: number;
}

export interface DataEstimate {
  /** The last measurement, plus the estimated growth of the tracked changes since. */
  readonly bytes: number;
  /** The bytes of all other entries since. The data has usually grown by less than that. */
  readonly untrackedBytes: number;
  /** The bytes of all entries since, tracked or not. */
  readonly bytesSinceMeasured: number;
  /** Whether a change since the measurement has freed an unknown amount. */
  readonly hasBulkRemovals: boolean;
}

export class LogUsage {
  /** The resolution of bytesSince(). */
  readonly step: number;
  readonly #longs: BigInt64Array;
  readonly #samples: number;

  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer);
    this.#samples = this.#longs.length - FIELDS;
    this.step = loadLong(this.#longs, STEP);
  }

  total(): number {
    return loadLong(this.#longs, TOTAL);
  }

  /** Counts `bytes` of entries that lie at or shortly below `position`. */
  add(bytes: number, position: number): void {
    for (;;) {
      const before = this.total();
      const last = Math.floor((before + bytes) / this.step);
      const first = Math.max(Math.floor(before / this.step), last - this.#samples) + 1;
      // BEFORE the total: a thread that dies in between leaves no stale sample in use.
      for (let k = first; k <= last; k++) storeLong(this.#longs, this.#sampleAt(k), position);
      const seen = BigInt(before);
      if (Atomics.compareExchange(this.#longs, TOTAL, seen, BigInt(before + bytes)) === seen)
        return;
    }
  }

  /** The bytes of the entries from `position` on, less at most one step. At most what the ring covers. */
  bytesSince(position: number): number {
    const total = this.total();
    let high = Math.floor(total / this.step) + 1;
    let low = Math.max(0, high - this.#samples);
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (loadLong(this.#longs, this.#sampleAt(middle)) < position) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, total - low * this.step);
  }

  /** A position from which on the log holds about `bytes`; 0 if it has never held as many. */
  positionBefore(bytes: number): number {
    const k = Math.floor((this.total() - bytes) / this.step);
    return k > 0 ? loadLong(this.#longs, this.#sampleAt(k)) : 0;
  }

  /** The option `logBytes`; Infinity: there is no limit. */
  limit(): number {
    return loadLong(this.#longs, LIMIT) || Number.POSITIVE_INFINITY;
  }

  /** Another process of the cluster has raised the limit, or removed it. */
  setLimit(limit: number): void {
    storeLong(this.#longs, LIMIT, Number.isFinite(limit) ? limit : 0);
  }

  /** The bytes that the store's file can take beyond the durable mark; Infinity: unknown. */
  diskFree(): number {
    const stored = loadLong(this.#longs, DISK_FREE);
    return stored === 0 ? Number.POSITIVE_INFINITY : stored - 1;
  }

  setDiskFree(bytes: number): void {
    storeLong(
      this.#longs,
      DISK_FREE,
      Number.isFinite(bytes) ? Math.max(0, Math.floor(bytes)) + 1 : 0,
    );
  }

  /** Everything below it is history: the log could be trimmed there without changing any object. */
  stateStart(): number {
    return loadLong(this.#longs, STATE_START);
  }

  raiseStateStart(position: number): void {
    raiseLong(this.#longs, STATE_START, position);
  }

  /** Records a change that takes `bytes` in the log and grows the data by `growth`. */
  track(growth: number, bytes: number): void {
    Atomics.add(this.#longs, TRACKED_BYTES, BigInt(bytes));
    Atomics.add(this.#longs, TRACKED_GROWTH, BigInt(Math.round(growth)));
  }

  /** A change has freed an unknown amount of data. */
  noteBulkRemoval(): void {
    Atomics.add(this.#longs, BULK_REMOVALS, 1n);
  }

  moment(): UsageMoment {
    return {
      total: this.total(),
      growth: loadLong(this.#longs, TRACKED_GROWTH),
      bytes: loadLong(this.#longs, TRACKED_BYTES),
      removals: loadLong(this.#longs, BULK_REMOVALS),
    };
  }

  /** The data took `dataBytes` at `moment`. Threads may measure at the same time: the last one counts. */
  setMeasured(dataBytes: number, moment: UsageMoment): void {
    storeLong(this.#longs, BASE_DATA, Math.round(dataBytes) - moment.growth);
    storeLong(this.#longs, BASE_BYTES, moment.total - moment.bytes);
    storeLong(this.#longs, BASE_REMOVALS, moment.removals);
    storeLong(this.#longs, MEASURED_TOTAL, moment.total);
  }

  data(): DataEstimate {
    const { total, growth, bytes, removals } = this.moment();
    return {
      bytes: Math.max(0, loadLong(this.#longs, BASE_DATA) + growth),
      untrackedBytes: Math.max(0, total - bytes - loadLong(this.#longs, BASE_BYTES)),
      bytesSinceMeasured: total - loadLong(this.#longs, MEASURED_TOTAL),
      hasBulkRemovals: removals > loadLong(this.#longs, BASE_REMOVALS),
    };
  }

  #sampleAt(k: number): number {
    return FIELDS + (k % this.#samples);
  }
}

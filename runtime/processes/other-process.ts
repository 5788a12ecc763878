/** What this process knows about another process that shares the store. See process-watch.ts. */
import type { LivenessReport } from '../../shared-memory/process-table.ts';
import { monotonicMs } from '../../shared-memory/real-time.ts';
import type { StoreLocation } from '../journal/caller-step.ts';
import {
  FROZEN_MS,
  HEARTBEAT_MS_MAX,
  ProcessFile,
  type ProcessRecord,
} from '../store/process-files.ts';
import type { LeaseState, ProcessRoster } from '../store/process-roster.ts';

/** How long a live process that publishes no record prevents the reuse of segments. */
const SILENT_MS_MAX = 10_000;

export class OtherProcess {
  readonly #store: StoreLocation;
  readonly #number: number;
  readonly #roster: ProcessRoster;
  #file: ProcessFile | undefined;
  #record: ProcessRecord | undefined;
  /** When `#record` was first seen. Without a record, when the process was first seen. */
  #seenMs = monotonicMs();
  /** When the lease of `#record` began. */
  #renewedMs = 0;
  /** When to check next whether the file has been created or replaced. */
  #nextCheckMs = 0;

  constructor(store: StoreLocation, number: number, roster: ProcessRoster) {
    this.#store = store;
    this.#number = number;
    this.#roster = roster;
  }

  /** The latest report of the process's threads, if there is one. */
  get threads(): LivenessReport | undefined {
    return this.#record?.threads;
  }

  /** The lowest position that the process may still read. */
  get trimMark(): number {
    // Do not let the store grow without bound for a process that cannot write its file. If that process then
    // misses history, it continues from a checkpoint, like a process that was frozen.
    const silentMs = monotonicMs() - this.#seenMs;
    if (silentMs > Math.max(SILENT_MS_MAX, this.#record?.leaseMs ?? 0)) return Infinity;
    return this.#record?.trimMark ?? 0;
  }

  /** Reads the record, and returns the state of the process. After 'exited', the object is closed. */
  poll(): 'alive' | 'expired' | 'exited' {
    if (!this.#roster.isAlive(this.#number)) {
      this.close();
      return 'exited';
    }
    // Read the clock BEFORE the file to decide that the lease is over, and AFTER it to start the lease.
    const nowMs = monotonicMs();
    const record = this.#read(nowMs);
    if (record === undefined) return this.#lease(Infinity) === 'expired' ? 'expired' : 'alive';
    if (nowMs - this.#renewedMs <= record.leaseMs) return 'alive';
    return this.#lease(record.leaseMs) === 'valid' ? 'alive' : 'expired';
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  #read(nowMs: number): ProcessRecord | undefined {
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + HEARTBEAT_MS_MAX;
      if (this.#file?.isDisplaced()) this.close();
      this.#file ??= ProcessFile.open(this.#store, this.#number);
    }
    const before = this.#record;
    const record = this.#file?.read();
    if (record === undefined || record.heartbeatMs === before?.heartbeatMs) return before;
    this.#record = record;
    this.#seenMs = this.#renewedMs = monotonicMs();
    this.#nextCheckMs = this.#seenMs + 2 * HEARTBEAT_MS_MAX;
    // The first record may be old. Count its age, or a process that runs for less than a lease would never
    // see one expire. A time in the future is from another clock, so it leaves the decision to the roster.
    if (before === undefined)
      this.#renewedMs = record.heartbeatMs <= this.#seenMs ? record.heartbeatMs : -Infinity;
    return record;
  }

  /** A lease that ends more than `leaseMs` from now dates from before the clock was set back, and is over. */
  #lease(leaseMs: number): LeaseState {
    const nowMs = Date.now();
    const state = this.#roster.leaseOf(this.#number, nowMs, nowMs + leaseMs + FROZEN_MS);
    // If this thread was paused, the lease may have been renewed beyond the range that was tested.
    return Math.abs(Date.now() - nowMs) < FROZEN_MS ? state : 'valid';
  }
}

/**
 * Decides whether another process of a shared store is alive. A process is dead once it has left the roster,
 * or once its lease has expired. Other processes then release what it holds.
 *
 * Each heartbeat (process-watch.ts) renews the lease twice, and it has expired only if both copies say so:
 *
 *   in the record   by the monotonic clock, so that setting the time does no harm
 *   in the roster   by the wall clock, so that a missing, stale or unwritable file does no harm
 */
import { TangoError } from '../../../common/tango-error.ts';
import {
  type LivenessReport,
  type ProcessTable,
  processOf,
  type SessionState,
} from '../../../shared-memory/process-table.ts';
import {
  FROZEN_MS,
  HEARTBEAT_MS_MAX,
  type LivenessSources,
  type ProcessRecord,
} from '../locks/process-files.ts';
import type { LeaseState } from '../locks/process-roster.ts';

/** How long a live process that publishes no record prevents the reuse of segments. */
export const SILENT_MS_MAX = 10_000;

/** An 'expired' process is 'alive' again after its next heartbeat, but its sessions have ended. */
export type ProcessState = 'alive' | 'expired' | 'exited';

/** What has been read from one process's file. */
interface Observation {
  file?: ReturnType<LivenessSources['openFile']>;
  record?: ProcessRecord;
  /** When `record` was first seen. Without a record, when the process was first seen. */
  seenMs: number;
  /** When the lease of `record` began. */
  renewedMs: number;
  /** When to check next whether the file has been created or replaced. */
  nextCheckMs: number;
}

export class ProcessLiveness {
  readonly #sources: LivenessSources;
  readonly #observations = new Map<number, Observation>();

  constructor(sources: LivenessSources) {
    this.#sources = sources;
  }

  /**
   * Returns the state of a process. Throws only if the roster fails.
   * @param isListed Whether the process table counts the process as alive. Its lease is then not read.
   */
  stateOf(process: number, isListed = false): ProcessState {
    if (!this.#sources.roster.isAlive(process)) {
      this.#forget(process);
      return 'exited';
    }
    if (isListed) return 'alive';
    // Read the clock BEFORE the file to decide that the lease is over, and AFTER it to start the lease.
    const nowMs = this.#sources.monotonicMs();
    const { record, renewedMs } = this.#observe(process, nowMs);
    if (record === undefined)
      return this.#lease(process, Infinity) === 'expired' ? 'expired' : 'alive';
    if (nowMs - renewedMs <= record.leaseMs) return 'alive';
    return this.#lease(process, record.leaseMs) === 'valid' ? 'alive' : 'expired';
  }

  /** Returns the latest report of a process's threads that stateOf() has read, if there is one. */
  threadsOf(process: number): LivenessReport | undefined {
    return this.#observations.get(process)?.record?.threads;
  }

  vacuumMarkOf(process: number): number {
    return this.#observations.get(process)?.record?.vacuumMark ?? 0;
  }

  /** Returns the lowest position that a process may still read, according to what stateOf() has read. */
  trimMarkOf(process: number): number {
    const { record, seenMs = Infinity } = this.#observations.get(process) ?? {};
    // Do not let the store grow without bound for a process that cannot write its file. If that process then
    // misses history, it continues from a checkpoint, like a process that was frozen.
    const silentMs = this.#sources.monotonicMs() - seenMs;
    if (silentMs > Math.max(SILENT_MS_MAX, record?.leaseMs ?? 0)) return Infinity;
    return record?.trimMark ?? 0;
  }

  close(): void {
    for (const process of this.#observations.keys()) this.#forget(process);
  }

  #forget(process: number): void {
    this.#observations.get(process)?.file?.close();
    this.#observations.delete(process);
  }

  #observe(process: number, nowMs: number): Observation {
    const seen = this.#observations.get(process) ?? { seenMs: nowMs, renewedMs: 0, nextCheckMs: 0 };
    this.#observations.set(process, seen);
    if (nowMs >= seen.nextCheckMs) {
      seen.nextCheckMs = nowMs + HEARTBEAT_MS_MAX;
      if (seen.file === undefined || seen.file.isDisplaced()) {
        seen.file?.close();
        seen.file = this.#sources.openFile(process);
      }
    }
    const [before, record] = [seen.record, seen.file?.read()];
    if (record === undefined || record.heartbeatMs === before?.heartbeatMs) return seen;
    seen.record = record;
    seen.seenMs = seen.renewedMs = this.#sources.monotonicMs();
    seen.nextCheckMs = seen.seenMs + 2 * HEARTBEAT_MS_MAX;
    // The first record may be old. Count its age, or a process that runs for less than a lease would never
    // see one expire. A time in the future is from another clock, so it leaves the decision to the roster.
    if (before === undefined)
      seen.renewedMs = record.heartbeatMs <= seen.seenMs ? record.heartbeatMs : -Infinity;
    return seen;
  }

  /** A lease that ends more than `leaseMs` from now dates from before the clock was set back, and is over. */
  #lease(process: number, leaseMs: number): LeaseState {
    const { roster, wallMs } = this.#sources;
    const nowMs = wallMs();
    const state = roster.leaseOf(process, nowMs, nowMs + leaseMs + FROZEN_MS);
    // If this thread was paused, the lease may have been renewed beyond the range that was tested.
    return Math.abs(wallMs() - nowMs) < FROZEN_MS ? state : 'valid';
  }
}

/**
 * Returns the current state of a session of another process, in any thread. The process table may be one
 * heartbeat old, and the process may have exited or resumed since then.
 */
export function currentSessionState(
  sources: LivenessSources,
  table: ProcessTable,
  incarnation: number,
  session: number,
): SessionState {
  const reported = table.reportedState(incarnation, session);
  // Retain no observation. These calls are irregular, so a record that has changed may still be old.
  const liveness = new ProcessLiveness(sources);
  try {
    if (liveness.stateOf(processOf(incarnation), reported !== undefined) !== 'alive') return 'dead';
  } catch (error) {
    throwUnlessFileFailure(error);
  } finally {
    liveness.close();
  }
  return reported ?? 'alive';
}

/** Rethrows an error unless the store's file or its roster may have caused it. */
export function throwUnlessFileFailure(error: unknown): void {
  const isSystemError = (error as NodeJS.ErrnoException).syscall !== undefined;
  if (!isSystemError && !(error instanceof TangoError)) throw error;
}

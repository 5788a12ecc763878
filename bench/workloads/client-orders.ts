/** The messages between the main thread and a client thread. */
import type { ClientTask } from './client-tasks.ts';
import type { Counts, RateShare } from './load.ts';
import type { RecordPlan } from './load-record.ts';

/** The `workerData` of a client thread. */
export type ClientData = ClientTask & {
  readonly plan: RecordPlan;
  /** The buffer of the `LoadRecord` in which the client records its operations. */
  readonly record: SharedArrayBuffer;
};

/** A request that a client run one load. */
export interface LoadOrder {
  /** The start of the load on the clock of `processMs()`. If absent, the load starts immediately. */
  readonly startMs?: number;
  /**
   * For a client that replaces a killed client: the time at which its predecessor died. A paced client
   * schedules its calls from this time on. Defaults to `startMs`.
   */
  readonly beginMs?: number;
  /** The duration of the load, measured from `startMs`. */
  readonly ms: number;
  /** The number of calls in flight. */
  readonly window: number;
  /** The client's share of the target rate. If absent, the client runs at full speed. */
  readonly share?: RateShare | undefined;
}

/** The reply that a client sends when its load has ended. */
export interface ClientAnswer {
  /** The number of completed operations, including any that completed after the end of the load. */
  readonly operations: number;
  readonly counts: Counts;
  /** True if the client made blocking calls. */
  readonly blocked: boolean;
}

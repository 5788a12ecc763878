/** The messages between the main thread and a client thread. */
import type { ClientTask } from './client-tasks.ts';
import type { Counts, RateShare } from './load.ts';
import type { RecordPlan } from './load-record.ts';

/** The `workerData` of a client thread. */
export type ClientData = ClientTask & {
  readonly plan: RecordPlan;
  readonly record: SharedArrayBuffer;
};

export interface LoadOrder {
  /** The start of the load on the process's clock. If absent, the load starts immediately. */
  readonly startMs?: number;
  /** For a client that replaces a killed client: the time from which the scheduled calls are its own. */
  readonly beginMs?: number;
  /** The duration of the load, measured from `startMs`. */
  readonly ms: number;
  readonly window: number;
  /** The client's share of the target rate. If absent, the client runs at full speed. */
  readonly share?: RateShare | undefined;
}

/** The answer to an order. */
export interface ClientAnswer {
  readonly operations: number;
  readonly counts: Counts;
  /** True if the client made blocking calls. */
  readonly blocked: boolean;
}

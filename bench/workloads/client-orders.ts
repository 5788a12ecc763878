/** What the thread of a client is given, what it is told to do, and what it answers. */
import type { ClientTask } from './client-tasks.ts';
import type { Counts, RateShare } from './load.ts';
import type { RecordPlan } from './load-record.ts';

/** Its workerData. */
export type ClientData = ClientTask & {
  readonly plan: RecordPlan;
  readonly record: SharedArrayBuffer;
};

export interface LoadOrder {
  /** Of the load, on the clock of the process; absent: at once. */
  readonly startMs?: number;
  /** Of a client that comes later, in the place of another one: from then on the calls are its own. */
  readonly beginMs?: number;
  /** From the start. */
  readonly ms: number;
  readonly window: number;
  /** Absent: as fast as it goes. */
  readonly share?: RateShare | undefined;
}

/** The answer to an order, and the first message, when the client is ready. */
export interface ClientAnswer {
  readonly operations: number;
  readonly counts: Counts;
  /** The calls were such that block. */
  readonly blocked: boolean;
}

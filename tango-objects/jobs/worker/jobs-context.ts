/** The internal interface of a TangoJobs, for the modules that run, recover and wait for its jobs. */
import type { Sessions } from '../../../runtime/objects/sessions/sessions.ts';
import type { Operation } from '../state/job-operation.ts';
import type { JobTable } from '../state/job-table.ts';

export interface JobsContext<T> {
  name(): string;
  /** The incarnation of this thread. */
  readonly thread: number;
  readonly sessions: Sessions;
  table(): JobTable<T>;
  now(): number;
  /** Returns a random number from 0 to 1. */
  random(): number;
  /** Brings the view up to date. Throws if the view cannot be read. */
  refresh(conflictKey?: string): void;
  isInBody(): boolean;
  change<R>(operation: Operation<T>, durability?: 'later'): Promise<R>;
  changeSync<R>(operation: Operation<T>, durability?: 'later'): R;
  /** Resolves to the first result of `read` other than undefined. Calls it after each change, and often. */
  until<R>(read: () => R | undefined, signal?: AbortSignal): Promise<R>;
  /** Makes `call` wait for the disk, regardless of the object's durability. */
  durably<R>(call: () => Promise<R>): Promise<R>;
}

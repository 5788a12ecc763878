/** The messages between a pool and its threads. Both sides import this file, so neither imports the other. */
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import type { PoolMembers } from '../../shared-memory/pool-members.ts';
import type { PlainError } from './task-error.ts';

/** The `workerData` of a pool thread. */
export interface PoolThreadData {
  readonly handle: TangoHandle;
  /** The URL of the task module. */
  readonly module: string;
  /** The thread's pool, and the enclosing pools if a pool thread created that pool. */
  readonly pools: readonly PoolMembers[];
}

/** Sent by a thread once loading the task module has succeeded or failed. It may then be terminated. */
export interface LoadedMessage {
  /** The thread's id. */
  readonly loaded: number;
}

export interface TaskCall {
  readonly task: string;
  readonly input: unknown;
}

/** How a task ended, and for how many milliseconds it ran. */
export type TaskOutcome =
  | { readonly value: unknown; readonly ms: number }
  | { readonly error: PlainError; readonly ms: number };

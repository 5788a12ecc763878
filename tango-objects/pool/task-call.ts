/** What the pool and its threads say to each other: each side imports this file, and not the other side. */
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import type { PoolMembers } from '../../shared-memory/pool-members.ts';
import type { PlainError } from './task-error.ts';

/** What a thread of the pool starts with. */
export interface PoolThreadData {
  readonly handle: TangoHandle;
  /** Address of the module of tasks. */
  readonly module: string;
  /** The thread's pool, and the pools whose threads have created it. */
  readonly pools: readonly PoolMembers[];
}

/** Sent by a thread that has loaded all it needs. */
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

/** What the pool and its threads say to each other: each side imports this file, and not the other side. */
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import type { PlainError } from './task-error.ts';

/** What a thread of the pool starts with. */
export interface PoolThreadData {
  readonly handle: TangoHandle;
  /** Address of the module of tasks. */
  readonly module: string;
}

/** Sent by a thread that has loaded all it needs. */
export interface LoadedMessage {
  /** The thread's id. */
  readonly loaded: number;
}

/** Sent by a thread that has attached to the log. */
export interface AttachedMessage {
  /** The thread's id. */
  readonly attached: number;
  /** The thread's identity in the log. */
  readonly incarnation: number;
}

export interface TaskCall {
  readonly task: string;
  readonly input: unknown;
}

/** How a task ended, and for how many milliseconds it ran. */
export type TaskOutcome =
  | { readonly value: unknown; readonly ms: number }
  | { readonly error: PlainError; readonly ms: number };

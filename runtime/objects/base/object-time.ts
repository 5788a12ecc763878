/** The thread services used by objects that have deadlines. apply() may call only watch(). */
import type { ObjectId } from '../records/record.ts';

/** An object whose expired entries are deleted in the background. */
export interface Sweepable {
  readonly id: ObjectId;
  readonly object: unknown;
  /** Returns false if the object needs no more sweeps until it calls watch() again. */
  keepsWatch(): boolean;
  /** Deletes one batch of expired entries. Resolves to true if it should be called again immediately. */
  sweep(): Promise<boolean>;
}

/** One attempt of a transaction function. */
export interface RunningTransaction {
  /** True while a nested transaction function runs. Its changes may be rolled back separately. */
  readonly isInPart: boolean;
  /** Runs `task` as the last step of the outermost transaction function, unless that function throws. */
  atEnd(task: () => void): void;
  /** Makes housekeeping changes, which do not affect whether the transaction waits for the disk. */
  unasked(changes: () => void): void;
}

export interface ObjectTime {
  /** The running transaction of this log, or undefined if there is none. */
  readonly body: RunningTransaction | undefined;
  /** True if the running transaction is read-only. */
  readonly isReadOnly: boolean;
  /**
   * Returns Date.now(), or the start of the attempt in a transaction. Inside apply() it returns -Infinity,
   * so that nothing counts as expired.
   */
  now(): number;
  /** Catches up if the log may contain new deadlines. Does not wait for this thread's pending changes. */
  learnDeadlines(): void;
  /** See Transactions.inBackground. */
  inBackground(body: () => void, ended: (error?: unknown) => void): void;
  watch(swept: Sweepable): void;
}

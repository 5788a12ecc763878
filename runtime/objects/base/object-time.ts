/**
 * The services that a thread provides to objects whose entries expire. apply() may call only now() and
 * watch().
 */
import type { ObjectId } from '../records/record.ts';

/** An object whose expired entries are deleted in the background. */
export interface Sweepable {
  readonly id: ObjectId;
  /** The instance, which distinguishes the thread's open view from another view with the same id. */
  readonly object: unknown;
  /** Returns false if the object needs no more sweeps. To be swept again, it must call watch(). */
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
  /** Reports that the function has read the version of a change that has no position yet. */
  sawUncommittedVersion(object: ObjectId): void;
  /** Returns whether an earlier transaction of the round changes the key. It does not count as a read. */
  isChangedEarlier(object: ObjectId, key: unknown): boolean;
}

export interface ObjectTime {
  /** The running transaction of this log, or undefined if there is none. */
  readonly body: RunningTransaction | undefined;
  /** True if the running transaction, or the whole log, is read-only. */
  readonly isReadOnly: boolean;
  /**
   * Returns Date.now(). In a transaction, it returns the time at which the attempt started. Inside apply() it
   * returns -Infinity, so that nothing counts as expired.
   */
  now(): number;
  /** Plays the log if it may contain deadlines. Does not wait for this thread's pending changes. */
  learnDeadlines(): void;
  /** Runs `body` as a background transaction, and then calls `ended`. See Transactions.inBackground. */
  inBackground(body: () => void, ended: (error?: unknown) => void): void;
  /** Sweeps the object periodically from now on, until its keepsWatch() returns false. */
  watch(swept: Sweepable): void;
}

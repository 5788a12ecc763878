/** What an object with deadlines needs of its thread. apply() uses nothing of it but watch(). */
import type { ObjectId } from '../records/record.ts';

/** An object that deletes what is due without being asked. */
export interface Swept {
  readonly id: ObjectId;
  readonly object: unknown;
  /** False: it need not be looked at until it calls watch() again. */
  keepsWatch(): boolean;
  /** Deletes a slice of what is due. Resolves to whether it should be called again at once. */
  sweep(): Promise<boolean>;
}

/** One run of the body of a transaction. */
export interface RunningBody {
  /** Whether a body runs within it, whose changes may be taken back. */
  readonly isInPart: boolean;
  /** Runs `task` as the last step of the outermost body, unless that throws. */
  atEnd(task: () => void): void;
  /** Makes changes that the application has not asked for: they do not decide whether it waits for a disk. */
  unasked(changes: () => void): void;
}

export interface ObjectTime {
  /** undefined: no body of this log runs. */
  readonly body: RunningBody | undefined;
  /** Whether the body that runs must not change anything. */
  readonly isReadOnly: boolean;
  /** Date.now(); in a body, when its attempt began. Nothing is due for apply(), which gets -Infinity. */
  now(): number;
  /** Plays on if there may be deadlines in the log, but does not wait for this thread's own changes. */
  learnDeadlines(): void;
  /** See Transactions.inBackground. */
  inBackground(body: () => void, ended: (error?: unknown) => void): void;
  watch(swept: Swept): void;
}

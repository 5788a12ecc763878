/**
 * Tracks the changes that a thread has made and that are not in the log yet, so that close() can store them
 * or reject (protocol.md#close). A closing owner or pool reads the state of other threads in the thread table
 * (settle-threads.ts).
 */
import { TangoError, type TangoErrorCode } from '../../common/tango-error.ts';
import type { ThreadIndex, ThreadTable } from '../../shared-memory/thread-table.ts';
import { Pending } from '../../shared-memory/thread-table-layout.ts';
import type { Completion } from './deferred.ts';

/** The errors that mean that the log could not store a change. The thread table holds 1 + the index. */
const FAILURE_CODES: readonly TangoErrorCode[] = [
  'ERR_CLOSED',
  'ERR_LOG_FULL',
  'ERR_DISK_FULL',
  'ERR_DISK_FAILED',
  'ERR_TIMEOUT',
  'ERR_SEALED',
  'ERR_CLUSTER',
];

export class PendingChanges {
  /** The error for close(), if a change that it waits for has failed. Read-only outside this class. */
  failure: TangoError | undefined;
  /** Called when a call fails with ERR_CLOSED while changes are pending. */
  onSawClose = (): void => {};
  readonly #threads: ThreadTable;
  readonly #thread: ThreadIndex;
  #hasCalls = false;
  #appends = 0;
  #indexes = 0;
  #isPublished = false;
  /** Whether changes were pending when this thread called close(). */
  #isClosing = false;
  #hasLeft = false;

  constructor(threads: ThreadTable, thread: ThreadIndex) {
    this.#threads = threads;
    this.#thread = thread;
  }

  /** Whether close() has to wait. After a failure it does not, because each change might time out in turn. */
  get isAwaited(): boolean {
    return this.#isClosing && this.#isPublished && this.failure === undefined;
  }

  /** Whether a closing pool has stopped this thread. */
  get isStopped(): boolean {
    return this.#threads.isStopped(this.#thread);
  }

  /** Call when a call fails with ERR_CLOSED. If that kills the thread, close() has lost its changes. */
  sawClose(): void {
    if (!this.#isPublished) return;
    this.#threads.setPending(this.#thread, Pending.SAW_CLOSE, true);
    this.onSawClose();
  }

  /** Call it BEFORE close() makes changes of its own, which may fail. Returns whether any are pending. */
  beginClose(): boolean {
    this.#isClosing ||= this.#isPublished;
    return this.#isPublished;
  }

  /** Records whether changes of objects, or transactions, are pending. */
  setCalls(hasCalls: boolean): void {
    this.#hasCalls = hasCalls;
    this.#publish();
  }

  /** Counts a call of `log.append` that has not ended at once. */
  beginAppend(): void {
    this.#appends++;
    this.#publish();
  }

  endAppend(error?: unknown): void {
    if (error !== undefined) this.onFailure(error);
    this.#appends--;
    this.#publish();
  }

  /** Counts an attempt to store a new index that begins (1) or ends (-1). Owners and pools wait for it. */
  countIndex(change: 1 | -1): void {
    this.#indexes += change;
    if (!this.#hasLeft) this.#threads.setPending(this.#thread, Pending.INDEX, this.#indexes > 0);
  }

  /** Call when a change fails, while it still counts as pending. */
  onFailure(error: unknown): void {
    if (!this.#isPublished || this.failure !== undefined || !(error instanceof TangoError)) return;
    const isStopped = this.#threads.isClosing() || this.isStopped;
    const code = error.code === 'ERR_ACTOR_EXITED' ? 'ERR_CLOSED' : error.code;
    if (!FAILURE_CODES.includes(code) || !(this.#isClosing || isStopped)) return;
    if (this.#isClosing) this.failure = unstoredError(code, error.message, error);
    const isFirst = this.#threads.pending(this.#thread) < Pending.FAILURE;
    const number = 1 + FAILURE_CODES.indexOf(code);
    if (isFirst) this.#threads.setPending(this.#thread, Pending.FAILURE * number, true);
    if (this.#threads.isClosing()) this.#threads.setCloseFailure(number);
  }

  /**
   * Counts the remaining changes as failed. Call it BEFORE they are failed, and BEFORE the thread's index is
   * released.
   */
  leave(error: () => TangoError): void {
    if (this.#hasLeft) return;
    if (this.#isPublished) this.onFailure(error());
    this.#threads.setPending(this.#thread, Pending.CHANGES | Pending.INDEX, false);
    this.#isPublished = false;
    this.#hasLeft = true;
  }

  #publish(): void {
    const isPending = this.#hasCalls || this.#appends > 0;
    if (isPending === this.#isPublished || this.#hasLeft) return;
    this.#isPublished = isPending;
    this.#threads.setPending(this.#thread, Pending.CHANGES, isPending);
  }
}

/** Counts an async append as pending until it ends. Most appends have ended before begin() is called. */
export class TrackedAppend<T> implements Completion<T> {
  readonly #pending: PendingChanges;
  readonly #completion: Completion<T>;
  #state: 'new' | 'pending' | 'ended' = 'new';

  constructor(pending: PendingChanges, completion: Completion<T>) {
    this.#pending = pending;
    this.#completion = completion;
  }

  /** Call it AFTER starting the append. */
  begin(): void {
    if (this.#state === 'ended') return;
    this.#state = 'pending';
    this.#pending.beginAppend();
  }

  done(value: T): void {
    this.#end(undefined);
    this.#completion.done(value);
  }

  failed(error: unknown): void {
    this.#end(error);
    this.#completion.failed(error);
  }

  #end(error: unknown): void {
    if (this.#state === 'pending') this.#pending.endAppend(error);
    this.#state = 'ended';
  }
}

/** Returns the error for a number from the thread table, or undefined for 0. */
export function otherThreadError(failure: number): TangoError | undefined {
  const code = FAILURE_CODES[failure - 1];
  return code && unstoredError(code, 'it has failed in another thread');
}

export function unstoredError(
  code: TangoErrorCode,
  reason: string,
  cause?: TangoError,
): TangoError {
  const text = `a change that was made before close() may not be stored: ${reason}`;
  return new TangoError(code, text, { cause, outcome: 'unknown' });
}

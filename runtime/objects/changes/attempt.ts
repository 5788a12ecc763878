/**
 * One attempt of a transaction: a run of the transaction function, followed by its commit.
 *
 *   pending ─┬─▶ succeeded    the commit took effect, or there was nothing to commit
 *            ├─▶ failed       the function threw, or the commit could not be appended
 *            ├─▶ conflicted   something that the function read was changed before the commit
 *            └─▶ trimmed      something that the function read from the log was trimmed while it ran
 *
 * The entries from the snapshot on decide the commit, so they must not be trimmed. An attempt places a hold
 * (playback/holds.ts) on its snapshot for exactly as long as it is pending.
 */

import type { Holds } from '../playback/holds.ts';
import { Deferred, type Position } from '../records/log.ts';
import { type Commit, recordBytes } from '../records/record.ts';
import type { Change, ChangeCompletion, Outcome } from './change-queue.ts';
import type { Outbox } from './outbox.ts';

export type AttemptStatus = 'pending' | 'succeeded' | 'failed' | 'conflicted' | 'trimmed';

export class Attempt<T> implements ChangeCompletion {
  status: AttemptStatus = 'pending';
  /** What the transaction function returned. */
  result!: T;
  /** The commit record. Undefined unless the function returned and changed something. */
  record: Commit | undefined;
  /** The reason why the attempt failed. */
  error: unknown;
  readonly #holds: Holds;
  readonly #snapshot: Position;
  #ended: Deferred<void> | undefined;

  /** Create the attempt BEFORE the transaction function runs. */
  constructor(holds: Holds, snapshot: Position) {
    this.#holds = holds;
    this.#snapshot = snapshot;
    holds.hold(snapshot);
  }

  /** Records that the transaction function has returned. Without a record, the attempt has succeeded. */
  returned(result: T, record: Commit | undefined): void {
    this.result = result;
    this.record = record;
    if (record === undefined) this.#end('succeeded');
  }

  /**
   * Commits on the fast path, at the position of the snapshot. No entry can conflict with a commit there, so
   * the reads are left out, and a single change becomes an UPDATE record (protocol.md#commit). Returns false
   * if nothing was appended, usually because another entry has that position.
   */
  tryCommitAtSnapshot(outbox: Outbox, generation: number): boolean {
    const change = this.changeAtSnapshot(generation);
    return change !== undefined && outbox.trySend(change, this.#snapshot);
  }

  /** Returns the change that commits this attempt at the position of the snapshot, if there is a record. */
  changeAtSnapshot(generation: number): Change | undefined {
    if (this.record === undefined) return undefined;
    const { kind, snapshot, updates } = this.record;
    const record = updates.length === 1 ? updates[0] : { kind, snapshot, reads: [], updates };
    const bytes = recordBytes(record);
    return { record, bytes, asksOutcome: false, completion: this, index: 0, generation };
  }

  /** Submits the commit record, if there is one, with its reads. The outbox then ends the attempt. */
  commit(outbox: Outbox, generation: number): void {
    const { record } = this;
    try {
      // A commit without reads cannot conflict, so there is no need to wait for its outcome.
      if (record !== undefined) outbox.submit(record, record.reads.length > 0, this, generation);
    } catch (error) {
      this.failed(error);
    }
  }

  /** Returns a `Deferred` that is settled when this attempt, which must be pending, has ended. */
  whenEnded(): Deferred<void> {
    this.#ended ??= new Deferred();
    return this.#ended;
  }

  done(outcome: Outcome): void {
    this.#end(outcome?.committed === false ? 'conflicted' : 'succeeded');
  }

  failed(error: unknown): void {
    this.error = error;
    this.#end('failed');
  }

  trimmed(): void {
    this.#end('trimmed');
  }

  /** Ends an attempt that will not be committed. The transaction runs again. */
  abandon(): void {
    this.#end('conflicted');
  }

  #end(status: AttemptStatus): void {
    if (this.status !== 'pending') return;
    this.status = status;
    this.#holds.release(this.#snapshot);
    this.#ended?.done();
  }
}

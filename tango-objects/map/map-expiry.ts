/**
 * Deletes map entries whose deadlines have passed (docs/guides/expiry.md). Such an entry is "due". It has
 * "expired" only once an EXPIRE operation is in the log, so all threads agree regardless of their clocks.
 *
 * A thread that finds a due entry appends EXPIRE in a transaction that has read the key. If the key was
 * changed in the meantime, that transaction aborts, and neither feeds nor other transactions see it.
 */
import { TangoError } from '../../common/tango-error.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { ObjectTime, Sweepable } from '../../runtime/objects/base/object-time.ts';
import { roundTrip } from '../base/same-value.ts';
import { type KeyId, keyIdOf } from '../collections/keyed-map.ts';
import type { QueryCursor } from '../collections/ranked-cursor.ts';
import {
  BEFORE_ALL_DEADLINES,
  type Cursor,
  NEVER,
  type VersionedEntries,
} from '../collections/versioned-entries.ts';
import { EXPIRE, type Operation } from './map-operation.ts';

/** Limits for one background transaction (a "slice"), which docs/guides/expiry.md promises to be small. */
const SLICE_KEYS_MAX = 128;
const SLICE_BYTES_MAX = 8192;

export type DueEntry<K> = readonly [key: K, deadline: number];

/** The parts of a map's view that MapExpiry uses. */
export interface ExpiringMap<K> {
  readonly object: unknown;
  readonly binding: ObjectBinding;
  /** Returns the current entries. ready() may replace them, so do not keep the result. */
  entries(): VersionedEntries<K, unknown>;
  ready(key: K): void;
  writeSync(operation: Operation<K>, keys: readonly K[]): void;
}

/** Expires the entries of one map, both when a read finds them due and in the background sweep. */
export class MapExpiry<K> implements Sweepable {
  readonly id: Sweepable['id'];
  readonly object: unknown;
  /** The clock and the sweep timer. `time.body` is the running transaction, if there is one. */
  readonly time: ObjectTime;
  /**
   * The thread whose sweep the view applied last, or undefined if the view has applied no sweep since the
   * last call of #isOtherThreadSweeping(). It is not part of the replicated state.
   */
  sweeper: number | undefined;
  readonly #map: ExpiringMap<K>;
  /** The entries that reads have found due, and whose EXPIRE is not in the log yet. */
  readonly #pendingExpiries = new Map<KeyId, DueEntry<K>>();
  /** Halved whenever a sweep's slice is too large for a transaction, as with a small `entryBytesMax`. */
  #sliceKeysMax = SLICE_KEYS_MAX;
  #isSending = false;
  #isWatched = false;

  constructor(map: ExpiringMap<K>, time: ObjectTime) {
    this.id = map.binding.id;
    this.object = map.object;
    this.time = time;
    this.#map = map;
  }

  /**
   * Registers the map with the thread's sweep timer. Called when the map has or is about to get a deadline.
   */
  watch(): void {
    if (this.#isWatched) return;
    this.#isWatched = true;
    this.time.watch(this);
  }

  keepsWatch(): boolean {
    this.#isWatched = this.#map.entries().earliest !== NEVER;
    return this.#isWatched;
  }

  /**
   * Returns true if the key exists and is due. A key in #pendingExpiries stays due even if the clock goes
   * back.
   */
  isDue(key: K): boolean {
    const deadline = this.#map.entries().deadline(key);
    if (deadline === NEVER) return false;
    if (deadline <= this.time.now()) return true;
    return (
      this.#pendingExpiries.size > 0 && this.#pendingExpiries.get(keyIdOf(key))?.[1] === deadline
    );
  }

  /**
   * Returns true if the key is due and must be treated as absent, and starts expiring it. Call it AFTER
   * ready(key) and BEFORE reading the entry.
   */
  expireIfDue(key: K): boolean {
    if (!this.isDue(key)) return false;
    this.expire([[key, this.#map.entries().deadline(key)]]);
    if (this.time.body !== undefined) return true;
    // Check again, because a renewal may have reached the log before the EXPIRE.
    this.#map.ready(key);
    return this.isDue(key);
  }

  /**
   * Expires the entries that a read has skipped: within the current transaction if there is one, and
   * otherwise in the background. A transaction that is read-only as a whole expires nothing.
   *
   * @param hasMore True if the read may skip due entries that `due` does not list. The current transaction
   *   then counts as a change of every key, so that no transaction that saw such an entry as present can
   *   commit after it.
   */
  expire(due: readonly DueEntry<K>[], hasMore = false): void {
    const { body } = this.time;
    if (body !== undefined && !body.isInPart) return this.#delete(due, hasMore);
    // Copy the keys, because the caller may modify them later.
    const copies = due.map(([key, deadline]): DueEntry<K> => [roundTrip(key) as K, deadline]);
    if (body === undefined) {
      for (const one of copies) this.#pendingExpiries.set(keyIdOf(one[0]), one);
      return this.#send();
    }
    // This is a nested transaction, which may be read-only or be rolled back. The outer transaction has
    // seen the entries as absent either way, so repeat the deletion at its end.
    body.atEnd(() => this.#delete(copies, hasMore));
    this.#delete(copies, hasMore);
  }

  /**
   * Counts the entries that are due, for a read that subtracts them. Call it AFTER all other use of the view:
   * a transaction expires an entry, so that no transaction that saw one as present can commit after it.
   */
  countDue(entries: Pick<VersionedEntries<K, unknown>, 'countDue'>): number {
    const now = this.time.now();
    const count = this.#map.entries().earliest > now ? 0 : entries.countDue(now);
    if (count > 0 && this.time.body !== undefined) this.expire([], true);
    return count;
  }

  async sweep(): Promise<boolean> {
    const { entries, binding } = this.#map;
    if (this.#isOtherThreadSweeping() || entries().due(this.time.now(), 1).length === 0)
      return false;
    let keys: K[] = [];
    const slice = (): void => {
      keys = this.#isOtherThreadSweeping() ? [] : entries().due(this.time.now(), SLICE_KEYS_MAX);
      this.#deleteSlice(
        keys.map((key) => [key, entries().deadline(key)]),
        binding.writer,
      );
    };
    const error = await new Promise((ended) => this.time.inBackground(slice, ended));
    const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
    if (isTooLarge && this.#sliceKeysMax > 1) this.#sliceKeysMax >>= 1;
    else if (error !== undefined) throw error;
    return keys.length > 0;
  }

  /**
   * Returns true if another thread has swept since the previous call, and resets `sweeper`. The thread that
   * swept last therefore continues, and this thread takes over only if that thread stops.
   */
  #isOtherThreadSweeping(): boolean {
    const { sweeper } = this;
    this.sweeper = undefined;
    return sweeper !== undefined && sweeper !== this.#map.binding.writer;
  }

  /**
   * Sends the entries in #pendingExpiries, one transaction at a time. Entries that are found meanwhile are
   * sent in a later transaction.
   */
  #send(): void {
    if (this.#isSending || this.#pendingExpiries.size === 0) return;
    this.#isSending = true;
    let sent: DueEntry<K>[] = [];
    const slice = (): void => {
      sent = this.#deleteSlice(this.#pendingExpiries.values());
    };
    this.time.inBackground(slice, (error) => {
      this.#isSending = false;
      // Ignore the error: a read must not fail because the log rejects changes. The sweep will retry.
      if (error !== undefined) this.#pendingExpiries.clear();
      for (const [key] of sent) this.#pendingExpiries.delete(keyIdOf(key));
      this.#send();
    });
  }

  /**
   * Expires entries as part of the application's transaction. With `changesWholeMap`, the last operation is
   * recorded as a change of the whole map.
   */
  #delete(due: readonly DueEntry<K>[], changesWholeMap: boolean): void {
    if (this.time.isReadOnly) return;
    let isRecorded = false;
    for (const [i, entry] of due.entries()) {
      isRecorded = this.#deleteIfUnchanged(entry, changesWholeMap && i === due.length - 1);
    }
    if (!changesWholeMap || isRecorded) return;
    // The last entry has changed since the read, so expire another entry instead. If no entry is due, every
    // entry that the read skipped has already been changed or deleted.
    const { entries } = this.#map;
    for (const key of entries().due(this.time.now(), 1)) {
      this.#deleteIfUnchanged([key, entries().deadline(key)], true);
    }
  }

  /** Expires an entry in the application's transaction. Returns false instead if its deadline has changed. */
  #deleteIfUnchanged([key, deadline]: DueEntry<K>, changesWholeMap: boolean): boolean {
    const { entries, ready, writeSync } = this.#map;
    ready(key);
    if (entries().deadline(key) !== deadline) return false;
    const keys = changesWholeMap ? [] : [key];
    this.time.body?.unasked(() => writeSync([EXPIRE, key, deadline], keys));
    return true;
  }

  /**
   * Takes as many entries of `due` as fit in one slice, and expires those whose deadlines are unchanged.
   * Returns all entries that it took, whether or not it expired them. Runs in a background transaction.
   */
  #deleteSlice(due: Iterable<DueEntry<K>>, sweeper?: number): DueEntry<K>[] {
    const { entries, ready, writeSync } = this.#map;
    const slice: DueEntry<K>[] = [];
    let bytes = 0;
    // Do all reads BEFORE the first change, so that no change has to be applied speculatively.
    for (const one of due) {
      ready(one[0]);
      bytes += String(keyIdOf(one[0])).length;
      if (slice.push(one) === this.#sliceKeysMax || bytes >= SLICE_BYTES_MAX) break;
    }
    for (const [key, deadline] of slice) {
      if (entries().deadline(key) === deadline) writeSync([EXPIRE, key, deadline, sweeper], [key]);
    }
    return slice;
  }
}

/** How many due entries one read may delete, outside and inside a transaction (docs/guides/expiry.md). */
const EXPIRED_PER_READ_MAX = 128;
const EXPIRED_PER_TRANSACTION_READ_MAX = 1024;

/**
 * Handles expiry for one read of many map entries. The read uses a single timestamp, skips the entries that
 * are due at that time, and reports them for deletion.
 */
export class ExpiryScan<K> {
  readonly #expiry: MapExpiry<K> | undefined;
  readonly #now: number;
  /** The entries found due since the last expireSkipped(). */
  #due: DueEntry<K>[] = [];
  /** How many more due entries this read may record for deletion. */
  #remaining: number;

  /** If `expiry` is undefined, no entry is due. */
  constructor(expiry: MapExpiry<K> | undefined) {
    this.#expiry = expiry;
    this.#now = expiry === undefined ? BEFORE_ALL_DEADLINES : expiry.time.now();
    this.#remaining =
      expiry?.time.body === undefined ? EXPIRED_PER_READ_MAX : EXPIRED_PER_TRANSACTION_READ_MAX;
  }

  /** Returns true if the entry is due and must be skipped, and records it unless the limit is reached. */
  skipIfDue(key: K, deadline: number): boolean {
    if (deadline > this.#now) return false;
    if (this.#remaining > 0) {
      this.#remaining--;
      this.#due.push([key, deadline]);
    }
    return true;
  }

  /** Moves the cursor to the next entry that is not due. Returns false if there is no such entry. */
  advance(cursor: Cursor<K, unknown>): boolean {
    // Once no more entries can be recorded, let the cursor skip the due entries, which is faster.
    while (cursor.advance(this.#remaining > 0 ? BEFORE_ALL_DEADLINES : this.#now)) {
      if (cursor.deadline > this.#now) return true;
      this.skipIfDue(cursor.key, cursor.deadline);
    }
    return false;
  }

  /** Skips `count` entries, not counting the entries that are due. */
  skipLive(cursor: QueryCursor<K, unknown>, count: number): void {
    for (let rest = count; rest > 0 && this.advance(cursor);) {
      rest = cursor.skip(rest - 1, this.#now, (key, deadline) => this.skipIfDue(key, deadline));
    }
  }

  /**
   * Expires the recorded entries. Call it AFTER reading the view, because it may change the view, and
   * BEFORE returning the result to the caller.
   */
  expireSkipped(): void {
    if (this.#due.length === 0) return;
    const due = this.#due;
    this.#due = [];
    this.#expiry?.expire(due, this.#remaining === 0);
  }
}

/** A scan that also skips the entries that `accepts` rejects, so it must visit every entry. */
export class FilteredScan<K> extends ExpiryScan<K> {
  readonly #accepts: (entry: Cursor<K, unknown>) => boolean;

  constructor(expiry: MapExpiry<K> | undefined, accepts: (entry: Cursor<K, unknown>) => boolean) {
    super(expiry);
    this.#accepts = accepts;
  }

  override advance(cursor: Cursor<K, unknown>): boolean {
    while (super.advance(cursor)) if (this.#accepts(cursor)) return true;
    return false;
  }

  override skipLive(cursor: Cursor<K, unknown>, count: number): void {
    for (let rest = count; rest > 0 && this.advance(cursor);) rest--;
  }
}

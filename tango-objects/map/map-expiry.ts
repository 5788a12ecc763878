/**
 * Deletes the entries of a map that are due (docs/guides/expiry.md). Only the log makes an entry expire: a
 * thread that finds one due appends EXPIRE. It does so in a transaction that has read the key, so that an
 * EXPIRE that comes too late is aborted, and neither feeds nor other transactions hear of it.
 */
import { TangoError } from '../../common/tango-error.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { ObjectTime, Swept } from '../../runtime/objects/base/object-time.ts';
import { throughLog } from '../base/same-value.ts';
import { type KeyId, keyIdOf } from '../collections/keyed-map.ts';
import { EXPIRE, type Operation } from './map-operation.ts';
import { NEVER, type VersionedEntries } from './versioned-entries.ts';

/** What one transaction in the background deletes. */
const SLICE_KEYS_MAX = 128;
const SLICE_BYTES_MAX = 8192;

export type DueEntry<K> = readonly [key: K, deadline: number];

/** The parts of a map's view that MapExpiry uses. */
export interface ExpiringMap<K> {
  readonly object: unknown;
  readonly binding: ObjectBinding;
  readonly entries: VersionedEntries<K, unknown>;
  ready(key: K): void;
  writeSync(operation: Operation<K>, keys: readonly K[]): void;
}

/** Expires the entries of one map, both when a read finds them due and in the background sweep. */
export class MapExpiry<K> implements Swept {
  readonly id: Swept['id'];
  readonly object: unknown;
  readonly time: ObjectTime;
  /** The writer of the last sweep that was played since this thread's last look. No part of the state. */
  sweeper: number | undefined;
  readonly #map: ExpiringMap<K>;
  /** What reads have found due, and is not in the log yet. */
  readonly #found = new Map<KeyId, DueEntry<K>>();
  /** Fewer in a log with such small entries that a full slice exceeds a transaction. */
  #sliceKeysMax = SLICE_KEYS_MAX;
  #isSending = false;
  #isWatched = false;

  constructor(map: ExpiringMap<K>, time: ObjectTime) {
    this.id = map.binding.id;
    this.object = map.object;
    this.time = time;
    this.#map = map;
  }

  /** The map has a deadline, or is about to get one. */
  watch(): void {
    if (this.#isWatched) return;
    this.#isWatched = true;
    this.time.watch(this);
  }

  keepsWatch(): boolean {
    this.#isWatched = this.#map.entries.earliest !== NEVER;
    return this.#isWatched;
  }

  /** Whether the view has the key, and it is due. What was found due stays so if the clock is set back. */
  isDue(key: K): boolean {
    const deadline = this.#map.entries.deadline(key);
    if (deadline === NEVER) return false;
    if (deadline <= this.time.now()) return true;
    return this.#found.size > 0 && this.#found.get(keyIdOf(key))?.[1] === deadline;
  }

  /** AFTER ready(key), and BEFORE a read: expires the key if it is due. True: it counts as absent. */
  hides(key: K): boolean {
    if (!this.isDue(key)) return false;
    this.expire([[key, this.#map.entries.deadline(key)]]);
    if (this.time.body !== undefined) return true;
    // A renewal may have come first in the log.
    this.#map.ready(key);
    return this.isDue(key);
  }

  /**
   * A read has left out these entries. `areMore`: it leaves out others, too many to name. Then a body's
   * commit counts as a change of every key, so that none commits that has seen one of them.
   */
  expire(due: readonly DueEntry<K>[], areMore = false): void {
    const { body } = this.time;
    if (body !== undefined && !body.isInPart) return this.#delete(due, areMore);
    // The caller may change its keys afterwards.
    const own = due.map(([key, deadline]): DueEntry<K> => [throughLog(key) as K, deadline]);
    if (body === undefined) {
      for (const one of own) this.#found.set(keyIdOf(one[0]), one);
      return this.#send();
    }
    // The part may be read-only, or be taken back: the body around it has seen the absence all the same.
    body.atEnd(() => this.#delete(own, areMore));
    this.#delete(own, areMore);
  }

  async sweep(): Promise<boolean> {
    const { entries, binding } = this.#map;
    if (this.#givesWay() || entries.due(this.time.now(), 1).length === 0) return false;
    let keys: K[] = [];
    const slice = (): void => {
      keys = this.#givesWay() ? [] : entries.due(this.time.now(), SLICE_KEYS_MAX);
      this.#deleteSlice(
        keys.map((key) => [key, entries.deadline(key)]),
        binding.writer,
      );
    };
    const error = await new Promise((ended) => this.time.inBackground(slice, ended));
    const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
    if (isTooLarge && this.#sliceKeysMax > 1) this.#sliceKeysMax >>= 1;
    else if (error !== undefined) throw error;
    return keys.length > 0;
  }

  /** The thread that swept last goes on, and another one takes over only after a look without a sweep. */
  #givesWay(): boolean {
    const { sweeper } = this;
    this.sweeper = undefined;
    return sweeper !== undefined && sweeper !== this.#map.binding.writer;
  }

  /** One transaction at a time: what is found meanwhile shares the next one. */
  #send(): void {
    if (this.#isSending || this.#found.size === 0) return;
    this.#isSending = true;
    let sent: DueEntry<K>[] = [];
    const slice = (): void => {
      sent = this.#deleteSlice(this.#found.values());
    };
    this.time.inBackground(slice, (error) => {
      this.#isSending = false;
      // A read does not fail because the log takes no changes. The sweep tries again.
      if (error !== undefined) this.#found.clear();
      for (const [key] of sent) this.#found.delete(keyIdOf(key));
      this.#send();
    });
  }

  /** In the body of the application. */
  #delete(due: readonly DueEntry<K>[], isWhole: boolean): void {
    if (this.time.isReadOnly) return;
    const { entries, ready, writeSync } = this.#map;
    for (const [i, [key, deadline]] of due.entries()) {
      ready(key);
      if (entries.deadline(key) !== deadline) continue;
      const keys = isWhole && i === due.length - 1 ? [] : [key];
      this.time.body?.unasked(() => writeSync([EXPIRE, key, deadline], keys));
    }
  }

  /** A body of its own. Deletes the first of these entries, and returns those that it has dealt with. */
  #deleteSlice(due: Iterable<DueEntry<K>>, sweeper?: number): DueEntry<K>[] {
    const { entries, ready, writeSync } = this.#map;
    const slice: DueEntry<K>[] = [];
    let bytes = 0;
    // All reads BEFORE the first change, so that nothing has to be made on trial.
    for (const one of due) {
      ready(one[0]);
      bytes += String(keyIdOf(one[0])).length;
      if (slice.push(one) === this.#sliceKeysMax || bytes >= SLICE_BYTES_MAX) break;
    }
    for (const [key, deadline] of slice) {
      if (entries.deadline(key) === deadline) writeSync([EXPIRE, key, deadline, sweeper], [key]);
    }
    return slice;
  }
}

/** What a transaction has read, and whether a change touches it. */

import type { ObjectKey } from '../values/object-key.ts';
import type { StreamId } from './log.ts';
import {
  type BatchRecord,
  isRelocation,
  type ObjectId,
  type Read,
  RecordKind,
  streamOf,
  type Update,
} from './record.ts';

/** Up to this many reads, a linear search is faster than a lookup. */
export const WALKED_MAX = 8;

export class ReadSet {
  readonly #reads: readonly Read[];
  #byObject: ReadKeys | undefined;
  #streams: Set<StreamId> | undefined;

  constructor(reads: readonly Read[]) {
    this.#reads = reads;
  }

  has(stream: StreamId): boolean {
    if (this.#reads.length > WALKED_MAX) {
      this.#streams ??= new Set(this.#reads.map(({ object }) => streamOf(object)));
      return this.#streams.has(stream);
    }
    for (const { object } of this.#reads) if (streamOf(object) === stream) return true;
    return false;
  }

  /**
   * Whether the record changes something that was read. Inserting a key touches a read that found it absent;
   * a change of the whole object touches every key, and a change of any key touches the whole object.
   */
  isTouchedBy(record: BatchRecord): boolean {
    if (record.kind === RecordKind.UPDATE) return this.#isChangedBy(record);
    if (record.kind !== RecordKind.COMMIT) return false;
    for (const update of record.updates) if (this.#isChangedBy(update)) return true;
    return false;
  }

  #isChangedBy(update: Update): boolean {
    if (isRelocation(update)) return false;
    if (this.#reads.length > WALKED_MAX) return this.#isListed(update);
    for (const { object, key } of this.#reads) {
      if (object !== update.object) continue;
      if (key === undefined || update.keys.length === 0 || update.keys.includes(key)) return true;
    }
    return false;
  }

  #isListed({ object, keys }: Update): boolean {
    const read = (this.#byObject ??= new ReadKeys(this.#reads)).get(object);
    if (read === undefined) return false;
    return read.has(undefined) || keys.length === 0 || keys.some((key) => read.has(key));
  }
}

/** Reads by object, for when there are many. */
export class ReadKeys extends Map<ObjectId, Set<ObjectKey | undefined>> {
  constructor(reads: readonly Read[]) {
    super();
    for (const { object, key } of reads) this.add(object, key);
  }

  /** False: it was there already. */
  add(object: ObjectId, key: ObjectKey | undefined): boolean {
    const keys = this.get(object) ?? new Set();
    const { size } = keys;
    if (size === 0) this.set(object, keys);
    return keys.add(key).size > size;
  }
}

/**
 * Decides which objects a change feed with the option `objects` follows (protocol.md#names). The feed follows
 * an object across renames, so that it misses no change, whether the caller knows the old or the new name.
 */

import type { Directory } from '../hosting/directory.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';

export class NameFilter {
  readonly names: ReadonlySet<string>;
  /** The tail when the feed was created. The directory must be played this far before follows() is called. */
  readonly createdAt: Position;
  readonly #directory: Directory;
  readonly #from: Position;
  /** The objects that have matched. They stay matched after the directory has forgotten their old names. */
  readonly #followed = new Set<ObjectId>();

  constructor(directory: Directory, names: Iterable<string>, from: Position, createdAt: Position) {
    this.#directory = directory;
    this.names = new Set(names);
    this.#from = from;
    this.createdAt = createdAt;
  }

  /** Matches the objects that currently have the names, even if they do not change before a rename. */
  matchCurrent(position: Position): void {
    for (const name of this.names) {
      const entry = this.#directory.entries.get(name);
      if (entry !== undefined) this.follows(entry.id, position);
    }
  }

  /**
   * Returns true if the feed reports the object's changes at `position`. It does if the object had one of the
   * names at any time from the feed's start up to that position, or up to the feed's creation if that is
   * later. `position` must not decrease between calls.
   */
  follows(object: ObjectId, position: Position): boolean {
    if (this.#followed.has(object)) return true;
    if (!this.#hadName(object, Math.max(position + 1, this.createdAt))) return false;
    this.#followed.add(object);
    return true;
  }

  /** Returns true if follows() holds at some position, as far as the directory has been played. */
  mayFollow(object: ObjectId): boolean {
    return this.#followed.has(object) || this.#hadName(object, Number.POSITIVE_INFINITY);
  }

  /** Returns true if the object had one of the names between the feed's start and `to` (exclusive). */
  #hadName(object: ObjectId, to: Position): boolean {
    for (const { name, at } of this.#directory.formerNames.of(object)) {
      if (at >= this.#from && this.names.has(name)) return true;
      if (at >= to) return false;
    }
    const current = this.#directory.objectOf(object);
    return current !== undefined && this.names.has(current.name);
  }
}

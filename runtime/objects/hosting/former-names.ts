/**
 * The names that objects had before they were renamed. The directory retains a former name while the log may
 * have changes that were made under it, so that change feeds can report those changes (protocol.md#names).
 */

import { type Position, Queue } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';

export interface FormerName {
  readonly id: ObjectId;
  readonly name: string;
  /** The position of the rename that ended the name. */
  readonly at: Position;
  /** The index of that rename among the records of its entry. */
  readonly index: number;
}

const NONE: readonly FormerName[] = [];

export class FormerNames {
  readonly #inLogOrder = new Queue<FormerName>();
  readonly #byObject = new Map<ObjectId, FormerName[]>();

  constructor(names: Iterable<FormerName> = NONE) {
    for (const name of names) this.add(name);
  }

  /** Returns the former names of all objects, oldest first. */
  all(): FormerName[] {
    return [...this.#inLogOrder];
  }

  /** Returns the former names of one object, oldest first. */
  of(object: ObjectId): readonly FormerName[] {
    return this.#byObject.get(object) ?? NONE;
  }

  /** Returns the object's name at a record of the log, or undefined if it has not been renamed since. */
  nameAt(object: ObjectId, position: Position, index: number): string | undefined {
    for (const former of this.of(object)) {
      if (former.at > position || (former.at === position && former.index > index))
        return former.name;
    }
    return undefined;
  }

  add(former: FormerName): void {
    this.#inLogOrder.add(former);
    const names = this.#byObject.get(former.id);
    if (names === undefined) this.#byObject.set(former.id, [former]);
    else names.push(former);
  }

  /** Removes the names that ended below `trimmed`. Returns the position at which the last ended, or -1. */
  forget(trimmed: Position): Position {
    const queue = this.#inLogOrder;
    let forgotten = -1;
    for (let first = queue.first; first !== undefined && first.at < trimmed; first = queue.first) {
      queue.take();
      const names = this.#byObject.get(first.id) ?? [];
      names.shift();
      if (names.length === 0) this.#byObject.delete(first.id);
      forgotten = first.at;
    }
    return forgotten;
  }
}

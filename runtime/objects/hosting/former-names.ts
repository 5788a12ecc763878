/** The part of the directory that remembers renames. */
import { type Position, Queue } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';

const NO_NAMES: readonly FormerName[] = [];

export interface FormerName {
  readonly id: ObjectId;
  readonly name: string;
  /** The position of the rename that ended the name. */
  readonly at: Position;
  /** The index of that rename among the records of its entry. */
  readonly index: number;
}

/**
 * The names that objects had before they were renamed. The directory retains a former name while the log may
 * have changes that were made under it, so that change feeds can report those changes (protocol.md#names).
 */
export class FormerNames {
  readonly #inLogOrder = new Queue<FormerName>();
  readonly #byObject = new Map<ObjectId, FormerName[]>();
  readonly #byRecord = new Map<string, FormerName>();

  constructor(names: Iterable<FormerName> = []) {
    for (const name of names) this.add(name);
  }

  /** The position at which the oldest name ended, or Infinity. */
  get firstEnd(): Position {
    return this.#inLogOrder.first?.at ?? Infinity;
  }

  /** Returns the former names of all objects, oldest first. */
  all(): FormerName[] {
    return [...this.#inLogOrder];
  }

  /** Returns the former names of one object, oldest first. */
  of(object: ObjectId): readonly FormerName[] {
    return this.#byObject.get(object) ?? NO_NAMES;
  }

  /** Returns the object's name at a record of the log, or undefined if it has not been renamed since. */
  nameAt(object: ObjectId, position: Position, index: number): string | undefined {
    for (const former of this.of(object)) {
      if (former.at > position || (former.at === position && former.index > index))
        return former.name;
    }
    return undefined;
  }

  /** Returns the name that a record of the log has ended, or undefined if it has renamed no object. */
  endedBy(position: Position, index: number): FormerName | undefined {
    return this.#byRecord.get(`${position} ${index}`);
  }

  add(former: FormerName): void {
    this.#byRecord.set(`${former.at} ${former.index}`, former);
    this.#inLogOrder.add(former);
    this.#byObject.getOrInsert(former.id, []).push(former);
  }

  /** Removes the names that ended below `trimmed`. Returns the position at which the last ended, or -1. */
  forget(trimmed: Position): Position {
    const queue = this.#inLogOrder;
    let forgotten = -1;
    for (let first = queue.first; first !== undefined && first.at < trimmed; first = queue.first) {
      queue.take();
      this.#byRecord.delete(`${first.at} ${first.index}`);
      const names = this.#byObject.get(first.id) ?? [];
      names.shift();
      if (names.length === 0) this.#byObject.delete(first.id);
      forgotten = first.at;
    }
    return forgotten;
  }
}

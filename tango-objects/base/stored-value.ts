/**
 * The application's values as views keep them, safe from accidental changes. A value is frozen, with every
 * object in it. If something in it cannot be frozen, readers get copies.
 */
import { types } from 'node:util';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';

/** What keep() has made of a value of this type. */
export type Kept<T> = T | Held<T>;

class Held<T> {
  readonly content: T;

  constructor(content: T) {
    this.content = content;
  }
}

/** Call once, BEFORE a value enters the view. It must be the view's own, as one just decoded is. */
export function keep<T>(value: T): Kept<T> {
  if (!isObject(value)) return value;
  return tryFreeze(value, []) ? value : new Held(value);
}

/** What a reader of the view gets: the frozen value, or a copy of the reader's own. */
export function shown<T>(kept: Kept<T>): T {
  return kept instanceof Held ? copyOf(kept.content) : kept;
}

/** What the view itself compares and encodes. */
export function contentOf<T>(kept: Kept<T>): T {
  return kept instanceof Held ? kept.content : kept;
}

/** A copy to be changed, for code that took the value out of the view or is about to replace it. */
export function ownCopyOf<T>(kept: Kept<T>): T {
  return copyOf(contentOf(kept));
}

/** As shown(keep(value)), for what the view needs unwrapped, above all keys. Frozen when it is first read. */
export function guarded<T>(value: T): T {
  return isObject(value) ? shown(keep(value)) : value;
}

/** A frozen value has only frozen ones in it; a cycle is never frozen. `above`: the objects around it. */
function tryFreeze(value: object, above: object[]): boolean {
  if (Object.isFrozen(value)) return true;
  if (!isPlain(value) || above.includes(value)) return false;
  above.push(value);
  for (const one of Object.values(value)) {
    if (isObject(one) && !tryFreeze(one, above)) return false;
  }
  above.pop();
  Object.freeze(value);
  return true;
}

function copyOf<T>(value: T): T {
  return isObject(value) ? (copied(value, new Copies()) as T) : value;
}

/** Keeps track of copies, so that what is shared, or contains itself, does so in the copy, too. */
class Copies {
  /** The first ones, each copy after its original: among few, a search finds one faster than a map does. */
  readonly #first: object[] = [];
  #others: Map<object, object> | undefined;

  of(value: object): object | undefined {
    const first = this.#first;
    for (let i = 0; i < first.length; i += 2) if (first[i] === value) return first[i + 1];
    return this.#others?.get(value);
  }

  add(value: object, copy: object): void {
    if (this.#first.length < FIRST_MAX) this.#first.push(value, copy);
    else (this.#others ??= new Map()).set(value, copy);
  }
}

const FIRST_MAX = 2 * 16;

function copied(value: object, copies: Copies): object {
  if (value instanceof Date) return new Date(value.getTime());
  const known = copies.of(value);
  if (known !== undefined) return known;
  if (isPlain(value)) {
    const copy = (Array.isArray(value) ? value.slice() : { ...value }) as Record<string, unknown>;
    copies.add(value, copy);
    for (const name in copy) {
      const one = copy[name];
      if (isObject(one)) copy[name] = copied(one, copies);
    }
    return copy;
  }
  const own = (one: unknown): unknown => (isObject(one) ? copied(one, copies) : one);
  const copy = emptyCopyOf(value);
  copies.add(value, copy);
  if (value instanceof Map)
    for (const [key, one] of value) (copy as Map<unknown, unknown>).set(own(key), own(one));
  if (value instanceof Set) for (const one of value) (copy as Set<unknown>).add(own(one));
  return copy;
}

/** A copy of the value; of a map or a set, an empty one. */
function emptyCopyOf(value: object): object {
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  // Not by its own slice(): that of a Buffer copies nothing.
  if (types.isTypedArray(value)) return Uint8Array.prototype.slice.call(value);
  return decodeValue(encodeValue(value, 'a value')) as object;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function isPlain(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype || Array.isArray(value);
}

/**
 * The storage behind unsorted maps, sets and other keyed state. Object keys are compared by content, and
 * changes can be rolled back. VersionedEntries in versioned-entries.ts documents the methods.
 */
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { decodeKey, encodeKey } from '../../runtime/objects/values/object-key.ts';
import { GrowingMap } from './growing-map.ts';
import { HashTable, MAP_MAX } from './hash-table.ts';
import type { Cursor, VersionedEntries } from './versioned-entries.ts';

/** A primitive that is equal for equal keys: the key itself, or its encoding prefixed with ENCODED_PREFIX. */
export type KeyId = unknown;

const ENCODED_PREFIX = '\0';

/** Returns the KeyId of a key. Objects, and strings that start with the prefix, are encoded. */
export function keyIdOf(key: unknown): KeyId {
  const needsEncoding = typeof key === 'string' ? key.charCodeAt(0) === 0 : typeof key === 'object';
  return needsEncoding && key !== null ? ENCODED_PREFIX + encodeKey(key) : key;
}

function isEncoded(id: KeyId): boolean {
  return typeof id === 'string' && id.charCodeAt(0) === ENCODED_PREFIX.charCodeAt(0);
}

/**
 * A map in which object keys are equal if their encodings are equal. Reading, setting and deleting a key
 * are O(1), apart from encoding an object key. Iteration is in insertion order.
 */
export class KeyedMap<K, V> implements VersionedEntries<K, V> {
  readonly #mapMax: number;
  #entries: HashTable<KeyId, V>;
  /**
   * The original of each encoded key, to avoid decoding: `tangolog bench structures`, row "array keys".
   * Undefined until the first such key is set.
   */
  #keys: GrowingMap<KeyId, K> | undefined;

  constructor(mapMax = MAP_MAX) {
    this.#mapMax = mapMax;
    this.#entries = new HashTable(mapMax);
  }

  get size(): number {
    return this.#entries.size;
  }

  get earliest(): number {
    return this.#entries.earliest;
  }

  has(key: K): boolean {
    return this.#entries.has(keyIdOf(key));
  }

  get(key: K): V | undefined {
    return this.#entries.get(keyIdOf(key));
  }

  version(key: K): number | undefined {
    return this.#entries.version(keyIdOf(key));
  }

  deadline(key: K): number {
    return this.#entries.deadline(keyIdOf(key));
  }

  due(now: number, max: number): K[] {
    return this.#entries.due(now, max).map((id) => this.#keyOf(id));
  }

  countDue(now: number): number {
    return this.#entries.countDue(now);
  }

  set(key: K, value: V, version = 0, deadline?: number): void {
    const id = keyIdOf(key);
    if (id !== key && isEncoded(id)) this.#rememberKey(id, key);
    this.#entries.set(id, value, version, deadline);
  }

  delete(key: K): boolean {
    const id = keyIdOf(key);
    if (this.#keys !== undefined) this.#forgetKey(this.#keys, id);
    return this.#entries.delete(id);
  }

  clear(): void {
    const before = this.#entries;
    const keys = this.#keys;
    this.#entries = new HashTable(this.#mapMax);
    this.#entries.undo = before.undo;
    this.#keys = undefined;
    before.undo?.push(() => {
      this.#entries = before;
      this.#keys = keys;
    });
  }

  tryOut(): Undo {
    const outer = this.#entries.undo;
    const steps = outer ?? [];
    const first = steps.length;
    this.#entries.undo = steps;
    const end = (): void => {
      this.#entries.undo = outer;
    };
    return nestable(() => {
      while (steps.length > first) steps.pop()?.();
      end();
    }, end);
  }

  cursor(): Cursor<K, V> {
    return this.#entries.cursor((id) => this.#keyOf(id));
  }

  createEmpty(): KeyedMap<K, V> {
    return new KeyedMap();
  }

  #rememberKey(id: KeyId, key: K): void {
    const keys = (this.#keys ??= new GrowingMap());
    if (keys.has(id)) return;
    keys.set(id, key);
    this.#entries.undo?.push(() => keys.delete(id));
  }

  #forgetKey(keys: GrowingMap<KeyId, K>, id: KeyId): void {
    const key = keys.get(id);
    if (key === undefined) return;
    keys.delete(id);
    this.#entries.undo?.push(() => keys.set(id, key));
  }

  /** Returns the key for an ID. Falls back to decoding, because a cursor may reach a key that was deleted. */
  #keyOf(id: KeyId): K {
    if (!isEncoded(id)) return id as K;
    return this.#keys?.get(id) ?? (decodeKey((id as string).slice(ENCODED_PREFIX.length)) as K);
  }
}

/** The map's contract. Conflicts are detected per key; `size` and iteration conflict with every key. */
import * as fc from 'fast-check';
import type { ExpiryOptions } from '../../map/map-options.ts';
import { TangoMap } from '../../map/tango-map.ts';
import type { TangoSortedMap } from '../../map/tango-sorted-map.ts';
import { type Call, call, type ObjectContract } from './object-contract.ts';

type Key = unknown;

export class MapModel {
  readonly held = new Map<Key, unknown>();
  /** Whether each key has a deadline. No deadline passes during a test; `lapse()` simulates expiry. */
  readonly timed = new Map<Key, boolean>();

  get size(): number {
    return this.held.size;
  }

  get(key: Key): unknown {
    return this.held.get(key);
  }

  has(key: Key): boolean {
    return this.held.has(key);
  }

  entries(): [Key, unknown][] {
    return [...this.held];
  }

  keys(): Key[] {
    return [...this.held.keys()];
  }

  values(): unknown[] {
    return [...this.held.values()];
  }

  getMany(keys: Key[]): unknown[] {
    return keys.map((key) => this.get(key));
  }

  expiresAt(key: Key): number | undefined {
    return this.expires(key) ? DAY_MS : undefined;
  }

  expires(key: Key): boolean {
    return this.timed.get(key) === true;
  }

  set(key: Key, value: unknown, options?: ExpiryOptions): void {
    this.held.set(key, value);
    this.timed.set(key, options !== undefined);
  }

  touch(key: Key): boolean {
    if (this.has(key)) this.timed.set(key, true);
    return this.has(key);
  }

  lapse(key: Key): void {
    this.delete(key);
  }

  delete(key: Key): boolean {
    this.timed.delete(key);
    return this.held.delete(key);
  }

  clear(): void {
    this.timed.clear();
    this.held.clear();
  }

  setIfAbsent(key: Key, value: unknown, options?: ExpiryOptions): boolean {
    const isAbsent = !this.held.has(key);
    if (isAbsent) this.set(key, value, options);
    return isAbsent;
  }

  /** Version 0 never matches a key, because position 0 holds an object's name. */
  setIfVersion(key: Key, value: unknown, version: 0 | undefined, options?: ExpiryOptions): boolean {
    return version === undefined && this.setIfAbsent(key, value, options);
  }

  setIfUnchanged(key: Key, value: unknown): boolean {
    this.set(key, value);
    return true;
  }

  double(key: Key, options?: ExpiryOptions): unknown {
    const value = 2 * Number(this.held.get(key) ?? 1);
    if (!this.setIfAbsent(key, value, options)) this.held.set(key, value);
    return value;
  }
}

const DAY_MS = 86_400_000;
const ttl = fc.constantFrom(undefined, { ttlMs: DAY_MS });
const value = fc.integer({ min: 0, max: 999 });

/** Generates the calls that all maps support, regardless of their key order. */
export function mapCalls(key: fc.Arbitrary<Key>): fc.Arbitrary<Call> {
  return fc.oneof(
    { weight: 6, arbitrary: call('set', key, value, ttl) },
    { weight: 2, arbitrary: call('delete', key) },
    { weight: 2, arbitrary: call('get', key) },
    call('has', key),
    call('setIfAbsent', key, value, ttl),
    call('setIfVersion', key, value, fc.constantFrom(undefined, 0), ttl),
    call('setIfUnchanged', key, value),
    call('double', key, ttl),
    call('touch', key, fc.constant(DAY_MS)),
    call('lapse', key),
    call('expires', key),
    call('getMany', fc.array(key, { maxLength: 3 })),
    call('clear'),
    call('size'),
    call('entries'),
    call('keys'),
    call('values'),
  );
}

/** Wraps map operations as calls that take no function arguments and that the model can predict. */
export function composedOfMap(map: TangoMap | TangoSortedMap) {
  return {
    setIfUnchanged: (key: Key, value: unknown): boolean => {
      const version = map.versionOf(key);
      if (version !== Number.MAX_SAFE_INTEGER) return map.setIfVersionSync(key, value, version);
      // A key that this transaction has set has no version yet.
      map.setSync(key, value);
      return true;
    },
    double: (key: Key, options?: ExpiryOptions): unknown =>
      map.updateSync(key, (old) => 2 * Number(old ?? 1), options),
    expires: (key: Key): boolean => map.expiresAt(key) !== undefined,
    /** Gives the key a deadline in the distant past, then reads the expired key. */
    lapse: (key: Key): unknown => {
      map.deleteSync(key);
      void map.importEntry(key, 0, 1);
      return map.get(key);
    },
  };
}

export function setsInMap([method]: Call, result: unknown): boolean {
  return method === 'set' || (method === 'touch' && result === true);
}

export function observeMap(map: TangoMap | TangoSortedMap | MapModel): unknown {
  const timed = [...map.keys()].filter((key) => map.expiresAt(key) !== undefined);
  return [map.size, [...map.entries()], timed];
}

export const mapContract: ObjectContract<TangoMap, MapModel> = {
  name: 'map',
  type: TangoMap,
  model: MapModel,
  observe: observeMap,
  calls: mapCalls(fc.constantFrom('a', 'b', '__proto__', 1)),
  composed: composedOfMap,
  sets: setsInMap,
  conflicts: [
    {
      given: [['set', 'a', 1]],
      meanwhile: [
        ['set', 'a', 2],
        ['delete', 'a'],
        ['setIfAbsent', 'a', 2],
        ['set', 'new', 2],
        ['delete', 'new'],
        ['clear'],
      ],
      inBody: [
        [['get', 'a'], 'xx...x'],
        [['has', 'a'], 'xx...x'],
        [['get', 'new'], '...x.x'],
        [['get', 'b'], '.....x'],
        [['size'], 'xx.x.x'],
        [['entries'], 'xx.x.x'],
        [['keys'], 'xx.x.x'],
        [['values'], 'xx.x.x'],
        [['delete', 'a'], 'xx...x'],
        [['setIfAbsent', 'new', 3], '...x.x'],
        [['setIfVersion', 'a', 3, 0], 'xx...x'],
        [['setIfUnchanged', 'a', 3], 'xx...x'],
        [['double', 'a'], 'xx...x'],
        [['set', 'a', 3], '......'],
        [['clear'], '......'],
      ],
    },
    {
      given: [['set', 'a', 1, { ttlMs: DAY_MS }]],
      meanwhile: [
        ['touch', 'a', DAY_MS],
        ['touch', 'b', DAY_MS],
        ['set', 'b', 2, { ttlMs: DAY_MS }],
      ],
      inBody: [
        [['expires', 'a'], 'x..'],
        [['touch', 'a', DAY_MS], 'x..'],
        [['getMany', ['c', 'b']], '..x'],
        [['set', 'a', 3, { ttlMs: DAY_MS }], '...'],
      ],
    },
  ],
  holders: [
    {
      name: 'value',
      put: (one) => ['set', 'key', one],
      found: (map) => map.get('key'),
    },
    {
      name: 'key',
      put: (one) => ['set', one, 1],
      found: (map, one) => (map.get(one) === 1 ? [...map.keys()][0] : 'not there'),
      isKey: true,
    },
  ],
};

/** Gives a map, a sorted map and a set one interface, whose keys and values are derived from numbers. */
import type { TangoMap } from '../../map/tango-map.ts';
import type { TangoSet } from '../../set/tango-set.ts';
import type { Tango } from '../../tango.ts';

export const KINDS = ['map', 'sorted map', 'set'] as const;
export type Kind = (typeof KINDS)[number];
export type Collection = TangoMap | TangoSet;

export const KEYS = 60;

const indexes = { rest: (value: unknown) => (typeof value === 'number' ? value % 3 : undefined) };

/** Opens the collection whose name is its kind. A map has the index `rest`. */
export function openCollection(
  tango: Pick<Tango, 'map' | 'sortedMap' | 'set'>,
  kind: Kind,
): Promise<Collection> {
  if (kind === 'set') return tango.set(kind);
  const map = kind === 'map' ? tango.map(kind, { indexes }) : tango.sortedMap(kind, { indexes });
  return map as Promise<TangoMap>;
}

/** Returns key number `i`. For a sorted map, the keys ascend with `i`. */
export function keyOf(kind: Kind, i: number): unknown {
  const last = kind === 'sorted map' ? new Date(i) : { id: i };
  const keys = [i - 5.5, BigInt(i), `\0${i}`, `${'é😀'.repeat(30)}${i}`, last, [i, 'x']];
  return keys[Math.floor((i * keys.length) / KEYS)];
}

export function valueFor(n: number): unknown {
  const values = [n, n, undefined, null, { n, inner: { n } }, { [`p${n}`]: [n] }, new Date(n)];
  return [...values, new Uint8Array(n % 50), JSON.parse(`{"__proto__":${n}}`)][n % 9];
}

/** Returns the elements in iteration order, with the versions and deadlines of a map's entries. */
export function dump(collection: Collection): unknown[] {
  if ('add' in collection) return [...collection];
  return Array.from(collection, ([key, value]) => {
    return [key, value, collection.versionOf(key), collection.expiresAt(key)];
  });
}

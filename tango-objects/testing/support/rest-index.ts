/** A map for tests of shared indexes, which must lower the threshold for tables to 2,000 bytes. */
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';

export const KEYS = 400;

export interface Item {
  readonly n: number;
  readonly tags?: readonly string[];
}

export function keysOf(map: TangoMap<number, Item>, index: string, equals: unknown): number[] {
  return [...map.keys({ index, equals })];
}

/** Stores the map as a table. */
export async function fill(tango: Tango): Promise<Tango> {
  const map = await tango.map<number, Item>('items');
  await Promise.all(Array.from({ length: KEYS }, (_, n) => map.set(n, { n })));
  await tango.checkpoint();
  return tango;
}

/** Opens the map with the index `rest`, which counts its calls. */
export async function openIndexed(tango: Tango, version: number | undefined, divisor = 100) {
  const counts = { calls: 0 };
  const by = ({ n }: Item): number => {
    counts.calls++;
    return n % divisor;
  };
  const map = await tango.map<number, Item>('items', { indexes: { rest: { by, version } } });
  return { tango, map, counts };
}

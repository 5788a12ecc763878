/** A store with one stored index, for tests that lower the threshold for tables to 2,000 bytes. */
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';

export const KEYS = Array.from({ length: 400 }, (_, n) => n);
/** The most calls with which a thread checks a stored index. */
export const SAMPLED_MAX = 24;

export async function withStore<T>(
  directory: string,
  use: (tango: Tango) => Promise<T>,
  options?: OpenOptions,
): Promise<T> {
  await using tango = await open({ directory, ...options });
  return await use(tango);
}

/** Opens the map with an index that counts its calls. `padding` enlarges the index values. */
export async function indexed(
  tango: Tango,
  { name = 'items', version = 1, divisor = 100, stored = true, padding = 0 } = {},
) {
  const counts = { calls: 0 };
  const indexValue = (n: number): string => `<rest ${n % divisor}>`.padEnd(padding);
  const by = (n: number): string => {
    counts.calls++;
    return indexValue(n);
  };
  const map = await tango.map<number, number>(name, { indexes: { rest: { by, version, stored } } });
  /** Compares a query with a scan. */
  const check = (): void => {
    const expected = [...map].filter(([, n]) => n % divisor === 7);
    assert.equal(map.find('rest', indexValue(7)), expected);
    assert.is(map.count({ index: 'rest' }), map.size);
  };
  return { map, counts, check };
}

export type IndexedOptions = Parameters<typeof indexed>[1];

/** Returns the directory of a new, closed store. */
export async function filled(options?: IndexedOptions, openOptions?: OpenOptions): Promise<string> {
  const directory = temporaryDirectory();
  await using tango = await open({ directory, ...openOptions });
  const { map } = await indexed(tango, options);
  await Promise.all(KEYS.map((n) => map.set(n, n)));
  await tango.checkpoint();
  return directory;
}

/** Restarts the store, checks a query, and returns whether the index had to be built. */
export function isBuilt(directory: string, options?: IndexedOptions): Promise<boolean> {
  return withStore(directory, async (tango) => {
    const { map, counts, check } = await indexed(tango, options);
    assert.ok(map.size > SAMPLED_MAX);
    check();
    return counts.calls > SAMPLED_MAX;
  });
}

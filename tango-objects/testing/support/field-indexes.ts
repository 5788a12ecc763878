/** A store of users with field indexes, for tests that lower the threshold for tables to 2,000 bytes. */
import { deepEqual } from 'node:assert/strict';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import type { IndexedMapOptions } from '../../map/map-options.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { KEYS, withStore } from './stored-index.ts';

export interface User {
  readonly address: { readonly city: string };
  readonly tags: readonly number[];
}
type UserOptions = IndexedMapOptions<number, User>;

export const BY_CITY: UserOptions = { indexes: { city: 'address.city' } };

export function userOf(n: number): User {
  return { address: { city: `<city ${n % 100}>` }, tags: [n % 3, n % 5] };
}

export function usersOf(tango: Tango, options?: UserOptions): Promise<TangoMap<number, User>> {
  return tango.map('users', options);
}

/** Returns the directory of a new, closed store. */
export async function storeOfUsers(options = BY_CITY, openOptions?: OpenOptions): Promise<string> {
  const directory = temporaryDirectory();
  const fill = async (tango: Tango): Promise<void> => {
    const users = await usersOf(tango, options);
    await Promise.all(KEYS.map((n) => users.set(n, userOf(n))));
    await tango.checkpoint();
  };
  await withStore(directory, fill, openOptions);
  return directory;
}

/** Returns how often the field indexes of this thread read a field with this name during `body`. */
export async function readsOf(field: string, body: () => Promise<unknown>): Promise<number> {
  const { hasOwn } = Object;
  let reads = 0;
  Object.hasOwn = (value, name) => {
    if (name === field) reads++;
    return hasOwn(value, name);
  };
  await body().finally(() => (Object.hasOwn = hasOwn));
  return reads;
}

/** Checks the index `city` against a scan, and returns whether it was stored. It writes nothing. */
export async function isCityStored(directory: string, options = BY_CITY): Promise<boolean> {
  const check = async (tango: Tango): Promise<void> => {
    const users = await usersOf(tango, options);
    const cities = new Set(Array.from(users.values(), ({ address }) => address.city).sort());
    const all = [...users];
    const expected = [...cities].flatMap((city) =>
      all.filter(([, one]) => one.address.city === city),
    );
    deepEqual([...users.range({ index: 'city' })], expected);
  };
  const reads = await readsOf('city', () => withStore(directory, check, { readOnly: true }));
  return reads < KEYS.length / 2;
}

/** A common interface to tangolog, lmdb and SQLite: numeric keys and values, with blocking transactions. */
import { attach, type Tango } from '../../index.ts';
import { type FileLocation, openFile } from './file-access.ts';
import type { TangoLocation } from './tango-access.ts';

export interface Pairs extends AsyncDisposable {
  get(key: number): number | undefined;
  set(key: number, value: number): void;
  /** Runs a serializable transaction. The callback may run more than once. */
  transact(body: () => void): void;
}

const MAP = 'keys';

/** Opens the store for the calling thread. */
export async function openPairs(location: TangoLocation | FileLocation): Promise<Pairs> {
  if (location.store === 'tangolog')
    return pairsIn(await attach(location.handle, { link: location.link }));
  const { blocking, transact, ...store } = openFile(location);
  return {
    get: (key) => blocking.get(key) as number | undefined,
    set: (key, value) => void blocking.put(key, value),
    transact,
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

export async function pairsIn(tango: Tango): Promise<Pairs> {
  const map = await tango.map<number, number>(MAP);
  return {
    get: (key) => map.get(key),
    set: (key, value) => map.setSync(key, value),
    transact: (body) => tango.transactSync(body),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

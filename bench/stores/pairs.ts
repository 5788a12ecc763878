/** Numbers under numbered keys, in transactions that block: what tangolog and its peers are all asked for. */
import { attach, type Tango } from '../../index.ts';
import { type FilePlace, openFile } from './file-access.ts';
import type { TangoPlace } from './tango-access.ts';

export interface Pairs extends AsyncDisposable {
  get(key: number): number | undefined;
  set(key: number, value: number): void;
  /** Returns a promise; undefined: the store only blocks. */
  readonly setSoon: ((key: number, value: number) => unknown) | undefined;
  /** Serializable. The body may run again. */
  transact(body: () => void): void;
}

const MAP = 'keys';

/** Opens them for the calling thread. */
export async function openPairs(place: TangoPlace | FilePlace): Promise<Pairs> {
  if (place.store === 'tangolog') return pairsIn(await attach(place.handle, { link: place.link }));
  const { blocking, transact, ...store } = openFile(place);
  return {
    get: (key) => blocking.get(key) as number | undefined,
    set: (key, value) => void blocking.put(key, value),
    setSoon: store.awaited?.put,
    transact,
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

export async function pairsIn(tango: Tango): Promise<Pairs> {
  const map = await tango.map<number, number>(MAP);
  return {
    get: (key) => map.get(key),
    set: (key, value) => map.setSync(key, value),
    setSoon: (key, value) => map.set(key, value),
    transact: (body) => tango.transactSync(body),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

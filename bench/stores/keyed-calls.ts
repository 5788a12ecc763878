/**
 * The interface between the `objects` workload and a store: blocking or async reads and writes of one
 * object. For stores that only map keys to numbers, every kind of object is built from keyed calls.
 */
import type { KnobDefinition } from '../workloads/workload.ts';

export const KINDS = [
  'map',
  'set',
  'counter',
  'register',
  'list',
  'queue',
  'sorted-map',
  'lock',
  'ledgers',
] as const;
export type ObjectKind = (typeof KINDS)[number];

export const kindKnob: KnobDefinition = {
  name: 'object',
  description: 'the kind of object',
  defaultValue: 'map',
  values: KINDS,
};

/** The number of entries that one read of a sorted map returns. */
export const RANGE = 10;
/** The entry size of the paper's ledgers (Tango, section 6.3). */
export const LEDGER_ENTRY_BYTES = 4096;
/** The number of entries in a full ledger. */
export const LEDGER_ENTRIES = 5000;

/**
 * The operations on one object. Each either returns a promise or has taken effect when it returns. For a
 * queue, `write` pushes and `read` removes the first element. For a lock, both acquire and release it.
 */
export interface ObjectCalls {
  read(key: number): unknown;
  /** @param number The sequence number of the write, which is also the written value. */
  write(key: number, number: number): unknown;
}

/** The call styles that a store supports. At least one of `blocking` and `awaited` is present. */
export interface ObjectAccess extends AsyncDisposable {
  readonly blocking?: ObjectCalls;
  readonly awaited?: ObjectCalls;
  /** Runs the blocking calls of `body` as one transaction, which is faster than separate calls. */
  readonly transact?: (body: () => void) => void;
}

/** The operations of a peer store. Each either returns a promise or has taken effect when it returns. */
export interface KeyedCalls {
  /** Returns undefined, or a promise of undefined, if the key does not exist. */
  get(key: number): unknown;
  put(key: number, value: number): unknown;
  remove(key: number): unknown;
  /** Increments the value atomically. */
  addOne(key: number): unknown;
  /** Appends the value under the next key, starting at key 0. */
  push?(value: number): unknown;
  /** Removes and returns the oldest pushed value, or returns undefined if there is none. */
  shift?(): unknown;
  /** Returns the next RANGE entries from `key` on, in key order. */
  range?(key: number): unknown;
  acquire?(): unknown;
  release?(): unknown;
}

const ONLY = 0;

export function objectOf(kind: ObjectKind, calls: KeyedCalls): ObjectCalls {
  const { push, shift, range, acquire, release } = calls;
  switch (kind) {
    case 'map':
      return {
        read: (key) => calls.get(key),
        write: (key, number) => calls.put(key, number),
      };
    case 'set':
      return {
        read: (key) => calls.get(key),
        write: (key, number) => (isAdding(number) ? calls.put(key, 0) : calls.remove(key)),
      };
    case 'counter':
      return { read: () => calls.get(ONLY), write: () => calls.addOne(ONLY) };
    case 'register':
      return { read: () => calls.get(ONLY), write: (_key, number) => calls.put(ONLY, number) };
    case 'list':
      return { read: (key) => calls.get(key), write: (_key, number) => push?.(number) };
    case 'queue':
      return { read: () => shift?.(), write: (_key, number) => push?.(number) };
    case 'sorted-map':
      return { read: (key) => range?.(key), write: (key, number) => calls.put(key, number) };
    case 'lock': {
      const once = async (): Promise<void> => {
        await acquire?.();
        await release?.();
      };
      return { read: once, write: once };
    }
    case 'ledgers':
      throw new Error('only tangolog has ledgers');
  }
}

/** Returns true if a write to a set adds its key. Every second write deletes its key instead. */
export function isAdding(number: number): boolean {
  return number % 2 === 0;
}

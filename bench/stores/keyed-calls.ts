/**
 * The interface between the `objects` workload and a store: blocking or async reads and writes of one
 * object. For stores that only map keys to numbers, `objectOf` builds the object from `KeyedCalls`.
 */

export const KINDS = [
  'map',
  'set',
  'counter',
  'register',
  'list',
  'queue',
  'jobs',
  'sorted-map',
  'lock',
  'ledgers',
] as const;
export type ObjectKind = (typeof KINDS)[number];

/** The number of entries that one read of a sorted map returns. */
export const RANGE_ENTRIES = 10;
/** The entry size of the paper's ledgers (Tango, section 6.3). */
export const LEDGER_ENTRY_BYTES = 4096;
/** The number of entries after which a client starts a new ledger. */
export const LEDGER_ENTRIES = 5000;

/**
 * The operations on one object. Each either returns a promise or has taken effect when it returns. For a
 * queue, `write` pushes and `read` removes the first element. For jobs, `write` adds a job and `read` takes
 * and finishes an empty job. For a lock, each of the two calls acquires the lock and then releases it.
 */
export interface ObjectCalls {
  read(key: number): unknown;
  /** @param sequence The sequence number of the write. Most kinds of object store it as the value. */
  write(key: number, sequence: number): unknown;
}

/** The call styles that a store supports: `blocking`, `awaited` (async), or both. */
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
  /** Marks the oldest pushed value as taken, and returns its key. Returns undefined if there is none. */
  claim?(): number | undefined;
  /** Returns up to RANGE_ENTRIES entries in key order, starting at `key`. */
  range?(key: number): unknown;
  /** `acquire` and `release` operate on the store's single lock. */
  acquire?(): unknown;
  release?(): unknown;
}

/** The key that holds the value of a counter or a register. */
const SINGLE_KEY = 0;

/** Builds an object from a peer's calls. `calls` must include the optional calls that this kind needs. */
export function objectOf(kind: ObjectKind, calls: KeyedCalls): ObjectCalls {
  const { push, shift, claim, range, acquire, release } = calls;
  switch (kind) {
    case 'map':
      return {
        read: (key) => calls.get(key),
        write: (key, sequence) => calls.put(key, sequence),
      };
    case 'set':
      return {
        read: (key) => calls.get(key),
        write: (key, sequence) => (isAdding(sequence) ? calls.put(key, 0) : calls.remove(key)),
      };
    case 'counter':
      return { read: () => calls.get(SINGLE_KEY), write: () => calls.addOne(SINGLE_KEY) };
    case 'register':
      return {
        read: () => calls.get(SINGLE_KEY),
        write: (_key, sequence) => calls.put(SINGLE_KEY, sequence),
      };
    case 'list':
      return { read: (key) => calls.get(key), write: (_key, sequence) => push?.(sequence) };
    case 'queue':
      return { read: () => shift?.(), write: (_key, sequence) => push?.(sequence) };
    case 'jobs': {
      const runJob = (): unknown => {
        const key = claim?.();
        return key === undefined ? undefined : calls.remove(key);
      };
      return { read: runJob, write: (_key, sequence) => push?.(sequence) };
    }
    case 'sorted-map':
      return { read: (key) => range?.(key), write: (key, sequence) => calls.put(key, sequence) };
    case 'lock': {
      const acquireAndRelease = async (): Promise<void> => {
        await acquire?.();
        await release?.();
      };
      return { read: acquireAndRelease, write: acquireAndRelease };
    }
    case 'ledgers':
      throw new Error('only tangolog has ledgers');
  }
}

/** Returns true if a write to a set adds its key. Every second write deletes its key instead. */
export function isAdding(sequence: number): boolean {
  return sequence % 2 === 0;
}

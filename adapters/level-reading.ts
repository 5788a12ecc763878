/** The iterators and snapshots of a TangoLevel. */
// A named import would fail to load with abstract-level 1 or 2, which have no AbstractSnapshot.
import * as level from 'abstract-level';
import type { RangeIterator, RangeOptions, TangoSortedMap } from '../index.ts';
import type { MapAccess } from './map-access.ts';

export type LevelAccess = MapAccess<string, Buffer, TangoSortedMap<string, Buffer>>;
type Bounds = RangeOptions<string>;
/** With `cacheBytes`, a range keeps its table in the file until it has ended or is disposed of. */
type Entries = Pick<RangeIterator<string, Buffer>, 'next' | 'seek'> & Partial<Disposable>;

export interface ReadOptions {
  readonly snapshot?: LevelSnapshot;
}

export interface LevelRange extends ReadOptions {
  readonly gt?: Buffer;
  readonly gte?: Buffer;
  readonly lt?: Buffer;
  readonly lte?: Buffer;
  readonly reverse: boolean;
  /** The maximum number of entries, or -1 for no limit. */
  readonly limit: number;
  readonly signal?: AbortSignal;
}

export const HAS_SNAPSHOTS = level.AbstractSnapshot !== undefined;

/** Sorts after every key, because keys contain only Latin-1 characters (see keyOf()). */
const ABOVE_ALL_KEYS = '\u0100';

/**
 * Converts bytes to a string with one character per byte. Such strings sort in byte order and, unlike
 * buffers, need not be copied for each reader.
 */
export function keyOf(bytes: Buffer): string {
  return bytes.toString('latin1');
}

/** Converts Level's range options. If a side has both kinds of bound, the inclusive bound wins. */
export function boundsOf({ gt, gte, lt, lte, reverse }: LevelRange): Bounds {
  return {
    ...(gte ? { gte: keyOf(gte) } : gt && { gt: keyOf(gt) }),
    ...(lte ? { lte: keyOf(lte) } : lt && { lt: keyOf(lt) }),
    reverse,
  };
}

/** An iterator over a key range. The base class enforces `limit`. */
export class LevelIterator<Database> extends level.AbstractIterator<Database, Buffer, Buffer> {
  readonly #access: LevelAccess;
  readonly #bounds: Bounds;
  readonly #signal: AbortSignal | undefined;
  /** The entries, or a promise of them until the cluster has answered. */
  #entries: Entries | Promise<Entries>;
  /** The target of a seek that the next read has to apply. */
  #target: string | undefined;
  /** In Level a seek beyond either bound ends the iteration, until the next seek. */
  #isOutside = false;
  /** A failed nextv() discards the entries that it has read, so only a seek can continue without a gap. */
  #failure: unknown;

  constructor(database: Database, range: LevelRange, access: LevelAccess) {
    const bounds = boundsOf(range);
    // This may throw, so it must run BEFORE super(), which registers the iterator.
    const entries = entriesOf(access, bounds, range.snapshot);
    super(database, range);
    this.#access = access;
    this.#bounds = bounds;
    this.#signal = range.signal ?? undefined;
    this.#entries = entries;
    // Avoid an unhandled rejection: the first read reports a failure, but there may be no read.
    if (entries instanceof Promise) entries.catch(() => {});
  }

  protected async _next(): Promise<[Buffer, Buffer] | undefined> {
    if (this.#entries instanceof Promise)
      this.#entries = await abortable(this.#entries, this.#signal);
    const entries = this.#entries;
    await this.#access.yieldIfDue();
    if (this.#signal?.aborted) throw abortError(this.#signal);
    if (this.#isOutside) return undefined;
    if (this.#failure !== undefined) throw this.#failure;
    try {
      if (this.#target !== undefined) entries.seek(this.#target);
      this.#target = undefined;
      const { done, value: entry } = entries.next();
      return done ? undefined : [Buffer.from(entry[0], 'latin1'), entry[1]];
    } catch (error) {
      this.#failure = error;
      throw error;
    }
  }

  protected _seek(target: Buffer): void {
    this.#failure = undefined;
    this.#target = keyOf(target);
    this.#isOutside = !isWithin(this.#target, this.#bounds);
  }

  protected async _close(): Promise<void> {
    if (!(this.#entries instanceof Promise)) this.#entries[Symbol.dispose]?.();
  }
}

/**
 * Opens a range. If the read has to sync with a cluster, it uses a transaction, which runs after this
 * thread's earlier writes and before its later writes, and does not block.
 */
function entriesOf(
  { map, log, needsSync }: LevelAccess,
  bounds: Bounds,
  snapshot: LevelSnapshot | undefined,
): Entries | Promise<Entries> {
  if (snapshot) return snapshot.range(bounds);
  return needsSync ? log.transact(() => map.range(bounds)) : map.range(bounds);
}

/** Settles as `result` does, or rejects as soon as `signal` is aborted. */
function abortable<T>(result: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return result;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortError(signal));
    signal.addEventListener('abort', abort, { once: true });
    result.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Creates the abort error that abstract-level specifies but does not export. */
function abortError({ reason: cause }: AbortSignal): Error {
  const error = new Error('Operation has been aborted', { cause });
  return Object.assign(error, { name: 'AbortError', code: 'LEVEL_ABORTED' });
}

/**
 * AbstractSnapshot, retyped because its declared type lacks the constructor's options. abstract-level 1 and 2
 * have no such class and never create a snapshot, so `Object` stands in for it.
 */
const Snapshot: new (options: object) => level.AbstractSnapshot = level.AbstractSnapshot ?? Object;

/**
 * An explicit snapshot, which consists of one immutable range in each direction. Every read seeks in one of
 * them, in O(log n).
 */
export class LevelSnapshot extends Snapshot {
  readonly #ascending: Entries;
  readonly #descending: Entries;
  /** This range is never read, so it keeps the table even if both other ranges have ended. */
  readonly #unread: Entries;

  /** In a cluster this blocks for a round trip, because an async snapshot could include later writes. */
  constructor({ map, log }: LevelAccess, options: object) {
    const [ascending, descending, unread] = log.transactSync(() => [
      map.range(),
      map.range({ reverse: true }),
      map.range(),
    ]);
    super(options);
    this.#ascending = ascending;
    this.#descending = descending;
    this.#unread = unread;
  }

  protected async _close(): Promise<void> {
    for (const range of [this.#ascending, this.#descending, this.#unread])
      range[Symbol.dispose]?.();
  }

  get(key: string): Buffer | undefined {
    return this.range({ gte: key, lte: key }).next().value?.[1];
  }

  getMany(keys: readonly string[]): (Buffer | undefined)[] {
    return keys.map((key) => this.get(key));
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  range(bounds: Bounds): Entries {
    const { gt, gte = '', lt, lte = ABOVE_ALL_KEYS, reverse } = bounds;
    const shared = reverse ? this.#descending : this.#ascending;
    // `after` is an exclusive start: the range's bound at first, and then the last key returned. Other
    // readers move `shared`, so every step seeks again.
    let after = reverse ? lt : gt;
    let from = reverse ? lte : gte;
    return {
      next() {
        shared.seek(after ?? from);
        let step = shared.next();
        if (!step.done && step.value[0] === after) step = shared.next();
        if (step.done || !isWithin(step.value[0], bounds)) return { done: true, value: undefined };
        after = step.value[0];
        return step;
      },
      seek(key: string) {
        after = undefined;
        from = key;
      },
    };
  }
}

function isWithin(key: string, { gt, gte = '', lt = ABOVE_ALL_KEYS, lte = lt }: Bounds): boolean {
  return key >= gte && key <= lte && key < lt && (gt === undefined || key > gt);
}

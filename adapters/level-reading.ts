/** The iterators and snapshots of a TangoLevel. */
import { AbstractIterator, AbstractSnapshot } from 'abstract-level';
import type { RangeIterator, RangeOptions, TangoSortedMap } from '../index.ts';
import { transactSync } from './maps.ts';

export type LevelMap = TangoSortedMap<string, Buffer>;
type Bounds = RangeOptions<string>;
type Entries = Pick<RangeIterator<string, Buffer>, 'next' | 'seek'>;

export interface ReadOptions {
  readonly snapshot?: LevelSnapshot;
}

export interface LevelRange extends ReadOptions {
  readonly gt?: Buffer;
  readonly gte?: Buffer;
  readonly lt?: Buffer;
  readonly lte?: Buffer;
  readonly reverse: boolean;
  /** -1: none. */
  readonly limit: number;
}

const ABOVE_ALL_KEYS = '\u0100';

/** One character per byte: such strings sort as their bytes do, and need no copy for each reader. */
export function keyOf(bytes: Buffer): string {
  return bytes.toString('latin1');
}

/** Level takes both kinds of bound at once, and then the inclusive one counts. */
export function boundsOf({ gt, gte, lt, lte, reverse }: LevelRange): Bounds {
  return {
    ...(gte ? { gte: keyOf(gte) } : gt && { gt: keyOf(gt) }),
    ...(lte ? { lte: keyOf(lte) } : lt && { lt: keyOf(lt) }),
    reverse,
  };
}

/** The base class keeps to the limit. */
export class LevelIterator<Database> extends AbstractIterator<Database, Buffer, Buffer> {
  readonly #bounds: Bounds;
  readonly #entries: Entries;
  /** In Level a seek beyond either bound ends the iteration, until the next seek. */
  #isOutside = false;

  constructor(database: Database, range: LevelRange, map: LevelMap) {
    const bounds = boundsOf(range);
    // BEFORE super(), which registers the iterator: this may throw.
    const entries = range.snapshot?.range(bounds) ?? map.range(bounds);
    super(database, range);
    this.#bounds = bounds;
    this.#entries = entries;
  }

  protected async _next(): Promise<[Buffer, Buffer] | undefined> {
    if (this.#isOutside) return undefined;
    const { done, value: entry } = this.#entries.next();
    return done ? undefined : [Buffer.from(entry[0], 'latin1'), entry[1]];
  }

  protected _seek(target: Buffer): void {
    const key = keyOf(target);
    this.#isOutside = !isWithin(key, this.#bounds);
    this.#entries.seek(key);
  }
}

/** Its declared type lacks the options that the constructor needs. */
const Snapshot: new (options: object) => AbstractSnapshot = AbstractSnapshot;

/** A range keeps its moment, so one in each direction is a snapshot. Every read seeks in them: O(log n). */
export class LevelSnapshot extends Snapshot {
  readonly #up: Entries;
  readonly #down: Entries;

  constructor(map: LevelMap, options: object) {
    const [up, down] = transactSync(map, () => [map.range(), map.range({ reverse: true })]);
    super(options);
    this.#up = up;
    this.#down = down;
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
    const shared = reverse ? this.#down : this.#up;
    let passed = reverse ? lt : gt;
    let from = reverse ? lte : gte;
    return {
      next() {
        shared.seek(passed ?? from);
        let step = shared.next();
        if (!step.done && step.value[0] === passed) step = shared.next();
        if (step.done || !isWithin(step.value[0], bounds)) return { done: true, value: undefined };
        passed = step.value[0];
        return step;
      },
      seek(key: string) {
        passed = undefined;
        from = key;
      },
    };
  }
}

function isWithin(key: string, { gt, gte = '', lt = ABOVE_ALL_KEYS, lte = lt }: Bounds): boolean {
  return key >= gte && key <= lte && key < lt && (gt === undefined || key > gt);
}

/** What the checkpoints in the log say about commits, sorted: there may be any number of them. */

import type { Position } from '../records/log.ts';
import { countOf } from '../values/count-of.ts';

/** What a checkpoint record says about the entries in [limit, covered), which it does not replace. */
export interface KnownVerdicts {
  /** The limit in force at `covered`. */
  readonly limitBefore: Position;
  /** A commit above this record whose snapshot is below `limit` aborts. */
  readonly limit: Position;
  readonly covered: Position;
  /** Position and index of the aborted commits in [limit, covered), ascending; none is below limitBefore. */
  readonly aborted: readonly (readonly [Position, number])[];
}

export interface PlacedVerdicts extends KnownVerdicts {
  /** Of the checkpoint record. */
  readonly position: Position;
}

/** Records are only ever added: judges of the past rely on it. */
export class CheckpointTable {
  /** The highest limit of those that were trimmed. */
  #limitBefore: Position = 0;
  /** Ascending by position, and the highest limit up to each. */
  readonly #records: PlacedVerdicts[] = [];
  readonly #limits: Position[] = [];
  /** Ascending by `covered`: a slow thread may write its record after a later one of another thread. */
  readonly #byCovered: PlacedVerdicts[] = [];
  /** No limit in force is higher: usually that is all there is to know. */
  highestLimit: Position = 0;

  get size(): number {
    return this.#records.length;
  }

  has(position: Position): boolean {
    return this.#records[this.#countBelow(position)]?.position === position;
  }

  add(one: PlacedVerdicts): void {
    const records = this.#records;
    const at = this.#countBelow(one.position);
    if (records[at]?.position === one.position) return;
    records.splice(at, 0, one);
    this.#limits.length = at;
    for (let i = at; i < records.length; i++) {
      this.#limits.push(Math.max(records[i].limit, this.#limits[i - 1] ?? 0));
    }
    this.#byCovered.splice(this.#countCovering(one.covered), 0, one);
    this.highestLimit = Math.max(this.highestLimit, one.limit, one.limitBefore);
  }

  /** The highest limit of a record below `position`. Later records tell of those that are trimmed. */
  limitAt(position: Position): Position {
    const first = this.#records[0]?.limitBefore ?? 0;
    const told = this.#byCovered[this.#countCovering(position) - 1]?.limitBefore ?? 0;
    const below = this.#limits[this.#countBelow(position) - 1] ?? 0;
    return Math.max(this.#limitBefore, first, told, below);
  }

  /** Whether the commit at `position` took effect; undefined: no checkpoint says so. */
  verdictOf(position: Position, index: number): boolean | undefined {
    const all = this.#byCovered;
    for (let i = this.#countCovering(position); i < all.length; i++) {
      // The limit in force only rises: those that cover more say nothing of this position either.
      if (all[i].limitBefore > position) return undefined;
      if (all[i].limit <= position) return !hasAborted(all[i], position, index);
    }
    return undefined;
  }

  /** The checkpoint that covers most of the log, and at most `most` of it. */
  furthest(most: Position): PlacedVerdicts | undefined {
    return this.#byCovered[this.#countCovering(most) - 1];
  }

  /** A table of all records in this one and in `others`, for what is judged by this one. */
  with(others: CheckpointTable): CheckpointTable {
    if (this.size === 0 && this.#limitBefore === 0) return others;
    const all = new CheckpointTable();
    all.#limitBefore = all.highestLimit = this.#limitBefore;
    for (const one of [...this.#records, ...others.#records]) all.add(one);
    return all;
  }

  /** This table, or one without the records below `trimmed`, for what is judged from there on. */
  from(trimmed: Position): CheckpointTable {
    if (this.size === 0 || this.#records[0].position >= trimmed) return this;
    const rest = new CheckpointTable();
    rest.#limitBefore = rest.highestLimit = this.limitAt(trimmed);
    for (const one of this.#records) if (one.position >= trimmed) rest.add(one);
    return rest;
  }

  /** How many cover `position` at most. */
  #countCovering(position: Position): number {
    return countOf(this.#byCovered, ({ covered }) => covered <= position);
  }

  #countBelow(position: Position): number {
    return countOf(this.#records, (one) => one.position < position);
  }
}

function hasAborted({ aborted }: KnownVerdicts, position: Position, index: number): boolean {
  for (let i = countOf(aborted, ([at]) => at < position); aborted[i]?.[0] === position; i++) {
    if (aborted[i][1] === index) return true;
  }
  return false;
}

/**
 * A sorted table of the commit outcomes (verdicts) that the checkpoints in the log record. In this file, a
 * "limit" is the lowest position allowed as a transaction's snapshot (CheckpointSummary.limit).
 */

import { countOf } from '../../../common/binary-search.ts';
import type { Position } from '../records/log.ts';

/** What a checkpoint record stores about the entries in [limit, covered), which stay in the log. */
export interface CheckpointSummary {
  /** The highest `limit` of the checkpoint records below `covered`. */
  readonly limitBefore: Position;
  /**
   * The lowest position allowed as a transaction's snapshot. A commit that comes after this checkpoint record
   * aborts if its snapshot is lower.
   */
  readonly limit: Position;
  /** The position after the checkpoint's mark. The states include every entry below it. */
  readonly covered: Position;
  /**
   * Each aborted commit in [limit, covered), as its entry's position and its index in that entry, in
   * ascending order. None is below `limitBefore`.
   */
  readonly aborted: readonly (readonly [Position, number])[];
}

/** The summary of a checkpoint, together with the position of its record. */
export interface PositionedSummary extends CheckpointSummary {
  /** The position of the checkpoint record. */
  readonly position: Position;
}

/**
 * A table of checkpoint records. They are added but never removed, because a Judge that decides older commits
 * may share the table.
 */
export class CheckpointTable {
  /** The highest limit among the records that were trimmed. */
  #limitBefore: Position = 0;
  /** The records in position order. `#limits[i]` is the highest limit among records 0 to i. */
  readonly #records: PositionedSummary[] = [];
  readonly #limits: Position[] = [];
  /** The same records ordered by `covered`. The two orders differ if a slow thread writes its record late. */
  readonly #byCovered: PositionedSummary[] = [];
  /** An upper bound for the limit at any position. Most commits can be checked against this alone. */
  highestLimit: Position = 0;

  get size(): number {
    return this.#records.length;
  }

  has(position: Position): boolean {
    return this.#records[this.#countBelow(position)]?.position === position;
  }

  add(record: PositionedSummary): void {
    const records = this.#records;
    const at = this.#countBelow(record.position);
    if (records[at]?.position === record.position) return;
    records.splice(at, 0, record);
    this.#limits.length = at;
    for (let i = at; i < records.length; i++) {
      this.#limits.push(Math.max(records[i].limit, this.#limits[i - 1] ?? 0));
    }
    this.#byCovered.splice(this.#countCovering(record.covered), 0, record);
    this.highestLimit = Math.max(this.highestLimit, record.limit, record.limitBefore);
  }

  /**
   * Returns the limit in force at `position`, which is the highest limit of any record below it. The limits
   * of trimmed records are recovered from the `limitBefore` of later records.
   */
  limitAt(position: Position): Position {
    const first = this.#records[0]?.limitBefore ?? 0;
    const fromLater = this.#byCovered[this.#countCovering(position) - 1]?.limitBefore ?? 0;
    const below = this.#limits[this.#countBelow(position) - 1] ?? 0;
    return Math.max(this.#limitBefore, first, fromLater, below);
  }

  /**
   * Returns whether the commit that is record `index` of the entry at `position` took effect, or undefined if
   * no checkpoint records its verdict.
   */
  verdictOf(position: Position, index: number): boolean | undefined {
    const all = this.#byCovered;
    for (let i = this.#countCovering(position); i < all.length; i++) {
      // The limit never decreases, so later checkpoints do not record this position either.
      if (all[i].limitBefore > position) return undefined;
      if (all[i].limit <= position) return !hasAborted(all[i], position, index);
    }
    return undefined;
  }

  /** Returns the checkpoint with the highest `covered` that does not exceed `coveredMax`. */
  furthest(coveredMax: Position): PositionedSummary | undefined {
    return this.#byCovered[this.#countCovering(coveredMax) - 1];
  }

  /** Returns the union of this table and `others`, which may be `others` itself. Neither is modified. */
  with(others: CheckpointTable): CheckpointTable {
    if (this.size === 0 && this.#limitBefore === 0) return others;
    const all = new CheckpointTable();
    all.#limitBefore = all.highestLimit = this.#limitBefore;
    for (const record of [...this.#records, ...others.#records]) all.add(record);
    return all;
  }

  /** Returns a table without the records below `trimmed`, valid for commits from that position on. */
  from(trimmed: Position): CheckpointTable {
    if (this.size === 0 || this.#records[0].position >= trimmed) return this;
    const rest = new CheckpointTable();
    rest.#limitBefore = rest.highestLimit = this.limitAt(trimmed);
    for (const record of this.#records) if (record.position >= trimmed) rest.add(record);
    return rest;
  }

  /** Counts the records whose `covered` is at most `position`. */
  #countCovering(position: Position): number {
    return countOf(this.#byCovered, ({ covered }) => covered <= position);
  }

  #countBelow(position: Position): number {
    return countOf(this.#records, (record) => record.position < position);
  }
}

function hasAborted({ aborted }: CheckpointSummary, position: Position, index: number): boolean {
  for (let i = countOf(aborted, ([at]) => at < position); aborted[i]?.[0] === position; i++) {
    if (aborted[i][1] === index) return true;
  }
  return false;
}

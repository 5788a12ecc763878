/** What the processes of one seed have written and read, across power failures. It checks each new result. */
import { assert } from '../../../../../shared-memory/assert.ts';
import type { Position } from '../../../../log/log-entry.ts';

export const [JUNK, TRIMMED, CHECKPOINT] = ['junk', 'trimmed', 'checkpoint'];

/** The changes that had returned when a read began, and that the read must therefore see. */
export interface Returned {
  readonly end: Position;
  /** Like `end`, but without positions that may be junk which is not in the file yet. */
  readonly writtenEnd: Position;
  readonly trimMark: Position;
  readonly singleTrims: number;
}

export class StoreHistory {
  /** The position after the highest one that an append has returned, or that a process has read. */
  end = 0;
  /** The highest durable mark that a process has reported. */
  durable = 0;
  /** The highest automatic and forced prefix trims that have begun, and the highest that reads must see. */
  readonly trims = { automatic: 0, forced: 0, returned: 0 };
  /** The positions whose individual trim has begun. */
  readonly singleTrimsBegun = new Set<Position>();
  /** The number of entries that power failures have turned into junk. */
  lost = 0;
  /** The positions that are known to be trimmed individually, each with its rank in that order. */
  readonly #singleTrims = new Map<Position, number>();
  #singleTrimCount = 0;
  /** The individual trims that have not returned, and that only processes with a failed sync have read. */
  readonly #unsyncedTrims = new Set<Position>();
  readonly #contents = new Map<Position, string>();
  /** The entries that were not known to be durable when the power failed, and have not been read since. */
  readonly #uncertain = new Map<Position, string>();
  /** For each append that has begun: its position, -1 if it has failed, or undefined if neither is known. */
  readonly #appends = new Map<string, Position | undefined>();
  /** The tail after the latest recovery. Only recovery writes junk. */
  #recoveredEnd = 0;
  /** Whether a full disk has kept the first process from writing its junk, which no other process has. */
  #isJunkUnwritten = false;
  /** The value of `end` before that junk. */
  #writtenEnd = 0;

  returned(): Returned {
    const { end, trims } = this;
    const writtenEnd = this.#isJunkUnwritten ? Math.min(end, this.durable) : end;
    return { end, writtenEnd, trimMark: trims.returned, singleTrims: this.#singleTrimCount };
  }

  /** Returns the text of a new entry. */
  beginAppend(streams: readonly number[], padding: number): string {
    const text = `${this.#appends.size} [${streams}]${'.'.repeat(padding)}`;
    this.#appends.set(text, undefined);
    return text;
  }

  appended(text: string, position: Position, before: Returned): void {
    assert(position >= before.end, `no position is granted twice: position=${position}`);
    this.#isJunkUnwritten = false;
    this.#record(position, text);
  }

  appendFailed(text: string): void {
    assert(this.#appends.get(text) === undefined, `a failed append is not in the log: ${text}`);
    this.#appends.set(text, -1);
  }

  trimmedOne(position: Position, mayBeLost = false): void {
    if (!mayBeLost) this.#unsyncedTrims.delete(position);
    if (this.#singleTrims.has(position)) return;
    this.#singleTrims.set(position, this.#singleTrimCount++);
    if (mayBeLost) this.#unsyncedTrims.add(position);
  }

  checkTail(tail: Position, before: Returned): void {
    const details = `tail=${tail}, end=${before.writtenEnd}`;
    assert(
      tail >= before.writtenEnd,
      `a read sees every append that returned before it: ${details}`,
    );
  }

  /**
   * @param trimMark The trim mark of the reader's process AFTER the read.
   * @param hasSyncFailed Whether a sync has failed in that process, which then cannot make a trim durable.
   */
  checkRead(
    position: Position,
    found: string,
    trimMark: Position,
    before: Returned,
    hasSyncFailed = false,
  ): void {
    const { automatic, forced } = this.trims;
    assert(trimMark <= Math.max(automatic, forced), 'only a trim raises the trim mark');
    if (found !== TRIMMED) {
      const rank = this.#singleTrims.get(position) ?? Number.POSITIVE_INFINITY;
      const isTrimmed = position < before.trimMark || rank < before.singleTrims;
      assert(
        !isTrimmed,
        `a read sees every trim that returned before it: position=${position}, trimMark=${before.trimMark}`,
      );
      this.#record(position, found);
    } else if (position >= trimMark) {
      const isBegun = this.singleTrimsBegun.has(position);
      assert(isBegun, `only a trim removes an entry: position=${position}`);
      this.trimmedOne(position, hasSyncFailed);
    }
  }

  powerFailed(): void {
    for (const position of this.#unsyncedTrims) this.#singleTrims.delete(position);
    this.#unsyncedTrims.clear();
    for (const [position, text] of this.#contents) {
      if (position < this.durable) continue;
      this.#contents.delete(position);
      if (!this.#isJunkUnwritten || position < this.#writtenEnd)
        this.#uncertain.set(position, text);
    }
    // Junk that a full disk has kept out of the file was never granted, and can be granted now.
    if (this.#isJunkUnwritten) this.end = this.#writtenEnd;
  }

  /** Call it when a process has opened the store that no other process had open. */
  recovered(tail: Position, isJunkUnwritten = false): void {
    if (!this.#isJunkUnwritten) this.#writtenEnd = this.end;
    this.#isJunkUnwritten = isJunkUnwritten;
    const details = `tail=${tail}, end=${this.end}, durable=${this.durable}`;
    assert(tail >= this.durable, `nothing that was synced is lost: ${details}`);
    assert(tail >= this.end, `no position is granted twice: ${details}`);
    this.#recoveredEnd = Math.max(this.#recoveredEnd, tail);
  }

  /** Call it when a joining process may turn the positions up to `end` into junk. */
  beginRecovery(end: Position): void {
    this.#recoveredEnd = end;
  }

  #record(position: Position, found: string): void {
    const known = this.#contents.get(position);
    if (known === found) return;
    const earlier = known ?? this.#uncertain.get(position);
    const details = `position=${position}, found=${found}, earlier=${earlier}`;
    if (found === JUNK) {
      assert(known === undefined, `nothing that was synced is lost: ${details}`);
      assert(position < this.#recoveredEnd, `only recovery writes junk: ${details}`);
      if (earlier !== undefined && earlier !== JUNK) this.lost++;
    } else assert((earlier ?? found) === found, `every process sees the same entry: ${details}`);
    if (found !== JUNK && !found.startsWith(CHECKPOINT)) {
      const at = this.#appends.has(found) ? (this.#appends.get(found) ?? position) : -1;
      assert(at === position, `an entry is only where its append has put it: ${details}`);
      this.#appends.set(found, position);
    }
    this.#contents.set(position, found);
    this.end = Math.max(this.end, position + 1);
  }
}

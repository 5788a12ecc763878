/** What the lives of one log have told, and what the next one may find (protocol.md#durable). */
import { assert } from '../../../../shared-memory/assert.ts';
import type { Position } from '../../../log/log-entry.ts';

/** 'junk', 'trimmed' or, of an entry, its writer and text. */
export type Held = string;

/** A log as memory has it: what each position from the trim mark to the tail holds. */
export interface LogContents {
  readonly trimMark: Position;
  readonly tail: Position;
  readonly held: ReadonlyMap<Position, Held>;
}

const SUMMARY = /:summary (\d+)/;

/** The text of an entry that stands for all that lies below `position`. */
export function summaryOf(position: Position): string {
  return `summary ${position}`;
}

export class KeptHistory {
  /** Told: the next life has to have it. */
  readonly #told = new Map<Position, Held>();
  /** A client is told that there is nothing any more; or may be, soon. */
  readonly #trimmed = new Set<Position>();
  readonly #trimming = new Set<Position>();
  #toldTrimMark = 0;
  /** Those that were appended, whether a client was told or not. */
  readonly #summaries = new Map<Position, string>();
  /** Where each entry is, for ever. */
  readonly #placed = new Map<Held, Position>();
  /** What any client may have seen; the disk may have none of it. */
  #last: LogContents = { trimMark: 0, tail: 0, held: new Map() };
  #isWhole = false;
  /** How often something that was seen was lost, as it may be. */
  lost = 0;

  /** An entry, or what a reader was told of it. */
  tell(position: Position, held: Held): void {
    const before = this.#told.get(position) ?? held;
    assert(before === held, `what is told of a position stays: position=${position}`);
    this.#told.set(position, held);
  }

  /** Whether a trim of this position alone was acknowledged. */
  isTrimmed(position: Position): boolean {
    return this.#trimmed.has(position);
  }

  /** A reader finds what was acknowledged, unless a trim of it has begun. */
  checkRead(position: Position, found: Held, trimMark: Position): void {
    const told = this.#told.get(position) ?? found;
    const isGone = found === 'trimmed' && (position < trimMark || this.#trimming.has(position));
    assert(
      isGone || found === told,
      `a reader finds what was acknowledged: position=${position}, ${told}, ${found}`,
    );
  }

  summarizes(position: Position, summary: string): void {
    this.#summaries.set(position, summary);
  }

  trims(position: Position): void {
    this.#trimming.add(position);
  }

  toldTrimmed(position: Position): void {
    this.#trimmed.add(position);
  }

  toldTrimmedBelow(position: Position): void {
    this.#toldTrimMark = Math.max(this.#toldTrimMark, position);
  }

  /** The last moment of a life. `isWhole`: the log was closed, with nothing under way; it is there again. */
  end(contents: LogContents, isWhole: boolean): void {
    this.#isWhole = isWhole;
    this.#last = contents;
    this.#place(contents);
  }

  /** The first moment of the next one. */
  begin(contents: LogContents): void {
    const { trimMark, tail, held } = contents;
    const last = this.#last;
    assert(tail >= last.tail, `no position is given twice: tail=${tail}, was ${last.tail}`);
    assert(trimMark <= last.trimMark, `no client has trimmed so much: ${trimMark}`);
    if (this.#isWhole) {
      assert(
        tail === last.tail && trimMark === last.trimMark,
        'a log that was closed is as it was',
      );
    }
    const least = this.#toldTrimMark;
    assert(trimMark >= least, `what was told to be trimmed is: ${trimMark}, told ${least}`);
    this.#checkSummary(contents);
    // The disk is told of a trim first: the client that trims may die before another sees it.
    const isGone = (position: Position): boolean =>
      position < trimMark || (held.get(position) === 'trimmed' && this.#trimming.has(position));
    for (const [position, told] of this.#told) {
      const found = held.get(position);
      assert(
        isGone(position) || found === told,
        `what was told is there: position=${position}, ${told}, ${found}`,
      );
    }
    for (const position of this.#trimmed) {
      const isTrimmed = position < trimMark || held.get(position) === 'trimmed';
      assert(
        isTrimmed,
        `what was trimmed does not come back: position=${position}, ${held.get(position)}`,
      );
    }
    for (const [position, seen] of last.held) {
      if (isGone(position) || !isEntry(seen) || held.get(position) === seen) continue;
      assert(
        !isEntry(held.get(position)),
        `a position has one entry: position=${position}, ${seen}`,
      );
      assert(!this.#isWhole, `a log that was closed has all entries: position=${position}`);
      this.lost++;
    }
    this.#isWhole = false;
    this.#place(contents);
  }

  #place({ held }: LogContents): void {
    for (const [position, entry] of held) {
      if (!isEntry(entry)) continue;
      const before = this.#placed.get(entry) ?? position;
      assert(before === position, `an entry is at one position: ${entry}: ${before}, ${position}`);
      this.#placed.set(entry, position);
    }
  }

  /** What is trimmed is missing unless an entry stands for it. */
  #checkSummary({ trimMark, held }: LogContents): void {
    if (trimMark === 0) return;
    let most = 0;
    const look = (entry: Held): void => {
      most = Math.max(most, Number(SUMMARY.exec(entry)?.[1] ?? 0));
    };
    for (const entry of held.values()) look(entry);
    // It was there, and was trimmed by itself.
    for (const [position, summary] of this.#summaries) {
      if (held.get(position) === 'trimmed') look(`:${summary}`);
    }
    assert(most >= trimMark, `what replaces a trimmed prefix is there: ${most}, ${trimMark}`);
  }
}

function isEntry(held: Held | undefined): boolean {
  return held?.includes(':') === true;
}

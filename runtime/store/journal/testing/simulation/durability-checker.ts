/**
 * Records what each run of a log acknowledged, and checks what the next run recovers (protocol.md#durable).
 */
import { assert } from '../../../../../shared-memory/assert.ts';
import type { Position } from '../../../../log/log-entry.ts';

/** The content of a position: 'junk', 'trimmed', or an entry's writer and text. */
export type Content = string;

/** The in-memory contents of a log, from the trim mark to the tail. */
export interface LogContents {
  /** How many positions below the tail were never granted, because a reconfiguration ends with a full row. */
  readonly padding?: number;
  readonly trimMark: Position;
  readonly tail: Position;
  readonly byPosition: ReadonlyMap<Position, Content>;
}

const SUMMARY = /:summary (\d+)/;

/** Returns the text of a summary entry, which replaces everything below `position` like a checkpoint. */
export function summaryOf(position: Position): string {
  return `summary ${position}`;
}

export class DurabilityChecker {
  /** The acknowledged entries. The next run must recover them. */
  readonly #acknowledged = new Map<Position, Content>();
  /** The positions whose trim was acknowledged, and those whose trim has begun. */
  readonly #trimmed = new Set<Position>();
  readonly #trimming = new Set<Position>();
  #acknowledgedTrimMark = 0;
  /** The summary entries that were appended, whether or not they were acknowledged. */
  readonly #summaries = new Map<Position, string>();
  /** The position of each entry, which must never change. */
  readonly #placed = new Map<Content, Position>();
  /** The log at the end of the last run. Clients may have seen these entries, but they may not be durable. */
  #last: LogContents = { trimMark: 0, tail: 0, byPosition: new Map() };
  #isWhole = false;
  /** The number of unacknowledged entries that were lost, which is allowed. */
  lost = 0;

  /** Records that an entry was acknowledged to its writer or returned to a reader. */
  acknowledge(position: Position, content: Content): void {
    const before = this.#acknowledged.get(position) ?? content;
    assert(
      before === content,
      `the reported content of a position never changes: position=${position}`,
    );
    this.#acknowledged.set(position, content);
  }

  /** Whether a trim of this position alone was acknowledged. */
  isTrimmed(position: Position): boolean {
    return this.#trimmed.has(position);
  }

  /** Checks that a read returns the acknowledged entry, unless a trim of the entry has begun. */
  checkRead(position: Position, found: Content, trimMark: Position): void {
    const acknowledged = this.#acknowledged.get(position) ?? found;
    const isGone = found === 'trimmed' && (position < trimMark || this.#trimming.has(position));
    assert(
      isGone || found === acknowledged,
      `a reader finds what was acknowledged: position=${position}, ${acknowledged}, ${found}`,
    );
  }

  summarizes(position: Position, summary: string): void {
    this.#summaries.set(position, summary);
  }

  trims(position: Position): void {
    this.#trimming.add(position);
  }

  acknowledgeTrim(position: Position): void {
    this.#trimmed.add(position);
  }

  acknowledgePrefixTrim(position: Position): void {
    this.#acknowledgedTrimMark = Math.max(this.#acknowledgedTrimMark, position);
  }

  /** Records the end of a run. `isWhole` means a clean close while idle, so nothing may be lost. */
  end(contents: LogContents, isWhole: boolean): void {
    this.#isWhole = isWhole;
    this.#last = contents;
    this.#place(contents);
  }

  /** Checks the recovered log at the start of the next run. */
  begin(contents: LogContents): void {
    const { trimMark, tail, byPosition } = contents;
    const last = this.#last;
    const given = last.tail - (last.padding ?? 0);
    assert(tail >= given, `no position is given twice: tail=${tail}, was ${given}`);
    assert(trimMark <= last.trimMark, `no client has trimmed so much: ${trimMark}`);
    if (this.#isWhole) {
      assert(tail === last.tail && trimMark === last.trimMark, 'a closed log reopens unchanged');
    }
    const least = this.#acknowledgedTrimMark;
    assert(
      trimMark >= least,
      `acknowledged trims persist: trimMark=${trimMark}, acknowledged=${least}`,
    );
    this.#checkSummary(contents);
    // A trim reaches the disk first, and the trimming client may die before any other client sees it.
    const isGone = (position: Position): boolean =>
      position < trimMark ||
      (byPosition.get(position) === 'trimmed' && this.#trimming.has(position));
    for (const [position, acknowledged] of this.#acknowledged) {
      const found = byPosition.get(position);
      assert(
        isGone(position) || found === acknowledged,
        `acknowledged entries survive: position=${position}, ${acknowledged}, ${found}`,
      );
    }
    for (const position of this.#trimmed) {
      const isTrimmed = position < trimMark || byPosition.get(position) === 'trimmed';
      assert(
        isTrimmed,
        `a trimmed entry does not come back: position=${position}, ${byPosition.get(position)}`,
      );
    }
    for (const [position, seen] of last.byPosition) {
      if (isGone(position) || !isEntry(seen) || byPosition.get(position) === seen) continue;
      assert(
        !isEntry(byPosition.get(position)),
        `a position has one entry: position=${position}, ${seen}`,
      );
      assert(!this.#isWhole, `a log that was closed has all entries: position=${position}`);
      this.lost++;
    }
    this.#isWhole = false;
    this.#place(contents);
  }

  #place({ byPosition }: LogContents): void {
    for (const [position, entry] of byPosition) {
      if (!isEntry(entry)) continue;
      const before = this.#placed.get(entry) ?? position;
      assert(before === position, `an entry is at one position: ${entry}: ${before}, ${position}`);
      this.#placed.set(entry, position);
    }
  }

  /** Checks that a recovered summary entry covers the trimmed prefix. */
  #checkSummary({ trimMark, byPosition }: LogContents): void {
    if (trimMark === 0) return;
    let most = 0;
    const visit = (entry: Content): void => {
      most = Math.max(most, Number(SUMMARY.exec(entry)?.[1] ?? 0));
    };
    for (const entry of byPosition.values()) visit(entry);
    // A summary that was later trimmed individually also counts.
    for (const [position, summary] of this.#summaries) {
      if (byPosition.get(position) === 'trimmed') visit(`:${summary}`);
    }
    assert(most >= trimMark, `the replacement of a trimmed prefix survives: ${most}, ${trimMark}`);
  }
}

function isEntry(content: Content | undefined): boolean {
  return content?.includes(':') === true;
}

/**
 * A model of what a store may contain after a crash: every synced batch, and possibly one unsynced batch.
 * Tests compare the recovered store with the model, position by position.
 */
import { assert } from '../../../shared-memory/assert.ts';
import { Absent } from '../format/batch.ts';
import type { StoreContents, StoreVisitor } from '../format/store-scanner.ts';

/** The content of a position: an entry's bytes, or the reason why it has no entry. */
export type Content = Uint8Array | Absent;

/** A batch whose write has at least begun. */
export interface Step {
  /** A unique id. It is stored in the batch's `threads` field to identify the batch after recovery. */
  readonly serial: number;
  readonly before?: Step;
  readonly number: number;
  readonly first: number;
  readonly contents: readonly Content[];
  /** Earlier positions that this batch records as trimmed. */
  readonly trimmed: readonly number[];
  readonly trimMark: number;
  readonly window: number;
}

const NOTHING: Step = {
  serial: 0,
  number: 0,
  first: 0,
  contents: [],
  trimmed: [],
  trimMark: 0,
  window: 0,
};

/** Collects the records that a StoreScanner delivers. */
export class Collected implements StoreVisitor {
  trimMark = -1;
  first = -1;
  readonly contents: Content[] = [];

  begin(trimMark: number): void {
    assert(this.trimMark === -1 && this.first === -1, 'begin() comes once, and first');
    this.trimMark = trimMark;
  }

  entry(position: number, from: Uint8Array, offset: number, bytes: number): void {
    this.#expect(position);
    this.contents.push(from.slice(offset, offset + bytes));
  }

  absent(position: number, count: number, what: Absent): void {
    this.#expect(position);
    assert(count > 0, 'a run is not empty');
    for (let i = 0; i < count; i++) this.contents.push(what);
  }

  trimmed(position: number): void {
    if (this.first === -1) return;
    assert(position < this.first + this.contents.length, 'a trimmed position was reported earlier');
    if (position >= this.first) this.contents[position - this.first] = Absent.TRIMMED;
  }

  #expect(position: number): void {
    if (this.first === -1) this.first = position;
    assert(position === this.first + this.contents.length, 'positions follow each other');
  }
}

export class StoreModel {
  #serials: { last: number };
  #synced: Step;
  /** The unsynced candidates for the next batch. At most one of them survives. */
  #begun: Step[] = [];

  constructor(synced = NOTHING, serials = { last: 0 }) {
    this.#synced = synced;
    this.#serials = serials;
  }

  get synced(): Step {
    return this.#synced;
  }

  /** Registers a batch. Call it BEFORE the batch is written. */
  begin(step: Pick<Step, 'contents' | 'trimmed' | 'trimMark' | 'window'>): Step {
    const before = this.#synced;
    const serial = ++this.#serials.last;
    const first = before.first + before.contents.length;
    const begun = { ...step, serial, before, number: before.number + 1, first };
    this.#begun.push(begun);
    return begun;
  }

  /** Accepts a batch from another model as a possible outcome. */
  allow(step: Step): void {
    this.#begun.push(step);
  }

  /** Marks a batch as durable. Call it AFTER the batch was synced or recovered. */
  settle(step: Step): void {
    this.#synced = step;
    this.#begun = [];
  }

  /** Returns an independent copy of the model. */
  copy(): StoreModel {
    const copy = new StoreModel(this.#synced, this.#serials);
    copy.#begun = [...this.#begun];
    return copy;
  }

  /** Returns the last recovered batch. Throws if data is missing or was never written. */
  check({ end, threads, window }: StoreContents, found: Collected): Step {
    const step = [this.#synced, ...this.#begun].find(({ serial }) => serial === threads);
    assert(step !== undefined, `the last batch is one that may be there: serial=${threads}`);
    const mark = step.first + step.contents.length;
    assert(end.number === step.number && end.mark === mark, 'the end matches the last batch');
    assert(window === step.window, 'the window matches the last batch');
    assert(end.trimMark === step.trimMark, 'the trim mark matches the last batch');
    assert(found.trimMark === step.trimMark, 'begin() receives the trim mark');
    checkContents(step, mark, found);
    return step;
  }
}

function checkContents(last: Step, mark: number, { first, contents }: Collected): void {
  const isAll = contents.length === 0 ? last.trimMark >= mark : first <= last.trimMark;
  assert(isAll, 'every untrimmed position is present');
  assert(contents.length === 0 || first + contents.length === mark, 'nothing comes after the end');
  const trimmed = new Set<number>();
  for (let step: Step | undefined = last; step !== undefined; step = step.before) {
    for (let i = step.contents.length - 1; i >= 0; i--) {
      const position = step.first + i;
      if (first === -1 || position < first) return;
      const expected = trimmed.has(position) ? Absent.TRIMMED : step.contents[i];
      const isRight = isSame(contents[position - first], expected);
      assert(isRight, `reads return the written data: position=${position}`);
    }
    for (const position of step.trimmed) trimmed.add(position);
  }
}

function isSame(a: Content, b: Content): boolean {
  if (typeof a === 'number' || typeof b === 'number') return a === b;
  return Buffer.compare(a, b) === 0;
}

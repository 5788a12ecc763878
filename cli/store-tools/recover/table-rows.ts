/**
 * Rescues the rows (entries) of a damaged table. A row must lie in verified bytes. Each row shows where the
 * next row starts, so the stored offsets are needed only after a gap, or after a row whose shape is lost. If
 * they are lost too, the next row is searched for.
 */

import { type Shape, shapeOf } from '../../../runtime/objects/values/shape-cache.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { ValueDecoder } from '../../../runtime/objects/values/value-decoder.ts';
import { endOfValue } from '../../../runtime/objects/values/value-end.ts';
import * as layout from '../../../tango-objects/tables/table-layout.ts';
import { clipped, type Range } from './ranges.ts';
import { type Doubts, type StateRemains, unlessInvalid } from './state-remains.ts';
import { bufferOf, ENTRIES_AT, readTableEnd, type TableEnd } from './table-end.ts';

/** The end of a value can look like a row by chance, so a search discards its first rows. */
const DISCARDED_ROWS = 2;

interface Row {
  /** The key, value and version, and the deadline if there is one. */
  readonly element: unknown[];
  readonly shape: Shape | undefined;
  readonly end: number;
}

export class TableRows {
  readonly #bytes: Buffer;
  readonly #verified: readonly Range[];
  readonly #end: TableEnd;
  readonly #shapes: readonly Shape[];
  readonly #decoder = new ValueDecoder();
  readonly #usedShapes = new Set<Shape>();
  #hasSearched = false;

  constructor(remains: StateRemains) {
    this.#bytes = bufferOf(remains.bytes);
    this.#end = readTableEnd(remains);
    this.#shapes = this.#end.shapes.map(shapeOf);
    this.#verified = clipped(remains.verified, ENTRIES_AT, this.#end.entriesEnd);
  }

  /** Yields the rescued rows in order, as the elements of a map's slices. */
  *elements(): Iterable<unknown[]> {
    for (const run of this.#verified) {
      for (const { element, shape } of this.#rowsIn(run)) {
        if (shape !== undefined) this.#usedShapes.add(shape);
        yield element;
      }
    }
  }

  /** Returns the doubts about the rows that elements() has yielded. */
  doubts(): Doubts {
    const unverified = this.#end.areShapesVerified ? [] : [...this.#usedShapes];
    const unverifiedProperties = [...new Set(unverified.flatMap(({ names }) => names))];
    return {
      ...(unverified.length > 0 && { unverifiedProperties }),
      ...(this.#hasSearched && { elementsInferred: true }),
    };
  }

  *#rowsIn({ start, end }: Range): Iterable<Row> {
    let at = start === ENTRIES_AT ? yield* this.#rowsFrom(start, end) : start;
    const { starts } = this.#end;
    for (let i = 0; i + 1 < starts.length; i++) {
      // A stored offset counts only if its row ends at the next stored offset.
      if (starts[i] < at || starts[i + 1] > end) continue;
      if (this.#rowAt(starts[i], starts[i + 1])?.end !== starts[i + 1]) continue;
      const isAfterCutRow = i === 1 || (starts[i - 1] > ENTRIES_AT && starts[i - 1] <= at);
      if (!isAfterCutRow) yield* this.#search(at, starts[i]);
      at = yield* this.#rowsFrom(starts[i], end);
    }
    // A row starts where the previous row ended. If it cannot be read, a search would only find its contents.
    if (at === start) yield* this.#search(at, end);
  }

  /** Yields consecutive rows, and returns the offset after the last row. */
  *#rowsFrom(start: number, end: number): Generator<Row, number> {
    let at = start;
    for (let row = this.#rowAt(at, end); row !== undefined; row = this.#rowAt(at, end)) {
      yield row;
      at = row.end;
    }
    return at;
  }

  /** Yields the consecutive rows that fill most of [start, end), if there are such rows. */
  *#search(start: number, end: number): Iterable<Row> {
    const half = (end - start) / 2;
    for (let at = start; at < start + half; at++) {
      if (this.#rowAt(at, end) === undefined) continue;
      const ends = Array.from(this.#rowsFrom(at, end), (row) => row.end);
      if (ends.length <= DISCARDED_ROWS) continue;
      const [first, last] = [ends[DISCARDED_ROWS - 1], ends[ends.length - 1]];
      if (last - at > half) {
        this.#hasSearched = true;
        yield* this.#rowsFrom(first, end);
      }
      at = last;
    }
  }

  /** Returns the row at `start`, or undefined if the bytes are not a row that ends by `limit`. */
  #rowAt(start: number, limit: number): Row | undefined {
    const bytes = this.#bytes;
    const shapeNumber = bytes[start] & layout.SHAPES_MAX;
    if (start >= limit || shapeNumber > this.#shapes.length) return undefined;
    const [keyBytes, keyAt] = numberAt(bytes, start + 1);
    const keyEnd = keyAt + keyBytes;
    if (keyEnd >= limit || endOfValue(bytes, keyAt, keyEnd, true) !== keyEnd) return undefined;
    const [version, valueAt] = numberAt(bytes, keyEnd);
    const shape = shapeNumber === 0 ? undefined : this.#shapes[shapeNumber - 1];
    const deadlineBytes = bytes[start] & layout.HAS_DEADLINE ? layout.DEADLINE_BYTES : 0;
    return unlessInvalid(() => {
      const { value, end } = this.#decoder.decodeLeading(
        bytes,
        valueAt,
        limit - deadlineBytes,
        shape,
      );
      const element = [decodeValue(bytes, keyAt, keyEnd), value, version];
      if (deadlineBytes > 0) element.push(bytes.readDoubleLE(end));
      return { element, shape, end: end + deadlineBytes };
    });
  }
}

/** Reads an unsigned LEB128 number of at most 8 bytes. */
function numberAt(bytes: Uint8Array, start: number): [number: number, end: number] {
  let [number, at] = [0, start];
  do number += (bytes[at] & 0x7f) * 0x80 ** (at - start);
  while (bytes[at++] >= 0x80 && at < start + 8);
  return [number, at];
}

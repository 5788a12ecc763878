/**
 * Counts the bytes that entries would need in a table. It visits decoded values instead of encoding them,
 * which would block the thread ten times as long. A short string counts one byte per character.
 */
import { encodedSize } from '../../runtime/objects/base/state-growth.ts';
import { SHORT_TEXT_MAX, SMALL_INTEGER_MAX } from '../../runtime/objects/values/value-format.ts';
import { contentOf } from '../base/stored-value.ts';
import { PackedRow } from './packed-rows.ts';
import { SHAPE_BYTES_MAX, SHAPES_MAX } from './table-layout.ts';

/** What an entry needs in a table in addition to its key and its value. */
export const TABLE_ENTRY_BYTES = 13;

export class ByteCount {
  bytes = 0;
  readonly #enough: number;
  /** The lists of property names that a table would store only once, and the list that was seen last. */
  readonly #shapes = new Set<string>();
  #lastNames: readonly string[] = [];
  /** The objects of the current entry. An object that occurs again is stored as a reference. */
  #seen = new Set<object>();

  /** @param enough Counting may stop at this many bytes. */
  constructor(enough: number) {
    this.#enough = enough;
  }

  get isEnough(): boolean {
    return this.bytes >= this.#enough;
  }

  addEntry(key: unknown, stored: unknown): void {
    this.bytes += TABLE_ENTRY_BYTES;
    if (stored instanceof PackedRow) {
      this.bytes += stored.contentBytes;
      return;
    }
    // clear() would allocate in V8's old generation once the set has been promoted.
    if (this.#seen.size > 0) this.#seen = new Set();
    this.#add(key, false);
    this.#add(contentOf(stored), true);
  }

  #add(value: unknown, mayHaveShape: boolean): void {
    if (typeof value === 'string')
      this.bytes += 1 + (value.length > SHORT_TEXT_MAX ? Buffer.byteLength(value) : value.length);
    else if (typeof value === 'number') this.bytes += numberBytes(value);
    else if (typeof value === 'bigint') this.bytes += encodedSize(value);
    else if (typeof value !== 'object' || value === null || this.#seen.has(value)) this.bytes++;
    else if (!this.isEnough) this.#addObject(value, mayHaveShape);
  }

  #addObject(value: object, mayHaveShape: boolean): void {
    this.#seen.add(value);
    this.bytes++;
    if (Array.isArray(value)) for (let i = 0; i < value.length; i++) this.#add(value[i], false);
    else if (Object.getPrototypeOf(value) === Object.prototype) {
      const names = Object.keys(value);
      const hasShape = mayHaveShape && this.#hasShape(names);
      for (const name of names) {
        if (!hasShape) this.#add(name, false);
        this.#add((value as Record<string, unknown>)[name], false);
      }
    } else if (value instanceof Map || value instanceof Set)
      for (const element of value) this.#add(element, false);
    else this.bytes += (value as Partial<ArrayBufferView>).byteLength ?? encodedSize(value);
  }

  #hasShape(names: readonly string[]): boolean {
    const last = this.#lastNames;
    if (names.length === last.length && names.every((name, i) => name === last[i])) return true;
    const shape = names.join();
    if (this.#shapes.size < SHAPES_MAX && shape.length < SHAPE_BYTES_MAX) this.#shapes.add(shape);
    if (!this.#shapes.has(shape)) return false;
    this.#lastNames = names;
    return true;
  }
}

function numberBytes(value: number): number {
  if (value !== (value | 0)) return 9;
  if (value >= 0 && value <= SMALL_INTEGER_MAX) return 1;
  return value === (value << 16) >> 16 ? 3 : 5;
}

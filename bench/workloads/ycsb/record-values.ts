/**
 * Builds and checks the fields of YCSB's records. Each field is this text, cut to `fieldlength` bytes:
 *
 *   | writer: 1 | version: 4, lowest digit first | key | random printable text, which compresses poorly |
 *
 * The parts that an update changes come first, so that even the shortest field shows a lost update.
 */
import { randomOf } from '../../harness/random.ts';
import type { Fields } from '../../stores/store.ts';
import type { CoreProperties } from './core-properties.ts';

/** The writer of a new record. The other writers are the clients, from 0 to 63. */
export const LOADER = -1;
/** The character code of writer 0, and of the digit 0 of a version, which has the base 64. */
const ZERO = 48;
const KEY_OFFSET = 5;
/** The number of places at which a field's random text can start. */
const TEXT_STARTS = 2 ** 16;

export function fieldNamesOf({ fieldcount }: CoreProperties): string[] {
  return Array.from({ length: fieldcount }, (_, index) => `field${index}`);
}

export class RecordValues {
  readonly names: readonly string[];
  readonly #length: number;
  readonly #text: string;
  readonly #random: () => number;

  constructor(properties: CoreProperties, random: () => number) {
    this.names = fieldNamesOf(properties);
    this.#length = properties.fieldlength;
    const numbers = Array.from({ length: TEXT_STARTS + this.#length }, randomOf(0));
    this.#text = Buffer.from(numbers.map((uniform) => 33 + 94 * uniform)).toString();
    this.#random = random;
  }

  record(key: string): Fields {
    return Object.fromEntries(this.names.map((name) => [name, this.field(key, LOADER, 0)]));
  }

  field(key: string, writer: number, version: number): string {
    const label = stampOf(writer, version) + key;
    if (label.length >= this.#length) return label.slice(0, this.#length);
    const start = Math.floor(this.#random() * TEXT_STARTS);
    return label + this.#text.slice(start, start + this.#length - label.length);
  }

  /** Returns `fields`. Throws unless they are all the fields of the record `key`. */
  check(key: string, fields: Fields | undefined): Fields {
    const length = this.#length;
    if (fields && this.names.every((name) => fields[name]?.length === length)) {
      const { field0 } = fields;
      // A short field has only the start of the key.
      if (field0.startsWith(key, KEY_OFFSET) || key.startsWith(field0.slice(KEY_OFFSET)))
        return fields;
    }
    throw new Error(`a record is missing or incomplete: key=${key}`);
  }

  writerOf(field: string): number {
    return field.charCodeAt(0) - ZERO;
  }

  hasVersion(field: string, version: number): boolean {
    return stampOf(this.writerOf(field), version).startsWith(field.slice(0, KEY_OFFSET));
  }
}

function stampOf(writer: number, version: number): string {
  const digit = (place: number): number => ZERO + ((version >>> (6 * place)) & 63);
  return String.fromCharCode(ZERO + writer, digit(0), digit(1), digit(2), digit(3));
}

/**
 * The limit on a line of an export (docs/reference/format.md#exports). A stored value has each list of
 * property names once, and its line repeats them. Only the rest is proportional to the limit on a change.
 */
import { constants } from 'node:buffer';
import { CHANGE_BYTES_MAX } from '../../runtime/objects/values/value-limits.ts';
import { LineError } from '../../tango-objects/export/class-lines.ts';

/** A job has the values of up to three changes. A stored byte becomes up to four characters, as in `127,`. */
export const DATA_LENGTH_MAX = 12.5 * CHANGE_BYTES_MAX;

const [QUOTE, BACKSLASH, COLON, LETTER_U] = Buffer.from('"\\:u');
/** Outside strings, these bytes are not counted. A stored byte may need 20 characters with them. */
const IS_SYNTAX = new Uint8Array(128);
for (const byte of Buffer.from('{}:truefalsn')) IS_SYNTAX[byte] = 1;

/** Measures one line of UTF-8, as its pieces arrive. */
export class LineLimit {
  /** The number of pieces that have been measured. */
  #pieces = 0;
  /** The number of characters. Each has up to three continuation bytes. */
  #length = 0;
  #continuations = 0;
  /** The characters other than property names and syntax. An escape counts as one. */
  #dataLength = 0;
  /** `#dataLength` before the last string, which a colon may yet turn into a name. */
  #beforeString = 0;
  #isInString = false;
  #isEscaped = false;

  /** Throws LineError if the line, whose pieces so far are given, is longer than any that we write. */
  check(pieces: readonly Uint8Array[]): void {
    while (this.#pieces < pieces.length) this.#measure(pieces[this.#pieces++]);
    if (this.#dataLength <= DATA_LENGTH_MAX && this.#length <= constants.MAX_STRING_LENGTH) return;
    const limit = `it has over ${DATA_LENGTH_MAX / 2 ** 20} MiB of data, or 512 MiB in all`;
    throw new LineError(`the line is too long: ${limit}; an export has one element in each line`);
  }

  #measure(piece: Uint8Array): void {
    for (let i = 0; i < piece.length; i++) {
      const byte = piece[i];
      this.#continuations = byte >> 6 === 2 ? (this.#continuations + 1) % 4 : 0;
      if (this.#continuations === 0) this.#length++;
      if (this.#isEscaped) {
        this.#isEscaped = false;
        if (byte === LETTER_U) this.#dataLength -= 4;
      } else if (byte === QUOTE) {
        this.#isInString = !this.#isInString;
        if (this.#isInString) this.#beforeString = this.#dataLength;
      } else if (this.#isInString) {
        this.#isEscaped = byte === BACKSLASH;
        this.#dataLength++;
      } else if (byte === COLON) this.#dataLength = this.#beforeString;
      else if (!IS_SYNTAX[byte]) this.#beforeString = ++this.#dataLength;
    }
  }
}

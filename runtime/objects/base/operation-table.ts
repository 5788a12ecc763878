/** Validates the operations of a built-in type: arrays that start with a code (docs/reference/format.md). */
import { type UnknownFormatError, unknownFormat } from '../../../common/unknown-format.ts';

/** The maximum length of an operation that ends in any number of values. */
export const ANY_LENGTH = Number.POSITIVE_INFINITY;

export class OperationTable {
  readonly #type: string;
  /** The maximum array length for each code. A longer operation counts as an unknown format. */
  readonly #lengths: Readonly<Record<number, number>>;

  constructor(type: string, lengths: Readonly<Record<number, number>>) {
    this.#type = type;
    this.#lengths = lengths;
  }

  /** Throws ERR_UNSUPPORTED for an operation that is not in the table. */
  check(operation: unknown): void {
    const code: unknown = Array.isArray(operation) ? operation[0] : undefined;
    if (typeof code === 'number' && (operation as unknown[]).length <= this.#lengths[code]) return;
    throw this.unknown(operation);
  }

  /** Builds the error for an unknown operation. It includes the code and length, but no application data. */
  unknown(operation: unknown): UnknownFormatError {
    const type = `type=${this.#type}`;
    if (!Array.isArray(operation)) {
      return unknownFormat('operation', `${type}, operation=${typeof operation}`);
    }
    const code = typeof operation[0] === 'number' ? operation[0] : typeof operation[0];
    return unknownFormat('operation', `${type}, operation=${code}, length=${operation.length}`);
  }
}

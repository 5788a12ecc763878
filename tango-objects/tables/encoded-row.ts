/**
 * An overwritten entry whose value stays encoded until it is read. A decoded value consists of many heap
 * objects, and under steady overwrites every checkpoint turns them all into garbage. V8 then runs frequent
 * full collections, whose marking threads take the cores from the application's threads.
 */
import { decodeValue, encodeToRange } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import type { EncodedBytes } from '../../runtime/objects/values/value-format.ts';
import { toStored } from '../base/stored-value.ts';
import { NEVER } from '../map/versioned-entries.ts';
import type { Row } from './table-access.ts';

export class EncodedRow implements Row, EncodedBytes {
  readonly bytes: EncodedBytes['bytes'];
  readonly start: number;
  readonly end: number;
  readonly version: number;
  /** Undefined stands for NEVER, which V8 would allocate separately for each row. */
  readonly #deadline: number | undefined;
  #decoded: unknown;

  /** Returns true for a frozen plain object or array. Encoding any other value would save no objects. */
  static accepts(value: unknown): boolean {
    if (typeof value !== 'object' || value === null || !Object.isFrozen(value)) return false;
    return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  }

  constructor(value: unknown, version: number, deadline: number) {
    const { bytes, start, end } = encodeToRange(value, 'a value', Role.VALUE, 0);
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.version = version;
    this.#deadline = deadline === NEVER ? undefined : deadline;
  }

  get value(): unknown {
    return (this.#decoded ??= toStored(decodeValue(this.bytes, this.start, this.end)));
  }

  get deadline(): number {
    return this.#deadline ?? NEVER;
  }
}

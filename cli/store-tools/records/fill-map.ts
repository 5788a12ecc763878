/** Writes records into an empty map, and checks that each has a key of its own. */
import { show } from '../../../common/arguments.ts';
import type { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import type { Reserve } from './add-map.ts';
import { atLine, type InputRecord, inputError, listFields } from './record.ts';

/** The most changes in flight. */
const PENDING_MAX = 1024;

export class MapFiller {
  readonly #map: TangoMap<unknown, unknown>;
  readonly #keyField: string;
  readonly #reserve: Reserve | undefined;
  /** The line of each record, in the order of the map's entries. */
  readonly #lines: number[] = [];

  constructor(map: TangoMap<unknown, unknown>, keyField: string, reserve: Reserve | undefined) {
    this.#reserve = reserve;
    this.#map = map;
    this.#keyField = keyField;
  }

  /** The number of records added so far. */
  get count(): number {
    return this.#lines.length;
  }

  /** Adds the records. The previous call must have finished. */
  async add(records: readonly InputRecord[]): Promise<void> {
    for (let start = 0; start < records.length; start += PENDING_MAX) {
      const first = this.count;
      const entries = this.#entriesOf(records.slice(start, start + PENDING_MAX));
      const changes = Array.from(entries, ([key, fields]) => this.#map.set(key, fields));
      for (const [index, result] of (await Promise.allSettled(changes)).entries()) {
        if (result.status === 'rejected') throw this.#atRecord(first + index, result.reason);
      }
    }
  }

  #entriesOf(records: readonly InputRecord[]): Map<unknown, unknown> {
    const entries = new Map<unknown, unknown>();
    for (const { line, fields } of records) {
      this.#lines.push(line);
      try {
        const key = keyOf(fields, this.#keyField);
        if (entries.has(key) || this.#map.has(key)) throw this.#repeatedError(key, entries.keys());
        this.#reserve?.(key, fields);
        entries.set(key, fields);
      } catch (error) {
        throw this.#atRecord(this.count - 1, error);
      }
    }
    return entries;
  }

  #repeatedError(key: unknown, pendingKeys: Iterable<unknown>): Error {
    const index = [...this.#map.keys(), ...pendingKeys].indexOf(key);
    const line = this.#lines[index];
    const first = line === this.#lines.at(-1) ? `in record ${index + 1}` : `on line ${line}`;
    return inputError(`the key is repeated: ${this.#keyField}=${show(key)}, first used ${first}`);
  }

  #atRecord(index: number, error: unknown): unknown {
    const line = this.#lines[index];
    return atLine(line, error, line === this.#lines[index - 1] ? index + 1 : undefined);
  }
}

/** Returns the key of a record. Throws ERR_INVALID_ARGUMENT if it is missing, empty or of another type. */
export function keyOf(fields: InputRecord['fields'], name: string): string | number | bigint {
  if (!Object.hasOwn(fields, name))
    throw inputError(`the key ${show(name)} is missing: ${listFields(name, Object.keys(fields))}`);
  const key = fields[name];
  if (key === null || (typeof key === 'string' && key.trim() === ''))
    throw inputError(`the key is missing: the field ${show(name)} is empty`);
  if (typeof key === 'string' || typeof key === 'number' || typeof key === 'bigint') return key;
  throw inputError(`the key must be a string, a number or a bigint: ${name}=${show(key)}`);
}

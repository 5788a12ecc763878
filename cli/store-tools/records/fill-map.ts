/** Writes records into an empty map, and checks that each has a key of its own. */
import { keyIdOf } from '../../../tango-objects/collections/keyed-map.ts';
import type { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import type { Reserve } from './add-map.ts';
import { atLine, type InputRecord } from './record.ts';
import type { RecordKeys } from './record-keys.ts';

/** The most changes in flight. */
const PENDING_MAX = 1024;

export class MapFiller {
  readonly #map: TangoMap<unknown, unknown>;
  readonly #keys: RecordKeys;
  readonly #reserve: Reserve | undefined;
  /** The line of each record, in the order of the map's entries. */
  readonly #lines: number[] = [];

  constructor(map: TangoMap<unknown, unknown>, keys: RecordKeys, reserve: Reserve | undefined) {
    this.#reserve = reserve;
    this.#map = map;
    this.#keys = keys;
  }

  /** The number of records added so far. */
  get count(): number {
    return this.#lines.length;
  }

  /** Adds the records. The previous call must have finished. After an error, the map must be discarded. */
  async add(records: readonly InputRecord[], values: readonly unknown[]): Promise<void> {
    for (let start = 0; start < records.length; start += PENDING_MAX) {
      const [first, batch] = [this.count, records.slice(start, start + PENDING_MAX)];
      const keys = batch.map((record, index) => this.#register(record, values[start + index]));
      const changes = keys.map((key, index) => this.#map.set(key, values[start + index]));
      await Promise.all(changes).catch(async () => {
        for (const [index, result] of (await Promise.allSettled(changes)).entries())
          if (result.status === 'rejected') throw this.#atRecord(first + index, result.reason);
      });
      // The size reveals a repeated key, without a lookup for each record.
      if (this.#map.size < this.count) throw this.#repeatedError(batch, keys);
    }
  }

  /** Counts a record, and returns its key. */
  #register(record: InputRecord, value: unknown): unknown {
    this.#lines.push(record.line);
    try {
      const key = this.#keys.of(record, this.count);
      this.#reserve?.(key, value);
      return key;
    } catch (error) {
      throw this.#atRecord(this.count - 1, error);
    }
  }

  /** An overwritten entry retains its place, so the map matches the records up to the repetition. */
  #repeatedError(batch: readonly InputRecord[], keys: readonly unknown[]): unknown {
    const [first, stored] = [this.count - batch.length, Array.from(this.#map.keys(), keyIdOf)];
    const repeated = keys.findIndex((key, index) => keyIdOf(key) !== stored[first + index]);
    const original = stored.indexOf(keyIdOf(keys[repeated]));
    const [line, record] = [this.#lines[original], batch[repeated]];
    const place = line === record.line ? `in record ${original + 1}` : `on line ${line}`;
    return this.#atRecord(first + repeated, this.#keys.repeatedError(record, place));
  }

  #atRecord(index: number, error: unknown): unknown {
    const line = this.#lines[index];
    return atLine(line, error, line === this.#lines[index - 1] ? index + 1 : undefined);
  }
}

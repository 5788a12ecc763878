/**
 * A YCSB client: it chooses the operations of a mix, and checks every result. Records are numbered from 0,
 * and the inserted records follow the loaded records.
 */

import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import type { Client, ClientContext } from '../../define-workload.ts';
import { randomOf, ZIPF_EXPONENT, zipfOf } from '../../harness/random.ts';
import { openStore } from '../../stores/open-store.ts';
import { type Calls, FIELDS, type Fields, type Location, type Store } from '../../stores/store.ts';

/** Each mix has two operations: `first` with the probability `share`, and otherwise `second`. */
export const MIXES = {
  a: { first: 'read', share: 0.5, second: 'update' },
  b: { first: 'read', share: 0.95, second: 'update' },
  c: { first: 'read', share: 1, second: 'update' },
  d: { first: 'read', share: 0.95, second: 'insert' },
  e: { first: 'scan', share: 0.95, second: 'insert' },
  f: { first: 'read', share: 0.5, second: 'read_modify_write' },
} as const;

export interface YcsbPlan {
  readonly mix: keyof typeof MIXES;
  readonly records: number;
  readonly window: number;
  readonly client: number;
  readonly clients: number;
  /** The file of `AcknowledgedRecords`. */
  readonly insertsPath: string;
}

const FIELD_BYTES = 100;
const SCAN_RECORDS_MAX = 100;
const BATCH_RECORDS = 256;
const LOADER = 'load';
/** Fields end with random printable text, so that they compress poorly. */
const RANDOM = Array.from({ length: 2 ** 16 }, randomOf(0));
const TEXT = Buffer.from(RANDOM.map((uniform) => 33 + 94 * uniform)).toString();

export async function client(context: ClientContext<YcsbPlan & Location>): Promise<Client> {
  const { data, tango, use } = context;
  const store = use(await openStore(data, 'records', tango));
  const ycsb = use(new YcsbClient(store, data));
  if (data.client === 0) await ycsb.load();
  use({ close: () => ycsb.verify() });
  const { blocking } = store;
  return {
    callSync: blocking && (() => ycsb.operate(blocking)),
    call: () => ycsb.operate(),
    counts: ycsb.counts,
  };
}

export class YcsbClient implements Disposable {
  /** The number of operations by kind, and the store's own counts. */
  readonly counts: Record<string, number>;
  /** The async calls, which every store has for records. Their reads may be synchronous. */
  readonly #calls: Calls;
  readonly #plan: YcsbPlan;
  readonly #random: () => number;
  readonly #choose: (uniform: number) => number;
  readonly #acknowledged: AcknowledgedRecords;
  readonly #keys: string[];
  readonly #lastKey: string;
  /** The version of this client's last update of each field of each record, or 0. */
  readonly #versions: Uint32Array;
  #version = 0;
  #inserts = 0;

  constructor(store: Store, plan: YcsbPlan) {
    const { mix, records } = plan;
    const { first, second } = MIXES[mix];
    this.counts = Object.assign(store.counts ?? {}, { [first]: 0, [second]: 0 });
    this.#calls = store.awaited as Calls;
    this.#plan = plan;
    this.#random = randomOf(plan.client + 1);
    this.#acknowledged = new AcknowledgedRecords(plan.insertsPath, records);
    this.#choose =
      mix === 'd' ? (uniform) => this.#acknowledged.latest(uniform) : scrambledOf(records);
    this.#keys = Array.from({ length: records }, (_, number) => keyOf(number));
    this.#lastKey = this.#keys.reduce((last, key) => (key > last ? key : last));
    this.#versions = new Uint32Array(records * FIELDS.length);
  }

  /** Inserts the initial records. */
  load(): Promise<void> {
    return inBatches(this.#keys, (key) => this.#calls.put(key, this.#recordOf(key)));
  }

  /** Runs one operation, and returns its kind or a promise of its kind. */
  operate(writes = this.#calls): unknown {
    const { first, share, second } = MIXES[this.#plan.mix];
    const kind = this.#random() < share ? first : second;
    this.counts[kind]++;
    if (kind === 'insert') return after(this.#insert(writes), () => kind);
    const number = this.#choose(this.#random());
    if (kind === 'scan') return after(this.#scan(this.#keys[number]), () => kind);
    if (kind === 'read') return after(this.#read(number), () => kind);
    // As in YCSB, the read and the update of a read-modify-write are separate calls.
    const read = kind === 'update' ? undefined : this.#read(number);
    return after(read, () => after(this.#update(number, writes), () => kind));
  }

  /** Rejects unless the store has this client's updates, and all the records that this client knows. */
  async verify(): Promise<void> {
    const { window, client } = this.#plan;
    await inBatches(this.#acknowledged.numbers, async (number) => {
      const fields = await this.#read(number);
      for (const [index, field] of FIELDS.entries()) {
        const written = this.#versions[number * FIELDS.length + index];
        const [key, writer, version] = fields[field].split(':');
        // Another client may have written later, and concurrent calls may take effect in any order.
        const isStale = window === 1 && writer === String(client) && Number(version) !== written;
        if (written > 0 && (writer === LOADER || isStale))
          throw new Error(`an update was lost: key=${key}, field=${field}`);
      }
    });
  }

  [Symbol.dispose](): void {
    this.#acknowledged[Symbol.dispose]();
  }

  #read(number: number): Fields | Promise<Fields> {
    const key = this.#keyOf(number);
    return after(this.#calls.get(key), (fields) => checkRecord(key, fields as Fields | undefined));
  }

  #update(number: number, writes: Calls): unknown {
    const [key, index] = [this.#keys[number], Math.floor(this.#random() * FIELDS.length)];
    this.#versions[number * FIELDS.length + index] = ++this.#version;
    return writes.setField(key, FIELDS[index], this.#valueOf(key, this.#plan.client));
  }

  #insert(writes: Calls): unknown {
    const { records, client, clients } = this.#plan;
    const number = records + this.#inserts++ * clients + client;
    const key = this.#keyOf(number);
    const inserted = writes.put(key, this.#recordOf(key));
    return after(inserted, () => this.#acknowledged.add(number));
  }

  #scan(start: string): unknown {
    const count = 1 + Math.floor(this.#random() * SCAN_RECORDS_MAX);
    return after(this.#calls.scan(start, count), (found) => {
      let last = '';
      for (const [key, fields] of found) {
        if (last === '' ? key !== start : key <= last)
          throw new Error(`a scan is out of order: key=${key}`);
        checkRecord(key, fields);
        last = key;
      }
      if (found.length === count || (found.length < count && last >= this.#lastKey)) return;
      throw new Error(`a scan has the wrong length: length=${found.length}, count=${count}`);
    });
  }

  #keyOf(number: number): string {
    this.#keys[number] ??= keyOf(number);
    return this.#keys[number];
  }

  #recordOf(key: string): Fields {
    return Object.fromEntries(FIELDS.map((field) => [field, this.#valueOf(key, LOADER)]));
  }

  #valueOf(key: string, writer: number | string): string {
    const label = `${key}:${writer}:${this.#version}:`;
    const start = Math.floor(this.#random() * (TEXT.length - FIELD_BYTES));
    return label + TEXT.slice(start, start + FIELD_BYTES - label.length);
  }
}

function checkRecord(key: string, fields: Fields | undefined): Fields {
  const isComplete =
    fields?.field0?.startsWith(key) && FIELDS.every((one) => fields[one]?.length === FIELD_BYTES);
  if (isComplete) return fields as Fields;
  throw new Error(`a record is missing or incomplete: key=${key}`);
}

/** Calls `next` with a store's result, without an `await` if the store's call was synchronous. */
function after<T, R>(result: T | Promise<T>, next: (value: T) => R): R | Promise<R> {
  return result instanceof Promise ? result.then(next) : next(result);
}

async function inBatches<T>(items: readonly T[], run: (item: T) => unknown): Promise<void> {
  for (let first = 0; first < items.length; first += BATCH_RECORDS)
    await Promise.all(items.slice(first, first + BATCH_RECORDS).map(run));
}

/** A scrambled choice hashes one of this many ranks. `RANKS_ZETA` is the sum of their weights. */
const RANKS = 1e10;
const RANKS_ZETA = 26.469_028_2;
const WORD = 2 ** 32;
/** The 64-bit FNV offset basis in two words. The FNV prime is 2 ** 40 + FNV_PRIME_LOW. */
const FNV_BASIS = { high: 0xcbf2_9ce4, low: 0x8422_2325 };
const FNV_PRIME_LOW = 0x1b3;
const READ_NUMBERS_MAX = 1024;

/** Returns the key of a record: `user` and the hash of its number. */
export function keyOf(number: number): string {
  const { high, low } = hashOf(number);
  return `user${BigInt(high) * BigInt(WORD) + BigInt(low)}`;
}

/** Maps a uniform number in [0, 1) to a record. The popular records are scattered over all numbers. */
export function scrambledOf(records: number): (uniform: number) => number {
  const rankOf = zipfOf(RANKS, RANKS_ZETA);
  return (uniform) => {
    const { high, low } = hashOf(rankOf(uniform));
    return ((high % records) * (WORD % records) + low) % records;
  };
}

/**
 * The records that a client may read, oldest first. Every client appends the number of each acknowledged
 * insert to one file, so threads and processes agree on the order, and a slow client delays no other.
 */
export class AcknowledgedRecords implements Disposable {
  readonly numbers: number[] = [];
  readonly #file: number;
  readonly #buffer = new Uint32Array(READ_NUMBERS_MAX);
  #bytesRead = 0;
  #zeta = 0;
  #rankOf: (uniform: number) => number;

  constructor(path: string, loaded: number) {
    this.#file = openSync(path, 'a+');
    for (let number = 0; number < loaded; number++) this.#push(number);
    this.#rankOf = zipfOf(loaded, this.#zeta);
  }

  /** Publishes an insert AFTER the store has acknowledged it, and reads the inserts of the other clients. */
  add(number: number): void {
    this.#buffer[0] = number;
    writeSync(this.#file, this.#buffer, 0, Uint32Array.BYTES_PER_ELEMENT);
    const bytes = readSync(this.#file, this.#buffer, 0, this.#buffer.byteLength, this.#bytesRead);
    this.#bytesRead += bytes;
    for (let i = 0; i < bytes / Uint32Array.BYTES_PER_ELEMENT; i++) this.#push(this.#buffer[i]);
    this.#rankOf = zipfOf(this.numbers.length, this.#zeta);
  }

  /** Maps a uniform number in [0, 1) to a record. The latest record is the most popular. */
  latest(uniform: number): number {
    return this.numbers[this.numbers.length - 1 - this.#rankOf(uniform)];
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }

  #push(number: number): void {
    this.#zeta += this.numbers.push(number) ** -ZIPF_EXPONENT;
  }
}

/** Returns the absolute value of the signed FNV-1a hash of 8 bytes. A BigInt would cost more than a read. */
function hashOf(number: number): { readonly high: number; readonly low: number } {
  let { high, low } = FNV_BASIS;
  for (let byte = 0, rest = number; byte < 8; byte++, rest = Math.floor(rest / 256)) {
    const mixed = (low ^ (rest & 0xff)) >>> 0;
    const product = mixed * FNV_PRIME_LOW;
    high = (Math.imul(high, FNV_PRIME_LOW) + (mixed << 8) + Math.floor(product / WORD)) | 0;
    low = product >>> 0;
  }
  return high < 0 ? { high: ~high, low: WORD - low } : { high, low };
}

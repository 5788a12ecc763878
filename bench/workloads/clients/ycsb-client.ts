/** A YCSB client: it chooses the operations of a mix, and checks every result. */
import type { Client, ClientContext } from '../../define-workload.ts';
import { randomOf } from '../../harness/random.ts';
import { openRecords, type RecordsLocation } from '../../stores/open-records.ts';
import { FIELDS, type Fields, type RecordCalls } from '../../stores/record-calls.ts';
import { AcknowledgedRecords, keyOf, scrambledOf } from '../ycsb-keys.ts';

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
const BLOCKING_STORES = ['tangolog', 'lmdb', 'sqlite'];

export async function client(context: ClientContext<YcsbPlan & RecordsLocation>): Promise<Client> {
  const { data, tango, use } = context;
  const ycsb = use(new YcsbClient(use(await openRecords(data, tango)), data));
  if (data.client === 0) await ycsb.load();
  use({ close: () => ycsb.verify() });
  const callSync = BLOCKING_STORES.includes(data.store) ? () => ycsb.operate(true) : undefined;
  return { callSync, call: () => ycsb.operate(false), counts: ycsb.counts };
}

export class YcsbClient implements Disposable {
  /** The number of operations by kind, and the store's own counts. */
  readonly counts: Record<string, number>;
  readonly #store: RecordCalls;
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

  constructor(store: RecordCalls, plan: YcsbPlan) {
    const { mix, records } = plan;
    const { first, second } = MIXES[mix];
    this.counts = Object.assign(store.counts ?? {}, { [first]: 0, [second]: 0 });
    this.#store = store;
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
    return inBatches(this.#keys, (key) => this.#store.insert(key, this.#recordOf(key), false));
  }

  /** Runs one operation, and returns its kind or a promise of its kind. */
  operate(blocks: boolean): unknown {
    const { first, share, second } = MIXES[this.#plan.mix];
    const kind = this.#random() < share ? first : second;
    this.counts[kind]++;
    if (kind === 'insert') return after(this.#insert(blocks), () => kind);
    const number = this.#choose(this.#random());
    if (kind === 'scan') return after(this.#scan(this.#keys[number]), () => kind);
    if (kind === 'read') return after(this.#read(number), () => kind);
    // As in YCSB, the read and the update of a read-modify-write are separate calls.
    const read = kind === 'update' ? undefined : this.#read(number);
    return after(read, () => after(this.#update(number, blocks), () => kind));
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
    return after(this.#store.read(key), (fields) => checkRecord(key, fields));
  }

  #update(number: number, blocks: boolean): unknown {
    const [key, index] = [this.#keys[number], Math.floor(this.#random() * FIELDS.length)];
    this.#versions[number * FIELDS.length + index] = ++this.#version;
    return this.#store.update(key, FIELDS[index], this.#valueOf(key, this.#plan.client), blocks);
  }

  #insert(blocks: boolean): unknown {
    const { records, client, clients } = this.#plan;
    const number = records + this.#inserts++ * clients + client;
    const key = this.#keyOf(number);
    const inserted = this.#store.insert(key, this.#recordOf(key), blocks);
    return after(inserted, () => this.#acknowledged.add(number));
  }

  #scan(start: string): unknown {
    const count = 1 + Math.floor(this.#random() * SCAN_RECORDS_MAX);
    return after(this.#store.scan(start, count), (found) => {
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

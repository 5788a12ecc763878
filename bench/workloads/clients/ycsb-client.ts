/** A YCSB client: it chooses operations by their proportions, and checks every result. */

import type { Client, ClientContext } from '../../define-workload.ts';
import { randomOf } from '../../harness/random.ts';
import { openStore } from '../../stores/open-store.ts';
import type { Calls, Fields, Location, Store } from '../../stores/store.ts';
import {
  type CoreProperties,
  type Operation,
  type Share,
  sharesOf,
} from '../ycsb/core-properties.ts';
import { AcknowledgedRecords, type Chooser, chooserOf, keyOf } from '../ycsb/record-choice.ts';
import { LOADER, RecordValues } from '../ycsb/record-values.ts';

export interface YcsbPlan extends CoreProperties {
  readonly window: number;
  readonly client: number;
  readonly clients: number;
  /** The file of `AcknowledgedRecords`. */
  readonly insertsPath: string;
}

const BATCH_RECORDS = 256;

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
  readonly #shares: readonly Share[];
  readonly #choose: Chooser;
  readonly #values: RecordValues;
  readonly #acknowledged: AcknowledgedRecords;
  readonly #keys: string[];
  readonly #lastKey: string;
  /** The version of this client's last update of each field of each record, or 0. */
  #versions: Uint32Array;
  #version = 0;
  #inserts = 0;

  constructor(store: Store, plan: YcsbPlan) {
    const { recordcount: records, fieldcount } = plan;
    this.#shares = sharesOf(plan);
    this.counts = store.counts ?? {};
    for (const { kind } of this.#shares) this.counts[kind] = 0;
    this.#calls = store.awaited as Calls;
    this.#plan = plan;
    this.#random = randomOf(plan.client + 1);
    this.#acknowledged = new AcknowledgedRecords(plan.insertsPath, records);
    this.#choose = chooserOf(plan, this.#acknowledged, this.#random);
    this.#values = new RecordValues(plan, this.#random);
    this.#keys = Array.from({ length: records }, (_, number) => keyOf(number));
    // biome-ignore lint/complexity/useMathMinMax: the keys are strings.
    this.#lastKey = this.#keys.reduce((last, key) => (key > last ? key : last));
    this.#versions = new Uint32Array(records * fieldcount);
  }

  /** Inserts the initial records. */
  load(): Promise<void> {
    return inBatches(this.#keys, (key) => this.#calls.put(key, this.#values.record(key)));
  }

  /** Runs one operation, and returns its kind or a promise of its kind. */
  operate(writes = this.#calls): unknown {
    const kind = this.#nextKind();
    this.counts[kind]++;
    if (kind === 'insert') return after(this.#insert(writes), () => kind);
    const number = this.#choose(this.#random());
    if (kind === 'scan') return after(this.#scan(this.#keyOf(number)), () => kind);
    if (kind === 'read') return after(this.#read(number), () => kind);
    // As in YCSB, the read and the update of a read-modify-write are separate calls.
    const read = kind === 'update' ? undefined : this.#read(number);
    return after(read, () => after(this.#update(number, writes), () => kind));
  }

  /** Rejects unless the store has this client's updates, and all the records that this client knows. */
  async verify(): Promise<void> {
    const { window, client, fieldcount } = this.#plan;
    await inBatches(this.#acknowledged.numbers, async (number) => {
      const fields = await this.#read(number);
      for (const [index, field] of this.#values.names.entries()) {
        const written = this.#versions[number * fieldcount + index];
        if (!written) continue;
        const writer = this.#values.writerOf(fields[field]);
        // Another client may have written later, and concurrent calls may take effect in any order.
        const isStale =
          window === 1 && writer === client && !this.#values.hasVersion(fields[field], written);
        if (writer === LOADER || isStale)
          throw new Error(`an update was lost: key=${this.#keyOf(number)}, field=${field}`);
      }
    });
  }

  [Symbol.dispose](): void {
    this.#acknowledged[Symbol.dispose]();
  }

  #nextKind(): Operation {
    const shares = this.#shares;
    let index = 0;
    for (
      let rest = this.#random();
      index < shares.length - 1 && rest >= shares[index].share;
      index++
    )
      rest -= shares[index].share;
    return shares[index].kind;
  }

  #read(number: number): Fields | Promise<Fields> {
    const key = this.#keyOf(number);
    return after(this.#calls.get(key), (fields) =>
      this.#values.check(key, fields as Fields | undefined),
    );
  }

  #update(number: number, writes: Calls): unknown {
    const { client, fieldcount } = this.#plan;
    const [key, index] = [this.#keyOf(number), Math.floor(this.#random() * fieldcount)];
    const slot = number * fieldcount + index;
    if (slot >= this.#versions.length) {
      const longer = new Uint32Array(2 * slot);
      longer.set(this.#versions);
      this.#versions = longer;
    }
    this.#versions[slot] = ++this.#version;
    const value = this.#values.field(key, client, this.#version);
    return writes.setField(key, this.#values.names[index], value);
  }

  #insert(writes: Calls): unknown {
    const { recordcount, client, clients } = this.#plan;
    const number = recordcount + this.#inserts++ * clients + client;
    const key = this.#keyOf(number);
    const inserted = writes.put(key, this.#values.record(key));
    return after(inserted, () => this.#acknowledged.add(number));
  }

  #scan(start: string): unknown {
    const count = 1 + Math.floor(this.#random() * this.#plan.maxscanlength);
    return after(this.#calls.scan(start, count), (found) => {
      let last = '';
      for (const [key, fields] of found) {
        if (last === '' ? key !== start : key <= last)
          throw new Error(`a scan is out of order: key=${key}`);
        this.#values.check(key, fields);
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
}

/** Calls `next` with a store's result, without an `await` if the store's call was synchronous. */
function after<T, R>(result: T | Promise<T>, next: (value: T) => R): R | Promise<R> {
  return result instanceof Promise ? result.then(next) : next(result);
}

async function inBatches<T>(items: readonly T[], run: (item: T) => unknown): Promise<void> {
  for (let first = 0; first < items.length; first += BATCH_RECORDS)
    await Promise.all(items.slice(first, first + BATCH_RECORDS).map(run));
}

/**
 * Analyzes the reads of list transactions before any cycle search. It determines which transactions took
 * effect, the append order of each list, and the reads that no order can explain.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { DirectAnomaly } from './anomaly.ts';
import type { ListKey, ListValue, Transaction } from './list-transaction.ts';
import { formatValue } from './value-key.ts';

export interface Append {
  readonly transaction: number;
  /** The value that the same transaction previously appended to this list. */
  readonly previous: ListValue | undefined;
  /** Whether this is the transaction's last append to this list. */
  isLast: boolean;
}

export interface ListOfKey {
  readonly key: ListKey;
  readonly appends: Map<ListValue, Append>;
  /** The longest version of the list that was read. */
  readonly order: ListValue[];
  readonly inOrder: Set<ListValue>;
  /** The transaction that read `order`. */
  orderReader: number;
  /** Flattened pairs of a reading transaction and the length of the prefix that it read. */
  readonly reads: number[];
}

export type Report = (
  type: DirectAnomaly,
  transactions: number[],
  key: ListKey,
  why: string,
) => void;

const NOTHING: readonly ListValue[] = [];

export class ListHistory {
  readonly lists: ListOfKey[] = [];
  /** 1 for each transaction that is 'ok', or that is 'unknown' and was observed by another transaction. */
  readonly happened: Uint8Array;
  readonly #byKey = new Map<ListKey, ListOfKey>();
  readonly #transactions: readonly Transaction[];
  readonly #report: Report;
  /** Transactions that took effect and whose reads have not been processed yet. */
  readonly #waiting: number[] = [];

  constructor(transactions: readonly Transaction[], report: Report) {
    this.#transactions = transactions;
    this.#report = report;
    this.happened = new Uint8Array(transactions.length);
    for (const [i, transaction] of transactions.entries()) this.#indexAppends(i, transaction);
    for (const [i, { outcome }] of transactions.entries()) {
      if (outcome !== 'ok') continue;
      this.happened[i] = 1;
      this.#processTransaction(i);
    }
    for (let i = this.#waiting.pop(); i !== undefined; i = this.#waiting.pop())
      this.#processTransaction(i);
  }

  nameOf(transaction: number): string {
    return this.#transactions[transaction].name ?? `T${transaction}`;
  }

  #indexAppends(i: number, { operations }: Transaction): void {
    const latest = new Map<ListOfKey, ListValue>();
    for (const operation of operations) {
      if (operation.type === 'read') continue;
      const { key, value } = operation;
      const list = this.#list(key);
      if (list.appends.has(value)) {
        const text =
          `expected each value at most once per list: ` +
          `key=${formatValue(key)}, value=${formatValue(value)}`;
        throw new TangoError('ERR_INVALID_ARGUMENT', text);
      }
      const previous = latest.get(list);
      if (previous !== undefined) list.appends.get(previous)!.isLast = false;
      list.appends.set(value, { transaction: i, previous, isLast: true });
      latest.set(list, value);
    }
  }

  #list(key: ListKey): ListOfKey {
    let list = this.#byKey.get(key);
    if (list === undefined) {
      const empty = { appends: new Map(), order: [], inOrder: new Set<ListValue>(), reads: [] };
      list = { key, ...empty, orderReader: -1 };
      this.#byKey.set(key, list);
      this.lists.push(list);
    }
    return list;
  }

  /**
   * Processes a transaction's reads, stripping its own appends. The first read of a list is recorded; later
   * reads must match it.
   */
  #processTransaction(i: number): void {
    const appended = new Map<ListKey, ListValue[]>();
    const found = new Map<ListKey, readonly ListValue[]>();
    for (const operation of this.#transactions[i].operations) {
      const { key } = operation;
      if (operation.type === 'append') {
        const own = appended.get(key);
        if (own === undefined) appended.set(key, [operation.value]);
        else own.push(operation.value);
        continue;
      }
      const { values } = operation;
      if (values === undefined) continue;
      const own = appended.get(key) ?? NOTHING;
      const rest = values.length - own.length;
      if (rest < 0 || own.some((value, at) => values[rest + at] !== value)) {
        this.#internal(
          i,
          key,
          `read ${formatList(values)} after it had appended ${formatList(own)}`,
        );
        continue;
      }
      const others = own.length === 0 ? values : values.slice(0, rest);
      const before = found.get(key);
      if (before === undefined) found.set(key, others);
      else if (before.length !== rest || others.some((value, at) => before[at] !== value)) {
        this.#internal(
          i,
          key,
          `found ${formatList(others)} where it had found ${formatList(before)}`,
        );
      }
    }
    for (const [key, values] of found) {
      const own = appended.get(key)?.find((value) => values.includes(value));
      if (own !== undefined) {
        this.#internal(
          i,
          key,
          `read ${formatList(values)} and appended ${formatValue(own)} only later`,
        );
      }
      this.#processRead(i, this.#list(key), values);
    }
  }

  #internal(i: number, key: ListKey, what: string): void {
    this.#report('internal', [i], key, `${this.nameOf(i)} ${what}`);
  }

  #processRead(i: number, list: ListOfKey, values: readonly ListValue[]): void {
    const { order } = list;
    const common = Math.min(order.length, values.length);
    let same = 0;
    while (same < common && order[same] === values[same]) same++;
    if (same < common) {
      const why =
        `${this.nameOf(i)} read ${formatList(values)} and ` +
        `${this.nameOf(list.orderReader)} ${formatList(order)}: ` +
        'neither is how the other begins';
      this.#report('incompatible-order', [i, list.orderReader], list.key, why);
      const seen = new Set(values.slice(0, same));
      for (const value of values.slice(same)) this.#processValue(i, list, values, value, seen);
    } else {
      if (values.length > order.length) {
        for (const value of values.slice(same)) {
          this.#processValue(i, list, values, value, list.inOrder);
          order.push(value);
        }
        list.orderReader = i;
      }
      list.reads.push(i, values.length);
    }
    if (values.length === 0) return;
    const last = list.appends.get(values[values.length - 1]);
    if (last === undefined || last.isLast || last.transaction === i) return;
    const writer = this.nameOf(last.transaction);
    const why = `${this.nameOf(i)} read ${formatList(values)}, but ${writer} appended more after that`;
    this.#report('G1b', [i, last.transaction], list.key, why);
  }

  /** Checks a value that no earlier read had at this index. `seen` holds the values that precede it. */
  #processValue(
    i: number,
    list: ListOfKey,
    values: readonly ListValue[],
    value: ListValue,
    seen: Set<ListValue>,
  ): void {
    const { key } = list;
    const read = `${this.nameOf(i)} read ${formatList(values)}`;
    if (seen.has(value))
      this.#report('duplicate', [i], key, `${read}: ${formatValue(value)} twice`);
    seen.add(value);
    const append = list.appends.get(value);
    if (append === undefined) {
      const why = `${read}, but no transaction appended ${formatValue(value)}`;
      this.#report('garbage-read', [i], key, why);
      return;
    }
    const { transaction: writer, previous } = append;
    if (previous !== undefined && !seen.has(previous)) {
      const order = `${formatValue(previous)} before ${formatValue(value)}`;
      const why = `${read}, but ${this.nameOf(writer)} appended ${order}`;
      this.#report('incompatible-order', [i, writer], key, why);
    }
    const { outcome } = this.#transactions[writer];
    if (outcome === 'fail') {
      const why = `${read}, but ${this.nameOf(writer)}, which appended ${formatValue(value)}, failed`;
      this.#report('G1a', [i, writer], key, why);
    } else if (this.happened[writer] === 0) {
      this.happened[writer] = 1;
      this.#waiting.push(writer);
    }
  }
}

/** Formats a list by its last values, which identify the version that was read. */
export function formatList(values: readonly ListValue[]): string {
  const shown = values.slice(-6).map((value) => formatValue(value));
  return `[${values.length > 6 ? `… ${values.length - 6} more, ` : ''}${shown.join(', ')}]`;
}

/**
 * Statistics counters in shared memory, with one record per thread. Each thread writes only its own record.
 * It uses plain stores of doubles, which are much cheaper than atomic stores. Other threads may therefore see
 * stale values, so no logic may depend on another thread's counters.
 */
import { alignUp, CACHE_LINE_BYTES, LONG_BYTES } from './words.ts';

export type CounterValues<Name extends string> = Record<Name, number>;

export function allocateCounters(names: readonly string[], threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(threads * recordBytes(names));
}

/** The counter records of all threads. Each thread creates an instance with the same buffer and names. */
export class CounterTable<const Names extends readonly string[]> {
  readonly #names: Names;
  readonly #buffer: SharedArrayBuffer;

  constructor(names: Names, buffer: SharedArrayBuffer) {
    this.#names = names;
    this.#buffer = buffer;
  }

  /** Returns a thread's counters. They start at the published values, so sums survive a thread's restart. */
  countersOf(thread: number): Counters<Names[number]> {
    const record = this.recordOf(thread);
    const values = record.slice();
    return {
      index: (name) => this.#names.indexOf(name),
      add: (index, amount) => {
        values[index] += amount;
      },
      publish: () => record.set(values),
    };
  }

  /** Sums the values that `threads` last published. The result may be stale, or mix two publications. */
  read(...threads: number[]): CounterValues<Names[number]> {
    const records = threads.map((thread) => this.recordOf(thread));
    const sumAt = (index: number) => records.reduce((sum, record) => sum + record[index], 0);
    const sums = this.#names.map((name, index) => [name, sumAt(index)]);
    return Object.fromEntries(sums) as CounterValues<Names[number]>;
  }

  /** Returns the sum of one counter over all threads. */
  sumOf(name: Names[number]): number {
    const values = new Float64Array(this.#buffer);
    const step = recordBytes(this.#names) / LONG_BYTES;
    let sum = 0;
    for (let at = this.#names.indexOf(name); at < values.length; at += step) sum += values[at];
    return sum;
  }

  /** Like read(), for all threads. */
  sum(): CounterValues<Names[number]> {
    const sums = this.#names.map((name) => [name, this.sumOf(name)]);
    return Object.fromEntries(sums) as CounterValues<Names[number]>;
  }

  /** Returns the thread's record in shared memory, with the counters in the order of their names. */
  recordOf(thread: number): Float64Array {
    return new Float64Array(this.#buffer, thread * recordBytes(this.#names), this.#names.length);
  }
}

/** The counters of one thread. Only that thread may use them. */
export interface Counters<Name extends string> {
  /** Returns the index to pass to add(). */
  index(name: Name): number;
  add(index: number, amount: number): void;
  /** Makes the current values visible to other threads. Never blocks. */
  publish(): void;
}

/** Records are aligned to two cache lines, because processors fetch lines in pairs. */
function recordBytes(names: readonly string[]): number {
  return alignUp(names.length * LONG_BYTES, 2 * CACHE_LINE_BYTES);
}

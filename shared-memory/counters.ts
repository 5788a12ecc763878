/**
 * A record of counters for each thread. Only that thread writes it, with plain stores of doubles, which cost
 * far less than atomic ones. Counters are for display: nothing else may depend on what a reader sees.
 */
import { alignUp, CACHE_LINE_BYTES, LONG_BYTES } from './words.ts';

export type CounterValues<Name extends string> = Record<Name, number>;

export function allocateCounters(names: readonly string[], threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(threads * recordBytes(names));
}

/** The records of all threads; any thread builds one on the same memory, with the same names. */
export class CounterTable<const Names extends readonly string[]> {
  readonly #names: Names;
  readonly #buffer: SharedArrayBuffer;

  constructor(names: Names, buffer: SharedArrayBuffer) {
    this.#names = names;
    this.#buffer = buffer;
  }

  /** A successor of the thread continues from the published values, so that sums never decrease. */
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

  /** The sums of what `threads` published last. May be late, and mix two publications of a thread. */
  read(...threads: number[]): CounterValues<Names[number]> {
    const records = threads.map((thread) => this.recordOf(thread));
    const sumAt = (index: number) => records.reduce((sum, one) => sum + one[index], 0);
    const sums = this.#names.map((name, index) => [name, sumAt(index)]);
    return Object.fromEntries(sums) as CounterValues<Names[number]>;
  }

  /** As read(), of all threads. */
  sum(): CounterValues<Names[number]> {
    return this.read(...Array(this.#buffer.byteLength / recordBytes(this.#names)).keys());
  }

  /** The thread's counters in shared memory, in the order of the names. */
  recordOf(thread: number): Float64Array {
    return new Float64Array(this.#buffer, thread * recordBytes(this.#names), this.#names.length);
  }
}

/** One thread's counters; only that thread touches them. */
export interface Counters<Name extends string> {
  /** The handle that add() takes. */
  index(name: Name): number;
  add(index: number, amount: number): void;
  /** Shows the counters to other threads. Never blocks. */
  publish(): void;
}

/** Two lines apart: the hardware fetches lines in pairs. */
function recordBytes(names: readonly string[]): number {
  return alignUp(names.length * LONG_BYTES, 2 * CACHE_LINE_BYTES);
}

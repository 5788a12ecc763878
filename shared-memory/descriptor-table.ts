/**
 * Records which file descriptors each thread holds locks on, so that another thread can close them after
 * that thread has exited. Only Bun needs this table: Node closes the files of a thread when it exits.
 *
 *   slot (64 bits)   +---------------------------+---------------------------+
 *                    | incarnation of the thread | descriptor                |   0 if the slot is free
 *                    +---------------------------+---------------------------+
 */

/** The slots per thread. This allows for exited threads whose descriptors have not been closed yet. */
const SLOTS_PER_THREAD = 8;

export function allocateDescriptorTable(threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(threads * SLOTS_PER_THREAD * BigUint64Array.BYTES_PER_ELEMENT);
}

export class DescriptorTable {
  readonly #slots: BigUint64Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#slots = new BigUint64Array(buffer);
  }

  /** Records an open descriptor of the calling thread. Does nothing if the table is full. */
  add(incarnation: number, descriptor: number): void {
    const record = (BigInt(incarnation) << 32n) | BigInt(descriptor);
    for (let slot = 0; slot < this.#slots.length; slot++) {
      // Publishes the record; pairs with the load in take().
      if (Atomics.compareExchange(this.#slots, slot, 0n, record) === 0n) return;
    }
  }

  /**
   * Removes and returns the descriptors of a thread. Each is returned to one caller only. A live thread must
   * call this BEFORE it closes a descriptor, because the system reuses the number.
   */
  take(incarnation: number): number[] {
    const descriptors: number[] = [];
    for (let slot = 0; slot < this.#slots.length; slot++) {
      const record = Atomics.load(this.#slots, slot);
      if (record >> 32n !== BigInt(incarnation)) continue;
      if (Atomics.compareExchange(this.#slots, slot, record, 0n) === record)
        descriptors.push(Number(BigInt.asUintN(32, record)));
    }
    return descriptors;
  }
}

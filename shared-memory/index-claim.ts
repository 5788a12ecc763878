/**
 * Tells the threads of a process which of them builds an index on a table, and where the result is
 * (protocol.md#shared-indexes). A claim only avoids duplicate work: any thread may take it over, and the
 * first result that is published is used.
 *
 *    0 +--------------------------------------------------------------+
 *      | builder: an incarnation, or 0                                |
 *    4 | the microseconds that builders have worked (wraps)           |
 *    8 | the result: its builder (32 bits) · its size (32 bits), or 0 |
 *      +--------------------------------------------------------------+
 */

export const CLAIM_BYTES = 16;
const [BUILDER, WORK] = [0, 1];
const RESULT = 1;

export interface PublishedIndex {
  readonly builder: number;
  readonly bytes: number;
}

export class IndexClaim {
  readonly #words: Int32Array;
  readonly #longs: BigUint64Array;

  /** `memory` has CLAIM_BYTES, and is initially zero. */
  constructor({ buffer, byteOffset }: Uint8Array) {
    this.#words = new Int32Array(buffer, byteOffset, 2);
    this.#longs = new BigUint64Array(buffer, byteOffset, 2);
  }

  builder(): number {
    return Atomics.load(this.#words, BUILDER);
  }

  /** Changes the builder, unless it is no longer `from`. Returns whether it did. */
  transfer(from: number, to: number): boolean {
    return Atomics.compareExchange(this.#words, BUILDER, from, to) === from;
  }

  work(): number {
    return Atomics.load(this.#words, WORK);
  }

  addWork(microseconds: number): void {
    Atomics.add(this.#words, WORK, microseconds);
  }

  published(): PublishedIndex | undefined {
    const result = Atomics.load(this.#longs, RESULT);
    if (result === 0n) return undefined;
    return { builder: Number(result >> 32n), bytes: Number(BigInt.asUintN(32, result)) };
  }

  /** Call it AFTER filling the index's memory. Does nothing if another result has been published. */
  publish({ builder, bytes }: PublishedIndex): void {
    Atomics.compareExchange(this.#longs, RESULT, 0n, (BigInt(builder) << 32n) | BigInt(bytes));
  }
}

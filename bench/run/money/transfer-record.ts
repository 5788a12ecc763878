/**
 * Records one thread's transfers in shared memory, which survives the thread. Each transfer is recorded
 * BEFORE its transaction starts, and its outcome afterwards. Other threads read the record only after the
 * thread has paused or exited.
 *
 * Each transfer occupies four 32-bit words: state, from, to, amount.
 */
import type { Transfer } from './bank.ts';

/**
 *   BEGUN      in flight, or its thread was killed and the outcome is unknown
 *   MOVED      committed and acknowledged
 *   DECLINED   not made, because the balance was too low
 *   CONFLICT   failed with ERR_CONFLICT, without effect
 *   UNKNOWN    failed with an error after which it may or may not have taken effect
 *
 * 0 marks the unused part of a record.
 */
export const TransferState = { BEGUN: 1, MOVED: 2, DECLINED: 3, CONFLICT: 4, UNKNOWN: 5 } as const;
export type TransferState = (typeof TransferState)[keyof typeof TransferState];

/** The maximum number of transfers in a record. Each thread gets a new record in each round. */
export const RECORD_TRANSFERS_MAX = 2 ** 16;
const TRANSFER_WORDS = 4;

export interface KnownTransfer extends Transfer {
  readonly state: TransferState;
}

export class TransferRecord {
  readonly buffer: SharedArrayBuffer;
  /** The record's number, unique within a run. It forms the high part of the transfer ids. */
  readonly number: number;
  readonly #words: Int32Array;
  readonly #capacity: number;
  #count = 0;

  constructor(number: number, buffer: SharedArrayBuffer) {
    this.number = number;
    this.buffer = buffer;
    this.#words = new Int32Array(buffer);
    this.#capacity = this.#words.length / TRANSFER_WORDS;
  }

  /** Allocates a record for `capacity` transfers. */
  static allocate(number: number, capacity: number): TransferRecord {
    const bytes = capacity * TRANSFER_WORDS * Int32Array.BYTES_PER_ELEMENT;
    return new TransferRecord(number, new SharedArrayBuffer(bytes));
  }

  /** Records the start of a transfer. Returns undefined if the record is full. */
  begin(from: number, to: number, amount: number): Transfer | undefined {
    if (this.#count === this.#capacity) return undefined;
    const index = this.#count++;
    this.#words.set([TransferState.BEGUN, from, to, amount], index * TRANSFER_WORDS);
    return { id: this.number * RECORD_TRANSFERS_MAX + index, from, to, amount };
  }

  end({ id }: Transfer, state: TransferState): void {
    this.#words[(id % RECORD_TRANSFERS_MAX) * TRANSFER_WORDS] = state;
  }

  /** Yields all transfers in the order in which they started. */
  *[Symbol.iterator](): IterableIterator<KnownTransfer> {
    for (let index = 0; index < this.#capacity; index++) {
      const [state, from, to, amount] = this.#words.subarray(index * TRANSFER_WORDS);
      if (state === 0) return;
      const id = this.number * RECORD_TRANSFERS_MAX + index;
      yield { id, from, to, amount, state: state as TransferState };
    }
  }
}

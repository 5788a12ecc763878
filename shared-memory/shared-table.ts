/**
 * The memory of one table (runtime/objects/base/table-state.ts), which threads fill part by part.
 *
 *    0 +--------------------------------------------------+
 *      | filled: the number of parts that are complete    |
 *    8 +--------------------------------------------------+
 *      | the parts, equally long except for the last one  |
 *      +--------------------------------------------------+
 *
 * No thread owns the work. Any thread may copy the next part, and threads that copy the same part write the
 * same bytes. If a thread dies in the middle of a part, the next thread copies that part again.
 */

const FILLED = 0;
const HEADER_BYTES = 8;

export function allocateTable(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_BYTES + bytes);
}

export class SharedTable {
  /** The table. Read it only once all parts are filled. */
  readonly bytes: Uint8Array;
  readonly #words: Int32Array;
  readonly #partCount: number;

  constructor(buffer: SharedArrayBuffer, partCount: number) {
    this.bytes = new Uint8Array(buffer, HEADER_BYTES);
    this.#words = new Int32Array(buffer, 0, 1);
    this.#partCount = partCount;
  }

  /** Returns the index of the first missing part, or undefined if the table is complete. */
  nextPart(): number | undefined {
    const filled = Atomics.load(this.#words, FILLED);
    return filled < this.#partCount ? filled : undefined;
  }

  /** Stores a part that nextPart() has asked for. Returns false if its length does not fit the table. */
  tryFill(index: number, part: Uint8Array): boolean {
    const { buffer, length } = this.bytes;
    const last = this.#partCount - 1;
    const offset = index === last ? length - part.length : index * part.length;
    const fits =
      index === last
        ? (offset === 0) === (last === 0) && offset >= last * part.length
        : last * part.length < length && length <= this.#partCount * part.length;
    if (part.length === 0 || !fits) return false;
    // fill() copies with memcpy. set() is several times slower if its target is shared memory.
    Buffer.from(buffer, HEADER_BYTES + offset, part.length).fill(part);
    // Publishes the part; pairs with the load in nextPart().
    Atomics.compareExchange(this.#words, FILLED, index, index + 1);
    return true;
  }
}

/** A collection is requested once this much shared memory may have become garbage. */
export const GARBAGE_BYTES_MAX = 32 * 2 ** 20;
/** V8 starts an incremental collection when ordinary buffers have grown by more than 64 MiB. */
const PRESSURE_BYTES = 65 * 2 ** 20;

let garbageBytes = 0;

/**
 * Makes V8 collect SharedArrayBuffers that this thread no longer uses. Such a buffer is freed only when every
 * thread that has seen it has run a full collection. V8 does not count shared memory towards its limits, so a
 * thread that allocates little would never run one.
 *
 * Call AFTER dropping the references to `bytes` of shared memory.
 */
export function noteSharedGarbage(bytes: number): void {
  garbageBytes += bytes;
  if (garbageBytes < GARBAGE_BYTES_MAX) return;
  garbageBytes = 0;
  try {
    // The buffer is never written, so it uses address space but no memory.
    Buffer.allocUnsafeSlow(PRESSURE_BYTES);
  } catch {
    // V8 has run a collection before it gave up on the allocation.
  }
}

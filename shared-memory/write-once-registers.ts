/**
 * An array of write-once registers that each hold a short string. This is the memory of the layout store. A
 * writer first copies its string into bytes that it has allocated. A single compareExchange then both
 * decides the winner and publishes the string.
 *
 *    0 +---------------------------------------------------------------+
 *      | number of registers · bytes in the area                       |  written once by allocateRegisters
 *   64 +---------------------------------------------------------------+
 *      | bytes allocated in the area (they are never freed)            |
 *  128 +---------------------------------------------------------------+
 *      | highest register written (a hint; never too high)             |
 *  192 +---------------------------------------------------------------+
 *      | registers: 0 if unwritten, else 1 + byte offset in the area   |
 *      +---------------------------------------------------------------+
 *      | area: for each string, its length, UTF-8 bytes and padding    |
 *      +---------------------------------------------------------------+
 */
import { alignUp, CACHE_LINE_BYTES, raiseWord, WORD_BYTES } from './words.ts';

export const BYTES_TAKEN_OFFSET = CACHE_LINE_BYTES;
export const HIGHEST_OFFSET = 2 * CACHE_LINE_BYTES;
const REGISTERS_OFFSET = 3 * CACHE_LINE_BYTES;

/** Indexes into the word array. */
const REGISTER_COUNT = 0;
const AREA_BYTES = 1;
const BYTES_TAKEN = BYTES_TAKEN_OFFSET / WORD_BYTES;
const HIGHEST = HIGHEST_OFFSET / WORD_BYTES;
const FIRST_REGISTER = REGISTERS_OFFSET / WORD_BYTES;

export function allocateRegisters(registers: number, areaBytes: number): SharedArrayBuffer {
  const area = alignUp(areaBytes, WORD_BYTES);
  const buffer = new SharedArrayBuffer(REGISTERS_OFFSET + registers * WORD_BYTES + area);
  const words = new Int32Array(buffer);
  words[REGISTER_COUNT] = registers;
  words[AREA_BYTES] = area;
  return buffer;
}

export class WriteOnceRegisters {
  readonly count: number;
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  readonly areaBytes: number;
  readonly #areaOffset: number;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
    this.#bytes = new Uint8Array(buffer);
    this.count = this.#words[REGISTER_COUNT];
    this.areaBytes = this.#words[AREA_BYTES];
    this.#areaOffset = REGISTERS_OFFSET + this.count * WORD_BYTES;
  }

  /** The unallocated bytes of the area. Allocated bytes are never freed. */
  get bytesLeft(): number {
    return this.areaBytes - Atomics.load(this.#words, BYTES_TAKEN);
  }

  /** Returns whether a register is written. This is cheaper than read(). */
  has(index: number): boolean {
    return this.#load(index) !== 0;
  }

  /** Returns the string in a register, or undefined if the register is unwritten. */
  read(index: number): string | undefined {
    const word = this.#load(index);
    if (word === 0) return undefined;
    const start = this.#areaOffset + word - 1;
    const length = this.#words[start / WORD_BYTES];
    // TextDecoder rejects shared memory, so slice() makes a private copy.
    const text = this.#bytes.slice(start + WORD_BYTES, start + WORD_BYTES + length);
    return new TextDecoder().decode(text);
  }

  /**
   * Tries to write a register. Returns 'written' if this call won, 'present' if the register already has a
   * value, and 'full' if the index is out of range or the area has too little space.
   */
  write(index: number, text: string): 'written' | 'present' | 'full' {
    if (index < 0 || index >= this.count) return 'full';
    if (this.has(index)) return 'present';
    const encoded = new TextEncoder().encode(text);
    const taken = this.#allocate(WORD_BYTES + alignUp(encoded.length, WORD_BYTES));
    if (taken < 0) return 'full';
    const start = this.#areaOffset + taken;
    this.#words[start / WORD_BYTES] = encoded.length;
    this.#bytes.set(encoded, start + WORD_BYTES);
    // The linearization point of the write. Publishes the string; pairs with #load().
    const before = Atomics.compareExchange(this.#words, FIRST_REGISTER + index, 0, taken + 1);
    if (before !== 0) return 'present';
    raiseWord(this.#words, HIGHEST, index);
    return 'written';
  }

  /** Permanently allocates `size` bytes of the area. Returns their offset, or -1 if too few are left. */
  #allocate(size: number): number {
    for (;;) {
      const taken = Atomics.load(this.#words, BYTES_TAKEN);
      if (taken + size > this.areaBytes) return -1;
      const before = Atomics.compareExchange(this.#words, BYTES_TAKEN, taken, taken + size);
      if (before === taken) return taken;
    }
  }

  /** Returns the register's word, or 0 if the register is unwritten or out of range. */
  #load(index: number): number {
    if (index < 0 || index >= this.count) return 0;
    // Pairs with the compareExchange in write().
    return Atomics.load(this.#words, FIRST_REGISTER + index);
  }

  /**
   * Returns the highest index that a completed write() or highest() has seen written, so a caller can check
   * with one load whether it is up to date. A higher register may be written if its writer has died or is
   * still in write().
   */
  highestHint(): number {
    return Atomics.load(this.#words, HIGHEST);
  }

  /**
   * Returns the highest written register, assuming that there are no gaps. It also raises the hint, so that
   * other threads learn of the register before the caller acts on it.
   */
  highest(): number {
    let index = this.highestHint();
    while (this.has(index + 1)) index++;
    raiseWord(this.#words, HIGHEST, index);
    return index;
  }
}

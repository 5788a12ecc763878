/** A thread's private copies of payloads in shared memory. */
import { ENTRY_ALIGNMENT } from './entry-layout.ts';
import type { EntryReader } from './entry-reader.ts';

/** Payloads that are kept share chunks of this size, unless they are longer than a quarter of it. */
const CHUNK_BYTES = 8192;

/** The bytes [start, end). */
export type Payload = Readonly<Pick<PayloadCopy, 'bytes' | 'fields' | 'start' | 'end'>>;

export class PayloadCopy {
  readonly #bytesMax: number;
  /** Allocated at the first load: many passes over the log load nothing. */
  bytes: Buffer = Buffer.allocUnsafeSlow(0);
  fields = new DataView(this.bytes.buffer);
  /** What was loaded last, valid until the next load() unless it is kept. */
  start = 0;
  end = 0;
  /** Where the next payload goes: what is below it is kept. */
  #next = 0;
  #payload: Uint8Array = new Uint8Array(0);

  /** `bytesMax`: of any payload in the log. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get payload(): Uint8Array {
    const { buffer } = this.bytes;
    const length = this.end - this.start;
    const before = this.#payload;
    const isSame = before.buffer === buffer && before.byteOffset === this.start;
    if (isSame && before.length === length) return before;
    this.#payload = new Uint8Array(buffer, this.start, length);
    return this.#payload;
  }

  /**
   * Copies the payload of the located entry, or what it has of the bytes [start, end). False if no entry can
   * be that long: the memory has been reclaimed.
   */
  load(reader: EntryReader, start = 0, end = Number.POSITIVE_INFINITY): boolean {
    const { payloadBytes, payloadOffset } = reader;
    if (payloadBytes > this.#bytesMax) return false;
    const length = Math.max(0, Math.min(end, payloadBytes) - start);
    if (this.#next + length > this.bytes.length) {
      const roomy = Math.min(2 * length, this.#bytesMax);
      this.bytes = Buffer.allocUnsafeSlow(Math.max(CHUNK_BYTES, roomy));
      this.fields = new DataView(this.bytes.buffer);
      this.#next = 0;
    }
    this.start = this.#next;
    this.end = this.start + length;
    const from = payloadOffset + start;
    this.bytes.set(reader.bytes.subarray(from, from + length), this.start);
    return true;
  }

  /** What was loaded last, and stays as it is. Look at it before the next load(). */
  keep(): Payload {
    const length = this.end - this.start;
    if (length <= CHUNK_BYTES / 4) {
      // Bytes that are aligned like those in shared memory are copied many at a time.
      this.#next = (this.end + ENTRY_ALIGNMENT - 1) & -ENTRY_ALIGNMENT;
      return this;
    }
    // Nothing short keeps the memory of something long.
    const bytes = Buffer.allocUnsafeSlow(length);
    bytes.set(this.payload);
    return { bytes, fields: new DataView(bytes.buffer), start: 0, end: length };
  }
}

/** Copies payloads out of shared memory into buffers that are private to a thread. */
import { ENTRY_ALIGNMENT } from './entry-layout.ts';
import type { EntryReader } from './entry-reader.ts';

/**
 * The minimum size of the buffers that payloads are loaded into. retain() moves a payload that exceeds a
 * quarter of this size to a buffer of its own.
 */
const BUFFER_BYTES = 8192;

/** A payload that occupies the range [start, end) of `bytes`. `fields` is a view of the same buffer. */
export type Payload = Readonly<Pick<PayloadCopy, 'bytes' | 'fields' | 'start' | 'end'>>;

export class PayloadCopy {
  readonly #bytesMax: number;
  /** Allocated by the first load(), because many passes over the log load nothing. */
  bytes: Buffer = Buffer.allocUnsafeSlow(0);
  fields = new DataView(this.bytes.buffer);
  /** The range of the payload loaded last. The next load() overwrites it unless retain() was called. */
  start = 0;
  end = 0;
  /** The offset for the next payload. The bytes below it belong to retained payloads. */
  #next = 0;
  #payload: Uint8Array = new Uint8Array(0);

  /** `bytesMax` is the maximum size of a payload in the log. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get payload(): Uint8Array {
    const { buffer } = this.bytes;
    const length = this.end - this.start;
    const cached = this.#payload;
    const hasSameStart = cached.buffer === buffer && cached.byteOffset === this.start;
    if (hasSameStart && cached.length === length) return cached;
    this.#payload = new Uint8Array(buffer, this.start, length);
    return this.#payload;
  }

  /**
   * Copies the payload of the entry that `reader` has located, or its part within [start, end). The copy is
   * valid only if the reader's confirm() succeeds afterwards, or a flight protects the read. Returns false if
   * the payload's length exceeds `bytesMax`, which means that the memory has been reclaimed.
   */
  load(reader: EntryReader, start = 0, end = Number.POSITIVE_INFINITY): boolean {
    const { payloadBytes, payloadOffset } = reader;
    if (payloadBytes > this.#bytesMax) return false;
    const length = Math.max(0, Math.min(end, payloadBytes) - start);
    if (this.#next + length > this.bytes.length) {
      const capacity = Math.min(2 * length, this.#bytesMax);
      this.bytes = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES, capacity));
      this.fields = new DataView(this.bytes.buffer);
      this.#next = 0;
    }
    this.start = this.#next;
    this.end = this.start + length;
    const from = payloadOffset + start;
    this.bytes.set(reader.bytes.subarray(from, from + length), this.start);
    return true;
  }

  /**
   * Protects the bytes of the payload loaded last from being overwritten. The result may be this object, so
   * read its fields before the next load().
   */
  retain(): Payload {
    const length = this.end - this.start;
    if (length <= BUFFER_BYTES / 4) {
      // Keep the next payload aligned like the entries in shared memory, which makes copying faster.
      this.#next = (this.end + ENTRY_ALIGNMENT - 1) & -ENTRY_ALIGNMENT;
      return this;
    }
    // Use a separate buffer, so that a small retained payload cannot keep this large payload in memory.
    const bytes = Buffer.allocUnsafeSlow(length);
    bytes.set(this.payload);
    return { bytes, fields: new DataView(bytes.buffer), start: 0, end: length };
  }
}

/** Decodes an entry in the bytes of a batch (entry-layout.ts), which may be damaged. */
import { type BatchRecord, readBatch } from '../../../runtime/objects/records/record.ts';
import { RecordReader } from '../../../runtime/objects/records/record-bytes.ts';
import * as layout from '../../../shared-memory/entry-layout.ts';
import { Backpointers, streamOfHeader } from '../../../shared-memory/stream-header.ts';
import { joinWords, WORD_BYTES } from '../../../shared-memory/words.ts';

export class StoredEntry {
  readonly position: number;
  readonly kind: number;
  /** The whole entry, including its header. */
  readonly bytes: Uint8Array;
  readonly #words: Int32Array;
  readonly #backpointers: number;
  #records: readonly BatchRecord[] | undefined;

  private constructor(bytes: Uint8Array, backpointers: number) {
    const words = new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / WORD_BYTES);
    this.position = joinWords(words[layout.POSITION_LOW_WORD], words[layout.POSITION_HIGH_WORD]);
    this.kind = words[layout.STREAM_COUNT_WORD] >>> layout.ENTRY_KIND_SHIFT;
    this.bytes = bytes;
    this.#words = words;
    this.#backpointers = backpointers;
  }

  /** Returns the entry at offset `at`, or undefined if its header describes more than `from` contains. */
  static at(from: Uint8Array, at: number, backpointers: number): StoredEntry | undefined {
    if (at + layout.ENTRY_HEADER_BYTES > from.length) return undefined;
    const words = new Uint32Array(from.buffer, from.byteOffset + at, layout.ENTRY_HEADER_WORDS);
    const streams = words[layout.STREAM_COUNT_WORD] & layout.STREAM_COUNT_MASK;
    const payloadBytes = words[layout.PAYLOAD_BYTES_WORD];
    const left = from.length - at;
    if (payloadBytes > left || streams * backpointers > left) return undefined;
    const bytes = layout.entryFootprint(payloadBytes, streams, backpointers);
    return bytes > left ? undefined : new StoredEntry(from.subarray(at, at + bytes), backpointers);
  }

  get streams(): number[] {
    const length = this.#streamCount;
    return Array.from({ length }, (_, i) => streamOfHeader(this.#words, this.#headerAt(i)));
  }

  get payload(): Uint8Array {
    const headers = this.#streamCount * layout.streamHeaderWords(this.#backpointers);
    const start = layout.payloadOffset(headers);
    return this.bytes.subarray(start, start + this.#words[layout.PAYLOAD_BYTES_WORD]);
  }

  /** The records of an object entry, and none for other entries. Throws ERR_CORRUPT or ERR_UNSUPPORTED. */
  get records(): readonly BatchRecord[] {
    if (this.kind !== layout.EntryKind.OBJECTS) return [];
    return (this.#records ??= readBatch(RecordReader.over(this.payload, this.position)).records);
  }

  /** Returns the backpointers of the stream `streams[index]`. */
  pointersOf(index: number): Backpointers {
    const pointers = new Backpointers(this.#backpointers);
    pointers.decode(this.#words, this.#headerAt(index), this.position);
    return pointers;
  }

  get #streamCount(): number {
    return this.#words[layout.STREAM_COUNT_WORD] & layout.STREAM_COUNT_MASK;
  }

  #headerAt(index: number): number {
    return layout.ENTRY_HEADER_WORDS + index * layout.streamHeaderWords(this.#backpointers);
  }
}

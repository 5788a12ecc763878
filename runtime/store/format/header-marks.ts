/**
 * The marks in the first sector of a store's file: numbers that change while the store is in use
 * (docs/reference/format.md#marks). They lie outside the segments, so damage to the last batches does not
 * destroy them.
 *
 *  452 +---------------------------------------------------------------+
 *      | ORIGIN: number (64 bit), CRC-32                               |
 *  464 | EXEMPT_PAGE: number (64 bit), CRC-32                          |
 *  476 | DURABLE: number (64 bit), CRC-32                              |
 *  488 | MISSING: number (64 bit), CRC-32                              |
 *  500 | FAILED_SYNCS: number (64 bit), CRC-32                         |
 *  512 +---------------------------------------------------------------+
 *
 * A mark is XORed onto the newlines that pad the header block, so a store without marks has the number 0 in
 * each. Its CRC-32 has no initial or final inversion. Such a code word leaves the CRC-32 of any block that
 * contains it unchanged, so a mark is written without the block's checksum. A torn mark counts as 0.
 */
import { crc32 } from 'node:zlib';
import type { SharedFile } from '../../../shared-memory/shared-file.ts';
import { isFull, type OpenFile, type ReadableFile, writeFully } from '../files/file-system.ts';

/** The file offsets of the marks. */
export const Mark = {
  /** Set in a backup that has not been opened for writing. See common/position-line.ts. */
  ORIGIN: 452,
  /** The number of the lock page whose users write without the system's lock (processes/page-lock.ts). */
  EXEMPT_PAGE: 464,
  /** The number of a batch that has been durable. It never decreases. */
  DURABLE: 476,
  /** The number of a batch that a running process of a shared store has seen, and no longer finds. */
  MISSING: 488,
  /** Changes when a sync fails in a process of a shared store. */
  FAILED_SYNCS: 500,
} as const;
export type Mark = (typeof Mark)[keyof typeof Mark];

const SECTOR_BYTES = 512;
const [NUMBER_BYTES, MARK_BYTES] = [8, 12];
const PADDING = 0x0a;
const FORMAT_AT = 12;
/** Earlier versions would take a mark for a part of the shape. */
const FORMAT_MIN = 3;

/** The marks of one store, as of the last call of load(). */
export class HeaderMarks {
  readonly #file: ReadableFile;
  readonly #id: Buffer;
  readonly #sector = Buffer.alloc(SECTOR_BYTES);

  constructor(file: ReadableFile, id: number) {
    this.#file = file;
    this.#id = Buffer.from(`"id":${id}`);
  }

  load(): this {
    this.#sector.fill(0, this.#file.read(this.#sector, 0));
    return this;
  }

  get(mark: Mark): number {
    return decode(this.#sector, mark) ?? 0;
  }

  /** Whether the file still has this store's header, and a format that has marks. */
  get isWritable(): boolean {
    return this.#sector.includes(this.#id) && this.#sector.readUInt32LE(FORMAT_AT) >= FORMAT_MIN;
  }

  /**
   * Raises the durable mark of `file` to `number`. Call it with the write lock, AFTER isIntact().
   * @param last The number of the store's last batch. A torn mark may have been as high as that.
   */
  raiseDurable(file: OpenFile, shared: SharedFile, number: number, last = number): void {
    const lowest = (decode(this.#sector, Mark.DURABLE) ?? last - 1) + 1;
    if (!this.isWritable || number < lowest) return;
    if (writeMark(file, Mark.DURABLE, number)) shared.raiseMarkedBatch(number);
  }

  /**
   * Loads the marks, and returns false if another file, or an older copy of this one, has overwritten the
   * header. It compares with what the whole process has seen. Otherwise a writer that has seen less would
   * raise the mark of the older copy, and hide it from the other writers.
   */
  isIntact(shared: SharedFile): boolean {
    // Read this BEFORE the header, because another thread may raise both in between.
    const highest = shared.markedBatch();
    this.load();
    const durable = decode(this.#sector, Mark.DURABLE) ?? highest;
    if (durable < highest) return false;
    shared.raiseMarkedBatch(durable);
    return this.#sector.includes(this.#id);
  }
}

/** Writes a mark without syncing it. Returns false if the disk is too full to overwrite a block. */
export function writeMark(file: OpenFile, mark: Mark, number: number): boolean {
  const bytes = Buffer.alloc(MARK_BYTES);
  bytes.writeBigUInt64LE(BigInt(number));
  bytes.writeInt32LE(checksumOf(bytes), NUMBER_BYTES);
  try {
    writeFully(file, toggled(bytes), mark);
    return true;
  } catch (error) {
    if (!isFull(error as Error)) throw error;
    return false;
  }
}

/** Restores the padding of a header block that has been read into `block`. */
export function eraseMarks(block: Buffer): void {
  block.fill(PADDING, Mark.ORIGIN, SECTOR_BYTES);
}

/** Returns undefined if the mark is torn or damaged. */
function decode(sector: Buffer, mark: Mark): number | undefined {
  const bytes = toggled(Buffer.from(sector.subarray(mark, mark + MARK_BYTES)));
  const isValid = bytes.readInt32LE(NUMBER_BYTES) === checksumOf(bytes);
  return isValid ? Number(bytes.readBigUInt64LE()) : undefined;
}

function checksumOf(mark: Buffer): number {
  return ~crc32(mark.subarray(0, NUMBER_BYTES), 0xffff_ffff);
}

/** XORs the bytes with the padding, in place. */
function toggled(bytes: Buffer): Buffer {
  for (let i = 0; i < bytes.length; i++) bytes[i] ^= PADDING;
  return bytes;
}

/**
 * One file of an incremental backup (docs/reference/format.md#incremental-backups). Its name has the fields
 * of BackupFile, so a listing shows how the files connect. It holds one or more steps, each of this form:
 *
 *    0 +---------------------------------------------------------------+
 *      | size of the header in bytes, a multiple of 8                  |
 *    4 | a StepHeader as JSON, padded with spaces                      |
 *      +---------------------------------------------------------------+
 *      | batches (format/batch.ts), whose checksums are seeded with    |
 *      | the CRC-32 of the header                                      |
 *      +---------------------------------------------------------------+
 */
import type { FileHandle } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { unknownFormat } from '../../../common/unknown-format.ts';
import { PAYLOAD_BYTES_WORD } from '../../../shared-memory/entry-layout.ts';
import { alignUp, joinWords, LONG_BYTES, WORD_BYTES } from '../../../shared-memory/words.ts';
import { BATCH_HEADER_BYTES, BatchReader, FIRST, type FoundBatch } from '../format/batch.ts';
import { FORMAT, type StoreShape } from '../format/store-shape.ts';

interface Range {
  readonly first: number;
  readonly end: number;
  /** The log's trim mark, and the time in milliseconds since 1970, when its tail was `end`. */
  readonly trimMark: number;
  readonly time: number;
  /** The running checksum at `first`. See withEntries(). */
  readonly before: number;
}

export interface StepHeader extends Range {
  readonly format: number;
  readonly shape: StoreShape;
  /** All ranges of positions that `log.trim()` has removed, the highest first. */
  readonly trimmed: readonly (readonly [first: number, end: number])[];
}

export interface BackupFile extends Range {
  /** The running checksum at `end`. */
  readonly after: number;
  /** Identifies the store's file, or the log in memory, that was copied. It is 0 for a log in etcd. */
  readonly source: number;
  readonly steps: number;
  readonly bytes: number;
}

export interface ReadOptions {
  /** Reading stops before the first step for which this returns false. */
  isWanted?(step: StepHeader): boolean;
  /** Receives the header of each step, and then its verified batches. */
  visit?(bytes: Uint8Array, step: StepHeader, batch?: FoundBatch): unknown;
  /** If true, only the headers of the batches are read, and `visit` receives no batches. */
  readonly skipsBatches?: boolean;
}

/** `last` is the last intact step that was read, and `next` is the step that was not wanted. */
export type ReadResult = Partial<Record<'last' | 'next', StepHeader | undefined>>;

const NAME = /^(\d{16})-(\d+)-(\d+)-(\d+)-(\d+)-(\d+)-(\d+)-(\d+)-(\d+)\.v1$/;
const [READ_BYTES_MIN, HEADER_BYTES_MAX] = [2 ** 18, 2 ** 28];

export function nameOf(file: BackupFile): string {
  const { end, first, trimMark, time, before, after, source, steps, bytes } = file;
  const others = [first, trimMark, time, before, after, source, steps, bytes];
  return namesEndingAt(end, `${others.join('-')}.v1`);
}

/** The padding makes tools that sort by name copy the files in the order of the log. */
export function namesEndingAt(end: number, rest = '*'): string {
  return `${String(end).padStart(16, '0')}-${rest}`;
}

/** Returns undefined for a foreign file. Throws ERR_UNSUPPORTED for a file of a later version. */
export function parseName(name: string): BackupFile | undefined {
  const fields = NAME.exec(name)?.slice(1).map(Number);
  if (/^\d{16}[\w-]*\.v(?!1$)\d+$/.test(name)) throw unknownFormat('backup', `file=${name}`);
  const [end, first, trimMark, time, before, after, source, steps, bytes] = fields ?? [];
  return fields && { end, first, trimMark, time, before, after, source, steps, bytes };
}

export function encodeHeader(step: StepHeader): Buffer {
  const text = JSON.stringify(step);
  const header = Buffer.alloc(alignUp(WORD_BYTES + text.length, LONG_BYTES), ' ');
  header.write(text, header.writeUInt32LE(header.length));
  return header;
}

/** Verifies a file up to the first step that is damaged or not wanted. */
export async function readSteps(
  handle: FileHandle,
  file: BackupFile,
  { isWanted, visit, skipsBatches }: ReadOptions,
  onRead?: (bytes: number) => void,
): Promise<ReadResult> {
  let [buffer, bufferAt] = [Buffer.alloc(0), 0];
  const read = async (at: number, length: number): Promise<Buffer> => {
    if (at < bufferAt || at + length > bufferAt + buffer.length) {
      buffer = Buffer.alloc(Math.max(length, Math.min(READ_BYTES_MIN, file.bytes - at)));
      await fill(handle, buffer, (bufferAt = at));
      onRead?.(buffer.length);
    }
    return buffer.subarray(at - bufferAt, at - bufferAt + length);
  };
  let last: StepHeader | undefined;
  for (let [at, mark] = [0, file.first]; at < file.bytes;) {
    const size = (await read(at, WORD_BYTES)).readUInt32LE();
    if (size % LONG_BYTES !== 0 || size > HEADER_BYTES_MAX) break;
    const header = await read(at, size);
    const seed = crc32(header);
    const batchHeader = async () =>
      new BatchReader(await read(at, BATCH_HEADER_BYTES), seed, 0).headerAt(0, file.bytes - at);
    at += size;
    // The first batch's checksum proves that the header is intact.
    if ((await batchHeader()) === undefined) break;
    const step = JSON.parse(header.toString('utf8', WORD_BYTES)) as StepHeader;
    if (step.format > FORMAT) throw unknownFormat('step of a backup', `format=${step.format}`);
    // The contents must belong to the name, because the name alone links the file to other files.
    const isLast = step.end === file.end;
    if ((!last && step.before !== file.before) || (isLast && step.time !== file.time)) break;
    if (isWanted?.(step) === false) return { last, next: step };
    await visit?.(header, step);
    do {
      const batch = await batchHeader();
      if (batch?.first !== mark) return { last };
      if (!skipsBatches) {
        const bytes = await read(at, batch.bytes);
        if (new BatchReader(bytes, seed, 0).verifiedAt(0) === undefined) return { last };
        await visit?.(bytes, step, batch);
      }
      [at, mark] = [at + batch.bytes, mark + batch.positions];
    } while (mark < step.end);
    last = step;
  }
  return { last };
}

/** Missing and unreadable bytes remain zeros, which the checksums reject. A mount may return short reads. */
async function fill(handle: FileHandle, buffer: Buffer, at: number): Promise<void> {
  try {
    for (let [done, bytesRead] = [0, 1]; done < buffer.length && bytesRead > 0; done += bytesRead)
      ({ bytesRead } = await handle.read(buffer, done, buffer.length - done, at + done));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error;
  }
}

/**
 * Continues the running CRC-32 with the position, the writer and the payload of each of a batch's entries
 * below `end`. It omits the backpointers and the epoch, which differ among the processes of a log in etcd.
 */
export function withEntries(crc: number, batch: Uint8Array, shape: StoreShape, end: number) {
  const reader = new BatchReader(batch, 0, shape.backpointers);
  const entry = (position: number, _from: Uint8Array, at: number, bytes: number): void => {
    if (position >= end) return;
    const padded = alignUp(reader.words[at / WORD_BYTES + PAYLOAD_BYTES_WORD], LONG_BYTES);
    crc = crc32(batch.subarray(at, at + PAYLOAD_BYTES_WORD * WORD_BYTES), crc);
    if (padded > 0) crc = crc32(batch.subarray(at + bytes - padded, at + bytes), crc);
  };
  const first = joinWords(reader.words[FIRST], reader.words[FIRST + 1]);
  const range = { start: 0, end: batch.length, first, nextHeader: 0 };
  reader.recordsIn(range, { entry, absent() {}, trimmed() {} });
  return crc;
}

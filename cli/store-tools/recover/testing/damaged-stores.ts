/** Damages the file of a store in memory, and recovers it. For tests. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { FIRST_OBJECT_ID } from '../../../../runtime/objects/base/checkpoint-index.ts';
import type { BatchRecord } from '../../../../runtime/objects/records/record.ts';
import { encodeBatch } from '../../../../runtime/objects/records/record-writer.ts';
import { checkOpenOptions } from '../../../../runtime/options/open-options.ts';
import { writeNewStore } from '../../../../runtime/store/backup.ts';
import { TolerantFile } from '../../../../runtime/store/files/tolerant-file.ts';
import { Absent } from '../../../../runtime/store/format/batch.ts';
import { BatchWriter } from '../../../../runtime/store/format/batch-writer.ts';
import { encodeShape, shapeOf } from '../../../../runtime/store/format/store-shape.ts';
import { EntryKind, streamHeaderWords } from '../../../../shared-memory/entry-layout.ts';
import { linkIntoStream } from '../../../../shared-memory/stream-header.ts';
import { findBatches } from '../find-batches.ts';
import { findShape } from '../lost-header.ts';
import type { RecoveryReport } from '../recovery-report.ts';
import { salvage } from '../salvage.ts';
import { SurvivingLog } from '../surviving-log.ts';

export const BLOCK_BYTES = 4096;

export interface DamagedFile {
  readonly bytes: Buffer;
  /** The offsets of the blocks whose reads fail with EIO. */
  readonly unreadable?: readonly number[];
}

export function blockOf(offset: number): number {
  return offset - (offset % BLOCK_BYTES);
}

/** Returns a copy in which the blocks that contain `offsets` are zero. */
export function zeroed(file: Buffer, ...offsets: number[]): DamagedFile {
  const bytes = Buffer.from(file);
  for (const offset of offsets) bytes.fill(0, blockOf(offset), blockOf(offset) + BLOCK_BYTES);
  return { bytes };
}

export function flipped(file: Buffer, offset: number, mask = 1): DamagedFile {
  const bytes = Buffer.from(file);
  bytes[offset] ^= mask;
  return { bytes };
}

/** Returns a copy in which a few bytes at each offset are wrong. No correction of one bit can undo that. */
export function garbled(file: Buffer, ...offsets: number[]): DamagedFile {
  const bytes = Buffer.from(file);
  for (const offset of offsets) for (let i = 0; i < 3; i++) bytes[offset + i] ^= 0x15;
  return { bytes };
}

export function sourceOf({ bytes, unreadable = [] }: DamagedFile): TolerantFile {
  const read = (into: Uint8Array, at: number): number => {
    if (unreadable.some((block) => block < at + into.length && at < block + BLOCK_BYTES))
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
    return at < bytes.length ? bytes.copy(into, 0, at) : 0;
  };
  return new TolerantFile({ size: () => bytes.length, read });
}

export function logOf(bytes: Buffer): SurvivingLog {
  const source = sourceOf({ bytes });
  const { layout } = findShape(source, false);
  return new SurvivingLog(source, layout, findBatches(source, layout, false));
}

/** Returns a copy with one batch for each retained position, so that damage affects only one entry. */
export function inSmallBatches(file: Buffer): Buffer {
  const log = logOf(file);
  const { trimMark, end, shape } = log;
  const { id, segmentBytes } = shape;
  const segments = 2 * Math.ceil(file.length / segmentBytes);
  const copy = Buffer.alloc(BLOCK_BYTES + segments * segmentBytes);
  copy.set(encodeShape(findShape(sourceOf({ bytes: file }), false).shape));
  const batch = new BatchWriter(segmentBytes);
  const fields = {
    trimMark,
    segments,
    threads: log.batches.at(-1)?.header.threads ?? 0,
    window: 0,
  };
  let [offset, before] = [BLOCK_BYTES, 0];
  for (let first = trimMark; first <= end; first++) {
    const bytes = log.entryAt(first)?.bytes;
    batch.begin(segmentBytes);
    if (bytes === undefined) batch.addAbsent(Absent.JUNK);
    else batch.addEntry(bytes, 0, bytes.length);
    const free = segmentBytes - ((offset - BLOCK_BYTES) % segmentBytes);
    if (batch.bytes > free) offset += free;
    const head = { ...fields, number: first - trimMark + 1, before, first };
    copy.set(batch.finish(id, offset, head), offset);
    [offset, before] = [offset + batch.bytes, batch.checksum];
  }
  return copy;
}

/** Recovers the file to a new directory in `folder`. The report has no objects if no entry is lost. */
export async function recoverFile(
  damaged: DamagedFile,
  folder: string,
): Promise<{ directory: string; report: RecoveryReport }> {
  const source = sourceOf(damaged);
  const directory = mkdtempSync(join(folder, 'recovered-'));
  const options = { correctsBits: true, copiesHistory: true };
  const salvaged = await writeNewStore(directory, async (file) => salvage(source, file, options));
  return { directory, report: { objects: [], ...salvaged } };
}

/** Returns the file of a store with one batch for each entry. All records change the first object. */
export function fileWith(entries: readonly (BatchRecord | BatchRecord[])[]): Buffer {
  const shape = shapeOf(checkOpenOptions({}), 1);
  const pieces = [Buffer.from(encodeShape(shape))];
  const earlier = new Float64Array(shape.backpointers).fill(-1);
  const batch = new BatchWriter(shape.entryBytesMax);
  const fields = { trimMark: 0, threads: 0, segments: 2, window: 0 };
  let [offset, before] = [BLOCK_BYTES, 0];
  for (const [position, records] of entries.entries()) {
    const headers = new Int32Array(streamHeaderWords(shape.backpointers));
    linkIntoStream(headers, 0, { stream: FIRST_OBJECT_ID, position, earlier });
    const payload = encodeBatch(0, 0, [records].flat());
    const writer = { writerThread: 0, writerSequence: 0, epoch: 1, kind: EntryKind.OBJECTS };
    const header = { ...writer, position, payloadBytes: payload.length, streamCount: 1 };
    batch.begin(shape.entryBytesMax);
    batch.addNewEntry(header, headers, headers.length, payload);
    const head = { ...fields, number: position + 1, before, first: position };
    pieces.push(Buffer.from(batch.finish(shape.id, offset, head)));
    [offset, before] = [offset + batch.bytes, batch.checksum];
  }
  return Buffer.concat(pieces);
}

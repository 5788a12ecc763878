/** Damages the file of a store in memory, and recovers it. For tests. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { TolerantFile } from '../../../../runtime/journal/tolerant-file.ts';
import { writeNewStore } from '../../backup-store.ts';
import type { RecoveryReport } from '../recovery-report.ts';
import { salvage } from '../salvage.ts';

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

/** Recovers the file to a new directory in `folder`. The report has no objects if no entry is lost. */
export async function recoverFile(
  { bytes, unreadable = [] }: DamagedFile,
  folder: string,
): Promise<{ directory: string; report: RecoveryReport }> {
  const read = (into: Uint8Array, at: number): number => {
    if (unreadable.some((block) => block < at + into.length && at < block + BLOCK_BYTES))
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
    return at < bytes.length ? bytes.copy(into, 0, at) : 0;
  };
  const source = new TolerantFile({ size: () => bytes.length, read });
  const directory = mkdtempSync(join(folder, 'recovered-'));
  const options = { correctsBits: true, copiesHistory: true };
  const salvaged = await writeNewStore(directory, async (file) => salvage(source, file, options));
  return { directory, report: { objects: [], ...salvaged } };
}

/**
 * Verifies the batches whose only damage is a flipped bit in a checkpoint's state. Such a batch may also hold
 * changes, which are intact if the same bit explains both the batch's checksum and the state's digest.
 *
 * The state itself stays damaged. Both checks are CRC-32, so they can agree on the wrong bit of a state.
 */
import { crc32 } from 'node:zlib';
import { BATCH_HEADER_BYTES } from '../../../runtime/store/batch.ts';
import type { FileShape } from '../../../runtime/store/segment-index.ts';
import type { TolerantFile } from '../../../runtime/store/tolerant-file.ts';
import type { LocatedBatch } from './find-batches.ts';
import { findFlippedBit } from './flipped-bit.ts';
import { findCheckpoints, readState } from './found-checkpoints.ts';
import { SurvivingLog } from './surviving-log.ts';

/** @param chain The result of findBatches(). */
export function isolateDamagedStates(
  file: TolerantFile,
  shape: FileShape,
  chain: readonly LocatedBatch[],
): SurvivingLog {
  const corrected = chain.map((batch) => (batch.isIntact ? batch : tryCorrect(file, batch)));
  if (corrected.every((batch, i) => batch === chain[i]))
    return new SurvivingLog(file, shape, chain);
  const trial = new SurvivingLog(file, shape, corrected);
  const sections = findCheckpoints(trial).flatMap((found) => [...found.sections.values()]);
  const damagedParts = new Map<number, number>();
  const verified = corrected.map((batch, i) => {
    if (batch === chain[i] || batch.flipped === undefined) return batch;
    const { at } = batch.flipped;
    const { position = -1 } =
      trial
        .entriesOf(batch)
        .find(
          ({ payload: { byteOffset, length } }) => byteOffset <= at && at < byteOffset + length,
        ) ?? {};
    const section = sections.find(({ parts, digest }) => digest >= 0 && parts.includes(position));
    if (section === undefined || readState(trial, section) === undefined) return chain[i];
    damagedParts.set(position, batch.offset + BATCH_HEADER_BYTES + at);
    return batch;
  });
  return new SurvivingLog(file, shape, verified, damagedParts);
}

function tryCorrect(file: TolerantFile, batch: LocatedBatch): LocatedBatch {
  const records = new Uint8Array(batch.header.bytes - BATCH_HEADER_BYTES);
  file.read(records, batch.offset + BATCH_HEADER_BYTES);
  const flipped = findFlippedBit(records.length, crc32(records) | 0, batch.recordsChecksum);
  return flipped === undefined ? batch : { ...batch, isIntact: true, flipped };
}

/** Finds the interim checkpoints in a damaged log. They are only a cache, so a recovery drops them. */
import { INTERIMS_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { decodeInterim } from '../../../runtime/objects/playback/interims-in-log.ts';
import { RecordKind } from '../../../runtime/objects/records/record.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** Returns the positions that verified entries show to belong to interim checkpoints, even lost ones. */
export function findInterims(log: SurvivingLog): Set<number> {
  const positions = new Set<number>();
  for (const entry of log.entries()) {
    if (!entry.streams.includes(INTERIMS_ID)) continue;
    const [first] = entry.records;
    const isLarge = first.kind === RecordKind.LARGE;
    const record = isLarge ? log.reassemble(first) : first;
    const index = record?.kind === RecordKind.PART ? decodeInterim(record) : undefined;
    const sections = typeof index === 'object' ? index.sections : [];
    // The lowest table below a delta is usually that of a full checkpoint.
    for (const { covered, parts } of sections.flatMap((one) => [one, ...(one.below ?? [])]))
      for (const part of covered === undefined ? [] : parts) positions.add(part);
    for (const position of [entry.position, ...(isLarge ? first.parts : [])])
      positions.add(position);
  }
  return positions;
}

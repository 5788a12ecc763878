/** Finds the checkpoints in a damaged log, and reads their states. */
import { crc32 } from 'node:zlib';
import { TangoError } from '../../../common/tango-error.ts';
import {
  CHECKPOINTS_ID,
  type CheckpointIndex,
  decodeIndex,
  type Section,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import { concatPieces } from '../../../runtime/objects/base/object-state.ts';
import { type ObjectId, RecordKind } from '../../../runtime/objects/records/record.ts';
import type { StoredEntry } from './stored-entry.ts';
import type { SurvivingLog } from './surviving-log.ts';

export interface FoundCheckpoint extends Omit<CheckpointIndex, 'sections'> {
  /** The position of the checkpoint record. */
  readonly position: number;
  readonly sections: ReadonlyMap<ObjectId, Section>;
  /** False if the record comes from a damaged batch. Any of its fields may then be wrong. */
  readonly isVerified: boolean;
}

/** Returns the checkpoints whose index can be read, newest first. Throws ERR_UNSUPPORTED. */
export function findCheckpoints(log: SurvivingLog): FoundCheckpoint[] {
  const found: FoundCheckpoint[] = [];
  for (const entries of [log.entries(), log.unverified.values()]) {
    for (const entry of entries) {
      if (!entry.streams.includes(CHECKPOINTS_ID)) continue;
      const isVerified = !log.unverified.has(entry.position);
      const verified = isVerified ? checkpointIn(log, entry, true) : undefined;
      const checkpoint = verified ?? unverifiedCheckpointIn(log, entry);
      if (checkpoint !== undefined) found.push(checkpoint);
    }
  }
  return found.sort((a, b) => b.covered - a.covered);
}

/**
 * Returns the state that a section describes, or undefined if it is damaged. A state with a digest may come
 * from a damaged batch, because the digest verifies it.
 */
export function readState(log: SurvivingLog, section: Section): Uint8Array | undefined {
  const { parts, bytes, digest } = section;
  const hasDigest = digest >= 0;
  const state = concatPieces(parts.flatMap((position) => log.partAt(position, hasDigest) ?? []));
  return state.length === bytes && (!hasDigest || crc32(state) === digest) ? state : undefined;
}

function checkpointIn(
  log: SurvivingLog,
  { position, records: [first] }: StoredEntry,
  isVerified: boolean,
): FoundCheckpoint | undefined {
  const record = first.kind === RecordKind.LARGE ? log.reassemble(first, !isVerified) : first;
  if (record?.kind !== RecordKind.CHECKPOINT) return undefined;
  const index = decodeIndex(record.index, position);
  const sections = new Map(index.sections.map((section) => [section.object, section]));
  if (sections.size < index.sections.length) return undefined;
  return { ...index, sections, position, isVerified };
}

/** Accepts an index from a damaged batch only if it agrees with the log around it. */
function unverifiedCheckpointIn(
  log: SurvivingLog,
  entry: StoredEntry,
): FoundCheckpoint | undefined {
  let found: FoundCheckpoint | undefined;
  try {
    found = checkpointIn(log, entry, false);
  } catch (error) {
    // A section that is not an object causes a TypeError.
    if (error instanceof TypeError) return undefined;
    if (!(error instanceof TangoError) || error.code === 'ERR_DISK_FAILED') throw error;
  }
  if (found === undefined) return undefined;
  const { limitBefore, limit, covered, position, sections } = found;
  const mark = log.entryAt(covered - 1) ?? log.unverified.get(covered - 1);
  if (mark?.records[0]?.kind !== RecordKind.MARK || limitBefore > limit || limit > covered)
    return undefined;
  const isOwnPart = (part: number): boolean => {
    const record = (log.entryAt(part) ?? log.unverified.get(part))?.records[0];
    return (
      part >= covered && part < position && (record?.kind ?? RecordKind.PART) === RecordKind.PART
    );
  };
  const isSound = ({ parts, bytes }: Section): boolean =>
    Array.isArray(parts) &&
    parts.every((part, i) => isOwnPart(part) && (i === 0 || parts[i - 1] < part)) &&
    Number.isInteger(bytes) &&
    bytes > 0 &&
    bytes <= parts.length * log.shape.segmentBytes;
  return [...sections.values()].every(isSound) ? found : undefined;
}

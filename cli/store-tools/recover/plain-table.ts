/**
 * Rescues a whole table whose only damage is in its attachments. A damaged batch can also hold the last
 * entries and the end of the table. The checksum in the separator verifies them (table-attachments.ts).
 */
import { crc32 } from 'node:zlib';
import type { Section } from '../../../runtime/objects/base/checkpoint-index.ts';
import {
  concatPieces,
  encodeTable,
  TABLE_DIGEST,
} from '../../../runtime/objects/base/object-state.ts';
import { EntryTable } from '../../../tango-objects/tables/entry-table.ts';
import {
  ATTACHMENTS_MARKER,
  checksumBytesOf,
  PLAIN_CHECKSUM_AT,
} from '../../../tango-objects/tables/table-attachments.ts';
import { BOUNDS_AT, FOOTER_BYTES } from '../../../tango-objects/tables/table-layout.ts';
import { type Parts, remainsOf } from './state-remains.ts';
import { bufferOf, ENTRIES_AT, type Footer, storedFooter } from './table-end.ts';

/** The header of a table whose class has no version. */
const PLAIN_HEADER = concatPieces(encodeTable([]));
const MARKER = Buffer.alloc(4);
MARKER.writeUInt32LE(ATTACHMENTS_MARKER);

/** Returns the state without its attachments, or undefined if it has none or if the rest is damaged. */
export function plainTable(log: Parts, section: Section): Uint8Array | undefined {
  const remains = section.digest === TABLE_DIGEST ? remainsOf(log, section, true) : undefined;
  const footer = remains && storedFooter(remains);
  if (remains === undefined || footer === undefined) return undefined;
  const state = bufferOf(remains.bytes);
  // The checksum does not cover the header.
  if (remains.verified[0]?.start !== 0 && !state.subarray(0, ENTRIES_AT).equals(PLAIN_HEADER))
    return undefined;
  const { boundsAt } = footer;
  const part = remains.missing?.find(({ start, end }) => start < boundsAt && boundsAt < end);
  if (part === undefined) return withoutAttachments(state, footer);
  // The part in which the attachments end has lost its header. The marker shows where the rest of it is.
  for (const area of log.damagedBytesAround(part.position).map(bufferOf)) {
    const markerAt = area.lastIndexOf(MARKER);
    if (markerAt < 0) continue;
    area.copy(state.subarray(boundsAt, part.end), 0, markerAt + MARKER.length);
    const plain = withoutAttachments(state, footer);
    if (plain !== undefined) return plain;
  }
  return undefined;
}

/** Whether the state in `section` had more than checksums, in addition to the result of plainTable(). */
export function hadStoredIndexes(section: Section, plain: Uint8Array): boolean {
  return section.bytes - plain.length > checksumBytesOf(new EntryTable(plain.subarray(ENTRIES_AT)));
}

function withoutAttachments(
  state: Buffer,
  { size, boundsAt, startsAt }: Footer,
): Uint8Array | undefined {
  const entriesEnd = ENTRIES_AT + state.readUInt32LE(startsAt + 4 * size);
  const separatorAt = entriesEnd + (-entriesEnd & 7);
  if (separatorAt + PLAIN_CHECKSUM_AT >= boundsAt) return undefined;
  const plain = concatPieces([state.subarray(0, separatorAt), state.subarray(boundsAt)]);
  bufferOf(plain).writeUInt32LE(separatorAt - ENTRIES_AT, plain.length - FOOTER_BYTES + BOUNDS_AT);
  const checksum = state.readUInt32LE(separatorAt + PLAIN_CHECKSUM_AT);
  return crc32(plain.subarray(ENTRIES_AT)) === checksum ? plain : undefined;
}

/** Which entries this version can interpret, when they come from a store or from a cluster. */

import { unknownFormat } from '../common/unknown-format.ts';
import { EntryKind } from '../shared-memory/entry-layout.ts';
import { isCheckpointPart } from './stream-checkpoint.ts';

/** The payload of a system entry that trims one position. No part of a stream checkpoint is as short. */
export const TRIM_BYTES = 8;

/** Throws ERR_UNSUPPORTED unless the entry is an application's or one of objects, or a known system entry. */
export function checkEntryKind(kind: number, payload: Uint8Array, position: number): void {
  if (kind === EntryKind.APPLICATION || kind === EntryKind.OBJECTS) return;
  if (kind !== EntryKind.SYSTEM) {
    throw unknownFormat('kind of entry', `kind=${kind}, position=${position}`, { position });
  }
  // An empty system entry stands for a position without contents in a log that was moved to a cluster.
  if (payload.length === 0 || payload.length === TRIM_BYTES || isCheckpointPart(payload)) return;
  throw unknownFormat('system entry', `bytes=${payload.length}, position=${position}`, {
    position,
  });
}

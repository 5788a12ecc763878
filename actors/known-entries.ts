/** Checks that this version can interpret an entry that was read from a store or from a cluster. */

import { unknownFormat } from '../common/unknown-format.ts';
import { EntryKind } from '../shared-memory/entry-layout.ts';
import { isCheckpointPart } from './stream-checkpoint.ts';

/**
 * The payload size of a system entry that trims one position. A part of a stream checkpoint is always longer,
 * so the size identifies the entry.
 */
export const TRIM_BYTES = 8;

/**
 * Throws ERR_UNSUPPORTED unless the entry is an application entry, an object entry or a known system entry.
 */
export function checkEntryKind(kind: number, payload: Uint8Array, position: number): void {
  if (kind === EntryKind.APPLICATION || kind === EntryKind.OBJECTS) return;
  if (kind !== EntryKind.SYSTEM) {
    throw unknownFormat('kind of entry', `kind=${kind}, position=${position}`, { position });
  }
  // An empty system entry stands for a junk or trimmed position in a log that was migrated to a cluster.
  if (payload.length === 0 || payload.length === TRIM_BYTES || isCheckpointPart(payload)) return;
  throw unknownFormat('system entry', `bytes=${payload.length}, position=${position}`, {
    position,
  });
}

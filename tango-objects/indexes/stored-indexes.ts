/** Relates stored indexes to the attachments of a table (docs/reference/format.md#attachments). */
import type { EntryTable } from '../tables/entry-table.ts';
import { attachmentsOf } from '../tables/table-attachments.ts';
import type { IndexOptions } from './index-definition.ts';
import { ROWS_LAYOUT } from './table-index-rows.ts';

export interface StoredIndexInfo {
  readonly name: string;
  /** The `version` with which the index was declared. */
  readonly version: string | number;
  readonly bytes: number;
}

/** Returns the version of an index's attachment. It has everything that is known to affect the bytes. */
export function attachmentVersion(
  version: IndexOptions['version'],
  isEach: boolean,
  hasCodec: boolean,
): string {
  return JSON.stringify([ROWS_LAYOUT, version, isEach, hasCodec]);
}

/** Lists the indexes of a table, except those in a layout that this build cannot use. */
export function storedIndexesOf(table: EntryTable): StoredIndexInfo[] {
  return attachmentsOf(table)
    .filter(({ version }) => version.startsWith(`[${ROWS_LAYOUT},`))
    .map(({ name, version, bytes }) => ({
      name,
      version: JSON.parse(version)[1],
      bytes: bytes.length,
    }));
}

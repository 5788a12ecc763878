/** Relates stored indexes to the attachments of a table (docs/reference/format.md#attachments). */
import { crc32 } from 'node:zlib';
import type { EntryTable } from '../tables/entry-table.ts';
import { type Attachment, attachmentsOf } from '../tables/table-attachments.ts';
import type { IndexDefinition, IndexOptions } from './index-definition.ts';
import { ROWS_LAYOUT } from './table-index-rows.ts';

/** The start of the version of a textsAttachment(). */
const TEXTS = 'texts ';
const TEXTS_MAX = 8;

export interface StoredIndexInfo {
  readonly name: string;
  /** The `version` with which the index was declared. */
  readonly version: string | number;
  readonly bytes: number;
}

/** Returns the version of an index's attachment. textsAttachment() identifies its function. */
export function attachmentVersion(
  version: IndexOptions['version'],
  isEach: boolean,
  hasCodec: boolean,
): string {
  return JSON.stringify([ROWS_LAYOUT, version, isEach, hasCodec]);
}

/** Returns a checksum of the source text of an index function, and of the `decode` of the map's codec. */
export function textChecksum<K, V>(index: IndexDefinition<K, V>, decode: unknown): number {
  const own = typeof index === 'function' ? index : ('by' in index && index.by) || index.each;
  const functions = decode === undefined ? [own] : [own, decode];
  return crc32(functions.map((one) => Function.prototype.toString.call(one)).join('\n'));
}

/**
 * Returns the attachment that says which text has computed an index, and which texts it has replaced. It has
 * the index's name, so a version that does not know it retains or drops both together.
 */
export function textsAttachment(name: string, checksums: readonly number[]): Attachment {
  const version = TEXTS + [...new Set(checksums)].slice(0, TEXTS_MAX).join(' ');
  return { name, version, bytes: { length: 0, pieces: [] } };
}

/** Returns the checksums of an index's textsAttachment(), newest first. */
export function storedTexts(attachments: readonly Attachment<unknown>[], name: string): number[] {
  const texts = attachments.find((one) => one.name === name && one.version.startsWith(TEXTS));
  return texts?.version.slice(TEXTS.length).split(' ').map(Number) ?? [];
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

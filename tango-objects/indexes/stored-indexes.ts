/** Relates stored indexes to the attachments of a table (docs/reference/format.md#attachments). */
import { crc32 } from 'node:zlib';
import type { EntryTable } from '../tables/entry-table.ts';
import { type Attachment, attachmentsOf, type Label } from '../tables/table-attachments.ts';
import { namesOf, type Paths } from './field-paths.ts';
import type { IndexDefinition, IndexOptions } from './index-definition.ts';
import { isEach } from './index-values.ts';
import { type Fields, fieldIndex, fieldsOf } from './resolved-index.ts';
import { ROWS_LAYOUT } from './table-index-rows.ts';

/** The start of the version of a textsAttachment(). */
const TEXTS = 'texts ';
const TEXTS_MAX = 8;

export interface StoredIndexInfo {
  readonly name: string;
  /** The `version` with which the index was declared, or the text of the paths that replace it. */
  readonly version: string | number;
  readonly bytes: number;
  /** The paths of a field index are in one of these, as in its declaration. */
  readonly by?: Paths;
  readonly each?: Paths;
}

/** The version of an index's attachment is the JSON text of this array. */
type VersionParts = [
  layout: number,
  version: string | number,
  isEach: boolean,
  hasCodec: boolean,
  paths?: Paths,
  pathRules?: number,
];

/** Marks the rows of a field index that hasRevisedRows() selects. Rows without the mark are rebuilt. */
const PATH_RULES = 2;
const BUILT_IN_GETTERS = ['size', 'length', 'byteLength', 'source', 'flags'];

/** Returns the version of an index's attachment. textsAttachment() identifies the application's code. */
export function attachmentVersion<K, V>(
  index: IndexDefinition<K, V> & IndexOptions,
  hasCodec: boolean,
): string {
  const fields = fieldsOf(index);
  const rest = fields === undefined ? [hasCodec] : [!fields.isPortable, fields.paths];
  const mark = fields !== undefined && hasRevisedRows(fields) ? [PATH_RULES] : [];
  return JSON.stringify([ROWS_LAYOUT, index.version, isEach(index), ...rest, ...mark]);
}

/** Whether the rows may depend on a getter, or on one of several paths that leads through an array. */
function hasRevisedRows({ paths, isPortable }: Fields): boolean {
  const all = [paths].flat().map((path) => namesOf('path', path));
  if (!isPortable || all.flat().some((name) => BUILT_IN_GETTERS.includes(name))) return true;
  return (
    Array.isArray(paths) && all.some((names) => names.slice(1).some((name) => /\D/.test(name)))
  );
}

/** Returns the definition of a stored index that any thread can compute, or undefined. */
export function portableIndexOf(label: Label): IndexDefinition<unknown, unknown> | undefined {
  const [, , isEach = false, hasCodec, paths] = partsOf(label) ?? [];
  if (paths === undefined || hasCodec) return undefined;
  return fieldIndex({ paths, isPortable: true }, isEach);
}

/** Returns a checksum of the source text of an index function, and of the `decode` of the map's codec. */
export function textChecksum<K, V>(index: IndexDefinition<K, V>, decode: unknown): number {
  const own = typeof index === 'function' ? index : isEach(index) ? index.each : index.by;
  const functions = [fieldsOf(index) ? undefined : own, decode].filter((one) => one !== undefined);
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
  return attachmentsOf(table).flatMap((one) => {
    const parts = partsOf(one);
    if (parts === undefined) return [];
    const [, version, isEach, , paths] = parts;
    const fields = paths && (isEach ? { each: paths } : { by: paths });
    return { name: one.name, version, bytes: one.bytes.length, ...fields };
  });
}

function partsOf({ version }: Label): VersionParts | undefined {
  return version.startsWith(`[${ROWS_LAYOUT},`) ? JSON.parse(version) : undefined;
}

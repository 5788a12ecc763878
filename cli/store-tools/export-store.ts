/** Exports the objects of a store, except its locks, as JSON lines (docs/reference/format.md#exports). */
import { TangoError } from '../../common/tango-error.ts';
import { count } from '../../common/text/numbers.ts';
import type { ReportProgress } from '../../common/text/progress.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import {
  isDamage,
  type UseStore,
  withReadOnlyStore,
  withStoreFile,
} from '../../runtime/read-only-log.ts';
import type { SharedLog } from '../../runtime/shared-log.ts';
import { limitOf } from '../../runtime/store/format/store-shape.ts';
import { type ReadOnlyStore, writeTemporaryCopy } from '../../runtime/store/read-only-store.ts';
import { exportLines } from '../../tango-objects/export/export-lines.ts';
import { isHidden, isLockTable } from '../../tango-objects/monitoring/object-info.ts';
import { type MapExportOptions, recordLines } from './records/export-records.ts';

/** The number of characters to buffer for each write. */
const CHUNK_LENGTH = 64 * 1024;
/** With this cache, the export of a large map reads the file, instead of loading the map into memory. */
const CACHE_BYTES = 2 ** 20;

export interface Exported {
  /** The number of objects or, for a single map, of records. */
  readonly objects: number;
  readonly notes?: readonly string[];
  /** One message for each object that could not be exported, and one for all entries from `log.append`. */
  readonly missing: readonly string[];
  /** Set if older entries are corrupt. Those from `log.append` are then counted only up to the damage. */
  readonly historyDamage?: TangoError | undefined;
  /** Set if the objects had to be rebuilt, because `error` prevents opening the store. */
  readonly damage?: {
    readonly error: TangoError;
    readonly details: readonly string[];
    /** One message for each object that may have lost changes. */
    readonly doubts: readonly string[];
  };
}

interface ExportRequest {
  readonly report?: ReportProgress | undefined;
  readonly map?: MapExportOptions | undefined;
  /** If true, even an incomplete export gets the last line, without which an import rejects it. */
  readonly isPartial?: boolean | undefined;
}

type Write = (text: string) => Promise<void>;

/**
 * Exports the store or one `map`, calling `write` with complete lines. If the store is too damaged to open,
 * the objects are rebuilt as by `tangolog recover`, and exported unless data is known to be missing. See
 * withReadOnlyStore and recordLines for the errors.
 */
export async function exportStore(
  directory: string,
  write: Write,
  request: ExportRequest = {},
): Promise<Exported> {
  const { report, map } = request;
  let hasWritten = false;
  const noticingWrite: Write = (text) => {
    hasWritten = true;
    return write(text);
  };
  try {
    const options = { report, mayRepeat: () => !hasWritten, cacheBytes: map && CACHE_BYTES };
    return await withReadOnlyStore(directory, exportTo(noticingWrite, request), options);
  } catch (error) {
    if (!isDamage(error) || hasWritten) throw error;
    return await exportDamaged(directory, error, write, request);
  }
}

/** Throws `error` if the objects are known to have lost data. */
async function exportDamaged(
  directory: string,
  error: TangoError,
  write: Write,
  request: ExportRequest,
): Promise<Exported> {
  const { report, map } = request;
  const { salvageStore } = await import('./recover/recover-store.ts');
  const { describeDamage, describeObjects } = await import('./recover/recovery-report.ts');
  const { file, salvaged } = await writeTemporaryCopy('a damaged store', (file) => {
    try {
      // Correct no bits: unlike a recovery, an export has no report in which to state the risk of that.
      const options = { correctsBits: false, copiesHistory: false };
      return { file, salvaged: salvageStore(directory, file, options, report) };
    } catch (cause) {
      throw cause instanceof TangoError && cause.code === 'ERR_CORRUPT' ? error : cause;
    }
  });
  try {
    const found = { ...salvaged, objects: salvaged.objects ?? [] };
    const statuses = [found.names, ...found.objects.map(({ status }) => status)];
    if (statuses.includes('damaged')) throw error;
    const doubts = describeObjects(found);
    const use = exportTo(write, request, doubts.length > 0);
    const exported = await withStoreFile(file, { report, cacheBytes: map && CACHE_BYTES }, use);
    return { ...exported, damage: { error, details: describeDamage(found), doubts } };
  } finally {
    file.close();
  }
}

function exportTo(
  write: Write,
  { report, map, isPartial }: ExportRequest,
  hasDoubts = false,
): UseStore<Exported> {
  return async (snapshot, tango, store) => {
    const objects = snapshot.named().filter((object) => !isLockTable(object));
    const missing: string[] = [];
    const onSkipped = ({ name, type }: NamedObject, { message }: Error): void => {
      missing.push(`${JSON.stringify(name)} (${type}): ${message}`);
    };
    const sizes = {
      ...store.shape,
      logBytes: limitOf(store.shape),
      stored: snapshot.storedOptions,
    };
    const notes = new Set<string>();
    const [{ position }, locks] = [snapshot, snapshot.named().find(isLockTable)];
    const lines = map
      ? recordLines(tango, objects, map, notes, missing)
      : exportLines({ source: snapshot, objects, sizes, position, locks, onSkipped });
    let [written, chunk, last] = [0, '', ''];
    for await (const line of lines) {
      // Flush BEFORE concatenating: two lines together may exceed the maximum string length.
      if (chunk.length + line.length > CHUNK_LENGTH) {
        await write(chunk);
        chunk = '';
        report?.(() => `exported ${count(written, 'line')}`);
      }
      written++;
      chunk += last = line;
    }
    if (map !== undefined) {
      await write(chunk);
      const records = map.format === 'csv' ? written - 1 : written;
      return { objects: records, missing, notes: [...notes] };
    }
    const exported = objects.filter((object) => !isHidden(object)).length - missing.length;
    const { otherEntries, historyDamage } = await countOtherEntries(tango.log, store);
    if (otherEntries > 0)
      missing.push(
        `${count(otherEntries, 'entry', 'entries')} from log.append, outside any object`,
      );
    const hasEndMarker = isPartial || (!hasDoubts && missing.length === 0);
    await write(hasEndMarker ? chunk : chunk.slice(0, -last.length));
    return { objects: exported, missing, historyDamage };
  };
}

/**
 * Counts the entries from `log.append`, by reading the whole log. The objects do not depend on old entries,
 * so corruption there is returned instead of failing the export.
 */
async function countOtherEntries(
  log: SharedLog,
  store: ReadOnlyStore,
): Promise<{ otherEntries: number; historyDamage?: TangoError }> {
  let otherEntries = 0;
  try {
    for await (const { position } of log.entries()) {
      if (store.isApplicationEntry(position)) otherEntries++;
    }
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_CORRUPT') throw error;
    return { otherEntries, historyDamage: error };
  }
  return { otherEntries };
}

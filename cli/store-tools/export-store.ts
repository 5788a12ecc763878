/** Exports the objects of a store, except its locks, as JSON lines (docs/reference/format.md#exports). */
import { TangoError } from '../../common/tango-error.ts';
import type { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import { limitOf } from '../../runtime/journal/store-shape.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { SharedLog } from '../../runtime/shared-log.ts';
import { exportLines } from '../../tango-objects/export/export-lines.ts';
import { isHidden, isLockTable } from '../../tango-objects/monitoring/object-info.ts';
import { count } from '../text/counts.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';
import { withReadOnlyStore } from './read-only-log.ts';

/** The number of characters to buffer for each write. */
const CHUNK_LENGTH = 64 * 1024;

export interface Exported {
  readonly objects: number;
  /** One message for each object that could not be exported. */
  readonly missing: readonly string[];
  /** The number of entries from `log.append`. They belong to no object, and are not exported. */
  readonly otherEntries: number;
  /** Set if older entries are corrupt. `otherEntries` then counts only the entries before the damage. */
  readonly historyDamage?: TangoError;
}

/** Exports the store, calling `write` with complete lines. See withReadOnlyStore for the errors. */
export function exportStore(
  directory: string,
  write: (text: string) => Promise<void>,
  report?: ReportProgress,
): Promise<Exported> {
  let hasWritten = false;
  return withReadOnlyStore(
    directory,
    async (snapshot, tango, store) => {
      const { shape } = store;
      const objects = snapshot.named().filter((object) => !isLockTable(object));
      const missing: string[] = [];
      const onSkipped = ({ name, type }: NamedObject, { message }: Error): void => {
        missing.push(`${JSON.stringify(name)} (${type}): ${message}`);
      };
      const sizes = { ...shape, logBytes: limitOf(shape) };
      const lines = exportLines({ source: snapshot, objects, sizes, onSkipped });
      let written = 0;
      let chunk = '';
      for await (const line of lines) {
        // Flush BEFORE concatenating: two lines together may exceed the maximum string length.
        if (chunk.length + line.length > CHUNK_LENGTH) {
          hasWritten = true;
          await write(chunk);
          chunk = '';
          report?.(() => `exported ${count(written, 'line')}`);
        }
        written++;
        chunk += line;
      }
      const others = await countOtherEntries(tango.log, store);
      hasWritten = true;
      await write(chunk);
      const listed = objects.filter((object) => !isHidden(object));
      return { objects: listed.length - missing.length, missing, ...others };
    },
    { report, mayRepeat: () => !hasWritten },
  );
}

/**
 * Counts the entries from `log.append`, by reading the whole log. The objects do not depend on old entries,
 * so corruption there is returned instead of failing the export.
 */
async function countOtherEntries(
  log: SharedLog,
  store: ReadOnlyStore,
): Promise<Pick<Exported, 'otherEntries' | 'historyDamage'>> {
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

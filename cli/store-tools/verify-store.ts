/**
 * Verifies every batch of a store, including its history. Then replays the objects of built-in types and
 * reads every element. Objects of custom classes are not replayed, because their code is not available.
 */

import { count } from '../../common/text/numbers.ts';
import type { ReportProgress } from '../../common/text/progress.ts';
import type { Snapshot } from '../../runtime/objects/history/history.ts';
import { withReadOnlyStore } from '../../runtime/read-only-log.ts';
import { verifyBackup } from '../../runtime/store/incremental/verify.ts';
import { isIncrementalBackup } from '../../runtime/store/locks/store-directory.ts';
import type { ReadOnlyStore } from '../../runtime/store/read-only-store.ts';
import { classOfObject, isKnownClass } from '../../tango-objects/export/classes.ts';
import { isHidden } from '../../tango-objects/monitoring/object-info.ts';

/** How many elements are checked between two progress reports. */
const ELEMENTS_PER_REPORT = 1024;

/**
 * Resolves to a text report. Rejects with ERR_CORRUPT, naming the location of the damage, or with any
 * error of withReadOnlyStore. The directory may also have an incremental backup.
 */
export function verifyStore(directory: string, report?: ReportProgress): Promise<string> {
  if (isIncrementalBackup(directory)) return verifyBackup(directory, report);
  const options = { report, verifiesAll: true };
  return withReadOnlyStore(
    directory,
    (snapshot, _tango, store) => verifyObjects(snapshot, store, report),
    options,
  );
}

/** Reads every element of every object, and resolves to a text report. */
export async function verifyObjects(
  snapshot: Snapshot,
  store: ReadOnlyStore,
  report?: ReportProgress,
): Promise<string> {
  let elements = 0;
  let unplayed = 0;
  const describe = (): string => `checked ${count(elements, 'element')}`;
  const objects = snapshot.named().filter((object) => !isHidden(object));
  for (const object of objects) {
    const objectClass = classOfObject(object);
    if (isKnownClass(object.type)) {
      for await (const _fields of await objectClass.read(snapshot, object)) {
        if (++elements % ELEMENTS_PER_REPORT === 0) report?.(describe);
      }
    } else {
      await objectClass.inspect(snapshot, object);
      unplayed++;
    }
  }
  const { end, cutBytes } = store.contents;
  const positions = count(end.mark - end.trimMark, 'position');
  const lines = [
    `ok: ${positions}, ${count(objects.length, 'object')}, ${count(elements, 'element')}`,
  ];
  if (unplayed > 0) {
    const custom = count(unplayed, 'object');
    lines.push(`${custom} with a custom class: read, but not replayed`);
  }
  if (cutBytes > 0) {
    const where = `offset=${store.endOffsetOf(end) ?? 0}, ${count(cutBytes, 'byte')}`;
    lines.push(`the last change is incomplete and was ignored: ${where}`);
    lines.push(
      'this is normal after a crash; after close(), it means that the end of the file is damaged',
    );
  }
  return lines.join('\n');
}

/** Verifies every batch of a store, including its history, replays its objects, and reads every element. */

import type { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import type { Snapshot } from '../../runtime/objects/history/history.ts';
import { classOfObject, isKnownClass } from '../../tango-objects/export/classes.ts';
import { isLockTable } from '../../tango-objects/monitoring/object-info.ts';
import { count } from '../text/counts.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';
import { withReadOnlyStore } from './read-only-log.ts';

const ELEMENTS_PER_REPORT = 1024;

/**
 * Resolves to a text report. Rejects with ERR_CORRUPT, naming the location of the damage, or like
 * withReadOnlyStore.
 */
export function verifyStore(directory: string, report?: ReportProgress): Promise<string> {
  const options = { report, verifiesAll: true };
  return withReadOnlyStore(
    directory,
    (at, _tango, store) => verifyObjects(at, store, report),
    options,
  );
}

async function verifyObjects(
  at: Snapshot,
  store: ReadOnlyStore,
  report?: ReportProgress,
): Promise<string> {
  let elements = 0;
  let unplayed = 0;
  const describe = (): string => `checked ${count(elements, 'element')}`;
  const objects = at.named().filter((object) => !isLockTable(object));
  for (const object of objects) {
    const lines = classOfObject(object);
    if (isKnownClass(object.type)) {
      for await (const _fields of await lines.read(at, object)) {
        if (++elements % ELEMENTS_PER_REPORT === 0) report?.(describe);
      }
    } else {
      await lines.inspect(at, object);
      unplayed++;
    }
  }
  const { end, cutBytes } = store.contents;
  const positions = count(end.mark - end.trimMark, 'position');
  const found = [
    `ok: ${positions}, ${count(objects.length, 'object')}, ${count(elements, 'element')}`,
  ];
  if (unplayed > 0) {
    const own = count(unplayed, 'object');
    found.push(`${own} with a custom class: read, but not replayed`);
  }
  if (cutBytes > 0) {
    const where = `offset=${store.endOffsetOf(end) ?? 0}, ${count(cutBytes, 'byte')}`;
    found.push(`the last change is incomplete and was ignored: ${where}`);
    found.push(
      'this is normal after a crash; after close(), it means that the end of the file is damaged',
    );
  }
  return found.join('\n');
}

/** Keeps `tangolog run --directory` from writing into another program's store. */

import type { ReportProgress } from '../../../common/text/progress.ts';
import { withReadOnlyStore } from '../../../runtime/read-only-log.ts';
import { hasStore } from '../../../runtime/store/locks/store-directory.ts';
import { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import { isLockTable } from '../../../tango-objects/monitoring/object-info.ts';
import { OBJECT_NAMES } from './bank.ts';

/**
 * Rejects if the directory contains a store that cannot be opened, or that has objects which the `money`
 * workload would not create. Does not modify the directory.
 */
export async function checkExistingStore(
  directory: string,
  report?: ReportProgress,
): Promise<void> {
  if (!hasStore(directory)) return;
  await withReadOnlyStore(
    directory,
    async (snapshot, tango) => {
      // The workload trims only below a checkpoint of its objects.
      const isTrimmed = snapshot.position > 0 && (await tango.log.read(0)).kind === 'trimmed';
      if (isTrimmed && snapshot.named().length === 0) throw foreignStoreError(directory);
      const foreign = snapshot
        .named()
        .find((object) => !isLockTable(object) && !OBJECT_NAMES.test(object.name));
      if (foreign !== undefined) throw foreignStoreError(directory, foreign.name);
      const accounts = await snapshot.object(TangoMap, 'accounts');
      for (const key of accounts.keys()) {
        if (typeof key !== 'number') throw foreignStoreError(directory, 'accounts');
      }
    },
    { report },
  );
}

function foreignStoreError(directory: string, object?: string): Error {
  const text = 'the store was not created by `tangolog run`';
  const details = object === undefined ? '' : `, object=${JSON.stringify(object)}`;
  return new Error(`${text}: directory=${directory}${details}; use another directory`);
}

/** The main job writes into the store that it finds: it has to be its own. */
import { hasStore } from '../../../runtime/journal/store-directory.ts';
import { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import { isLocks } from '../../../tango-objects/monitoring/object-info.ts';
import { withStored } from '../../store-tools/stored-log.ts';
import type { ReportProgress } from '../../text/delayed-progress.ts';
import { OBJECTS } from './bank.ts';

/** Rejects if the directory has a store with other objects, and as `open`. Changes nothing there. */
export async function checkFoundStore(directory: string, report?: ReportProgress): Promise<void> {
  if (!hasStore(directory)) return;
  await withStored(
    directory,
    async (at) => {
      const foreign = at.named().find((object) => !isLocks(object) && !OBJECTS.test(object.name));
      if (foreign !== undefined) throw notOurs(directory, foreign.name);
      const accounts = await at.object(TangoMap, 'accounts');
      for (const key of accounts.keys()) {
        if (typeof key !== 'number') throw notOurs(directory, 'accounts');
      }
    },
    { report },
  );
}

function notOurs(directory: string, object: string): Error {
  const text = 'the directory has a store that `tangolog run` has not made: use another one';
  return new Error(`${text}: directory=${directory}, object=${JSON.stringify(object)}`);
}

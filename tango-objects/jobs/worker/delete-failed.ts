/** Implements `jobs.deleteFailed()`. */
import { checkDefined, checkKeys } from '../../../common/arguments.ts';
import { TangoError, withUnknownOutcome } from '../../../common/tango-error.ts';
import { RELEASE_BATCH_MAX } from '../../base/ended-sessions.ts';
import { DELETE_FAILED, type Operation } from '../state/job-operation.ts';
import { checkListPage } from '../state/job-options.ts';
import type { JobTable } from '../state/job-table.ts';
import type { DeleteFailedOptions } from '../state/job-types.ts';

/** The batches that are in flight together, and so share a write to the disk. */
const BATCHES_MAX = 16;

export async function deleteFailed<T>(
  currentTable: () => JobTable<T>,
  change: (operation: Operation<T>) => Promise<number>,
  options: DeleteFailedOptions,
): Promise<number> {
  checkKeys('deleteFailed', options, ['group', 'limit']);
  checkDefined(options, 'group', 'to delete the failed jobs of all groups');
  checkDefined(options, 'limit', 'to delete all failed jobs');
  const { group, limit = Infinity } = checkListPage(options);
  const failed = Iterator.from(currentTable().list('failed', group)).take(limit);
  const keys = failed.map(({ key }) => key).toArray();
  let [deleted, next] = [0, 0];
  try {
    while (next < keys.length) {
      const batches: Promise<number>[] = [];
      while (next < keys.length && batches.length < BATCHES_MAX)
        batches.push(change([DELETE_FAILED, keys.slice(next, (next += RELEASE_BATCH_MAX))]));
      for (const count of await Promise.all(batches)) deleted += count;
    }
  } catch (error) {
    const isPartial = error instanceof TangoError && keys.length > RELEASE_BATCH_MAX;
    throw isPartial ? withUnknownOutcome(error) : error;
  }
  return deleted;
}

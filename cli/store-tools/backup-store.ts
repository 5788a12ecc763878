/** `tangolog backup`: copies a store, whether it is open or not, into a new store. */

import { join } from 'node:path';
import type { ReportProgress } from '../../common/text/progress.ts';
import { reportReads } from '../../runtime/read-only-log.ts';
import { writeNewStore } from '../../runtime/store/backup.ts';
import { ownershipOfCopy } from '../../runtime/store/files/file-ownership.ts';
import { type OpenFile, STORE_NAME } from '../../runtime/store/files/file-system.ts';
import type { StoreContents } from '../../runtime/store/format/store-scanner.ts';
import { ReadOnlyStore } from '../../runtime/store/read-only-store.ts';

/**
 * Writes a backup of the store in `directory` to the directory `to`, and resolves to a description of
 * the source. A copy that fails leaves no store in `to`. Rejects like withReadOnlyStore, with
 * ERR_INVALID_ARGUMENT if `to` already contains a store, or with ERR_LOCKED if `to` is in use.
 */
export async function backUpStore(
  directory: string,
  to: string,
  report?: ReportProgress,
): Promise<StoreContents> {
  using store = new ReadOnlyStore(directory, { onRead: reportReads(report) });
  const ownership = ownershipOfCopy(join(directory, STORE_NAME), to);
  const copy = async (file: OpenFile) => store.backUpTo(file);
  const source = await writeNewStore(to, copy, ownership, directory);
  // In an open store, an incomplete last batch is a write in progress.
  return (await store.mayHaveChanged()) ? { ...source, cutBytes: 0 } : source;
}

/** Like backUpStore(), but omits the history. An open store is read through a temporary copy. */
export async function backUpState(directory: string, to: string, partial?: boolean): Promise<void> {
  const { open } = await import('../../tango-objects/tango.ts');
  await using tango = await open({ directory, readOnly: true });
  await tango.backup(to, { history: false, partial });
}

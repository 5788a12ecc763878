/** Opens a store read-only, as a log that is private to this process. */

import { ReadOnlyBackend } from '../../runtime/backends/read-only-backend.ts';
import { shortBytes } from '../../runtime/dashboard/format.ts';
import { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import { Snapshot } from '../../runtime/objects/history/history.ts';
import { openWith } from '../../runtime/open.ts';
import { Tango } from '../../runtime/tango.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';

export interface ReadOnlyOptions {
  readonly report?: ReportProgress | undefined;
  /** Whether to verify all history first. Otherwise only the parts that are read are verified. */
  readonly verifiesAll?: boolean;
}

/**
 * Calls `use` with a snapshot of the store's latest state.
 *
 * Rejects with any error from `use`, with ERR_LOCKED if the store is open elsewhere, with ERR_CORRUPT
 * (naming the file and offset), with ERR_UNSUPPORTED, or with ERR_INVALID_ARGUMENT if there is no store.
 */
export async function withReadOnlyStore<T>(
  directory: string,
  use: (snapshot: Snapshot, tango: Tango, store: ReadOnlyStore) => Promise<T>,
  { report, verifiesAll = false }: ReadOnlyOptions = {},
): Promise<T> {
  const onRead = (bytes: number): void =>
    report?.(() => `reading the store, ${shortBytes(bytes)} so far`);
  using store = new ReadOnlyStore(directory, { verifiesAll, onRead });
  await store.checkUnmodified();
  await using tango = await openReadOnly(store).catch(async (error: unknown) => {
    // Apparent damage may be another process's write in progress.
    await store.checkUnmodified();
    throw error;
  });
  // Another process may have opened the store while it was being read.
  await store.checkUnmodified();
  const snapshot = await tango.at(tango.log.tailSync());
  assert(snapshot instanceof Snapshot, 'a log has snapshots');
  return await use(snapshot, tango, store);
}

async function openReadOnly(store: ReadOnlyStore): Promise<Tango> {
  const { entryBytesMax, backpointers } = store.shape;
  const units = { storageUnits: 1, spareUnits: 0, replicas: 1 };
  const options = { ...units, entryBytesMax, backpointers, compaction: false };
  return openWith(Tango, new ReadOnlyBackend(store, options));
}

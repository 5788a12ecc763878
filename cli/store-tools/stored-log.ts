/** A store on the disk as a log that only this process knows: read, and not changed. */

import { ReadOnlyBackend } from '../../runtime/backends/read-only-backend.ts';
import { shortBytes } from '../../runtime/dashboard/shown-figures.ts';
import { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import { Snapshot } from '../../runtime/objects/history/history.ts';
import { openWith } from '../../runtime/open.ts';
import { Tango } from '../../runtime/tango.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';

export interface StoredOptions {
  readonly report?: ReportProgress | undefined;
  /** Whether all history is verified first. Otherwise only what is read is verified. */
  readonly verifiesAll?: boolean;
}

/**
 * Calls `use` with all objects as they were last. Rejects with what it throws, ERR_LOCKED if the store is
 * open elsewhere, ERR_CORRUPT with file and offset, ERR_UNSUPPORTED, ERR_INVALID_ARGUMENT if there is none.
 */
export async function withStored<T>(
  directory: string,
  use: (at: Snapshot, tango: Tango, store: ReadOnlyStore) => Promise<T>,
  { report, verifiesAll = false }: StoredOptions = {},
): Promise<T> {
  const onRead = (bytes: number): void =>
    report?.(() => `reading the store, ${shortBytes(bytes)} so far`);
  using store = new ReadOnlyStore(directory, { verifiesAll, onRead });
  await store.checkAlone();
  await using tango = await openReadOnly(store).catch(async (error: unknown) => {
    // What looks damaged may be what another process is writing.
    await store.checkAlone();
    throw error;
  });
  // Another process may have opened it while it was read.
  await store.checkAlone();
  const at = await tango.at(tango.log.tailSync());
  assert(at instanceof Snapshot, 'a log has snapshots');
  return await use(at, tango, store);
}

async function openReadOnly(store: ReadOnlyStore): Promise<Tango> {
  const { entryBytesMax, backpointers } = store.shape;
  const units = { storageUnits: 1, spareUnits: 0, replicas: 1 };
  const options = { ...units, entryBytesMax, backpointers, compaction: false };
  return openWith(Tango, new ReadOnlyBackend(store, options));
}

/** A store on the disk as a log that only this process knows: read, and not changed. */
import { STORAGE_UNITS_MAX } from '../../actors/config.ts';
import { TangoError } from '../../actors/tango-error.ts';
import { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import { Snapshot } from '../../runtime/objects/history/history.ts';
import { openWith } from '../../runtime/open.ts';
import { Tango } from '../../runtime/tango.ts';
import { assert } from '../../shared-memory/assert.ts';

/**
 * Calls `use` with all objects as they were last. Rejects with what it throws, ERR_LOCKED if the store is
 * open elsewhere, ERR_CORRUPT with file and offset, ERR_UNSUPPORTED, ERR_INVALID_ARGUMENT if there is none.
 */
export async function withStored<T>(
  directory: string,
  use: (at: Snapshot, tango: Tango, store: ReadOnlyStore) => Promise<T>,
): Promise<T> {
  using store = new ReadOnlyStore(directory);
  await store.checkAlone();
  await using tango = await openLargeEnough(store).catch(async (error: unknown) => {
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

/** The store may have been open with more memory than it was made with. */
async function openLargeEnough(store: ReadOnlyStore): Promise<Tango> {
  const { logBytes, entryBytesMax, backpointers, storageUnits, replicas } = store.shape;
  for (let units = Math.max(1, storageUnits / replicas); ; units *= 2) {
    const options = {
      logBytes,
      entryBytesMax,
      backpointers,
      storageUnits: Math.min(units, STORAGE_UNITS_MAX),
      spareUnits: 0,
      // One copy is enough: nothing fails here that would leave the other one.
      replicas: 1,
      compaction: false,
    };
    try {
      // The store stays open: it is read again if there was no room.
      return await openWith(Tango, options, { fill: (memory) => store.fill(memory) });
    } catch (error) {
      const isTooSmall = error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';
      if (!isTooSmall || units >= STORAGE_UNITS_MAX) throw error;
    }
  }
}

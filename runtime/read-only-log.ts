/** Reads a store for the store tools, through a log that is private to this process. */

import { TangoError } from '../common/tango-error.ts';
import { humanise } from '../common/text/numbers.ts';
import type { ReportProgress } from '../common/text/progress.ts';
import { assert } from '../shared-memory/assert.ts';
import { StoreReaderBackend } from './backends/memory-backend.ts';
import { Snapshot } from './objects/history/history.ts';
import { openWith } from './open.ts';
import type { OpenFile } from './store/files/file-system.ts';
import { RECOVER_REMEDY } from './store/format/store-shape.ts';
import { ReadOnlyStore } from './store/read-only-store.ts';
import { Tango } from './tango.ts';

export interface ReadOnlyOptions {
  readonly report?: ReportProgress | undefined;
  /** Whether to verify all history first. Otherwise only the parts that are read are verified. */
  readonly verifiesAll?: boolean;
  /** Whether `use` may be called again, after a process has opened the store meanwhile. By default it may. */
  readonly mayRepeat?: () => boolean;
  /** If set, the log behaves as with `open({ readOnly: true, cacheBytes })`. */
  readonly cacheBytes?: number | undefined;
}

export type UseStore<T> = (snapshot: Snapshot, tango: Tango, store: ReadOnlyStore) => Promise<T>;

/**
 * Calls `use` with a snapshot of the store's latest state. A closed store is read in place, and an open
 * store through a temporary copy.
 *
 * Rejects with any error from `use`, with ERR_CORRUPT (naming the file and offset), with ERR_UNSUPPORTED,
 * with ERR_INVALID_ARGUMENT if there is no store, or like ReadOnlyStore.switchToCopy(). Rejects with
 * ERR_LOCKED if it would have to call `use` again, but may not.
 */
export async function withReadOnlyStore<T>(
  directory: string,
  use: UseStore<T>,
  { report, verifiesAll = false, mayRepeat = () => true, cacheBytes }: ReadOnlyOptions = {},
): Promise<T> {
  const options = { verifiesAll, onRead: reportReads(report) };
  using inPlace = new ReadOnlyStore(directory, options);
  if (!(await inPlace.mayHaveChanged())) {
    try {
      const result = await readStore(inPlace, use, cacheBytes);
      // The result is valid even if a process has opened the store meanwhile, because entries are verified as
      // they are read. Only an incomplete last batch is ambiguous: it may be a write in progress.
      if (inPlace.contents.cutBytes === 0 || !mayRepeat() || !(await inPlace.mayHaveChanged()))
        return result;
    } catch (error) {
      // Apparent damage may be the work of a process that has opened the store meanwhile.
      if (!(error instanceof TangoError) || !(await inPlace.mayHaveChanged())) throw error;
      if (!mayRepeat()) {
        const text = 'the store was opened for writing while it was read; try again';
        throw new TangoError('ERR_LOCKED', `${text}: directory=${inPlace.directory}`);
      }
    }
  }
  using copied = new ReadOnlyStore(directory, options);
  await copied.switchToCopy();
  return await readStore(copied, use, cacheBytes);
}

/** Like withReadOnlyStore(), for a store in a file that only this process has. It leaves the file open. */
export async function withStoreFile<T>(
  file: OpenFile,
  { report, verifiesAll = false, cacheBytes }: ReadOnlyOptions,
  use: UseStore<T>,
): Promise<T> {
  using store = new ReadOnlyStore('.', { verifiesAll, onRead: reportReads(report) }, file);
  return await readStore(store, use, cacheBytes);
}

/** Returns true if the error reports that a part of a store's file is damaged or unreadable. */
export function isDamage(error: unknown): error is TangoError {
  return error instanceof TangoError && error.message.includes(RECOVER_REMEDY);
}

/** Returns a function for the option `onRead` of ReadOnlyStore. */
export function reportReads(report: ReportProgress | undefined): (bytes: number) => void {
  return (bytes) => report?.(() => `reading the store, ${humanise(bytes, 'bytes')} so far`);
}

async function readStore<T>(store: ReadOnlyStore, use: UseStore<T>, cacheBytes = 0): Promise<T> {
  const { entryBytesMax, backpointers } = store.shape;
  const units = { storageUnits: 1, spareUnits: 0, replicas: 1 };
  const options = { ...units, entryBytesMax, backpointers, compaction: false };
  const reading = cacheBytes ? { readOnly: { modifiedMs: store.modifiedMs }, cacheBytes } : {};
  await using tango = await openWith(Tango, new StoreReaderBackend(store, options, reading));
  const snapshot = await tango.at(tango.log.tailSync());
  assert(snapshot instanceof Snapshot, 'a log has snapshots');
  return await use(snapshot, tango, store);
}

/** `tangolog recover`: writes all that can be read of a store to a new store. */
import { join, resolve } from 'node:path';
import { UsageError } from '../../../common/text/option-values.ts';
import type { ReportProgress } from '../../../common/text/progress.ts';
import { isDamage, reportReads, withStoreFile } from '../../../runtime/read-only-log.ts';
import { writeNewStore } from '../../../runtime/store/backup.ts';
import { ownershipOfCopy } from '../../../runtime/store/files/file-ownership.ts';
import { type OpenFile, STORE_NAME } from '../../../runtime/store/files/file-system.ts';
import { TolerantFile } from '../../../runtime/store/files/tolerant-file.ts';
import { isInUse, openForReading, ReadOnlyStore } from '../../../runtime/store/read-only-store.ts';
import { isHidden } from '../../../tango-objects/monitoring/object-info.ts';
import { isWithin } from '../folder-paths.ts';
import { verifyObjects } from '../verify-store.ts';
import type { ObjectReport, RecoveryReport } from './recovery-report.ts';
import { NO_LOSSES, type Salvaged, type SalvageOptions, salvage } from './salvage.ts';

/**
 * Recovers the store in `directory` to the directory `to`. The new store appears there only after it has been
 * verified and synced. Throws UsageError if `to` is inside `directory`. Otherwise fails like salvage() and
 * writeNewStore(), or with ERR_INVALID_ARGUMENT if there is no store.
 */
export async function recoverStore(
  directory: string,
  to: string,
  report?: ReportProgress,
): Promise<RecoveryReport> {
  openForReading(resolve(directory)).close();
  if (isWithin(to, directory))
    throw new UsageError(`the new store must be outside the damaged store's directory: to=${to}`);
  const write = async (file: OpenFile): Promise<RecoveryReport> => {
    const salvaged =
      (await tryCopyOpenStore(directory, file, report)) ??
      salvageStore(directory, file, { correctsBits: true, copiesHistory: true }, report);
    const options = { report, verifiesAll: true };
    const objects = await withStoreFile(file, options, async (snapshot, _tango, store) => {
      await verifyObjects(snapshot, store, report);
      const listed = snapshot.named().filter((object) => !isHidden(object));
      return listed.map(({ name, type }): ObjectReport => {
        return { name, class: type, status: 'complete', positions: [] };
      });
    });
    const isListed = ({ name, class: type, status }: ObjectReport): boolean =>
      status !== 'complete' || !isHidden({ name, type });
    return { ...salvaged, objects: salvaged.objects?.filter(isListed) ?? objects };
  };
  return await writeNewStore(
    to,
    write,
    ownershipOfCopy(join(directory, STORE_NAME), to),
    directory,
  );
}

/** Calls salvage() for the store in `directory`. */
export function salvageStore(
  directory: string,
  target: OpenFile,
  options: SalvageOptions,
  report?: ReportProgress,
): Salvaged {
  const file = openForReading(resolve(directory));
  const onRead = reportReads(report);
  let total = 0;
  const read = (bytes: Uint8Array, at: number): number => {
    onRead((total += bytes.length));
    return file.read(bytes, at);
  };
  try {
    return salvage(new TolerantFile({ size: () => file.size(), read }), target, options);
  } finally {
    file.close();
  }
}

/**
 * Copies a store that is in use as a backup does, because salvage() could mistake its writes for damage.
 * Resolves to undefined, with `target` empty, if the store is closed or damaged.
 */
async function tryCopyOpenStore(
  directory: string,
  target: OpenFile,
  report?: ReportProgress,
): Promise<Salvaged | undefined> {
  if (!(await isInUse(resolve(directory)))) return undefined;
  try {
    using store = new ReadOnlyStore(directory, { onRead: reportReads(report) });
    const { trimMark: start, mark: end } = store.backUpTo(target).end;
    const noDamage = {
      correctedBytes: [],
      damagedBytes: [],
      unreadableBytes: [],
      lostPositions: [],
    };
    const flags = { closed: false, headerLost: false, endLost: false };
    return { ...NO_LOSSES, ...flags, ...noDamage, positions: { start, end } };
  } catch (error) {
    if (!isDamage(error)) throw error;
    target.truncate(0);
    return undefined;
  }
}

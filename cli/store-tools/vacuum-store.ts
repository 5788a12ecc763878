/** `tangolog vacuum`: calls `tango.vacuum()` on an existing store. */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { AS_TOOL } from '../../runtime/options/open-options.ts';
import { STORE_NAME } from '../../runtime/store/files/file-system.ts';
import { canShare } from '../../runtime/store/files/network-file-systems.ts';
import { ReadOnlyStore } from '../../runtime/store/read-only-store.ts';
import { markDirectoryAsCopy } from '../../runtime/store/restored-store.ts';
import { open } from '../../tango-objects/tango.ts';

export interface Vacuumed {
  /** The size of the store's file before and after the vacuum. */
  readonly bytesBefore: number;
  readonly bytes: number;
  /** See VacuumResult. */
  readonly skipped: readonly string[];
}

/** Rejects like open() and `tango.vacuum()`, or with ERR_INVALID_ARGUMENT if there is no store. */
export async function vacuumStore(directory: string, partial?: boolean): Promise<Vacuumed> {
  // Throws if there is no store, where open() would create one.
  const originMs = originOf(directory);
  const fileBytes = (): number => statSync(join(directory, STORE_NAME)).size;
  const bytesBefore = fileBytes();
  try {
    const skipped = await vacuum(directory, partial);
    return { bytesBefore, bytes: fileBytes(), skipped };
  } finally {
    // A backup remains a backup.
    if (originMs !== undefined) markDirectoryAsCopy(directory, originMs);
  }
}

function originOf(directory: string): number | undefined {
  using store = new ReadOnlyStore(directory);
  return store.originMs;
}

async function vacuum(directory: string, partial?: boolean): Promise<readonly string[]> {
  // A vacuum that fails must not have trimmed the history.
  await using tango = await open({
    ...AS_TOOL,
    directory,
    processes: canShare(directory),
    compaction: false,
  });
  const { skipped } = await tango.vacuum({ partial });
  await tango.close();
  return skipped;
}

/** Lists the open files of this process, on Linux. */
import { readdirSync, readlinkSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

const DESCRIPTORS = '/proc/self/fd';

/** Returns the path of each descriptor that refers to `directory` or to a file below it. */
export function openFilesIn(directory: string): string[] {
  const prefix = realpathSync(directory);
  return readdirSync(DESCRIPTORS).flatMap((name) => {
    try {
      return [readlinkSync(join(DESCRIPTORS, name))].filter((path) => path.startsWith(prefix));
    } catch {
      // The descriptor was closed after the listing.
      return [];
    }
  });
}

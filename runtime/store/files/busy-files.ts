/**
 * Windows refuses to replace a file that any program has open, and may refuse to delete it or to reuse its
 * name. Virus scanners, indexers and backup programs open files briefly and at any time.
 */
import { nap } from '../../../shared-memory/idle.ts';

/** The codes with which libuv reports such a conflict. A missing permission has the same codes. */
const BUSY_CODES = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'];
/** The delay starts at 1 ms and doubles up to this limit, so the delays add up to about 2 s. */
const DELAY_MS_MAX = 1024;

/**
 * Calls `change`, which renames, deletes or creates a file. On Windows it retries while the file may be open
 * in another program, and blocks the thread in between.
 */
export function retryWhileBusy<T>(change: () => T, platform = process.platform, wait = nap): T {
  for (let delayMs = 1; ; delayMs *= 2) {
    try {
      return change();
    } catch (cause) {
      const error = cause as NodeJS.ErrnoException;
      if (platform !== 'win32' || !BUSY_CODES.includes(error.code ?? '')) throw error;
      if (delayMs > DELAY_MS_MAX) {
        error.message += '; another program may have the file open';
        throw error;
      }
    }
    wait(delayMs);
  }
}

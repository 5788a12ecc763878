/**
 * Calls with `durability: 'later'` do not wait for the disk, and a thread could end before its last changes
 * are written. Once it has nothing else to do, it waits for them.
 */
import { TangoError } from '../../common/tango-error.ts';

/** A log on disk, as its owner has it. */
export interface LaggingLog {
  flush(): Promise<void>;
  stats(): { thread: { appends: number }; disk: { behind: number } | undefined };
}

/** With the number of appends of this thread when it last waited at its end. */
const logs = new Map<LaggingLog, { readonly mayLag: () => boolean; appends?: number }>();

/** `mayLag`: whether any thread has made such calls. */
export function flushAtEnd(log: LaggingLog, mayLag: () => boolean): void {
  if (logs.size === 0) process.on('beforeExit', flushAll);
  logs.set(log, { mayLag });
}

export function forgetEnd(log: LaggingLog): void {
  if (logs.delete(log) && logs.size === 0) process.off('beforeExit', flushAll);
}

/** Node calls this again after each wait. Appends of other threads alone do not keep this one alive. */
function flushAll(): void {
  for (const [log, before] of logs) {
    if (!before.mayLag()) continue;
    const { disk, thread } = log.stats();
    if (disk?.behind === 0 || thread.appends === before.appends) continue;
    before.appends = thread.appends;
    // No call is left that could report a failed disk.
    log.flush().catch((error) => {
      if (!(error instanceof TangoError && error.code === 'ERR_CLOSED')) throw error;
    });
  }
}

/**
 * Flushes on-disk logs before the owner's thread exits. Calls with `durability: 'later'` do not wait for
 * the disk, so the thread could otherwise exit before its last changes are written.
 */
import { TangoError } from '../../common/tango-error.ts';

/** The part of the owner's Tango that is needed to flush an on-disk log. */
export interface FlushableLog {
  flush(): Promise<void>;
  stats(): { thread: { appends: number }; disk: { behind: number } | undefined };
}

/** The registered logs. `appends` is this thread's append count at the last flush from `beforeExit`. */
const logs = new Map<FlushableLog, { readonly mayLag: () => boolean; appends?: number }>();

/**
 * Registers a log to be flushed on `beforeExit`.
 *
 * @param mayLag Returns whether any thread has used `durability: 'later'`.
 */
export function flushBeforeExit(log: FlushableLog, mayLag: () => boolean): void {
  if (logs.size === 0) process.on('beforeExit', flushAll);
  logs.set(log, { mayLag });
}

export function cancelFlushBeforeExit(log: FlushableLog): void {
  if (logs.delete(log) && logs.size === 0) process.off('beforeExit', flushAll);
}

/**
 * Flushes each log that may have unflushed changes. Node emits `beforeExit` again after each flush. A log is
 * flushed again only if this thread has appended since, so that other threads cannot keep this thread alive.
 */
function flushAll(): void {
  for (const [log, before] of logs) {
    if (!before.mayLag()) continue;
    const { disk, thread } = log.stats();
    if (disk?.behind === 0 || thread.appends === before.appends) continue;
    before.appends = thread.appends;
    // No caller is left to report a disk failure to, so it becomes an unhandled rejection.
    log.flush().catch((error) => {
      if (!(error instanceof TangoError && error.code === 'ERR_CLOSED')) throw error;
    });
  }
}

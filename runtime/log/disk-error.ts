/** What a log that is kept on disk refuses changes with. */
import { DISK_FULL, JOURNAL_ENDED, STORE_REPLACED } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';

/** Nothing was changed. The caller can make room, so it must be told without waiting for the disk. */
export function isRefusedByDisk(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_DISK_FULL';
}

/** The owner's event loop starts threads, and it blocks. */
export function journalAwayError(state: string): TangoError {
  const text = 'the journal starts again once this thread does not block';
  return new TangoError('ERR_ACTOR_EXITED', `${text}: ${state}`);
}

/** The error of close(). `reason`: DISK_FULL, DISK_FAILED or STORE_REPLACED; 0 if a thread has died. */
export function endLostError(reason: number): TangoError {
  const code = reason === DISK_FULL ? 'ERR_DISK_FULL' : 'ERR_DISK_FAILED';
  const why = reason === 0 ? ': a thread of the log has exited during close()' : '';
  const text = `the log is closed, and its last changes could not be flushed${why}`;
  return new TangoError(code, text);
}

/** `reason`: what the sequencer refuses with, see there. */
export function diskError(reason: number, state: string): TangoError {
  if (reason === JOURNAL_ENDED) {
    const text = 'the log was closed before the operation had ended';
    return new TangoError('ERR_ACTOR_EXITED', `${text}, ${state}`);
  }
  if (reason === DISK_FULL) {
    const text = `the disk has no room for the log, ${state}: make room, and it goes on by itself`;
    return new TangoError('ERR_DISK_FULL', text);
  }
  const text =
    reason === STORE_REPLACED
      ? `the store was deleted or replaced while it was open, ${state}: reads go on; close the log`
      : `the disk has failed, ${state}: reads go on; close the log and look at the disk`;
  return new TangoError('ERR_DISK_FAILED', text);
}

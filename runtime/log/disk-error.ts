/** The errors with which a log on disk rejects changes. */
import { DISK_FAILED, DISK_FULL, JOURNAL_ENDED, STORE_REPLACED } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';

/** What a failure of the disk can mean for a call, as the message states it, and the matching outcome. */
const OUTCOMES = {
  'nothing was changed': 'not-applied',
  'the store cannot be read': 'not-applied',
  'the latest changes may be lost': 'unknown',
  'the trim may be lost': 'unknown',
  'the upkeep of the store has failed': 'unknown',
} as const;

export type DiskErrorState = keyof typeof OUTCOMES;

/**
 * Returns whether `error` is ERR_DISK_FULL. A change that fails with that error has had no effect. The error
 * must be reported without waiting for the disk, because the disk may stay full until the caller frees space.
 */
export function isDiskFullError(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_DISK_FULL';
}

/**
 * The error for a blocking call of the owner after the journal's thread has died. Only the owner's event loop
 * can restart that thread.
 */
export function journalDownError(state: DiskErrorState): TangoError {
  const details = { outcome: OUTCOMES[state] };
  const text =
    "the journal's thread has exited, and cannot be restarted while this thread is blocked";
  return new TangoError(
    'ERR_ACTOR_EXITED',
    `${text}: ${state}; use the async call instead`,
    details,
  );
}

/**
 * The error with which close() reports lost changes.
 *
 * @param reason Why the log rejects writes, such as DISK_FULL or DISK_FAILED, or 0 if a thread has died.
 */
export function unflushedChangesError(reason: number): TangoError {
  const code = reason === DISK_FULL ? 'ERR_DISK_FULL' : 'ERR_DISK_FAILED';
  const why = reason === 0 ? ': a thread of the log exited during close()' : '';
  const text = `the log is closed, and its last changes could not be flushed${why}`;
  return new TangoError(code, text, { outcome: 'unknown' });
}

/**
 * Returns ERR_DISK_FAILED if the store will never accept a change again. Report it in place of a lack of
 * space, whose remedies would fail too.
 */
export function failedDiskError({ memory, upstream }: LogAccess): TangoError | undefined {
  if (memory.sequencer.rejectReason() === 0) upstream?.sharedStore?.detectFailure();
  const reason = memory.sequencer.rejectReason();
  const hasFailed = reason === DISK_FAILED || reason === STORE_REPLACED;
  return hasFailed ? diskError(reason, 'nothing was changed') : undefined;
}

/** Converts the result of `sequencer.rejectReason()` to an error. `state` says what became of the change. */
export function diskError(reason: number, state: DiskErrorState): TangoError {
  const details = { outcome: OUTCOMES[state] };
  if (reason === JOURNAL_ENDED) {
    const text = 'the log was closed before the operation completed';
    return new TangoError('ERR_ACTOR_EXITED', `${text}, and ${state}`, details);
  }
  if (reason === DISK_FULL) {
    const text = `the disk is full, so ${state}; free some space, and writes will succeed again`;
    return new TangoError('ERR_DISK_FULL', text, details);
  }
  const rescue = 'reads still work; to save the data, call backup()';
  const text =
    reason === STORE_REPLACED
      ? `the store was deleted or replaced while it was open, so ${state}; ${rescue} before you close the log`
      : `the disk has failed, so ${state}; ${rescue} to another disk, then close the log and check the disk`;
  return new TangoError('ERR_DISK_FAILED', text, details);
}

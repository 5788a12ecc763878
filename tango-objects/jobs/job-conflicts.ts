/** The conflict keys of a jobs object, which decide whether an operation aborts a concurrent transaction. */
import { EXPIRE, LEAVE, type Operation, RECOVER } from './job-operation.ts';

/** The conflict key of operations that name no job, such as a take. */
export const TAKE_CONFLICT_KEY = 'taking';
/** The conflict key of EXPIRE, which may remove any finished job. */
export const EXPIRY_CONFLICT_KEY = 'expiry';

/** Returns the conflict key of a job, which never equals one of the keys above. */
export function conflictKeyOfJob(key: string): string {
  return `job ${key}`;
}

/** Returns the conflict keys of an operation. An empty list conflicts with the whole object. */
export function conflictKeysOf(operation: Operation<unknown>): string[] {
  if (operation[0] === LEAVE) return [];
  if (operation[0] === EXPIRE) return [EXPIRY_CONFLICT_KEY];
  if (operation[0] === RECOVER) return [TAKE_CONFLICT_KEY, ...operation[3].map(conflictKeyOfJob)];
  return [typeof operation[1] === 'string' ? conflictKeyOfJob(operation[1]) : TAKE_CONFLICT_KEY];
}

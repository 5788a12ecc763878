/** Derives the owner and mode of a store's new files, and of its copies, from `log`. */
import { fchmodSync, fchownSync, fstatSync, statSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { probeSystemCalls } from './system-call-filter.ts';

export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/** The codes with which a user who lacks the right, or a file system without owners, rejects a change. */
const NOT_ALLOWED_CODES = ['EPERM', 'EACCES', 'EINVAL', 'ENOTSUP', 'ENOSYS'];
const [PERMISSION_BITS, GROUP_BITS, OTHER_BITS] = [0o777, 0o070, 0o007];
const [GROUP_READ, OTHER_READ] = [0o040, 0o004];
/** The mode with which to create a file before copyOwnership(). An open descriptor outlasts a later mode. */
export const PRIVATE_MODE = 0o600;
/** The user id with which fchown() changes nothing. */
const SAME_OWNER = -1;

/**
 * Returns the ownership for a backup or an export of the store's file, so that no more users can read it.
 * Returns undefined if all users can read the store's file. The copy is then like any new file.
 * @param log The path or the descriptor of the store's file.
 */
export function ownershipOfCopy(log: string | number): Ownership | undefined {
  const { gid, mode } = typeof log === 'number' ? fstatSync(log) : statSync(log);
  if (mode & OTHER_READ) return undefined;
  return { uid: SAME_OWNER, gid, mode: PRIVATE_MODE | (mode & GROUP_READ) };
}

/**
 * Sets the owner, group and permission bits of an open file or directory, as far as this user may. Only root
 * can give a file away. If the group cannot be set, the file's group gets no more access than other users.
 * Does nothing on Windows, where a new file inherits the permissions of its directory.
 */
export function copyOwnership(descriptor: number, { uid, gid, mode }: Ownership): void {
  if (process.platform === 'win32') return;
  const current = fstatSync(descriptor);
  if (uid !== SAME_OWNER && current.uid !== uid) tryChown(descriptor, uid, -1);
  const hasGroup = current.gid === gid || tryChown(descriptor, SAME_OWNER, gid);
  const withheld = hasGroup ? 0 : GROUP_BITS & ~((mode & OTHER_BITS) << 3);
  const wanted = mode & PERMISSION_BITS & ~withheld;
  if ((current.mode & PERMISSION_BITS) !== wanted) ifAllowed(() => fchmodSync(descriptor, wanted));
}

/** Like copyOwnership(), but async, for a file with PRIVATE_MODE and a result of ownershipOfCopy(). */
export async function shareWithGroup(file: FileHandle, { gid, mode }: Ownership): Promise<void> {
  if (mode === PRIVATE_MODE) return;
  const hasGroup = (await file.stat()).gid === gid;
  if (!hasGroup && probeSystemCalls('fchown') === 'fatal') return;
  // If either call fails, the file remains private.
  await Promise.resolve(hasGroup || file.chown(SAME_OWNER, gid))
    .then(() => file.chmod(mode))
    .catch(() => {});
}

function tryChown(descriptor: number, uid: number, gid: number): boolean {
  // systemd's SystemCallFilter=~@privileged kills a process for this call.
  if (probeSystemCalls('fchown') === 'fatal') return false;
  return ifAllowed(() => fchownSync(descriptor, uid, gid));
}

/** Returns false if the system does not allow the change. */
function ifAllowed(change: () => void): boolean {
  try {
    change();
    return true;
  } catch (error) {
    if (NOT_ALLOWED_CODES.includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  }
}

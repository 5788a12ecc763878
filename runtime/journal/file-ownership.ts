/** Gives a new file of a store the owner and mode of `log`, whichever user and umask created it. */
import { fchmodSync, fchownSync, fstatSync } from 'node:fs';

export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/** The codes with which a user who lacks the right, or a file system without owners, rejects a change. */
const NOT_ALLOWED_CODES = ['EPERM', 'EACCES', 'EINVAL', 'ENOTSUP', 'ENOSYS'];
const [PERMISSION_BITS, GROUP_BITS, OTHER_BITS] = [0o777, 0o070, 0o007];

/**
 * Sets the owner, group and permission bits of an open file or directory, as far as this user may. Only root
 * can give a file away. If the group cannot be set, the file's group gets no more access than other users.
 * Does nothing on Windows, where a new file inherits the permissions of its directory.
 */
export function copyOwnership(descriptor: number, { uid, gid, mode }: Ownership): void {
  if (process.platform === 'win32') return;
  const current = fstatSync(descriptor);
  if (current.uid !== uid) ifAllowed(() => fchownSync(descriptor, uid, -1));
  const hasGroup = current.gid === gid || ifAllowed(() => fchownSync(descriptor, -1, gid));
  const withheld = hasGroup ? 0 : GROUP_BITS & ~((mode & OTHER_BITS) << 3);
  const wanted = mode & PERMISSION_BITS & ~withheld;
  if ((current.mode & PERMISSION_BITS) !== wanted) ifAllowed(() => fchmodSync(descriptor, wanted));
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

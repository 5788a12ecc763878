/** Derives the owner and mode of a store's new files, and of its copies, from `log`. */
import { fchmodSync, fchownSync, fstatSync, realpathSync, statSync } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { dirname, resolve, sep } from 'node:path';
import { probeSystemCalls } from './system-call-filter.ts';

export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/** The codes with which a user who lacks the right, or a file system without owners, rejects a change. */
const NOT_ALLOWED_CODES = ['EPERM', 'EACCES', 'EINVAL', 'ENOTSUP', 'ENOSYS'];
const [PERMISSION_BITS, GROUP_BITS, OTHER_BITS] = [0o777, 0o070, 0o007];
const [GROUP_READ, GROUP_SEARCH, OTHER_READ, OTHER_SEARCH] = [0o040, 0o010, 0o004, 0o001];
/** The modes of all new files and folders. Widen them only later, because a descriptor outlasts a chmod. */
export const [PRIVATE_MODE, PRIVATE_FOLDER_MODE] = [0o600, 0o700];
/** The user id with which fchown() changes nothing. */
const SAME_OWNER = -1;

/**
 * Returns the ownership for a backup or an export, if the source is shared with a group, and only with that
 * group. Otherwise returns undefined, and the copy is private. A source that all users can read just has the
 * default mode of an earlier release.
 * @param source The path of the file that is copied.
 * @param target The path of the copy, or of its folder.
 */
export function ownershipOfCopy(source: string, target: string): Ownership | undefined {
  try {
    const { gid, mode } = statSync(source);
    if ((mode & (GROUP_READ | OTHER_READ)) !== GROUP_READ) return undefined;
    // The group must be able to reach the source. A folder that also encloses the copy protects both.
    const copy = resolve(target) + sep;
    for (let path = dirname(realpathSync(source)); path !== dirname(path); path = dirname(path)) {
      if (copy.startsWith(path + sep)) break;
      const folder = statSync(path);
      if (!(folder.mode & (folder.gid === gid ? GROUP_SEARCH : OTHER_SEARCH))) return undefined;
    }
    return { uid: SAME_OWNER, gid, mode: PRIVATE_MODE | GROUP_READ };
  } catch {
    // An open store can be copied even after its directory was removed.
    return undefined;
  }
}

/** Returns the ownership of a file that a copy replaces, without the access that the copy must not give. */
export function ownershipOfReplaced({ uid, gid, mode }: Ownership, copy?: Ownership): Ownership {
  return { uid, gid, mode: mode & ~OTHER_BITS & ~(copy?.gid === gid ? 0 : GROUP_BITS) };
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

/** Like copyOwnership(), but async, for a private file or folder of this user. */
export async function shareWithGroup(file: FileHandle, { gid, mode }: Ownership): Promise<void> {
  const hasGroup = (await file.stat()).gid === gid;
  if (!hasGroup && probeSystemCalls('fchown') === 'fatal') return;
  // If either call fails, the file remains private.
  await Promise.resolve(hasGroup || file.chown(SAME_OWNER, gid))
    .then(() => file.chmod(mode))
    .catch(() => {});
}

/** Gives the group of `ownership` the access to a private folder that a group has to its parent. */
export async function shareFolder(path: string, ownership: Ownership): Promise<void> {
  const mode = PRIVATE_FOLDER_MODE | ((await stat(dirname(path))).mode & GROUP_BITS);
  await using folder = await open(path, 'r');
  await shareWithGroup(folder, { ...ownership, mode });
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

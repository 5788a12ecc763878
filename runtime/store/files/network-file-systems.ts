/** Detects the file systems whose locks and caches are not coherent enough for a shared store. */
import { statfsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { TangoError } from '../../../common/tango-error.ts';
import { codeOf } from './disk-folder.ts';

/** The types that statfs(2) reports on Linux. SMB has one for each generation of its client. */
const NAMES = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'SMB'],
  [0xfe534d42, 'SMB'],
]);

/** Whether processes can share a store in the directory. If not, a tool opens the store exclusively. */
export function canShare(directory: string): boolean {
  return networkFileSystemOf(directory) === undefined;
}

/** Throws ERR_UNSUPPORTED if processes cannot share a store in the directory. */
export function checkCanShare(directory: string): void {
  const name = networkFileSystemOf(directory);
  if (name === undefined) return;
  const text = `\`processes: true\` could corrupt a store on ${name}: directory=${directory}`;
  const remedy =
    'move the store to a local disk, open it in one process without that option, or use etcd';
  throw new TangoError('ERR_UNSUPPORTED', `${text}; ${remedy}`);
}

/** Returns 'NFS' or 'SMB' if the directory is on such a file system, or would be created there. */
function networkFileSystemOf(directory: string): string | undefined {
  const path = resolve(directory);
  try {
    return NAMES.get(statfsSync(path).type);
  } catch (error) {
    // If the error also prevents opening the store, it is reported there.
    const isMissing = codeOf(error) === 'ENOENT' && dirname(path) !== path;
    return isMissing ? networkFileSystemOf(dirname(path)) : undefined;
  }
}

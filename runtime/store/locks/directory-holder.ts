/**
 * The contents of the lock file, which name the holder of a directory for the message of ERR_LOCKED. They do
 * not provide the exclusion itself (directory-lock.ts).
 */
import { closeSync, openSync, readFileSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { threadId } from 'node:worker_threads';
import { isoTime, systemMs } from '../../../common/dates.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { READ_FLAGS } from '../files/side-files.ts';

/**
 * Why a directory is locked: for an open log, while a backup or `tangolog import` writes a store, while a
 * process opens a store with `processes: true` ('join'), or while the store is migrated to etcd.
 */
export type DirectoryUse = 'open' | 'backup' | 'import' | 'join' | 'migrate';

/** Every field is absent if the lock file is missing, empty or damaged. */
export interface DirectoryHolder {
  readonly pid?: number;
  readonly host?: string;
  /** The boot id, or the host name on systems that have none. */
  readonly machine?: string;
  /** Distinguishes processes in different containers, which may agree in all fields above. */
  readonly pidNamespace?: string | undefined;
  readonly threadId?: number;
  readonly use?: DirectoryUse;
  readonly since?: string;
}

/** The holders that errors refer to. See busyHolderOf(). */
const busyHolders = new WeakMap<object, DirectoryHolder>();

export function thisThread(use: DirectoryUse): DirectoryHolder {
  return { ...thisProcess(), threadId, use, since: isoTime(systemMs()) as string };
}

/** Reads a lock file. Returns an empty object if the file is missing, empty, damaged or unreadable. */
export function readHolder(file: string): DirectoryHolder {
  try {
    const descriptor = openSync(file, READ_FLAGS);
    try {
      return { ...(JSON.parse(readFileSync(descriptor, 'utf8')) as DirectoryHolder) };
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return {};
  }
}

export function lockedError(holder: DirectoryHolder, directory: string): TangoError {
  const { pid, host, since } = holder;
  const isOwn = isThisProcess(holder);
  const thread = isOwn ? threadOf(holder) : undefined;
  const known = Object.entries({ holder: thread, directory, pid, host, since });
  const details = known.filter(([, value]) => value).map(([name, value]) => `${name}=${value}`);
  const text = `the directory of a log is ${stateOf(holder, isOwn)}: ${details.join(' ')}`;
  const isOpen = pid !== undefined && !isOwn && holder.use === 'open';
  const remedy = isOpen ? '; to share it, open it with `processes: true` in every process' : '';
  return new TangoError('ERR_LOCKED', text + remedy);
}

/** Like lockedError(), for the holder of the lock file. A caller may decide to wait for that holder. */
export function busyError(holder: DirectoryHolder, directory: string): TangoError {
  const error = lockedError(holder, directory);
  busyHolders.set(error, holder);
  return error;
}

/** Returns the holder if `error` is from busyError(). */
export function busyHolderOf(error: unknown): DirectoryHolder | undefined {
  return error instanceof TangoError ? busyHolders.get(error) : undefined;
}

export function frozenOpenerError({ pid }: DirectoryHolder, directory: string): TangoError {
  const text = 'a process is frozen or stalled while it opens the store, so nothing was changed';
  const details = `directory=${directory}${pid === undefined ? '' : ` pid=${pid}`}`;
  return new TangoError('ERR_TIMEOUT', `${text}: ${details}; resume or kill that process`);
}

export function earlierVersionError(directory?: string): TangoError {
  const text = 'an earlier version of tangolog, or another program, has the store open';
  const remedy = 'stop those processes first, because different versions cannot share a store';
  const details = directory === undefined ? '' : `: directory=${directory}`;
  return new TangoError('ERR_LOCKED', `${text}${details}; ${remedy}`);
}

export function otherDirectoryError(directory: string): TangoError {
  const text = "the store's file is open through another directory";
  const remedy = 'link or mount the whole directory, and not the file `log`';
  return new TangoError('ERR_LOCKED', `${text}: directory=${directory}; ${remedy}`);
}

/** The error for a caller that needs exclusive use of a store that is open with `processes: true`. */
export function sharedError(
  directory: string,
  pids: readonly number[],
  use: DirectoryHolder['use'],
): TangoError {
  const details = `directory=${directory}${pids.length > 0 ? ` pid=${pids.join(',')}` : ''}`;
  const text = `the directory of a log is open with \`processes: true\`: ${details}`;
  const remedy =
    use === 'open'
      ? 'use that option too, or close the log in every process'
      : 'choose another directory, or close the log in every process';
  return new TangoError('ERR_LOCKED', `${text}; ${remedy}`);
}

/** Returns the value of DirectoryHolder.machine for this process. */
function machine(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch {
    return hostname();
  }
}

function stateOf({ pid, use }: DirectoryHolder, isOwn: boolean): string {
  if (pid === undefined) return 'locked, and its lock file does not name the holder';
  const where = isOwn ? 'in this process' : 'in another process';
  if (use === 'backup') return `being written by a backup ${where}`;
  if (use === 'join') return `being opened with \`processes: true\` ${where}`;
  if (use === 'migrate') return `being migrated to etcd ${where}`;
  if (use === 'import') return `being written by tangolog import ${where}`;
  return `${isOwn ? 'already open' : 'open'} ${where}`;
}

function threadOf(holder: DirectoryHolder): string | undefined {
  if (holder.threadId === undefined) return undefined;
  if (holder.threadId === threadId) return 'this thread';
  return `another thread (${holder.threadId === 0 ? 'main' : `threadId ${holder.threadId}`})`;
}

function isThisProcess(holder: DirectoryHolder): boolean {
  const own = thisProcess();
  const { pid, host, pidNamespace } = holder;
  const isHere = host === own.host && holder.machine === own.machine;
  return isHere && pid === own.pid && pidNamespace === own.pidNamespace;
}

function thisProcess(): DirectoryHolder {
  return { pid: process.pid, host: hostname(), machine: machine(), pidNamespace: pidNamespace() };
}

function pidNamespace(): string | undefined {
  try {
    return readlinkSync('/proc/self/ns/pid');
  } catch {
    return undefined;
  }
}

/**
 * Detects the directory lock of earlier versions of tangolog, which may still be running. They create `lock`
 * as a folder:
 *
 *     lock/ID.json   identifies the holder, who touches the file every second
 *     lock/ID        a socket on which the holder listens
 *
 * The kernel accepts connections on the socket while the holder is alive, even if its event loop is
 * blocked. If the socket is unreachable, as from another machine, the holder is dead once it stops touching
 * its file.
 */
import { closeSync, lstatSync, openSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { basename, join } from 'node:path';
import { setTimeout } from '../../shared-memory/real-time.ts';
import { type DirectoryHolder, machine, readHolder } from './directory-holder.ts';
import { modifiedMs } from './disk-folder.ts';

const POLL_MS = 200;
/**
 * An unreachable holder counts as dead if it does not touch its file for this long. The time allows for
 * timers that are delayed by disk I/O or garbage collection.
 */
export const QUIET_MS = 10_000;
const HOLDER = /^[\da-f]{12}\.json$/;
/** The files that are safe to delete: a holder's own, and those that file managers leave in any folder. */
const REMOVABLE = /^([\da-f]{12}(\.json)?|\.DS_Store|\._.*|\.directory|Thumbs\.db|desktop\.ini)$/i;

export function isFolderLock(lock: string): boolean {
  return lstatSync(lock, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Resolves to the live process that holds the folder lock, or to undefined if there is none. */
export async function folderHolder(
  lock: string,
  quietMs: number,
  names = readdirSync(lock),
): Promise<DirectoryHolder | undefined> {
  const file = names.find((name) => HOLDER.test(name));
  if (file === undefined) return undefined;
  const path = join(lock, file);
  const holder = readHolder(path);
  const errorCode = await probeSocket(lock, basename(file, '.json'));
  // EAGAIN means that the holder is alive, but its listen backlog is full.
  if (errorCode === undefined || errorCode === 'EAGAIN') return holder;
  if (errorCode === 'ECONNREFUSED' && holder.machine === machine()) return undefined;
  return (await isTouched(path, quietMs)) ? holder : undefined;
}

/**
 * Removes a dead holder's folder, or resolves to the live holder. It deletes only the files that it listed at
 * the start. Each holder's file names are unique, so a new holder's files are never deleted.
 */
export async function removeDeadFolder(lock: string, quietMs: number) {
  // List BEFORE checking the holder, because a new holder's files may appear afterwards.
  const names = readdirSync(lock);
  const holder = await folderHolder(lock, quietMs, names);
  if (holder !== undefined) return holder;
  const foreign = names.find((name) => !REMOVABLE.test(name));
  if (foreign !== undefined)
    throw new Error(`the lock folder has an unknown file: ${join(lock, foreign)}`);
  for (const name of names) rmSync(join(lock, name), { force: true });
  rmdirSync(lock);
  return undefined;
}

/** Connects to the holder's socket. Resolves to undefined on success, and to the error code otherwise. */
async function probeSocket(lock: string, id: string): Promise<string | undefined> {
  if (process.platform === 'win32') return connectError(`\\\\.\\pipe\\tangolog-${id}`);
  if (process.platform !== 'linux') return connectError(join(lock, id));
  // Go through a descriptor, because socket paths are limited to about 100 bytes.
  const folder = openSync(lock, 'r');
  try {
    return await connectError(`/proc/self/fd/${folder}/${id}`);
  } finally {
    closeSync(folder);
  }
}

function connectError(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
}

async function isTouched(path: string, quietMs: number): Promise<boolean> {
  const touchedMs = modifiedMs(path);
  // Count polls instead of elapsed time, so that a process that was suspended still polls long enough.
  for (let leftMs = quietMs; leftMs > 0; leftMs -= POLL_MS) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    if (modifiedMs(path) !== touchedMs) return true;
  }
  return false;
}

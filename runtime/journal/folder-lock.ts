/**
 * The lock of earlier versions, which may still run: a folder in the place of the file `lock`.
 *
 *     lock/ID.json   who the holder is; touched every second
 *     lock/ID        a socket where the holder listens
 *
 * The kernel answers at the socket for as long as the holder lives, even if its event loop is blocked. Where
 * there is no answer, as from another machine, a holder is dead once it has stopped touching its file.
 */
import { closeSync, lstatSync, openSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { basename, join } from 'node:path';
import { setTimeout } from '../../shared-memory/real-time.ts';
import { type DirectoryHolder, machine, readHolder } from './directory-holder.ts';
import { writtenMs } from './disk-folder.ts';

const LOOK_MS = 200;
/** Long enough for a holder whose disk or garbage collector keeps it from its timers. */
export const QUIET_MS = 10_000;
const HOLDER = /^[\da-f]{12}\.json$/;
/** What a holder has in the folder, and what file managers leave in every folder. */
const REMOVED = /^([\da-f]{12}(\.json)?|\.DS_Store|\._.*|\.directory|Thumbs\.db|desktop\.ini)$/i;

export function isFolderLock(lock: string): boolean {
  return lstatSync(lock, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** The living process that holds the folder; undefined: there is none. */
export async function folderHolder(
  lock: string,
  quietMs: number,
  names = readdirSync(lock),
): Promise<DirectoryHolder | undefined> {
  const file = names.find((name) => HOLDER.test(name));
  if (file === undefined) return undefined;
  const path = join(lock, file);
  const holder = readHolder(path);
  const answer = await ask(lock, basename(file, '.json'));
  // It is too busy to accept.
  if (answer === undefined || answer === 'EAGAIN') return holder;
  if (answer === 'ECONNREFUSED' && holder.machine === machine()) return undefined;
  return (await isTouched(path, quietMs)) ? holder : undefined;
}

/** Removes what a dead holder left, by names that no other has: so it harms no process that came since. */
export async function removeDeadFolder(lock: string, quietMs: number) {
  // BEFORE the look at the holder: another's files may be there after it.
  const names = readdirSync(lock);
  const holder = await folderHolder(lock, quietMs, names);
  if (holder !== undefined) return holder;
  const foreign = names.find((name) => !REMOVED.test(name));
  if (foreign !== undefined) throw new Error(`a folder of something else: ${join(lock, foreign)}`);
  for (const name of names) rmSync(join(lock, name), { force: true });
  rmdirSync(lock);
  return undefined;
}

/** undefined: the holder listens. Otherwise the code of the error. */
async function ask(lock: string, id: string): Promise<string | undefined> {
  if (process.platform === 'win32') return errorAt(`\\\\.\\pipe\\tangolog-${id}`);
  if (process.platform !== 'linux') return errorAt(join(lock, id));
  // The path of a socket must be short.
  const folder = openSync(lock, 'r');
  try {
    return await errorAt(`/proc/self/fd/${folder}/${id}`);
  } finally {
    closeSync(folder);
  }
}

function errorAt(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
}

async function isTouched(path: string, quietMs: number): Promise<boolean> {
  const touchedMs = writtenMs(path);
  // Looks are counted, and not the time: a process that was stopped meanwhile has to look again.
  for (let leftMs = quietMs; leftMs > 0; leftMs -= LOOK_MS) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    if (writtenMs(path) !== touchedMs) return true;
  }
  return false;
}

/**
 * Keeps a local socket reachable on systems where sockets are files, such as macOS.
 *
 * Node removes the file when the listening thread exits, but not when a signal or process.exit() ends the
 * process. The next process that listens removes such stale files.
 *
 * The system may also delete the file of a live listener: macOS cleans its temporary folder of files that
 * have not been used for three days. A thread that finds no file asks the listener to create it again,
 * through a BroadcastChannel that is named after the path:
 *
 *   thread                      listener
 *     │── RESTORE ────────────────▶│  listens at the path again, if the file is missing
 *     │◀── Restored ───────────────│
 */
import { once } from 'node:events';
import { existsSync, fstatSync, lstatSync, mkdirSync, readdirSync, unlinkSync } from 'node:fs';
import { createServer, type ListenOptions, type Server, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { BroadcastChannel } from 'node:worker_threads';
import { setTimeout } from '../shared-memory/real-time.ts';

/** Identifies a listening socket. Threads share descriptors, so any thread can check that it is open. */
export interface ListenerIdentity {
  readonly descriptor: number;
  readonly inode: number;
}

/** The listener's answer. It has the message of the system's error if the file could not be created. */
interface Restored {
  readonly failure?: string;
}

const RESTORE = 'restore';
const FILE_NAME = /^tangolog-(\d+)-[\da-f]{12}(?:-\d+)?$/;
/** The interval at which a thread that waits for an answer checks that the listener still exists. */
const LISTENER_CHECK_MS = 10;

export function isFilePath(path: string): boolean {
  return path[0] === '/';
}

/** Creates the folder of a socket file if it is missing. Errors are ignored: listening then reports them. */
export function restoreFolder(path: string): void {
  try {
    mkdirSync(dirname(path), { mode: 0o700 });
  } catch {
    // The folder usually exists.
  }
}

/** Creates the file of a listening server again whenever a thread asks for it, until the server closes. */
export function restoreOnRequest(server: Server, options: ListenOptions & { path: string }): void {
  const { path } = options;
  // Every listener stays open until `server` closes. Closing one would delete the current file and drop the
  // connections in its backlog, and `server` has the descriptor of the ListenerIdentity.
  const replacements: Server[] = [];
  const restore = async (): Promise<void> => {
    if (!server.listening || existsSync(path)) return;
    restoreFolder(path);
    const replacement = createServer((socket) => server.emit('connection', socket));
    replacement.on('error', () => {});
    replacement.listen(options).unref();
    if (replacement.listening) replacements.push(replacement);
    await once(replacement, 'listening');
  };
  const channel = new BroadcastChannel(path);
  channel.unref();
  channel.onmessage = () => {
    restore()
      .then(
        (): Restored => ({}),
        ({ message }: Error): Restored => ({ failure: message }),
      )
      .then((answer) => server.listening && channel.postMessage(answer));
  };
  server.once('close', () => {
    channel.close();
    for (const replacement of replacements) replacement.close();
  });
}

/** Asks the listener at `path`, if there is one, to create its file again. Does not wait for an answer. */
export function requestRestore(path: string): void {
  const channel = new BroadcastChannel(path);
  channel.postMessage(RESTORE);
  channel.close();
}

/**
 * Like requestRestore(), but waits for the answer, however long the listener's event loop is blocked.
 * Resolves to undefined if the listener has closed or its thread has exited.
 */
export async function restoreFile(
  path: string,
  listener: ListenerIdentity,
): Promise<Restored | undefined> {
  let answer: Restored | undefined;
  const channel = new BroadcastChannel(path);
  channel.onmessage = (event) => {
    const { data } = event as { data: Restored | typeof RESTORE };
    if (data !== RESTORE) answer = data;
  };
  channel.postMessage(RESTORE);
  while (answer === undefined && inodeOf(listener.descriptor) === listener.inode)
    await new Promise<void>((resolve) => setTimeout(resolve, LISTENER_CHECK_MS));
  channel.close();
  return answer;
}

/** Returns the identity of a listening server, or undefined if the runtime exposes no descriptor. */
export function identityOf(server: Server): ListenerIdentity | undefined {
  const descriptor = descriptorOf(server);
  const inode = inodeOf(descriptor);
  return inode === undefined ? undefined : { descriptor, inode };
}

/** Returns the descriptor of a socket, or -1 if Node exposes none, as on Windows. */
export function descriptorOf(socket: Server | Socket): number {
  return (socket as { _handle?: { fd?: number } })._handle?.fd ?? -1;
}

/** Returns the inode number of an open socket, or undefined if the descriptor is not a socket. */
function inodeOf(descriptor: number): number | undefined {
  try {
    const stats = fstatSync(descriptor);
    return stats.isSocket() ? stats.ino : undefined;
  } catch {
    return undefined;
  }
}

export function isSocketFile(path: string): boolean {
  return isFilePath(path) && lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true;
}

/** Removes stale socket files that crashed processes left in `folder`. Errors are ignored. */
export function removeStaleSockets(folder: string): void {
  for (const path of staleSockets(folder)) {
    try {
      if (lstatSync(path).isSocket()) unlinkSync(path);
    } catch {
      // Another process has already removed the file, or this process lacks the permission.
    }
  }
}

function staleSockets(folder: string): string[] {
  try {
    const names = readdirSync(folder).filter((name) => {
      const [, pid] = FILE_NAME.exec(name) ?? [];
      return pid !== undefined && !isRunning(Number(pid));
    });
    return names.map((name) => join(folder, name));
  } catch {
    // The folder is not readable.
    return [];
  }
}

export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process belongs to another user.
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/**
 * Local sockets of one log: where they are, and how a peer introduces itself, in one line. Linux and Windows
 * have names for them that are in no file system. Elsewhere they are files, with short paths: macOS takes 103
 * bytes. Node removes such a file with the thread that listens there, but not when a signal or process.exit()
 * ends the process: the next one that listens does.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { lstatSync, readdirSync, readSync, statSync, unlinkSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TangoError } from '../common/tango-error.ts';

/** Structured-cloneable: where a thread listens, and what the others say first. */
export interface SocketAddress {
  readonly path: string;
  readonly secret: string;
}

type Platform = typeof process.platform;

const LINE_BYTES_MAX = 4096;
const FILE_PATH_BYTES_MAX = 103;
/** Of a number that is added to a path. */
const SUFFIX_BYTES = 11;
/** As many as the system allows: all threads may attach at once. */
const BACKLOG = 4096;
const FILE_NAME = /^tangolog-(\d+)-[\da-f]{12}(?:-\d+)?$/;

export function newAddress(platform: Platform = process.platform): SocketAddress {
  return { path: socketPath(platform), secret: randomUUID() };
}

function socketPath(platform: Platform): string {
  const name = `tangolog-${process.pid}-${randomBytes(6).toString('hex')}`;
  if (platform === 'linux') return `\0${name}`;
  if (platform === 'win32') return `\\\\.\\pipe\\${name}`;
  return join(folderFor(name), name);
}

function folderFor(name: string): string {
  const bytes = Buffer.byteLength(join(tmpdir(), name)) + SUFFIX_BYTES;
  return bytes <= FILE_PATH_BYTES_MAX ? tmpdir() : '/tmp';
}

/** Listens at `path`, and keeps no process alive. ERR_UNSUPPORTED when the system does not allow it. */
export async function listen(server: Server, path: string): Promise<void> {
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      // A listener shared by the processes of a cluster would not be in this one. Throws where Node's
      // permission model forbids it.
      server.listen({ path, exclusive: true, backlog: BACKLOG }, resolve);
    });
  } catch (cause) {
    const text = 'the threads of a log meet at a local socket, which the system refuses';
    throw new TangoError('ERR_UNSUPPORTED', `${text}: ${(cause as Error).message}`, { cause });
  }
  // One connection that cannot be accepted is its peer's matter.
  server.on('error', () => {});
  server.unref();
}

/** Removes what processes that have ended abruptly have left in `folder`, as far as that can be. */
export function removeLeftSockets(folder: string): void {
  for (const path of leftSockets(folder)) {
    try {
      if (lstatSync(path).isSocket()) unlinkSync(path);
    } catch {
      // Another process was faster, or it is not ours to remove.
    }
  }
}

function leftSockets(folder: string): string[] {
  try {
    const names = readdirSync(folder).filter((name) => {
      const [, pid] = FILE_NAME.exec(name) ?? [];
      return pid !== undefined && !isRunning(Number(pid));
    });
    return names.map((name) => join(folder, name));
  } catch {
    // The folder may not be listed.
    return [];
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** Whether more peers wait to be accepted than the system allows: worth another try. */
export function isCrowded(error: unknown, path: string): boolean {
  const { code } = error as NodeJS.ErrnoException;
  // Some systems refuse as if no thread listened. The file is there for as long as one does.
  return code === 'EAGAIN' || (code === 'ECONNREFUSED' && isSocketFile(path));
}

function isSocketFile(path: string): boolean {
  return path[0] === '/' && lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true;
}

/**
 * Whether the thread that listens at `path` has closed this connection. Does not need the event loop, and
 * does not block. The peer must have nothing left to send.
 */
export function hasPeerClosed(socket: Socket, path: string): boolean {
  // Node has already seen the end, and has not emitted 'close' yet.
  if (socket.destroyed || socket.readableEnded) return true;
  const { fd = -1 } = (socket as { _handle?: { fd?: number } })._handle ?? {};
  try {
    if (fd >= 0) return readSync(fd, new Uint8Array(1)) === 0;
    // Windows exposes no descriptor, but removes a named pipe together with its listener.
    if (process.platform === 'win32') statSync(path);
    return false;
  } catch (error) {
    // An open connection without data fails with EAGAIN.
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ECONNRESET' || code === 'ENOENT';
  }
}

/** Calls `onLine` once, with the first line; a peer that sends too much of it is cut off. */
export function readLine(socket: Socket, onLine: (line: string) => void): void {
  let text = '';
  const onData = (data: Buffer): void => {
    text += data.toString('utf8');
    const end = text.indexOf('\n');
    if (end < 0 && text.length < LINE_BYTES_MAX) return;
    socket.off('data', onData);
    if (end < 0) socket.destroy();
    else onLine(text.slice(0, end));
  };
  socket.on('data', onData);
}

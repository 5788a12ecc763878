/** A journal's files. Threads share descriptors: each call says where it reads or writes, and closes once. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { JournalFile, JournalFolder, ReadableFile } from './journal-folder.ts';

/** Tells a file from any other that is there at the same time. */
export interface FileIdentity {
  readonly dev: bigint;
  readonly ino: bigint;
}

type Call = 'close' | 'fdatasync' | 'fstat' | 'fsync' | 'open' | 'read' | 'rename' | 'unlink';
export type SystemCalls = Pick<typeof fs, `${Call | 'ftruncate' | 'write'}Sync`>;

/** Node refuses to read or write 2 GiB at once. */
const CALL_BYTES_MAX = 2 ** 30;
const CHECKS_PER_STAT = 64;

export class DiskFolder implements JournalFolder {
  readonly #path: string;
  readonly #system: SystemCalls;
  readonly #platform: typeof process.platform;

  /** `path` is that of a folder that exists. */
  constructor(path: string, system: SystemCalls = fs, platform = process.platform) {
    this.#path = path;
    this.#system = system;
    this.#platform = platform;
  }

  /** With 'r', for a file that this process may not be allowed to write, every write fails. */
  open(name: string, flags: 'r' | 'r+' = 'r+'): JournalFile | undefined {
    return unlessMissing(() => this.#open(name, flags));
  }

  create(name: string): JournalFile {
    // Not the old file cut to nothing: that would follow a link, and change a file that another has open.
    this.remove(name);
    return this.#open(name, 'wx+');
  }

  rename(from: string, to: string): void {
    this.#system.renameSync(join(this.#path, from), join(this.#path, to));
  }

  remove(name: string): void {
    unlessMissing(() => this.#system.unlinkSync(join(this.#path, name)));
  }

  sync(): void {
    // Windows opens no folder as a file, and keeps names in a journal of its own.
    if (this.#platform === 'win32') return;
    const folder = this.#system.openSync(this.#path, 'r');
    try {
      this.#system.fsyncSync(folder);
    } catch (error) {
      // What a file system answers that has no such call for folders.
      if (codeOf(error) !== 'EINVAL') throw error;
    } finally {
      this.#system.closeSync(folder);
    }
  }

  #open(name: string, flags: string): JournalFile {
    return new DiskFile(
      this.#system.openSync(join(this.#path, name), flags),
      this.#system,
      this.#path,
    );
  }
}

class DiskFile implements JournalFile {
  /** -1 once it is closed: the system may have given the number to another file. */
  #descriptor: number;
  #link: string | undefined;
  readonly #system: SystemCalls;
  readonly #directory: string | undefined;
  /** RLIMIT_FSIZE when it was last read. */
  #sizeLimit = 0;

  constructor(descriptor: number, system: SystemCalls, directory?: string) {
    this.#directory = directory;
    this.#descriptor = descriptor;
    this.#system = system;
  }

  get descriptor(): number {
    return this.#descriptor;
  }

  size(): number {
    return this.#system.fstatSync(this.#descriptor).size;
  }

  read(bytes: Uint8Array, at: number): number {
    assertPlace(at);
    let done = 0;
    while (done < bytes.length) {
      const count = this.#readSome(bytes, done, at + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(bytes: Uint8Array, at: number): number {
    assertPlace(at);
    const length = Math.min(bytes.length, CALL_BYTES_MAX);
    const count = this.#system.writeSync(this.#descriptor, bytes, 0, length, at);
    assert(count > 0 || length === 0, 'a write that does not fail takes something');
    return count;
  }

  sync(): void {
    this.#system.fdatasyncSync(this.#descriptor);
  }

  truncate(size: number): void {
    assertPlace(size);
    this.#system.ftruncateSync(this.#descriptor, size);
  }

  /** Makes no stat of the file: see placeCheck(). */
  growthMax(size: number): number {
    // A limit may be raised while the process runs.
    if (Number.isFinite(this.#sizeLimit)) this.#sizeLimit = fileSizeLimit();
    const available = this.#directory === undefined ? Infinity : availableBytes(this.#directory);
    return Math.max(0, Math.min(available, this.#sizeLimit - size));
  }

  close(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = -1;
    this.#link = undefined;
    if (descriptor >= 0) this.#system.closeSync(descriptor);
  }

  path(): string | undefined {
    try {
      return fs.readlinkSync(
        (this.#link ??= `${fs.realpathSync('/proc/self')}/fd/${this.#descriptor}`),
      );
    } catch {
      return undefined;
    }
  }

  #readSome(bytes: Uint8Array, from: number, at: number): number {
    const length = Math.min(bytes.length - from, CALL_BYTES_MAX);
    for (;;) {
      try {
        return this.#system.readSync(this.#descriptor, bytes, from, length, at);
      } catch (error) {
        // Node itself repeats any other call that a signal interrupts.
        if (codeOf(error) !== 'EINTR') throw error;
      }
    }
  }
}

/** A file that another thread has opened. `descriptor` returns -1 once that thread is about to close it. */
export function sharedDiskFile(descriptor: () => number): ReadableFile {
  const file = new DiskFile(descriptor(), fs);
  const checked = (call: () => number): number => {
    let cause: unknown;
    try {
      const result = descriptor() < 0 ? 0 : call();
      // AFTER the call: the system may have given the number of a closed descriptor to another file.
      if (descriptor() >= 0) return result;
    } catch (error) {
      cause = error;
    }
    // The system closes the descriptor if its thread is terminated.
    if (descriptor() < 0 || codeOf(cause) === 'EBADF')
      throw new TangoError('ERR_CLOSED', 'the log is closed');
    throw new TangoError(
      'ERR_DISK_FAILED',
      `the store cannot be read: ${(cause as Error).message}`,
      { cause },
    );
  };
  return {
    size: () => checked(() => file.size()),
    read: (bytes, at) => checked(() => file.read(bytes, at)),
  };
}

/** The free bytes of the directory's file system; Infinity: unknown. */
function availableBytes(directory: string): number {
  try {
    const { blocks, bavail, bsize } = fs.statfsSync(directory);
    // Some virtual file systems report no size at all.
    return blocks > 0 ? bavail * bsize : Infinity;
  } catch {
    return Infinity;
  }
}

/** The largest file that this process may write (`ulimit -f`); Infinity: no limit, or not Linux. */
function fileSizeLimit(): number {
  try {
    const limits = fs.readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max file size +(\d+)/m.exec(limits)?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}

/** Node takes any other number for "where the last call on this descriptor ended". */
function assertPlace(at: number): void {
  assert(Number.isSafeInteger(at) && at >= 0, 'a place in a file is a safe integer, not negative');
}

/** When the file was last written. It is opened, because NFS may otherwise answer from its cache. */
export function writtenMs(path: string): number {
  const file = fs.openSync(path, 'r');
  try {
    return fs.fstatSync(file).mtimeMs;
  } finally {
    fs.closeSync(file);
  }
}

/** Returns the outermost that was made. Node's own call never returns where none can be, as in `/proc`. */
export function makeFolder(path: string): string | undefined {
  const isThere = (): boolean => unlessMissing(() => fs.statSync(path))?.isDirectory() === true;
  if (isThere()) return undefined;
  const parent = dirname(path);
  const outermost = parent === path ? undefined : makeFolder(parent);
  try {
    fs.mkdirSync(path);
  } catch (error) {
    // Another process may have been faster.
    if (isThere()) return outermost;
    throw error;
  }
  return outermost ?? path;
}

/** Whether the next process would open this very file. */
export type PlaceCheck = (file: JournalFile) => boolean;

/**
 * After a stat, Linux gives the next write a new timestamp, and its sync takes half as long again. So most
 * checks ask for the name of the open file, which tells of a removal or a renaming, but not of a new mount.
 */
export function placeCheck(path: string, identity: FileIdentity): PlaceCheck {
  let checked: JournalFile | undefined;
  let checks = 0;
  let hasNames = true;
  return (file) => {
    if (hasNames && file === checked && ++checks % CHECKS_PER_STAT !== 0) {
      hasNames = file.path?.() === path;
      if (hasNames) return true;
    }
    checked = file;
    return leadsTo(path, identity);
  };
}

/** Whether the path still leads to that file, and not to none, or to one in its place. */
export function leadsTo(path: string, { dev, ino }: FileIdentity): boolean {
  const there = unlessMissing(() => fs.statSync(path, { bigint: true }));
  return there?.ino === ino && there.dev === dev;
}

export function unlessMissing<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    // A file may be in the place of a folder above.
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) return undefined;
    throw error;
  }
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

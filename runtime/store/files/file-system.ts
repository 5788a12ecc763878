/**
 * The interface through which a store uses the file system, so that tests can simulate a disk. All calls
 * block. A call that fails throws a system error with a `code`.
 */
import { constants } from 'node:os';
import { TangoError } from '../../../common/tango-error.ts';
import type { Ownership } from './file-ownership.ts';

/** The name of a store's file in its folder. */
export const STORE_NAME = 'log';
const PAGE_BYTES = 4096;
/** The buffers of bytesBeforeZeros(). They are small enough to stay in the processor's cache. */
const [ZEROS, PIECE] = [Buffer.alloc(128 * 1024), Buffer.alloc(128 * 1024)];

export interface OpenFile {
  size(): number;
  /**
   * Reads into `bytes` from offset `at` and returns the count, which is short only at the end of the file.
   */
  read(bytes: Uint8Array, at: number): number;
  /** Writes at least one byte at offset `at` and returns the count. The file grows as needed. */
  write(bytes: Uint8Array, at: number): number;
  /** Makes all earlier writes and the file's size durable. */
  sync(): void;
  /** Truncates the file to `size` bytes. The new size is durable after the next sync. */
  truncate(size: number): void;
  close(): void;
  /** Returns how many bytes the file could grow from `size`, or Infinity if that is unknown. */
  growthMax?(size: number): number;
  /** The file descriptor, if there is one. Any thread can read from it. */
  readonly descriptor?: number;
  /** Returns the current path of the open file, or undefined if the system does not provide it. */
  path?(): string | undefined;
}

export type ReadableFile = Pick<OpenFile, 'size' | 'read'>;

export interface Folder {
  open(name: string): OpenFile | undefined;
  /** Creates an empty file, replacing any existing file of that name. See DiskFolder for `ownership`. */
  create(name: string, ownership?: Ownership): OpenFile;
  /** Renames a file, replacing any existing file named `to`. */
  rename(from: string, to: string): void;
  remove(name: string): void;
  /** Makes all earlier creations, renames and removals durable. */
  sync(): void;
}

/** What openStore() needs. */
export type StoreFolder = Pick<Folder, 'open' | 'sync'>;

/** Returns true if a call failed only for lack of space: a full disk, a quota, or the file size limit. */
export function isFull({ code = '', errno }: NodeJS.ErrnoException): boolean {
  // Node has no code for EDQUOT, and reports only its number.
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code) || errno === -constants.errno.EDQUOT;
}

/** Returns true if a sync failed. The contents of the disk are unknown after that. */
export function isFailedSync(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'fdatasync';
}

/**
 * Returns the length of a range of the file without its trailing zeros, rounded up to PAGE_BYTES. Most of a
 * small store is zeros, which a native comparison skips faster than a search for batch headers.
 */
export function bytesBeforeZeros(file: ReadableFile, fileOffset: number, bytes: number): number {
  for (let end = bytes; end > 0; end -= ZEROS.length) {
    const start = Math.max(0, end - ZEROS.length);
    const count = file.read(PIECE.subarray(0, end - start), fileOffset + start);
    if (PIECE.compare(ZEROS, 0, count, 0, count) === 0) continue;
    let page = count - 1 - ((count - 1) % PAGE_BYTES);
    while (PIECE.compare(ZEROS, page, count, page, count) === 0) page -= PAGE_BYTES;
    return start + Math.min(count, page + PAGE_BYTES);
  }
  return 0;
}

export function writeFully(file: OpenFile, bytes: Uint8Array, at: number): void {
  for (let done = 0; done < bytes.length;) {
    done += file.write(done === 0 ? bytes : bytes.subarray(done), at + done);
  }
}

/** Wraps the system error of a read of the store's file. */
export class ReadError extends TangoError {
  constructor(cause: unknown) {
    super('ERR_DISK_FAILED', `the store cannot be read: ${(cause as Error).message}`, { cause });
  }
}

/**
 * The interface through which a store uses the file system, so that tests can simulate a disk. All calls
 * block. A call that fails throws a system error with a `code`.
 */
import { constants } from 'node:os';
import type { Ownership } from './file-ownership.ts';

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
  // Node 20 has no code for EDQUOT, and reports only its number.
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code) || errno === -constants.errno.EDQUOT;
}

/** Returns true if a sync failed. The contents of the disk are unknown after that. */
export function isFailedSync(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'fdatasync';
}

export function writeFully(file: OpenFile, bytes: Uint8Array, at: number): void {
  for (let done = 0; done < bytes.length; ) {
    done += file.write(done === 0 ? bytes : bytes.subarray(done), at + done);
  }
}

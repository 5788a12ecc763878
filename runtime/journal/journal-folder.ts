/** What a journal asks of the disk. All calls block. Errors are the system's, with their `code`. */

export interface JournalFile {
  size(): number;
  /** Fills `bytes` from `at` on; returns how many there were: fewer only at the end of the file. */
  read(bytes: Uint8Array, at: number): number;
  /** Writes at least one of `bytes` at `at`, and returns how many. The file grows as needed. */
  write(bytes: Uint8Array, at: number): number;
  /** What was written before the call is on the disk, and the size of the file, once it returns. */
  sync(): void;
  /** Cuts the file to `size` bytes. That is durable after the next sync. */
  truncate(size: number): void;
  close(): void;
  /** By how many bytes the file could grow from `size`. Infinity, or no such method: unknown. */
  growthMax?(size: number): number;
  /** The system's descriptor, which every thread can read from; undefined: there is none. */
  readonly descriptor?: number;
  /** Where the system says that the open file is now; undefined: it does not say. */
  path?(): string | undefined;
}

export type ReadableFile = Pick<JournalFile, 'size' | 'read'>;

export interface JournalFolder {
  open(name: string): JournalFile | undefined;
  /** An empty file in the place of whatever had the name. */
  create(name: string): JournalFile;
  /** Takes the place of whatever was called `to`. */
  rename(from: string, to: string): void;
  remove(name: string): void;
  /** Names that were given and taken before the call are on the disk once it returns. */
  sync(): void;
}

/** Whether a write has found no room; nothing else is wrong then. EFBIG: the file must not become larger. */
export function isFull({ code = '' }: NodeJS.ErrnoException): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code);
}

/** After such an error it is unknown what the disk has. */
export function isFailedSync(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'fdatasync';
}

export function writeWhole(file: JournalFile, bytes: Uint8Array, at: number): void {
  for (let done = 0; done < bytes.length; ) {
    done += file.write(done === 0 ? bytes : bytes.subarray(done), at + done);
  }
}

/** Reads a file with unreadable blocks, such as bad sectors or blocks that fail a file system's checksum. */
import type { ReadableFile } from './file-system.ts';

/** The unit in which disks and file systems fail. */
const BLOCK_BYTES = 4096;
/** The errors that describe the state of the process or the descriptor, and not of a block. */
const OTHER_ERRORS = ['EBADF', 'EISDIR', 'ENOMEM', 'ERR_CLOSED'];

/** Returns zeros in place of an unreadable block. The caller must verify all that it reads by checksum. */
export class TolerantFile implements ReadableFile {
  /** The offsets of the blocks that could not be read. They are not tried again, which can take seconds. */
  readonly #unreadable = new Set<number>();
  readonly #file: ReadableFile;
  #lastError: unknown;

  constructor(file: ReadableFile) {
    this.#file = file;
  }

  size(): number {
    return this.#file.size();
  }

  read(bytes: Uint8Array, at: number): number {
    const whole = this.isUnreadable(at, at + bytes.length) ? undefined : this.#tryRead(bytes, at);
    if (whole !== undefined) return whole;
    const end = Math.min(at + bytes.length, this.size());
    for (let block = blockOf(at); block < end; block += BLOCK_BYTES) {
      const start = Math.max(block, at);
      const piece = bytes.subarray(start - at, Math.min(block + BLOCK_BYTES, end) - at);
      if (!this.#unreadable.has(block) && this.#tryRead(piece, start) !== undefined) continue;
      this.#unreadable.add(block);
      piece.fill(0);
    }
    return Math.max(0, end - at);
  }

  /** The error of the last failed read, or undefined if no block is unreadable. */
  get error(): unknown {
    return this.#unreadable.size > 0 ? this.#lastError : undefined;
  }

  /** Lets later reads try the unreadable blocks again. */
  forget(): void {
    this.#unreadable.clear();
  }

  /** Returns true if an earlier read has failed in the bytes [start, end). */
  isUnreadable(start: number, end: number): boolean {
    if (this.#unreadable.size === 0) return false;
    for (let block = blockOf(start); block < end; block += BLOCK_BYTES) {
      if (this.#unreadable.has(block)) return true;
    }
    return false;
  }

  /** Returns the byte range of each block that could not be read, in ascending order. */
  unreadableBlocks(): { readonly start: number; readonly end: number }[] {
    const starts = [...this.#unreadable].sort((a, b) => a - b);
    return starts.map((start) => ({ start, end: start + BLOCK_BYTES }));
  }

  #tryRead(bytes: Uint8Array, at: number): number | undefined {
    try {
      return this.#file.read(bytes, at);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === undefined || OTHER_ERRORS.includes(code)) throw error;
      this.#lastError = error;
      return undefined;
    }
  }
}

function blockOf(offset: number): number {
  return offset - (offset % BLOCK_BYTES);
}

/** Makes a stream readable more than once, by copying what has been read of it into a temporary file. */
import { closeSync, openSync, readSync, writeFileSync } from 'node:fs';
import { TangoError } from '../../actors/tango-error.ts';

const PIECE_BYTES = 64 * 1024;

export class SpooledSource implements AsyncIterable<Uint8Array> {
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #path: string;
  readonly #file: number;
  #bytes = 0;
  /** Shared by all readers, since an abandoned reader may still be waiting for a piece. */
  #fetching: Promise<boolean> | undefined;
  #isClosed = false;

  /** The caller removes the file at `path`, after close(). */
  constructor(source: AsyncIterable<Uint8Array>, path: string) {
    this.#pieces = source[Symbol.asyncIterator]();
    this.#path = path;
    this.#file = openSync(path, 'w+', 0o600);
  }

  /** Starts at the first byte. Throws what the source throws, ERR_DISK_FULL and ERR_DISK_FAILED. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (let offset = 0; !this.#isClosed; ) {
      if (offset < this.#bytes) {
        const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, this.#bytes - offset));
        const bytes = readSync(this.#file, piece, 0, piece.length, offset);
        offset += bytes;
        yield piece.subarray(0, bytes);
      } else if (!(await (this.#fetching ??= this.#fetch()))) return;
    }
  }

  close(): void {
    this.#isClosed = true;
    closeSync(this.#file);
  }

  /** Resolves to false at the end. The end and errors stay in #fetching, for later readers. */
  async #fetch(): Promise<boolean> {
    const { done, value } = await this.#pieces.next();
    if (done || this.#isClosed) return false;
    try {
      writeFileSync(this.#file, value);
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException;
      const text = `the input cannot be copied: file=${this.#path}: ${message}`;
      const isFull = code === 'ENOSPC' || code === 'EDQUOT';
      throw new TangoError(isFull ? 'ERR_DISK_FULL' : 'ERR_DISK_FAILED', text, { cause });
    }
    this.#bytes += value.length;
    this.#fetching = undefined;
    return true;
  }
}

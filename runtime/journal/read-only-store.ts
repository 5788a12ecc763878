/**
 * Reads a store without locking it. checkUnmodified() detects whether another process opened it meanwhile.
 */
import { join, resolve } from 'node:path';
import type { LogMemory } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { lockedError } from './directory-holder.ts';
import { holderOf } from './directory-lock.ts';
import { DiskFolder, modifiedMs, sharedDiskFile, unlessMissing } from './disk-folder.ts';
import { FileReader } from './file-reader.ts';
import type { JournalFile, ReadableFile } from './journal-folder.ts';
import { type JournalContents, JournalReader, type JournalVisitor } from './journal-reader.ts';
import type { JournalEnd } from './journal-writer.ts';
import { segmentOffset } from './segments.ts';
import { STORE_NAME } from './store-file.ts';
import { readHeader, type StoreShape } from './store-shape.ts';
import { openWindow } from './window.ts';

export interface ReadOptions {
  /** Whether fill() verifies every batch that is not trimmed, rather than only the end of the store. */
  readonly verifiesAll?: boolean;
  /** Called after each read from the file, with the total number of bytes read so far. */
  readonly onRead?: (bytes: number) => void;
}

/** Makes a JournalReader decode and verify all batches. */
const DISCARDING_VISITOR: JournalVisitor = { begin() {}, entry() {}, absent() {}, trimmed() {} };

const NO_WRITES: Omit<JournalFile, keyof ReadableFile> = {
  write: throwReadOnly,
  sync: throwReadOnly,
  truncate: throwReadOnly,
  close: throwReadOnly,
};

export class ReadOnlyStore implements Disposable {
  readonly directory: string;
  readonly format: number;
  readonly shape: StoreShape;
  readonly bytes: number;
  readonly #file: JournalFile;
  readonly #writtenMs: number | undefined;
  readonly #options: ReadOptions;
  #bytesRead = 0;
  #contents: JournalContents | undefined;
  #memory: LogMemory | undefined;

  /** Reads the header, even if the store is in use. Throws ERR_INVALID_ARGUMENT if there is no store. */
  constructor(directory: string, options: ReadOptions = {}) {
    this.#options = options;
    this.directory = resolve(directory);
    this.#file = openForReading(this.directory);
    try {
      this.#writtenMs = this.#lastWrittenMs();
      this.bytes = this.#file.size();
      const { format, shape } = readHeader(this.#file, STORE_NAME);
      this.format = format;
      this.shape = shape;
    } catch (error) {
      this.#file.close();
      throw error;
    }
  }

  /**
   * Rejects with ERR_LOCKED if the store is open, or was written after this object was created. The caller
   * must then discard what it has read.
   */
  async checkUnmodified(): Promise<void> {
    const holder = await holderOf(this.directory);
    if (holder !== undefined) throw lockedError(holder, this.directory);
    if (this.#lastWrittenMs() === this.#writtenMs) return;
    const text = 'the store was opened for writing while it was read: try again';
    throw new TangoError('ERR_LOCKED', `${text}: directory=${this.directory}`);
  }

  /** Returns the file offset at which the last batch ends, or undefined if there is no batch. */
  endOffsetOf({ segments, offset }: JournalEnd): number | undefined {
    const last = segments.at(-1);
    return last && segmentOffset(last.index, this.shape.segmentBytes) + offset;
  }

  /** Initializes a log from the store. No other thread may have the log's memory yet. Throws ERR_CORRUPT. */
  fill(memory: LogMemory): undefined {
    const reader = new JournalReader(
      { ...NO_WRITES, ...this.#counted(this.#file) },
      STORE_NAME,
      this.shape,
    );
    this.#contents = reader.scan(this.#options.verifiesAll ? DISCARDING_VISITOR : undefined);
    openWindow(memory, { file: this.#file, shape: this.shape }, this.#contents, 0);
    const shared = sharedDiskFile(() => memory.sharedFile.descriptor());
    memory.file = new FileReader(memory, this.#counted(shared));
    this.#memory = memory;
  }

  get contents(): JournalContents {
    assert(this.#contents !== undefined, 'fill() must be called first');
    return this.#contents;
  }

  [Symbol.dispose](): void {
    this.#memory?.sharedFile.close();
    this.#file.close();
  }

  /** Wraps `file` so that its reads are reported to `onRead`. */
  #counted(file: ReadableFile): ReadableFile {
    return {
      size: () => file.size(),
      read: (bytes, at) => {
        const count = file.read(bytes, at);
        this.#bytesRead += count;
        this.#options.onRead?.(this.#bytesRead);
        return count;
      },
    };
  }

  #lastWrittenMs(): number | undefined {
    return unlessMissing(() => modifiedMs(join(this.directory, STORE_NAME)));
  }
}

function throwReadOnly(): never {
  throw new Error('a read-only store cannot be written');
}

function openForReading(directory: string): JournalFile {
  let file: JournalFile | undefined;
  try {
    file = new DiskFolder(directory).open(STORE_NAME, 'r');
  } catch (cause) {
    const text = `the store cannot be read: directory=${directory}: ${(cause as Error).message}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
  }
  if (file !== undefined) return file;
  throw new TangoError(
    'ERR_INVALID_ARGUMENT',
    `there is no such directory, or no store in it: directory=${directory}`,
  );
}

/**
 * Allocates and measures the free space of a shared store for a thread that writes (protocol.md#file-space),
 * so that no change depends on the maintainer. Both methods need the write lock, and throw system errors
 * except for a full disk.
 */
import type { LogAccess } from '../../log/log-access.ts';
import { FileUpkeep } from '../file-upkeep.ts';
import type { BatchCursor } from '../format/batch-cursor.ts';
import type { StoreWriter } from './store-writer.ts';

export class SharedSpace {
  readonly #client: LogAccess;
  readonly #writer: StoreWriter;
  readonly #cursor: BatchCursor;
  readonly #upkeep: FileUpkeep;
  /** The current segment and the number of segments at the last call of beforeAppend(). */
  #seen = { segmentIndex: -1, segments: 0 };

  constructor(client: LogAccess, writer: StoreWriter, cursor: BatchCursor) {
    this.#client = client;
    this.#writer = writer;
    this.#cursor = cursor;
    this.#upkeep = new FileUpkeep(client);
  }

  /** Adds one segment if fewer than `bytes` are free, and publishes the free space. */
  allocate(bytes: number): void {
    const listed = this.#writer.listSegments(true);
    if (bytes > 0) this.#upkeep.tryGrow(listed, bytes);
    this.#upkeep.publish(listed, listed.trimMark);
  }

  /** Measures again if the end of a segment has stayed unused, or any process has shrunk the file. */
  beforeAppend(): void {
    const { segmentIndex, last } = this.#cursor;
    const seen = this.#seen;
    if (segmentIndex === seen.segmentIndex && last.segments === seen.segments) return;
    this.#seen = { segmentIndex, segments: last.segments };
    this.allocate(0);
    this.#client.fileSpace.onSpaceUsed();
  }
}

/**
 * Determines how much a store's file can grow. The file system reports its free space, but not a quota. A
 * quota shows only when the file cannot grow although there is free space. From then on the disk counts as
 * full, until the file's size changes.
 */
import { isFailedSync, isFull, type OpenFile } from './file-system.ts';

/** How long the free space is cached, and how long the file is not grown after a failed attempt. */
const CACHE_MS = 100;

export class GrowthLimit {
  readonly #file: OpenFile;
  readonly #segmentBytes: number;
  /** How many bytes the file could grow, with the time and the file size at which that was measured. */
  #measured = { bytes: 0, atMs: 0, size: -1 };
  /** The size at which the file has met a quota. */
  #quotaSize: number | undefined;
  #retryMs = 0;

  constructor(file: OpenFile, segmentBytes: number) {
    this.#file = file;
    this.#segmentBytes = segmentBytes;
  }

  /** Whether the file is at a quota. Only a successful tryGrow() can show that the quota was raised. */
  get isAtQuota(): boolean {
    return this.#quotaSize !== undefined;
  }

  /** Returns how many bytes the file can grow from `size`, or Infinity if that is unknown. */
  bytes(size: number, nowMs: number): number {
    if (size === this.#quotaSize) return 0;
    this.#quotaSize = undefined;
    if (size !== this.#measured.size || nowMs >= this.#measured.atMs + CACHE_MS)
      this.#measured = { bytes: this.#reported(size), atMs: nowMs, size };
    return this.#measured.bytes;
  }

  /**
   * Calls `grow` to add a segment to a file of `size` bytes. Returns false if there is no space, or if there
   * was none a moment ago. Throws other errors.
   */
  tryGrow(size: number, nowMs: number, grow: () => void): boolean {
    if (nowMs < this.#retryMs) return false;
    try {
      grow();
      return true;
    } catch (error) {
      if (!isFull(error as Error) || isFailedSync(error)) throw error;
      this.#retryMs = nowMs + CACHE_MS;
      this.onFull(size);
      return false;
    }
  }

  /** Call after a write to a file of `size` bytes has failed for lack of space. */
  onFull(size: number): void {
    this.#measured.size = -1;
    this.#quotaSize = this.#reported(size) >= this.#segmentBytes ? size : undefined;
  }

  #reported(size: number): number {
    return this.#file.growthMax?.(size) ?? Number.POSITIVE_INFINITY;
  }
}

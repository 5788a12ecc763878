/**
 * Keeps changes from using the space that a checkpoint in progress needs (protocol.md#when-to-checkpoint). A
 * quota shows only when the file cannot grow. If the maintainer is late, writers would fill the file before
 * they learn of the quota, and no checkpoint would ever fit.
 */
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { LogAccess } from '../../log/log-access.ts';
import { FileUpkeep } from '../file-upkeep.ts';
import type { StoreWriter } from './store-writer.ts';

export function isCheckpointInProgress({ memory }: LogAccess): boolean {
  return memory.views.owner(AdvisoryLock.CHECKPOINT) !== 0;
}

export class CheckpointSpace {
  readonly #client: LogAccess;
  readonly #writer: StoreWriter;
  #checkedSegment: number | undefined;

  constructor(client: LogAccess, writer: StoreWriter) {
    this.#client = client;
    this.#writer = writer;
  }

  /**
   * During a checkpoint, allocates the segment after `segment`, or else publishes how little space is left.
   * Needs the write lock. Throws system errors, except for a full disk.
   */
  beforeChange(segment: number): void {
    if (segment === this.#checkedSegment || !isCheckpointInProgress(this.#client)) return;
    this.#checkedSegment = segment;
    const { usage, threads } = this.#client.memory;
    const [upkeep, segments] = [new FileUpkeep(this.#client), this.#writer.listSegments()];
    upkeep.tryGrow(segments, segments.segmentBytes);
    if (!upkeep.isAtQuota) return;
    upkeep.publish(segments, usage.reclaimedTo());
    threads.notice();
  }
}

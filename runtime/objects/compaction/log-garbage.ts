/**
 * Estimates the size of the next checkpoint (its cost), and the space that it would free (the garbage): the
 * bytes of the log that it would replace, less its cost.
 *
 * The minimums and the estimates of deletions and new keys are promises (protocol.md#when-to-checkpoint).
 */
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import type { Player } from '../base/player.ts';
import { dataBytesOf } from '../base/state-growth.ts';
import { PlayedUpdates } from '../base/table-view.ts';
import { RecordAppender } from '../checkpoints/record-appender.ts';
import type { CheckpointContext } from '../checkpoints/state-encoder.ts';
import { lowestReferenceIn } from '../playback/checkpoints-in-log.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import { GARBAGE_PER_COST } from './schedule.ts';

/** A checkpoint needs at least this much garbage: the smaller of a size and a share of the capacity. */
export const GARBAGE_BYTES_MIN = 4 * 1024 * 1024;
const GARBAGE_SHARE_MIN = 1 / 32;

/** The last checkpoint that this thread has played. */
interface LastCheckpoint {
  /** See CheckpointSummary.limit. */
  readonly limit: Position;
  /** The lowest position that the checkpoint needs. */
  readonly start: Position;
  /** The checkpoint's size in the log, and how much of that is relocated values. */
  readonly cost: number;
  readonly relocated: number;
  /** The size of the data that counts against the data quota (data-quota.ts). */
  readonly dataBytes: number;
}

const NONE: LastCheckpoint = { limit: 0, start: 0, cost: 0, relocated: 0, dataBytes: 0 };

export class LogGarbage {
  readonly #context: CheckpointContext;
  #lastCheckpoint = NONE;
  /** The size of each state in the last checkpoint, and about how many elements the state has. */
  #sizes = new Map<ObjectId, number>();
  #counts = new Map<ObjectId, number>();
  /** The element counts at the mark of the checkpoint that is being written. */
  #countsAtMark = new Map<ObjectId, number>();
  /** The estimated share of the last checkpoint's data that has not been deleted. */
  #remaining = 1;

  constructor(context: CheckpointContext) {
    this.#context = context;
  }

  /**
   * Saves the element counts at a mark, since the views may shrink before the checkpoint's record arrives.
   */
  onMark(): void {
    this.#countsAtMark = new Map();
    this.#addCounts(this.#countsAtMark);
    for (const player of this.#context.playback.players.values()) startCounting(player);
  }

  onCheckpoint({ sections, limit, relocated }: CheckpointIndex): void {
    const lowest = lowestReferenceIn(sections);
    // Ignore a checkpoint that an earlier version wrote without relocating: it replaces little.
    if (lowest < Number.POSITIVE_INFINITY && relocated === undefined) return;
    this.#sizes = new Map(sections.map(({ object, bytes }) => [object, bytes]));
    const cost =
      new RecordAppender(this.#context.client).footprintOf(this.#sizes.values()) + (relocated ?? 0);
    const dataBytes = dataBytesOf(this.#sizes.values(), relocated);
    this.#lastCheckpoint = {
      limit,
      start: Math.min(limit, lowest),
      cost,
      relocated: relocated ?? 0,
      dataBytes,
    };
    this.#remaining = 1;
    [this.#counts, this.#countsAtMark] = [this.#countsAtMark, new Map()];
    // A view that has skipped the mark has no count yet.
    this.#addCounts(this.#counts);
  }

  /** Called when a new view of `object` has started from a state with `count` elements. */
  onViewOpened(object: ObjectId, count: number): void {
    if (count > 0) this.#counts.set(object, count);
    startCounting(this.#context.playback.players.get(object));
  }

  /** Raises each count to the current number of elements in the object's view. */
  #addCounts(counts: Map<ObjectId, number>): void {
    for (const [object, player] of this.#context.playback.players) {
      const count = player.count?.() ?? 0;
      if (count > (counts.get(object) ?? 0)) counts.set(object, count);
    }
  }

  /** Estimates deletions by comparing each view's element count with the saved count. Takes O(objects). */
  checkForRemovals(): void {
    const { directory, playback } = this.#context;
    let [before, after] = [0, 0];
    for (const [object, bytes] of this.#sizes) {
      const [player, count] = [playback.players.get(object), this.#counts.get(object)];
      const isDropped =
        player === undefined &&
        (directory.dropped.has(object) || directory.objectOf(object) === undefined);
      const share = count === undefined ? 1 : Math.min(1, (player?.count?.() ?? count) / count);
      before += bytes;
      after += isDropped ? 0 : bytes * share;
    }
    this.#remaining = before === 0 ? 1 : after / before;
  }

  /** The lowest position that the current state depends on. */
  get start(): Position {
    return Math.max(this.#lastCheckpoint.start, this.#context.client.memory.sequencer.trimMark());
  }

  /** Returns the size of the last checkpoint, less what has been deleted since. */
  cost(): number {
    return Math.min(this.#lastCheckpoint.cost * this.#remaining, this.costMax());
  }

  /**
   * Estimates what the new keys of maps and sets add to cost(). Their entries are probably as large as the
   * earlier ones, but cannot be larger than the updates that have set them.
   */
  addedBytes(): number {
    // The estimate takes O(objects), so make it only if it may delay a checkpoint.
    if (this.bytes() < Math.max(this.bytesMin(), GARBAGE_PER_COST * this.cost())) return 0;
    let sum = 0;
    for (const [object, bytes] of this.#sizes) {
      const player = this.#context.playback.players.get(object);
      const played = player?.table?.played;
      if (!played?.count) continue;
      const added = Math.max(0, (player?.count?.() ?? 0) - played.count);
      sum += Math.min((added * bytes) / played.count, played.bytesOf(added));
    }
    return sum;
  }

  /**
   * Estimates an upper bound for the next checkpoint's size, counting all recent entries as new data.
   */
  costMax(): number {
    const { memory, space } = this.#context.client;
    const { cost, dataBytes } = this.#lastCheckpoint;
    const { bytes, untrackedBytes } = memory.usage.data();
    const estimate = (bytes + untrackedBytes) * (dataBytes > 0 ? Math.max(1, cost / dataBytes) : 1);
    return Math.min(estimate, Math.max(cost, space.used(this.start)));
  }

  /** Returns the least amount of garbage that justifies a checkpoint. */
  bytesMin(): number {
    return Math.min(GARBAGE_BYTES_MIN, GARBAGE_SHARE_MIN * this.#context.client.space.capacity());
  }

  /** Returns the bytes below `end` that a checkpoint would replace, less its own cost. */
  bytes(end: Position = Number.POSITIVE_INFINITY): number {
    const { memory, space } = this.#context.client;
    const from = Math.max(this.#lastCheckpoint.limit, memory.sequencer.trimMark());
    if (end <= from) return 0;
    const above = Number.isFinite(end) ? space.used(end) : 0;
    return space.used(from) - above + this.#lastCheckpoint.relocated - this.cost();
  }
}

function startCounting(player: Player | undefined): void {
  if (player?.table) player.table.played = new PlayedUpdates(player.count?.() ?? 0);
}

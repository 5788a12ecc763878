/** Estimates what the next checkpoint would cost, and how much of the log it would replace for that. */
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import { dataBytesOf } from '../base/state-growth.ts';
import { lowestIn } from '../playback/checkpoints-in-log.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import { RecordAppender } from './record-appender.ts';
import type { CheckpointWorld } from './state-encoder.ts';

/** The last checkpoint that this thread has played. */
interface Last {
  readonly limit: Position;
  /** The lowest position that it needs. */
  readonly start: Position;
  /** Its bytes in the log, and the part of them that relocated values take. */
  readonly cost: number;
  readonly relocated: number;
  readonly dataBytes: number;
}

const NONE: Last = { limit: 0, start: 0, cost: 0, relocated: 0, dataBytes: 0 };

export class LogGarbage {
  readonly #world: CheckpointWorld;
  #last = NONE;
  /** The size of each state in the last checkpoint, and about how many elements the state has. */
  #sizes = new Map<ObjectId, number>();
  #counts = new Map<ObjectId, number>();
  /** The element counts at the mark of the checkpoint that is being written. */
  #countsAtMark = new Map<ObjectId, number>();
  /** The share of the last checkpoint's data that seems to be left. */
  #remaining = 1;

  constructor(world: CheckpointWorld) {
    this.#world = world;
  }

  /** A checkpoint stores the states at its mark. They may shrink before its record is appended. */
  marked(): void {
    this.#countsAtMark = new Map();
    this.#addCounts(this.#countsAtMark);
  }

  checkpointed({ sections, limit, relocated }: CheckpointIndex): void {
    const lowest = lowestIn(sections);
    // A checkpoint that has left values where they were replaces little more than the one before it.
    if (lowest < Number.POSITIVE_INFINITY && relocated === undefined) return;
    this.#sizes = new Map(sections.map(({ object, bytes }) => [object, bytes]));
    const cost =
      new RecordAppender(this.#world.client).footprintOf(this.#sizes.values()) + (relocated ?? 0);
    const dataBytes = dataBytesOf(this.#sizes.values(), relocated);
    this.#last = {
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

  /** `count`: the number of elements in the state from which a new view of the object has started. */
  opened(object: ObjectId, count: number): void {
    if (count > 0) this.#counts.set(object, count);
  }

  /** Raises each count to the current number of elements in the object's view. */
  #addCounts(counts: Map<ObjectId, number>): void {
    for (const [object, player] of this.#world.playback.players) {
      const count = player.count?.() ?? 0;
      if (count > (counts.get(object) ?? 0)) counts.set(object, count);
    }
  }

  /** Compares the number of elements in each view with that at the last checkpoint. Takes O(objects). */
  checkForRemovals(): void {
    const { directory, playback } = this.#world;
    let [before, now] = [0, 0];
    for (const [object, bytes] of this.#sizes) {
      const [player, count] = [playback.players.get(object), this.#counts.get(object)];
      const isDropped =
        player === undefined &&
        (directory.dropped.has(object) || directory.objectOf(object) === undefined);
      const share = count === undefined ? 1 : Math.min(1, (player?.count?.() ?? count) / count);
      before += bytes;
      now += isDropped ? 0 : bytes * share;
    }
    this.#remaining = before === 0 ? 1 : now / before;
  }

  /** The lowest position that the current state depends on. */
  get start(): Position {
    return Math.max(this.#last.start, this.#world.client.memory.sequencer.trimMark());
  }

  /** What the last checkpoint took, less what has been deleted since. */
  cost(): number {
    return Math.min(this.#last.cost * this.#remaining, this.costMax());
  }

  /** The most that the next checkpoint is likely to take: everything since the last one may be new data. */
  costMax(): number {
    const { memory, space } = this.#world.client;
    const { cost, dataBytes } = this.#last;
    const { bytes, untrackedBytes } = memory.usage.data();
    const estimate = (bytes + untrackedBytes) * (dataBytes > 0 ? Math.max(1, cost / dataBytes) : 1);
    return Math.min(estimate, Math.max(cost, space.used(this.start)));
  }

  /** The bytes below `end` that a checkpoint would replace, beyond its own cost. */
  bytes(end: Position = Number.POSITIVE_INFINITY): number {
    const { memory, space } = this.#world.client;
    const from = Math.max(this.#last.limit, memory.sequencer.trimMark());
    if (end <= from) return 0;
    const above = Number.isFinite(end) ? space.used(end) : 0;
    return space.used(from) - above + this.#last.relocated - this.cost();
  }
}

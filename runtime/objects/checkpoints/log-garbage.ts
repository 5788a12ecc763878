/** Estimates what the next checkpoint would cost, and how much of the log it would replace for that. */
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import type { Player } from '../base/player.ts';
import { dataBytesOf } from '../base/state-growth.ts';
import { lowestIn } from '../playback/checkpoints-in-log.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import { RecordAppender } from './record-appender.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** The least garbage. */
const GARBAGE_BYTES_MIN = 4 * 1024 * 1024;
const GARBAGE_SHARE_MIN = 1 / 32;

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
  readonly #context: CheckpointContext;
  #last = NONE;
  /** The size of each state in the last checkpoint, and the number of elements that its view had since. */
  #sizes = new Map<ObjectId, number>();
  readonly #counts = new Map<ObjectId, number>();
  /** The share of the last checkpoint's data that seems to be left. */
  #remaining = 1;

  constructor(context: CheckpointContext) {
    this.#context = context;
  }

  checkpointed({ sections, limit, relocated }: CheckpointIndex): void {
    const lowest = lowestIn(sections);
    // A checkpoint that has left values where they were replaces little more than the one before it.
    if (lowest < Number.POSITIVE_INFINITY && relocated === undefined) return;
    this.#sizes = new Map(sections.map(({ object, bytes }) => [object, bytes]));
    const cost =
      new RecordAppender(this.#context.client).footprintOf(this.#sizes.values()) + (relocated ?? 0);
    const dataBytes = dataBytesOf(this.#sizes.values(), relocated);
    this.#last = {
      limit,
      start: Math.min(limit, lowest),
      cost,
      relocated: relocated ?? 0,
      dataBytes,
    };
    this.#remaining = 1;
    this.#counts.clear();
    for (const [object, player] of this.#context.playback.players) this.opened(object, player);
  }

  opened(object: ObjectId, player: Player): void {
    const count = player.count?.();
    if (count) this.#counts.set(object, count);
  }

  /** Compares the number of elements in each view with that at the last checkpoint. Takes O(objects). */
  checkForRemovals(): void {
    const { directory, playback } = this.#context;
    let [before, now] = [0, 0];
    for (const [object, bytes] of this.#sizes) {
      const [player, count] = [playback.players.get(object), this.#counts.get(object)];
      const isDropped = player === undefined && directory.objectOf(object) === undefined;
      const share = count === undefined ? 1 : Math.min(1, (player?.count?.() ?? count) / count);
      before += bytes;
      now += isDropped ? 0 : bytes * share;
    }
    this.#remaining = before === 0 ? 1 : now / before;
  }

  /** The lowest position that the current state depends on. */
  get start(): Position {
    return Math.max(this.#last.start, this.#context.client.memory.sequencer.trimMark());
  }

  /** What the last checkpoint took, less what has been deleted since. */
  cost(): number {
    return Math.min(this.#last.cost * this.#remaining, this.costMax());
  }

  /** The most that the next checkpoint is likely to take: everything since the last one may be new data. */
  costMax(): number {
    const { memory, space } = this.#context.client;
    const { cost, dataBytes } = this.#last;
    const { bytes, untrackedBytes } = memory.usage.data();
    const estimate = (bytes + untrackedBytes) * (dataBytes > 0 ? Math.max(1, cost / dataBytes) : 1);
    return Math.min(estimate, Math.max(cost, space.used(this.start)));
  }

  /** The least garbage. */
  bytesMin(): number {
    return Math.min(GARBAGE_BYTES_MIN, GARBAGE_SHARE_MIN * this.#context.client.space.capacity());
  }

  /** The bytes below `end` that a checkpoint would replace, beyond its own cost. */
  bytes(end: Position = Number.POSITIVE_INFINITY): number {
    const { memory, space } = this.#context.client;
    const from = Math.max(this.#last.limit, memory.sequencer.trimMark());
    if (end <= from) return 0;
    const above = Number.isFinite(end) ? space.used(end) : 0;
    return space.used(from) - above + this.#last.relocated - this.cost();
  }
}

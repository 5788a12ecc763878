/**
 * Decides when large views need a checkpoint earlier than compaction.ts would write one. Each thread holds
 * its own copy of the changes since a table, and each new thread has to play them, so these changes
 * must stay small compared with the table (protocol.md#when-to-checkpoint).
 */
import { Counter } from '../../../actors/thread-counters.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import type { Position, Procedure } from '../records/log.ts';
import type { LargeViews } from './large-views.ts';
import type { LogGarbage } from './log-garbage.ts';

/**
 * A checkpoint is due when the overlays reach this share of its cost: while the log is being written, once it
 * is idle, and at close(). With etcd, every process receives each checkpoint, so only REMOTE_SHARE applies.
 */
const [BUSY_SHARE, IDLE_SHARE, CLOSE_SHARE, REMOTE_SHARE] = [1 / 2, 1 / 16, 1 / 256, 1];
/** The overlays must also reach this share of the threshold for tables. */
const THRESHOLD_SHARE = 1 / 4;
/** The log is idle if its tail has not moved for this many calls of maintain(). */
const IDLE_POLLS = 2;
/** A thread that only writes plays its changes this many times between two checkpoints. */
const PLAYS_PER_CHECKPOINT = 4;

export class TableSchedule {
  readonly #context: Pick<ThreadContext, 'client' | 'playback'>;
  readonly #views: LargeViews;
  readonly #garbage: LogGarbage;
  /** The bytes that this thread had appended when play() was last called. */
  #appendedAtPlay = 0;
  #tail: Position = -1;
  #idlePolls = 0;

  constructor(
    context: Pick<ThreadContext, 'client' | 'playback'>,
    views: LargeViews,
    garbage: LogGarbage,
  ) {
    this.#context = context;
    this.#views = views;
    this.#garbage = garbage;
  }

  /** Call periodically. Returns true if the log has just become idle, which may make a checkpoint due. */
  maintain(): boolean {
    const tail = this.#context.client.tail();
    this.#idlePolls = tail === this.#tail ? this.#idlePolls + 1 : 0;
    this.#tail = tail;
    return this.#idlePolls === IDLE_POLLS && !this.#views.isEmpty;
  }

  isCheckpointDue(): boolean {
    if (this.#views.isEmpty) return false;
    const bytesMax = this.#bytesMax();
    // playedBytes() is a cheap upper bound for newBytes(), which encodes a sample of each overlay.
    return this.#views.playedBytes() >= bytesMax && this.#views.newBytes() >= bytesMax;
  }

  /** Whether a checkpoint at close() would save the next open enough playback. */
  isDueAtClose(): boolean {
    const { client, playback } = this.#context;
    // A thread that has not played the newest checkpoint yet cannot know whether it has tables.
    const mayUseTables =
      playback.position < client.memory.usage.stateStart() && this.#views.areStatesLarge;
    return (
      (this.#views.usesTables || mayUseTables) &&
      this.#garbage.bytes() >= this.#bytesFor(CLOSE_SHARE)
    );
  }

  /** Whether play() should be called. Otherwise a thread that only writes would not see its overlays. */
  isPlayDue(): boolean {
    if (this.#views.isEmpty) return false;
    const appended = this.#context.client.counters.get(Counter.APPENDED_BYTES);
    const bytesMin = this.#isIdle() ? 1 : this.#bytesMax() / PLAYS_PER_CHECKPOINT;
    return appended - this.#appendedAtPlay >= bytesMin;
  }

  *play(): Procedure<void> {
    const { client, playback } = this.#context;
    this.#appendedAtPlay = client.counters.get(Counter.APPENDED_BYTES);
    yield* playback.playTo(client.tail());
  }

  #isIdle(): boolean {
    return this.#idlePolls >= IDLE_POLLS && this.#context.client.isTail(this.#tail);
  }

  #bytesMax(): number {
    if (this.#context.client.memory.capabilities.isRemote) return this.#bytesFor(REMOTE_SHARE);
    return this.#bytesFor(this.#isIdle() ? IDLE_SHARE : BUSY_SHARE);
  }

  #bytesFor(share: number): number {
    return Math.max(THRESHOLD_SHARE * this.#views.bytesMin, share * this.#garbage.cost());
  }
}

/**
 * Checkpoints that are written although the log has room. A thread that is far behind, such as one that
 * joins, asks for one. A thread that has played the log writes it, and all that are behind begin there.
 *
 *   far behind ──▶ ask ──▶ notice ──▶ another thread's next change: a checkpoint ──▶ play the rest
 *
 * That is advice: without an answer the thread plays everything itself. The next start from disk, and another
 * process of a cluster, cannot ask. For those, a thread that rests after many changes writes one unasked.
 */
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { Right } from '../../../shared-memory/view-table.ts';
import { newestCheckpoint } from '../playback/checkpoints-in-log.ts';
import { isWorthStates } from '../playback/stream-positions.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { type LogClient, type Position, type Procedure, pause } from '../records/log.ts';

/** Fewer entries than this take less time than a checkpoint. */
const ENTRIES_MIN = 8192;
/** How many entries a new thread plays in a millisecond: it waits no longer than playing would take. */
const PLAYED_PER_MS = 500;
/** How long a busy thread needs to answer, and one that rests: that one looks every 100 ms. */
const [BUSY_MS, RESTING_MS] = [3, 120];
const LOOK_MS = 0.5;
/** A thread that appends less between two looks rests. */
const APPENDS_AT_REST = 64;
/** On disk even a busy thread writes one after so many, or each start would play them again. */
const APPENDS_ON_DISK_MAX = 2 ** 16;
/** Unasked, the states must take at most this part of what was written since the last checkpoint. */
const PART_UNASKED = 1 / 8;

export class CheckpointRequests {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly #isPossible: boolean;
  /** Requests up to here are met, or this thread has made them, or has tried to meet them. */
  #settled: Position = 0;
  /** Calls of this thread that wait for a checkpoint. */
  #waiting = 0;
  #isResting = false;
  /** What this thread had appended at the last checkpoint, and when it was last asked whether it rests. */
  #then = { appends: 0, bytes: 0 };
  #appendsSeen = 0;

  /** `isPossible`: the log writes checkpoints by itself. */
  constructor(client: LogClient, loader: EntryLoader, isPossible: boolean) {
    this.#client = client;
    this.#loader = loader;
    this.#isPossible = isPossible;
  }

  /** Whether another thread waits for a checkpoint, or one is due unasked. */
  get isDue(): boolean {
    const { counters, memory } = this.#client;
    const isAsked = memory.views.asked() > this.#settled && this.#waiting === 0;
    const isLong = counters.appends - this.#then.appends >= APPENDS_ON_DISK_MAX;
    return (
      isAsked || this.#isResting || (isLong && memory.sizes.isKept === true && this.#isWorth())
    );
  }

  /** Up to where a checkpoint is due; undefined: up to where this thread has played. Due once. */
  take(): Position | undefined {
    const asked = this.#client.memory.views.asked();
    const isAsked = asked > this.#settled;
    this.checkpointed(asked);
    return isAsked ? asked : undefined;
  }

  /** A checkpoint was played, or this thread begins one: requests up to `covered` are settled. */
  checkpointed(covered: Position): void {
    this.#settled = Math.max(this.#settled, covered);
    const { appends, appendedBytes: bytes } = this.#client.counters;
    this.#then = { appends, bytes };
    this.#isResting = false;
  }

  /** Call now and then. */
  lookForRest(): void {
    if (!this.#client.memory.sizes.isKept && this.#client.gateway === undefined) return;
    const { appends } = this.#client.counters;
    const rests = appends - this.#appendsSeen < APPENDS_AT_REST;
    this.#isResting = rests && appends - this.#then.appends >= ENTRIES_MIN && this.#isWorth();
    this.#appendsSeen = appends;
  }

  /**
   * For a thread that has played everything below `from`. Ends when there is a checkpoint that leaves little
   * to play, and otherwise after as long as it would take to play the rest.
   */
  *wait(from: Position): Procedure<void> {
    const { context, memory } = this.#client;
    if (!this.#isPossible || this.#client.tail() - from < ENTRIES_MIN || !this.#hasOthers()) return;
    const covered = yield* this.#newest();
    const tail = this.#client.tail();
    const entries = tail - Math.max(from, covered);
    if (entries < ENTRIES_MIN || !isWorthStates(memory.views.states(), entries)) return;
    // A checkpoint that is under way serves this thread as well.
    if (this.#waiting === 0 && memory.views.owner(Right.CHECKPOINT) === 0) {
      this.#settled = tail;
      memory.views.ask(tail);
    }
    const begin = context.now();
    const playingMs = entries / PLAYED_PER_MS;
    const answerMs = playingMs > RESTING_MS ? RESTING_MS : BUSY_MS;
    const isOver = (): boolean => {
      const isBegun = memory.views.owner(Right.CHECKPOINT) !== 0;
      return context.now() - begin >= (isBegun ? playingMs : answerMs);
    };
    this.#waiting++;
    try {
      while (!isOver() && (yield* this.#newest()) <= covered) yield* pause(LOOK_MS);
    } finally {
      this.#waiting--;
    }
  }

  /** What the newest checkpoint in the log covers. */
  *#newest(): Procedure<Position> {
    return (yield* newestCheckpoint(this.#client, this.#loader))?.covered ?? 0;
  }

  #hasOthers(): boolean {
    const { sizes, threads } = this.#client.memory;
    for (let thread = sizes.actorThreads; thread < threads.count; thread++) {
      const isOther = thread !== this.#client.flight.thread;
      if (isOther && threads.state(thread) === ThreadState.ALIVE) return true;
    }
    return false;
  }

  #isWorth(): boolean {
    const { counters, memory } = this.#client;
    return memory.views.states() <= (counters.appendedBytes - this.#then.bytes) * PART_UNASKED;
  }
}

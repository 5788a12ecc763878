/**
 * Checkpoints on request, between those that compaction writes. A thread that is far behind, such as one that
 * joins, asks for one. A thread that has played the log writes it, and all that are behind begin there.
 *
 *   far behind ──▶ ask ──▶ notice ──▶ another thread's next change: a checkpoint ──▶ play the rest
 *
 * That is advice: without an answer the thread plays everything itself.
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

export class CheckpointRequests {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly #isPossible: boolean;
  /** Requests up to here are met, or this thread has made them, or has tried to meet them. */
  #settled: Position = 0;
  /** Calls of this thread that wait for a checkpoint. */
  #waiting = 0;

  /** `isPossible`: the log writes checkpoints by itself. */
  constructor(client: LogClient, loader: EntryLoader, isPossible: boolean) {
    this.#client = client;
    this.#loader = loader;
    this.#isPossible = isPossible;
  }

  /** Whether another thread waits for a checkpoint. */
  get isDue(): boolean {
    return this.#client.memory.views.asked() > this.#settled && this.#waiting === 0;
  }

  /** Up to where another thread wants a checkpoint; undefined: none does. Returns each request once. */
  take(): Position | undefined {
    if (!this.isDue) return undefined;
    this.checkpointed(this.#client.memory.views.asked());
    return this.#settled;
  }

  /** A checkpoint was played, or this thread begins one: requests up to `covered` are settled. */
  checkpointed(covered: Position): void {
    this.#settled = Math.max(this.#settled, covered);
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
}

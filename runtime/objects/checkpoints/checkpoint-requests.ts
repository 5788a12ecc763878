/**
 * Checkpoints on request, in addition to those that compaction writes. A thread that is far behind, such as
 * a new thread, requests a checkpoint. A thread of the same process that is up to date writes it, and the
 * threads that are behind start from it.
 *
 *   far behind ──▶ request ──▶ notice ──▶ another thread's next change writes a checkpoint ──▶ play the rest
 *
 * This is only an optimization: if no thread responds, the requester plays the entries itself.
 */
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import { newestCheckpoint } from '../playback/checkpoints-in-log.ts';
import { isRestoreWorthwhile } from '../playback/stream-positions.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { type LogClient, type Position, type Procedure, pause } from '../records/log.ts';

/** Playing fewer entries than this is faster than writing a checkpoint. */
const ENTRIES_MIN = 8192;
/**
 * The assumed playback speed in entries per millisecond. A thread waits no longer than playing would take.
 */
const PLAYED_PER_MS = 500;
/** How long a busy thread and an idle thread need to respond. An idle thread polls only every 100 ms. */
const [BUSY_MS, IDLE_MS] = [3, 120];
const POLL_MS = 0.5;

export class CheckpointRequests {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly #isPossible: boolean;
  /** This thread ignores requests up to this position: they are met, are its own, or were attempted. */
  #handledUpTo: Position = 0;
  /** The number of calls in this thread that are waiting for a checkpoint. */
  #waitingCalls = 0;

  /** @param isPossible Whether the log writes checkpoints automatically. */
  constructor(client: LogClient, loader: EntryLoader, isPossible: boolean) {
    this.#client = client;
    this.#loader = loader;
    this.#isPossible = isPossible;
  }

  /** Whether another thread has requested a checkpoint, and this thread is not waiting for one itself. */
  get isDue(): boolean {
    return (
      this.#client.memory.views.requestedCheckpoint() > this.#handledUpTo &&
      this.#waitingCalls === 0
    );
  }

  /** Returns the position that another thread wants covered, if any. Returns each request only once. */
  take(): Position | undefined {
    if (!this.isDue) return undefined;
    this.onCheckpoint(this.#client.memory.views.requestedCheckpoint());
    return this.#handledUpTo;
  }

  /** Marks requests up to `covered` as handled, because a checkpoint was played or is being started. */
  onCheckpoint(covered: Position): void {
    this.#handledUpTo = Math.max(this.#handledUpTo, covered);
  }

  /**
   * Requests a checkpoint for a thread that has played everything below `from`, if that is worthwhile.
   * Returns when a newer checkpoint exists, or at the latest after the time that playing the rest would
   * take.
   */
  *wait(from: Position): Procedure<void> {
    const { context, memory } = this.#client;
    if (!this.#isPossible || this.#client.tail() - from < ENTRIES_MIN || !this.#hasOthers()) return;
    const covered = yield* this.#newest();
    const tail = this.#client.tail();
    const entries = tail - Math.max(from, covered);
    if (entries < ENTRIES_MIN || !isRestoreWorthwhile(memory.views.stateBytes(), entries)) return;
    // No request is needed if a checkpoint is already in progress.
    if (this.#waitingCalls === 0 && memory.views.owner(AdvisoryLock.CHECKPOINT) === 0) {
      this.#handledUpTo = tail;
      memory.views.requestCheckpoint(tail);
    }
    const begin = context.now();
    const playbackMs = entries / PLAYED_PER_MS;
    const responseMs = playbackMs > IDLE_MS ? IDLE_MS : BUSY_MS;
    const hasTimedOut = (): boolean => {
      const hasStarted = memory.views.owner(AdvisoryLock.CHECKPOINT) !== 0;
      return context.now() - begin >= (hasStarted ? playbackMs : responseMs);
    };
    this.#waitingCalls++;
    try {
      while (!hasTimedOut() && (yield* this.#newest()) <= covered) yield* pause(POLL_MS);
    } finally {
      this.#waitingCalls--;
    }
  }

  /** Returns the position that the newest checkpoint covers, or 0 if there is no checkpoint. */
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

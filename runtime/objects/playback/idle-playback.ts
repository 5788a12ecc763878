/**
 * A timer for idle threads. It limits how far their views fall behind the tail, and runs periodic
 * housekeeping, such as starting a checkpoint that is due.
 */
import { clearInterval, setInterval, type Timer } from '../../../shared-memory/real-time.ts';
import type { LogClient, Position } from '../records/log.ts';

/** The interval at which the lag is compared with LAG_MAX, and housekeeping runs. */
const POLL_MS = 100;
/**
 * How many positions the views may lag. It is large, so that an idle thread uses almost no CPU. For the gain,
 * see `tangolog bench waits`, row "first get of an idle thread".
 */
const LAG_MAX = 2 ** 17;
/** The number of polls to skip after catching up has failed. The next read reports the error. */
const POLLS_AFTER_FAILURE = 10;

interface FollowedViews {
  readonly position: Position;
  /** Whether an object is being played up to `position`. Advancing the views would prolong that. */
  readonly isOpening: boolean;
  /** Plays the log to its tail. */
  sync(): Promise<unknown>;
  /** Does periodic housekeeping, such as starting a checkpoint that is due. */
  maintain(): void;
}

export class IdlePlayback {
  readonly #client: Pick<LogClient, 'tail'>;
  readonly #views: FollowedViews;
  #timer: Timer | undefined;
  #isFollowing = false;
  #pollsToSkip = 0;
  #hasEnded = false;

  constructor(client: Pick<LogClient, 'tail'>, views: FollowedViews) {
    this.#client = client;
    this.#views = views;
  }

  /** Starts polling. Call it when the first object is opened. The timer does not keep the thread alive. */
  begin(): void {
    if (this.#timer !== undefined || this.#hasEnded) return;
    this.#timer = setInterval(() => void this.#poll(), POLL_MS).unref();
  }

  end(): void {
    this.#hasEnded = true;
    clearInterval(this.#timer);
  }

  async #poll(): Promise<void> {
    if (this.#isFollowing || this.#views.isOpening || --this.#pollsToSkip > 0) return;
    this.#views.maintain();
    if (this.#client.tail() - this.#views.position < LAG_MAX) return;
    this.#isFollowing = true;
    try {
      await this.#views.sync();
    } catch {
      this.#pollsToSkip = POLLS_AFTER_FAILURE;
    }
    this.#isFollowing = false;
  }
}

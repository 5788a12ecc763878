/**
 * A timer for idle threads. It limits how far their views fall behind the tail, and runs periodic
 * housekeeping, such as starting a checkpoint that is due.
 */
import { clearTimeout, setTimeout, type Timer } from '../../../shared-memory/real-time.ts';
import { Dormancy, type LogClient, type Position } from '../records/log.ts';

/** The interval at which the lag is compared with LAG_MAX, and housekeeping runs. */
const POLL_MS = 100;
/** The interval while the log does not change. A feed may still be closed, or the disk may fill up. */
const DORMANT_POLL_MS = 1000;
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
  readonly #dormancy: Dormancy;
  readonly #views: FollowedViews;
  #timer: Timer | undefined;
  #isFollowing = false;
  #pollsToSkip = 0;
  #hasEnded = false;

  constructor(
    client: Pick<LogClient, 'tail'> & { readonly arrivals: Pick<LogClient['arrivals'], 'listen'> },
    views: FollowedViews,
  ) {
    this.#client = client;
    this.#views = views;
    this.#dormancy = new Dormancy(client.arrivals.listen, () => this.#pollIn(POLL_MS));
  }

  /** Starts polling. Call it when the first object is opened. The timer does not keep the thread alive. */
  begin(): void {
    if (this.#timer === undefined) this.#pollIn(POLL_MS);
  }

  end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#timer);
  }

  #pollIn(ms: number): void {
    clearTimeout(this.#timer);
    if (!this.#hasEnded) this.#timer = setTimeout(() => void this.#poll(), ms).unref();
  }

  async #poll(): Promise<void> {
    const isBusy = this.#isFollowing || this.#views.isOpening || this.#pollsToSkip > 0;
    const isDormant = this.#dormancy.onRound(isBusy ? undefined : this.#client.tail());
    this.#pollIn(isDormant ? DORMANT_POLL_MS : POLL_MS);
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

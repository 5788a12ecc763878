/**
 * Detects that this thread only reads large views while other threads of its process change them. It then
 * leaves early checkpoints and trims to those threads. A checkpoint encodes the whole state, and a trim
 * rereads every change made meanwhile (replaced-range.ts). A reader that did either would fall behind the
 * log, and its next reads would have to catch up.
 */
import { Counter } from '../../../actors/thread-counters.ts';
import type { LogClient } from '../records/log.ts';
import type { LargeViews } from './large-views.ts';

type PlayedViews = Pick<LargeViews, 'playedBytes'>;

export class OtherWriters {
  /** Whether only other threads changed large views between the last two polls. Read-only outside. */
  areActive = false;
  readonly #client: LogClient;
  readonly #views: PlayedViews;
  #lastPoll = { ownAppends: 0, processAppends: 0, playedBytes: 0 };

  constructor(client: LogClient, views: PlayedViews) {
    this.#client = client;
    this.#views = views;
  }

  /** Call periodically. Returns true if `areActive` has just become false, which may make compaction due. */
  maintain(): boolean {
    const { counters, memory } = this.#client;
    const [last, wereActive] = [this.#lastPoll, this.areActive];
    const poll = {
      ownAppends: counters.get(Counter.APPENDS),
      processAppends: memory.counters.sum().appends,
      playedBytes: this.#views.playedBytes(),
    };
    this.#lastPoll = poll;
    // Appends alone are not enough: a thread that appends only raw entries may never trim.
    this.areActive =
      poll.ownAppends === last.ownAppends &&
      poll.processAppends !== last.processAppends &&
      poll.playedBytes !== last.playedBytes;
    return wereActive && !this.areActive;
  }

  /** Makes this thread responsible for compaction until the next poll. */
  reset(): void {
    this.areActive = false;
  }
}

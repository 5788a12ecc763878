/**
 * Gives the consumer of a queue a share of the log beside producers in other threads. A consumer has to play
 * every entry before it can remove an element, and playing an entry costs about as much as appending it. An
 * unthrottled producer therefore leaves the consumer no time for anything else. While its backlog grows,
 * the consumer takes priority (priority.ts) at intervals:
 *
 *   │ window: all threads run │ the consumer catches up │ share: producers wait │ window │ …
 *
 * A consumer that removes few elements in its share is limited by its own work, such as slow handlers, and
 * gains nothing from stopping the producers. Its window then doubles.
 */
import type { StreamId } from '../records/log.ts';
import { CONSUMER_SHARE_MS_MAX } from './priority.ts';
import type { ThreadContext } from './thread-context.ts';

/** The shortest window, and the shortest share. */
const PHASE_MS_MIN = 4;
const WINDOW_MS_MAX = 256;
/** A consumer is slow if it removes fewer elements than this per millisecond of its share. */
const REMOVALS_PER_MS_MIN = 1;
/** The growth of the backlog that justifies stopping the producers, which costs them several polls. */
const GROWTH_MIN = 64;

export type ShareContext = Pick<ThreadContext, 'priority' | 'play'> & {
  readonly client: Pick<ThreadContext['client'], 'context'>;
};

interface Share {
  readonly endMs: number;
  /** The consumer is slow if this is still positive when the share ends. */
  missingRemovals: number;
}

export class ConsumerShare {
  readonly #context: ShareContext;
  readonly #stream: StreamId;
  #share: Share | undefined;
  #windowMs = PHASE_MS_MIN;
  /** When the current window began, and the smallest backlog since then. */
  #sinceMs = Number.NEGATIVE_INFINITY;
  #backlog = 0;

  constructor(context: ShareContext, stream: StreamId) {
    this.#context = context;
    this.#stream = stream;
  }

  /** Call before each change that removes an element, with the number of waiting elements. Never throws. */
  readonly beforeRemoval = (backlog: number): void => {
    const { client, priority } = this.#context;
    const nowMs = client.context.now();
    priority.onConsume(nowMs);
    const isTaken = priority.isTakenFor(this.#stream);
    if (isTaken || this.#share !== undefined) {
      this.#sinceMs = nowMs;
      this.#backlog = backlog;
      if (this.#share !== undefined) this.#continueShare(this.#share, nowMs, isTaken);
      return;
    }
    this.#backlog = Math.min(this.#backlog, backlog);
    if (backlog - this.#backlog >= GROWTH_MIN && nowMs - this.#sinceMs >= this.#windowMs)
      this.#beginShare(nowMs);
  };

  #beginShare(nowMs: number): void {
    const { client, priority, play } = this.#context;
    priority.requestForConsumer(this.#stream);
    try {
      play();
    } catch {
      // The change reports a log that is closed or broken.
    }
    priority.onCommit();
    // A consumer that is busy playing notices the end of the window late, so the share makes up for that.
    const lengthMs =
      this.#windowMs > PHASE_MS_MIN
        ? PHASE_MS_MIN
        : Math.min(nowMs - this.#sinceMs, CONSUMER_SHARE_MS_MAX);
    const endMs = client.context.now() + lengthMs;
    this.#share = { endMs, missingRemovals: lengthMs * REMOVALS_PER_MS_MIN };
  }

  /** Counts a removal, and ends the share if it is over, was revoked, or the queue is about to be empty. */
  #continueShare(share: Share, nowMs: number, isTaken: boolean): void {
    const isRunning = isTaken && nowMs < share.endMs;
    if (isRunning) share.missingRemovals--;
    if (isRunning && this.#backlog > 1) return;
    this.#share = undefined;
    this.#context.priority.endForConsumer(this.#stream);
    const isSlow = share.missingRemovals > 0;
    this.#windowMs = isSlow ? Math.min(2 * this.#windowMs, WINDOW_MS_MAX) : PHASE_MS_MIN;
  }
}

/**
 * Gives the consumer of a queue a share of the log beside producers in other threads. A consumer has to play
 * every entry before it can remove an element, and playing an entry costs about as much as appending it. An
 * unthrottled producer therefore leaves the consumer no time for anything else. While its backlog grows,
 * the consumer takes priority (priority.ts) at intervals:
 *
 *   │ window: all threads run │ the consumer catches up │ share: producers wait │ window │ …
 *
 * A consumer that is idle or slow in its share is limited by its own work, such as its handlers, and gains
 * little from stopping the producers. Its window then doubles. The number of removals in a share cannot show
 * this, because a garbage collection or a busy machine also reduces it.
 *
 * Producers thus pause for about half of the time. Producers in other processes of a shared store are not
 * affected: they alternate with the consumer at the write lock.
 *
 * "Producers and consumers" in docs/guides/performance.md promises that producers slow down, but hardly for a
 * slow consumer. consumer-share.test.ts checks both.
 */
import { performance } from '../../../shared-memory/real-time.ts';
import type { StreamId } from '../records/log.ts';
import { CONSUMER_SHARE_MS_MAX } from './priority.ts';
import type { ThreadContext } from './thread-context.ts';

/** The shortest window, and the shortest share. A producer usually pauses for 4 to 16 ms. */
const PHASE_MS_MIN = 4;
/** The longest window. A slow consumer therefore stops producers about four times a second. */
const WINDOW_MS_MAX = 256;
/**
 * A consumer is slow if most removals in its share take this long, or if it is idle for this long.
 * consumer-share.test.ts checks that such a consumer hardly stops the producer.
 */
const SLOW_MS = 1;
/**
 * The growth of the backlog that justifies stopping the producers. They pause only while
 * the backlog grows quickly, and fair-shares.test.ts checks it.
 */
const GROWTH_MIN = 64;

export type ShareContext = Pick<ThreadContext, 'priority' | 'play'> & {
  readonly client: Pick<ThreadContext['client'], 'context'>;
};

interface Share {
  readonly endMs: number;
  /** The thread's total idle time when the share began. */
  readonly idleMs: number;
  removedMs: number;
  /** The number of fast removals minus the number of slow removals. */
  balance: number;
}

export class ConsumerShare {
  readonly #context: ShareContext;
  readonly #stream: StreamId;
  readonly #idleMs: () => number;
  #share: Share | undefined;
  #windowMs = PHASE_MS_MIN;
  /** When the current window began, and the smallest backlog since then. */
  #sinceMs = Number.NEGATIVE_INFINITY;
  #backlog = 0;

  /** @param idleMs Returns the total time for which this thread's event loop has had nothing to do. */
  constructor(context: ShareContext, stream: StreamId, idleMs = eventLoopIdleMs) {
    this.#idleMs = idleMs;
    this.#context = context;
    this.#stream = stream;
  }

  /** Call before each removal outside a transaction, with the number of waiting elements. Never throws. */
  beforeRemoval(backlog: number): void {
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
  }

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
    const removedMs = client.context.now();
    this.#share = { endMs: removedMs + lengthMs, idleMs: this.#idleMs(), removedMs, balance: 0 };
  }

  /** Counts a removal, and ends the share if it is over, was revoked, or the queue is about to be empty. */
  #continueShare(share: Share, nowMs: number, isTaken: boolean): void {
    share.balance += nowMs - share.removedMs < SLOW_MS ? 1 : -1;
    share.removedMs = nowMs;
    if (isTaken && nowMs < share.endMs && this.#backlog > 1) return;
    this.#share = undefined;
    this.#context.priority.endForConsumer(this.#stream);
    const isSlow = share.balance < 0 || this.#idleMs() - share.idleMs >= SLOW_MS;
    this.#windowMs = isSlow ? Math.min(2 * this.#windowMs, WINDOW_MS_MAX) : PHASE_MS_MIN;
  }
}

/** Returns 0 in Bun, which does not measure the idle time. */
function eventLoopIdleMs(): number {
  return performance.eventLoopUtilization().idle;
}

/**
 * Gives the consumer of a queue a share of the log beside producers in other threads. A consumer has to play
 * every entry before it can remove an element, and playing an entry costs about as much as appending it. An
 * unthrottled producer therefore leaves the consumer no time for anything else. While its backlog grows,
 * the consumer takes priority (priority.ts) at intervals:
 *
 *   │ all threads run, WINDOW_MS_MIN │ producers wait, until the consumer is idle or its grace ends │ …
 */
import type { StreamId } from '../records/log.ts';
import type { ThreadContext } from './thread-context.ts';

/** The minimum time without any priority before a consumer takes priority. It is the producers' share. */
const WINDOW_MS_MIN = 1;
/** The growth of the backlog that justifies stopping the producers, which costs them several polls. */
const GROWTH_MIN = 64;

export type ShareContext = Pick<ThreadContext, 'priority' | 'play'> & {
  readonly client: Pick<ThreadContext['client'], 'context'>;
};

export class ConsumerShare {
  readonly #context: ShareContext;
  readonly #stream: StreamId;
  /** When the current window began, and the smallest backlog since then. */
  #sinceMs = Number.NEGATIVE_INFINITY;
  #backlog = 0;

  constructor(context: ShareContext, stream: StreamId) {
    this.#context = context;
    this.#stream = stream;
  }

  /** Call before each change that removes an element, with the number of waiting elements. Never throws. */
  readonly beforeRemoval = (backlog: number): void => {
    const { client, priority, play } = this.#context;
    const nowMs = client.context.now();
    priority.onConsume(nowMs);
    const isTaken = priority.isTakenFor(this.#stream);
    this.#backlog = Math.min(this.#backlog, backlog);
    const isOutrun =
      backlog - this.#backlog >= GROWTH_MIN && nowMs - this.#sinceMs >= WINDOW_MS_MIN;
    if (!isTaken && !isOutrun) return;
    this.#sinceMs = nowMs;
    this.#backlog = backlog;
    if (isTaken) return;
    priority.requestForConsumer(this.#stream);
    try {
      play();
    } catch {
      // The change reports a log that is closed or broken.
    }
    priority.onCommit();
  };
}

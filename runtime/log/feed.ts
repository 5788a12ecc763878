/**
 * What all feeds have in common: they deliver what is in the log, wait for more, and end when told to. With
 * an async generator alone, return() would wait behind a next() that waits for an entry.
 */

import { abortedError } from '../../common/arguments.ts';
import { unlessAborted, wakeAfter, whenAborted } from './abort.ts';
import { checkKept, keptTail } from './durable-results.ts';
import { beginWait } from './endless-waits.ts';
import type { LogClient } from './log-client.ts';
import type { Position } from './log-entry.ts';
import { isClosing } from './open-gate.ts';
import { type Pin, pinLog } from './pins.ts';
import { inTurns } from './turns.ts';

/**
 * Between two looks that have found nothing, twice as long each time: other threads may append all the time
 * what is not for this feed, and each ring costs them time.
 */
const [PAUSE_MS, PAUSE_MS_MAX] = [1, 25];

export interface FeedSource<T> {
  /** The lowest position that the source has yet to read. */
  readonly position: Position;
  /** What comes next within `reach`; undefined: there is nothing now. */
  next(reach: Reach): Promise<T | undefined>;
}

export interface Reach {
  /** Exclusive; -1 once the feed has been told to end. */
  readonly limit: Position;
}

export interface FeedBounds {
  /** Exclusive, cut to the tail when the iteration begins; undefined: the feed never ends. */
  readonly to: Position | undefined;
  /** Whether it delivers only what the disk has, and waits for that. */
  readonly isKept: boolean;
  readonly signal: AbortSignal | undefined;
  /** Throws once the log is closed. */
  readonly checkOpen: () => void;
}

/** The result of `tango.changes()` and `log.entries()`. Each iterator starts from the beginning. */
export interface FeedIterable<T> extends AsyncIterable<T> {
  /** Ends all iterators, including waiting and future ones, and lets the log be trimmed past them. */
  return(): Promise<IteratorReturnResult<undefined>>;
}

/** An iterable whose iterators are feeds. It pins the log from `from` on until the first feed takes over. */
export function feedIterable<T>(
  client: LogClient,
  bounds: FeedBounds,
  from: Position,
  newSource: () => FeedSource<T>,
): FeedIterable<T> {
  // Weak references, so that an abandoned iterator can be garbage-collected, which releases its pin.
  let feeds: WeakRef<Feed<T>>[] = [];
  let hasEnded = false;
  // The function owns the pin, since a caller may keep it without the iterable.
  const newFeed = (): Feed<T> => {
    const feed = new Feed(client, bounds, newSource());
    pin.release();
    feeds = feeds.filter((one) => one.deref()?.hasEnded === false);
    feeds.push(new WeakRef(feed));
    if (hasEnded) void feed.return();
    return feed;
  };
  const pin = pinLog(client, newFeed, from, bounds.signal);
  return {
    [Symbol.asyncIterator]: newFeed,
    async return() {
      hasEnded = true;
      pin.release();
      await inTurns(Promise.all(feeds.map((one) => one.deref()?.return())));
      return { done: true, value: undefined };
    },
  };
}

export class Feed<T> implements AsyncGenerator<T, undefined, undefined> {
  readonly #client: LogClient;
  readonly #bounds: FeedBounds;
  readonly #source: FeedSource<T>;
  readonly #pin: Pin;
  readonly #reach = { limit: 0 };
  readonly #delivered = this.#deliver();
  #pauseMs = PAUSE_MS;
  /** Set while there is nothing to deliver. */
  #endWait: (() => void) | undefined;
  /** Ends the pause under way. */
  #wake = (): void => {};

  constructor(client: LogClient, bounds: FeedBounds, source: FeedSource<T>) {
    this.#client = client;
    this.#bounds = bounds;
    this.#source = source;
    this.#pin = pinLog(client, this, source.position, bounds.signal);
  }

  get hasEnded(): boolean {
    return this.#reach.limit < 0;
  }

  next(): Promise<IteratorResult<T, undefined>> {
    return inTurns(this.#delivered.next());
  }

  /** Ends the feed, and every next() that waits. */
  return(): Promise<IteratorResult<T, undefined>> {
    this.#end();
    return this.#delivered.return(undefined);
  }

  /** As return(); rejects with `error`. */
  throw(error: unknown): Promise<IteratorResult<T, undefined>> {
    this.#end();
    return this.#delivered.throw(error);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #end(): void {
    this.#reach.limit = -1;
    this.#pin.release();
    this.#goOn();
  }

  /** There is something to deliver, or the feed ends. */
  #goOn(): void {
    this.#wake();
    this.#endWait?.();
    this.#endWait = undefined;
    this.#pauseMs = PAUSE_MS;
  }

  /** True once the feed has been told to end. */
  readonly #hasNews = (): boolean => {
    this.#bounds.checkOpen();
    checkKept(this.#client);
    return keptTail(this.#client) > this.#reach.limit;
  };

  /** Until there may be more to deliver, the signal is raised, or the feed ends. Keeps the thread alive. */
  async #pause(signal: AbortSignal | undefined): Promise<void> {
    // It would not tell again.
    if (signal?.aborted) return;
    this.#endWait ??= beginWait(signal);
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
    let forget: (() => void)[] = [];
    await new Promise<void>((wake) => {
      this.#wake = wake;
      // What fails in there fails again at the next look.
      const listen = (): void => void this.#untilNews().then(wake, wake);
      forget = [whenAborted(signal, wake), wakeAfter(pauseMs, listen)];
    });
    for (const one of forget) one();
  }

  async #untilNews(): Promise<void> {
    const client = this.#client;
    let tail = client.tail();
    while (!this.#hasNews()) {
      await client.arrivals.next(this.#hasNews);
      const before = tail;
      tail = client.tail();
      // It was quiet for a while: what comes next is delivered at once.
      if (tail === before) this.#pauseMs = PAUSE_MS;
      // On its way to the disk.
      else if (!this.#hasNews()) await new Promise<void>((go) => void wakeAfter(PAUSE_MS, go));
    }
  }

  async *#deliver(): AsyncGenerator<T, undefined, undefined> {
    const { to, isKept, signal, checkOpen } = this.#bounds;
    const end = to === undefined ? Number.POSITIVE_INFINITY : Math.min(to, this.#client.tail());
    try {
      while (this.#reach.limit >= 0) {
        if (signal?.aborted) throw abortedError(signal);
        checkOpen();
        const limit = isKept ? Math.min(end, keptTail(this.#client)) : end;
        this.#reach.limit = limit;
        const next = await unlessAborted(this.#source.next(this.#reach), signal);
        this.#pin.advance(this.#source.position);
        if (next !== undefined) {
          this.#goOn();
          yield next;
        } else if (limit >= end) return;
        else if (this.#reach.limit >= 0) {
          checkKept(this.#client);
          await this.#pause(signal);
        }
      }
    } catch (error) {
      // A feed without an end has come to it. One with an end lacks something.
      if (to !== undefined || !isClosing(error)) throw error;
    } finally {
      this.#end();
    }
  }
}

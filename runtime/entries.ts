/** Implements `log.entries()`: iterates over the log, or over some of its streams, in log order. */

import {
  checkDefined,
  checkKeys,
  checkPosition,
  checkSignal,
  invalid,
} from '../common/arguments.ts';
import { TangoError } from '../common/tango-error.ts';
import { yieldToEventLoop } from './log/abort.ts';
import { checkStreams } from './log/append-arguments.ts';
import {
  type FeedBounds,
  type FeedIterable,
  type FeedSource,
  feedIterable,
  type ReadLimit,
} from './log/feed.ts';
import type { LogClient } from './log/log-client.ts';
import type { DataEntry, Position, StreamId } from './log/log-entry.ts';
import type { Procedure } from './log/procedure.ts';
import { isPrefixTrimmed, readComplete, readPosition } from './log/read.ts';
import { StreamReader } from './log/stream-reader.ts';
import { isSliceOver } from './log/tick-slices.ts';

/** The options of {@link SharedLog.entries}. */
export interface EntriesOptions {
  /**
   * The first position to read, inclusive. It is checked like {@link ChangesOptions.from}, except that an
   * iteration without `live` may start beyond the tail.
   * @default The oldest position that has not been trimmed.
   */
  readonly from?: Position | undefined;
  /**
   * The position at which to stop, exclusive. A position beyond the tail stops at the tail.
   * @default The tail when the iteration begins.
   */
  readonly to?: Position | undefined;
  /**
   * Returns only the entries that belong to at least one of these streams (at most 32). Each entry is
   * returned once.
   * @default All entries.
   */
  readonly streams?: readonly StreamId[];
  /**
   * Whether to wait for new entries at the end of the log. A live iteration runs until you leave the loop,
   * the signal is aborted or the log is closed. It cannot be combined with `to`. In a log on disk, it returns
   * an entry only once the entry is durable.
   * @default `false`
   */
  readonly live?: boolean | undefined;
  /** Aborting the signal ends the iteration with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

const KEYS = ['from', 'to', 'streams', 'live', 'signal'];

/** Validates the options immediately and reads lazily. Each iterator starts again at `from`. */
export function readEntries(
  context: EntriesContext,
  options: EntriesOptions,
): FeedIterable<DataEntry> {
  checkKeys('entries', options, KEYS);
  checkDefined(options, 'streams', 'to read all entries');
  const { from, to, live = false } = options;
  if (from !== undefined) checkPosition(from, 'from');
  if (to !== undefined) checkPosition(to, 'to');
  if (typeof live !== 'boolean') throw invalid('live', live, 'a boolean');
  if (live && to !== undefined) throw invalid('to', to, 'omitted if live is true');
  const streams = options.streams === undefined ? undefined : checkStreams(options.streams);
  const signal = checkSignal(options.signal);
  const newSource = (): FeedSource<DataEntry> =>
    streams === undefined ? new LogSource(context, from) : new StreamSource(context, streams, from);
  const { client } = context;
  const isChecked = from !== undefined && (live || from <= client.tail());
  const bounds: FeedBounds = {
    to: live ? undefined : (to ?? Number.POSITIVE_INFINITY),
    from: isChecked ? { position: from, index: 0, run: context.run } : undefined,
    isDurableOnly: live,
    signal,
    checkOpen: context.checkOpen,
  };
  return feedIterable(client, bounds, from ?? client.memory.sequencer.trimMark(), newSource);
}

/** What an iteration needs from SharedLog. */
export interface EntriesContext {
  readonly client: LogClient;
  /** Runs a procedure, and translates its errors into the errors of the public API. */
  run<T>(procedure: Procedure<T>): Promise<T>;
  checkOpen(): void;
}

/** Reads every position of the log in order. */
class LogSource implements FeedSource<DataEntry> {
  readonly #context: EntriesContext;
  #next: Position;

  constructor(context: EntriesContext, from: Position | undefined) {
    this.#context = context;
    this.#next = from ?? oldestPosition(context.client);
  }

  get position(): Position {
    return this.#next;
  }

  async next(readLimit: ReadLimit): Promise<DataEntry | undefined> {
    const { client, run } = this.#context;
    while (this.#next < readLimit.limit) {
      const position = this.#next;
      const entry = readComplete(client, position) ?? (await run(readPosition(client, position)));
      if (entry.kind === 'trimmed') checkNotPrefixTrimmed(client, position, 'the log');
      this.#next = client.after(position);
      // System entries, such as checkpoints of the stream state, are internal to the log.
      if (entry.kind === 'data' && entry.system === undefined) return entry;
      if (isSliceOver()) await yieldToEventLoop();
    }
    return undefined;
  }
}

/** Reads several streams and merges their entries by position. */
class StreamSource implements FeedSource<DataEntry> {
  readonly #context: EntriesContext;
  readonly streams: ReadonlySet<StreamId>;
  readonly #readers: readonly StreamReader[];
  readonly #from: Position;
  /** The readers know of all their entries below this position. */
  #synced: Position = -1;

  constructor(context: EntriesContext, streams: readonly StreamId[], from: Position | undefined) {
    this.#context = context;
    this.streams = new Set(streams);
    this.#readers = streams.map((stream) => new StreamReader(context.client, stream, from));
    this.#from = from ?? context.client.memory.sequencer.trimMark();
  }

  get position(): Position {
    return Math.max(this.#from, Math.min(this.#synced, this.#lowest()));
  }

  async next(readLimit: ReadLimit): Promise<DataEntry | undefined> {
    for (;;) {
      const position = this.#lowest();
      const { limit } = readLimit;
      if (position >= limit) {
        if (this.#synced >= limit) return undefined;
        for (const reader of this.#readers) await this.#context.run(reader.sync());
        // After a restart, one trimmed position may stand for earlier entries, even beyond the limit.
        const lowest = this.#lowest();
        if (lowest >= limit && Number.isFinite(lowest) && this.position < limit)
          checkNotPrefixTrimmed(this.#context.client, lowest, 'a stream');
        this.#synced = limit;
        continue;
      }
      const entry = await this.#readAndAdvance(position);
      if (entry !== undefined) return entry;
      if (isSliceOver()) await yieldToEventLoop();
    }
  }

  /** Returns the lowest unread position that any reader knows of, or Infinity if there is none. */
  #lowest(): Position {
    return Math.min(
      Number.POSITIVE_INFINITY,
      ...this.#readers.map((reader) => reader.nextPosition),
    );
  }

  /** Reads `position` and moves every stream past it. Returns undefined if the position holds no data. */
  async #readAndAdvance(position: Position): Promise<DataEntry | undefined> {
    const { client, run } = this.#context;
    const entry = readComplete(client, position) ?? (await run(readPosition(client, position)));
    for (const reader of this.#readers) reader.skipTo(position + 1);
    if (entry.kind === 'trimmed') checkNotPrefixTrimmed(client, position, 'a stream');
    return entry.kind === 'data' ? entry : undefined;
  }
}

/** Throws ERR_TRIMMED if a prefix trim has removed the position. */
function checkNotPrefixTrimmed(client: LogClient, position: Position, what: string): void {
  if (!isPrefixTrimmed(client, position)) return;
  const text = `${what} was trimmed past the next entry to read: position=${position}`;
  throw new TangoError('ERR_TRIMMED', text, { position });
}

/** Finds the oldest position that no prefix trim has removed, by binary search. */
function oldestPosition(client: LogClient): Position {
  let low = 0;
  let high = client.tail();
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2);
    if (isPrefixTrimmed(client, middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

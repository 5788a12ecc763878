/**
 * Reads one stream in order (protocol.md#backpointers). sync() finds the stream's positions by following
 * backpointers from the tail, and next() reads them. next() never contacts the sequencer, so it sees only the
 * entries that the last sync() found. With etcd or a shared store, sync() finds only the entries that this
 * process has received.
 */

import { MessageType } from '../../actors/message.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { SEQUENCER_BUSY } from '../../actors/sequencer.ts';
import { Counter } from '../../actors/thread-counters.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { Backpointers, streamOfHeader } from '../../shared-memory/stream-header.ts';
import {
  Deadline,
  noSequencerError,
  RepairBackoff,
  timeoutError,
  waitBeforeRetry,
  waitForSequencer,
} from './deadline.ts';
import type { LogAccess } from './log-access.ts';
import {
  type DataEntry,
  entryPlayer,
  type LogEntry,
  type PlayedEntry,
  type Position,
  type StreamId,
} from './log-entry.ts';
import { PositionReader } from './position-reader.ts';
import { ACTOR_EXITED, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';
import { isPrefixTrimmed, readPosition } from './read.ts';
import { TimeSlice } from './time-slices.ts';

/** The poll interval while a call waits for the previous call on the same reader. */
const BUSY_POLL_MS = 0.05;
/** A backward walk checks its time slice once per this many steps, and at each step in the file. */
const STEPS_PER_CLOCK_READ = 64;

/** What a backward walk found at a position: backpointers to follow, nothing useful, or a trimmed prefix. */
type WalkResult = 'linked' | 'nothing' | 'trimmed';

export class StreamReader {
  readonly stream: StreamId;
  readonly #client: LogAccess;
  readonly #reader: PositionReader;
  readonly #pointers: Backpointers;
  /** The known positions in ascending order. Those from index #next on are unread. Some may hold junk. */
  #positions: Position[] = [];
  #next = 0;
  /** Every position of the stream up to and including this one has been added to #positions. */
  #known: Position;
  #isBusy = false;
  /**
   * Whether the reader has a fixed start, from `from` or from its first sync(). If so, a prefix trim of
   * unread entries is an error.
   */
  #anchored: boolean;

  /** @param from The first position to read. Defaults to the oldest entry that is not trimmed. */
  constructor(client: LogAccess, stream: StreamId, from?: Position) {
    this.#client = client;
    this.#reader = new PositionReader(client);
    this.stream = stream;
    this.#pointers = new Backpointers(client.memory.sizes.backpointers);
    this.#known = (from ?? 0) - 1;
    this.#anchored = from !== undefined;
  }

  /** The position that next() would read first, or Infinity if no unread position is known. */
  get nextPosition(): Position {
    return this.#positions[this.#next] ?? Number.POSITIVE_INFINITY;
  }

  /** Skips the known positions below `position`, which the caller has read itself. */
  skipTo(position: Position): void {
    while (this.nextPosition < position) this.#next++;
  }

  /** Removes and returns the known positions below `limit`, for the caller to read. Some may hold junk. */
  takeKnown(limit: Position): Position[] {
    const known: Position[] = [];
    for (; this.nextPosition < limit; this.#next++) known.push(this.nextPosition);
    return known;
  }

  /**
   * Finds the stream's positions below the tail. Returns the last unread position, or -1 if there is none.
   * Throws ERR_TRIMMED if the search reaches unread entries that a prefix trim has removed.
   */
  *sync(): Procedure<Position> {
    yield* this.#exclusively(this.#findPositions(Number.POSITIVE_INFINITY));
    return this.#positions.at(-1) ?? -1;
  }

  /** Like sync(), but records nothing and returns false if there are more than `maxCount` new positions. */
  syncUpTo(maxCount: number): Procedure<boolean> {
    return this.#exclusively(this.#findPositions(maxCount));
  }

  /** Reads the next entry, skipping junk. Returns undefined if no unread entry is known. */
  next(): Procedure<DataEntry | undefined> {
    return this.#exclusively(this.#readNext());
  }

  /**
   * Passes every known entry to `handler` in log order, skipping junk, and returns their number. Waits for
   * entries that are being written. If the handler throws, that entry remains unread.
   */
  play(handler: (entry: PlayedEntry) => void): Procedure<number> {
    return this.#exclusively(this.#playAll(handler));
  }

  /** Serializes the calls on this reader: runs `call` once the previous call has completed. */
  *#exclusively<T>(call: Procedure<T>): Procedure<T> {
    while (this.#isBusy) yield* pause(BUSY_POLL_MS);
    this.#isBusy = true;
    try {
      return yield* call;
    } finally {
      this.#isBusy = false;
    }
  }

  *#playAll(handler: (entry: PlayedEntry) => void): Procedure<number> {
    const load = entryPlayer(this.#client.memory.sizes.entryBytesMax);
    let count = 0;
    try {
      while (this.#next < this.#positions.length) {
        const position = this.#positions[this.#next];
        const found = this.#reader.read(position, load);
        if (found === 'trimmed') this.#checkNotPrefixTrimmed(position);
        if (found === 'undecided') yield* this.#decideNext();
        else this.#next++;
        if (typeof found === 'string') continue;
        this.#callHandler(found, handler);
        count++;
      }
      return count;
    } finally {
      this.#client.counters.add(Counter.FETCHES, count);
    }
  }

  *#findPositions(maxCount: number): Procedure<boolean> {
    const tail = yield* this.#requestTails();
    const found: Position[] = [];
    yield* this.#walk(tail, found, maxCount);
    if (found.length > maxCount) return false;
    if (!this.#anchored) {
      // A new reader starts after any trimmed prefix, so drop those positions.
      while (found.length > 0 && isPrefixTrimmed(this.#client, found.at(-1)!)) found.pop();
    }
    // Compact only once half of the list is read. Otherwise each sync() could copy the whole list.
    if (this.#next > 0 && 2 * this.#next >= this.#positions.length) {
      this.#positions = this.#positions.slice(this.#next);
      this.#next = 0;
    }
    for (let i = found.length - 1; i >= 0; i--) this.#positions.push(found[i]);
    this.#known = Math.max(this.#known, tail - 1);
    this.#anchored = true;
    return true;
  }

  *#readNext(): Procedure<DataEntry | undefined> {
    while (this.#next < this.#positions.length) {
      const entry = yield* this.#decideNext();
      this.#next++;
      if (entry.kind === 'data') return entry;
    }
    return undefined;
  }

  /** Reads the position at #next, and fills it if necessary. Throws if a prefix trim has removed it. */
  *#decideNext(): Procedure<LogEntry> {
    const position = this.#positions[this.#next];
    const entry = yield* readPosition(this.#client, position);
    if (entry.kind === 'trimmed') this.#checkNotPrefixTrimmed(position);
    return entry;
  }

  /** Calls the handler, which may use this reader itself. If the handler throws, the entry remains unread. */
  #callHandler(played: PlayedEntry, handler: (entry: PlayedEntry) => void): void {
    const positions = this.#positions;
    const next = this.#next;
    this.#isBusy = false;
    try {
      // Leave the flight: the handler may run for any time, and must not delay a reconfiguration.
      this.#client.outsideFlight(() => handler(played));
    } catch (error) {
      if (this.#positions === positions && this.#next === next) this.#next--;
      throw error;
    }
    this.#isBusy = true;
  }

  /** Throws if a prefix trim has removed the position. An individually trimmed position can be skipped. */
  #checkNotPrefixTrimmed(position: Position): void {
    if (isPrefixTrimmed(this.#client, position)) throw trimmedError(this.stream, position);
  }

  /** Asks the sequencer for the tail, and loads the stream's latest positions into #pointers. */
  *#requestTails(): Procedure<Position> {
    const client = this.#client;
    const deadline = new Deadline(client);
    const backoff = new RepairBackoff(client);
    for (;;) {
      const { epoch, sequencer } = client.map;
      if (sequencer === NO_SEQUENCER) throw noSequencerError();
      const type = MessageType.SEQUENCER_TAILS;
      const reply = yield* call({ to: sequencer, type, epoch, extra: [this.stream] });
      if (reply.outcome === SlotOutcome.OK) {
        this.#pointers.decode(reply.extra, 0, reply.position);
        return reply.position;
      }
      if (reply.outcome === SlotOutcome.SEALED || reply.outcome === ACTOR_EXITED) {
        yield* waitBeforeRetry(client, deadline, {
          epoch,
          outcome: reply.outcome,
          actor: sequencer,
        });
      }
      if (reply.outcome === SEQUENCER_BUSY) yield* waitForSequencer(deadline, backoff);
      if (reply.outcome === NO_ANSWER && deadline.passed) {
        throw timeoutError('the sequencer', 'no reply arrived');
      }
    }
  }

  /**
   * Follows the backpointers, starting with #pointers, and adds the positions above #known to `found` in
   * descending order. Stops early once it has found more than `maxCount`.
   */
  *#walk(tail: Position, found: Position[], maxCount: number): Procedure<void> {
    const pointers = this.#pointers;
    const slice = new TimeSlice(this.#client.context, STEPS_PER_CLOCK_READ);
    let lowest = tail;
    while (found.length <= maxCount) {
      const isInFile = this.#client.isEvicted(lowest);
      if (slice.isOver(isInFile ? STEPS_PER_CLOCK_READ : 1)) yield* slice.next();
      for (let i = 0; i < pointers.count; i++) {
        const position = pointers.positions[i];
        if (position <= this.#known) return;
        if (position >= lowest) continue;
        if (this.#isTrimmedElsewhere(position))
          return yield* this.#scanTrimmedElsewhere(lowest, found, slice);
        found.push(position);
        lowest = position;
      }
      if (pointers.complete) return;
      const result = yield* this.#loadEarlierPointers(lowest);
      if (result === 'linked') continue;
      if (result === 'trimmed') return;
      // Every pointer leads to junk, so scan the log backwards instead (protocol.md#junk-in-streams).
      lowest = yield* this.#scanDown(lowest, found, slice);
      if (lowest < 0) return;
    }
  }

  /**
   * Returns true if another process has trimmed `position`, but this process retains it. The other process
   * may have written backpointers without knowing the entries that it had trimmed, so a pointer to such a
   * position may skip entries.
   */
  #isTrimmedElsewhere(position: Position): boolean {
    const { storeProgress, sequencer } = this.#client.memory;
    return (
      storeProgress !== undefined &&
      position < storeProgress.trimMark() &&
      position >= sequencer.trimMark()
    );
  }

  /** Finds the stream's entries by reading every position that only this process retains. */
  *#scanTrimmedElsewhere(lowest: Position, found: Position[], slice: TimeSlice): Procedure<void> {
    let position = Math.min(lowest, this.#client.memory.storeProgress?.trimMark() ?? 0);
    while (position >= 0) position = yield* this.#scanDown(position, found, slice);
  }

  /** Loads the backpointers of the oldest entry in #pointers that has usable backpointers. */
  *#loadEarlierPointers(lowest: Position): Procedure<WalkResult> {
    const pointers = this.#pointers;
    const candidates = pointers.positions.slice(0, pointers.count);
    for (let i = candidates.length - 1; i >= 0; i--) {
      const result = yield* this.#load(candidates[i]);
      if (result === 'trimmed') return result;
      const { positions, count, complete } = pointers;
      // The new pointers are usable only if they lead below the positions found so far.
      const leadsLower = complete || (count > 0 && positions[count - 1] < lowest);
      if (result === 'linked' && leadsLower) return result;
    }
    return 'nothing';
  }

  /**
   * Scans backwards from `lowest` to #known for an entry of the stream. Adds its position to `found`, loads
   * its backpointers into #pointers, and returns the position. Returns -1 if there is no such entry.
   */
  *#scanDown(lowest: Position, found: Position[], slice: TimeSlice): Procedure<Position> {
    for (
      let position = lowest - 1;
      position > this.#known;
      position = this.#client.before(position)
    ) {
      if (slice.isOver()) yield* slice.next();
      const result = yield* this.#load(position);
      if (result === 'trimmed') return -1;
      if (result === 'nothing') continue;
      found.push(position);
      return position;
    }
    return -1;
  }

  /**
   * Loads this stream's backpointers from the entry at `position` into #pointers. Throws ERR_TRIMMED if a
   * prefix trim has removed unread entries.
   */
  *#load(position: Position): Procedure<WalkResult> {
    for (;;) {
      let found: WalkResult | 'undecided' | LogEntry['kind'] = this.#reader.read(
        position,
        this.#decodeHeader,
      );
      if (found === 'undecided') found = (yield* readPosition(this.#client, position)).kind;
      if (found === 'trimmed' && isPrefixTrimmed(this.#client, position)) {
        // For a new reader, history simply ends here. A reader with a fixed start would miss entries.
        if (this.#anchored) throw trimmedError(this.stream, position);
        return 'trimmed';
      }
      // 'data' means that the writer has just finished. Loop again to decode the entry's header.
      if (found !== 'data') return found === 'linked' ? found : 'nothing';
    }
  }

  readonly #decodeHeader = (reader: EntryReader, position: Position): WalkResult => {
    for (let i = 0; i < reader.streamCount; i++) {
      const at = reader.streamHeader(i);
      if (streamOfHeader(reader.words, at) !== this.stream) continue;
      this.#pointers.decode(reader.words, at, position);
      return 'linked';
    }
    return 'nothing';
  };
}

function trimmedError(stream: StreamId, position: Position): TangoError {
  const text = `unread entries of the stream have been trimmed: stream=${stream}, position=${position}`;
  return new TangoError('ERR_TRIMMED', text, { position });
}

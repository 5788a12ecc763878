/**
 * One stream, read in order (protocol.md#backpointers): sync() learns the positions by striding over the
 * backpointers, next() reads them. sync() before next() makes reads linearizable; next() asks no sequencer.
 */

import { MessageType } from '../../actors/message.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { SEQUENCER_BUSY } from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { Backpointers, streamOfHeader } from '../../shared-memory/stream-header.ts';
import {
  afterRefusal,
  Deadline,
  freeSequencer,
  lateError,
  noSequencerError,
  Patience,
} from './deadline.ts';
import type { LogAccess } from './log-access.ts';
import type { DataEntry, LogEntry, Position, StreamId } from './log-entry.ts';
import { Look } from './look.ts';
import { entryPlayer, type PlayedEntry } from './played-entry.ts';
import { ACTOR_EXITED, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';
import { isPrefixTrimmed, readPosition } from './read.ts';
import { Turns } from './turns.ts';

/** Between two looks whether the previous call has ended. */
const TURN_PAUSE_MS = 0.05;
const STRIDES_AT_ONCE = 64;

/** What a walk met at a position: backpointers to go on with, nothing of use, or the trim. */
type Met = 'linked' | 'nothing' | 'trimmed';

export class StreamReader {
  readonly stream: StreamId;
  readonly #client: LogAccess;
  readonly #look: Look;
  readonly #pointers: Backpointers;
  /** Positions known and not read, ascending from #next. Junk may be among them. */
  #positions: Position[] = [];
  #next = 0;
  /** Every position of the stream up to here is, or was, in the list. */
  #known: Position;
  #occupied = false;
  /** The list has a beginning: a trim that reaches above it would be a gap. */
  #anchored: boolean;

  /** `from`: first position of interest; without it whatever is not trimmed. */
  constructor(client: LogAccess, stream: StreamId, from?: Position) {
    this.#client = client;
    this.#look = new Look(client);
    this.stream = stream;
    this.#pointers = new Backpointers(client.memory.sizes.backpointers);
    this.#known = (from ?? 0) - 1;
    this.#anchored = from !== undefined;
  }

  /** The position next() would try first; Infinity when nothing is known beyond what was read. */
  get nextPosition(): Position {
    return this.#positions[this.#next] ?? Number.POSITIVE_INFINITY;
  }

  /** Passes over known positions below `position`: the caller has read them. */
  skipTo(position: Position): void {
    while (this.nextPosition < position) this.#next++;
  }

  /** Known positions below `limit`, ascending; the caller reads them. Junk may be among them. */
  takeKnown(limit: Position): Position[] {
    const known: Position[] = [];
    for (; this.nextPosition < limit; this.#next++) known.push(this.nextPosition);
    return known;
  }

  /** Learns all positions below the tail; returns the last, or -1. ERR_TRIMMED: unread ones were trimmed. */
  *sync(): Procedure<Position> {
    yield* this.#alone(this.#learn(Number.POSITIVE_INFINITY));
    return this.#positions.at(-1) ?? -1;
  }

  /** As sync(). False: there are more than `most` new positions, and none of them is known now. */
  syncUpTo(most: number): Procedure<boolean> {
    return this.#alone(this.#learn(most));
  }

  /** The next entry of the stream, junk skipped; undefined when nothing more is known. */
  next(): Procedure<DataEntry | undefined> {
    return this.#alone(this.#readNext());
  }

  /**
   * Hands every known entry to `handler` in log order, junk skipped, and returns their number. Waits for
   * entries that are being written. An entry at which the handler throws counts as not read.
   */
  play(handler: (entry: PlayedEntry) => void): Procedure<number> {
    return this.#alone(this.#playAll(handler));
  }

  /** Runs `call` once the previous one has ended, and so with the state that it has left. */
  *#alone<T>(call: Procedure<T>): Procedure<T> {
    while (this.#occupied) yield* pause(TURN_PAUSE_MS);
    this.#occupied = true;
    try {
      return yield* call;
    } finally {
      this.#occupied = false;
    }
  }

  *#playAll(handler: (entry: PlayedEntry) => void): Procedure<number> {
    const load = entryPlayer(this.#client.memory.sizes.entryBytesMax);
    let count = 0;
    try {
      while (this.#next < this.#positions.length) {
        const position = this.#positions[this.#next];
        const found = this.#look.read(position, load);
        if (found === 'trimmed') this.#passTrimmed(position);
        if (found === 'undecided') yield* this.#decideNext();
        else this.#next++;
        if (typeof found === 'string') continue;
        this.#handOver(found, handler);
        count++;
      }
      return count;
    } finally {
      this.#client.counters.fetches += count;
    }
  }

  *#learn(most: number): Procedure<boolean> {
    const tail = yield* this.#askTails();
    const found: Position[] = [];
    yield* this.#walk(tail, found, most);
    if (found.length > most) return false;
    if (!this.#anchored) {
      // For a new reader, what was trimmed before is not a gap.
      while (found.length > 0 && isPrefixTrimmed(this.#client, found.at(-1)!)) found.pop();
    }
    // At least half of the list: reading one entry after each sync() must not copy all the others each time.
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

  /** Reads the position at #next, which decides it. Throws if a prefix trim has passed it. */
  *#decideNext(): Procedure<LogEntry> {
    const position = this.#positions[this.#next];
    const entry = yield* readPosition(this.#client, position);
    if (entry.kind === 'trimmed') this.#passTrimmed(position);
    return entry;
  }

  /** The handler may use this reader itself. If it throws, the entry counts as not read. */
  #handOver(played: PlayedEntry, handler: (entry: PlayedEntry) => void): void {
    const positions = this.#positions;
    const next = this.#next;
    this.#occupied = false;
    try {
      // It may take any amount of time, and no seal should have to wait for it.
      this.#client.outside(() => handler(played));
    } catch (error) {
      if (this.#positions === positions && this.#next === next) this.#next--;
      throw error;
    }
    this.#occupied = true;
  }

  /** A position trimmed alone is passed over; one below a prefix trim is a gap. */
  #passTrimmed(position: Position): void {
    if (isPrefixTrimmed(this.#client, position)) throw trimmedError(this.stream, position);
  }

  /** Asks the sequencer for the tail and the backpointers an entry there would get. */
  *#askTails(): Procedure<Position> {
    const client = this.#client;
    const deadline = new Deadline(client);
    const patience = new Patience(client);
    for (;;) {
      const { epoch, sequencer } = client.map;
      if (sequencer === NO_SEQUENCER) throw noSequencerError();
      const type = MessageType.SEQUENCER_TAILS;
      const told = yield* call({ to: sequencer, type, epoch, extra: [this.stream] });
      if (told.outcome === SlotOutcome.OK) {
        this.#pointers.decode(told.extra, 0, told.position);
        return told.position;
      }
      if (told.outcome === SlotOutcome.SEALED || told.outcome === ACTOR_EXITED) {
        yield* afterRefusal(client, deadline, epoch, told.outcome, sequencer);
      }
      if (told.outcome === SEQUENCER_BUSY) yield* freeSequencer(deadline, patience);
      if (told.outcome === NO_ANSWER && deadline.passed) {
        throw lateError('the sequencer', 'its answer is missing');
      }
    }
  }

  /** Collects positions above #known, descending, starting with #pointers, up to more than `most`. */
  *#walk(tail: Position, found: Position[], most: number): Procedure<void> {
    const pointers = this.#pointers;
    const turns = new Turns(this.#client.context, STRIDES_AT_ONCE);
    let lowest = tail;
    while (found.length <= most) {
      if (turns.isOver()) yield* turns.next();
      for (let i = 0; i < pointers.count; i++) {
        const position = pointers.positions[i];
        if (position <= this.#known) return;
        if (position >= lowest) continue;
        found.push(position);
        lowest = position;
      }
      if (pointers.complete) return;
      const met = yield* this.#stride(lowest);
      if (met === 'linked') continue;
      if (met === 'trimmed') return;
      // Every pointer leads to junk: look at each position further down (protocol.md#junk-in-streams).
      lowest = yield* this.#scanDown(lowest, found, turns);
      if (lowest < 0) return;
    }
  }

  /** Loads the pointers of the oldest position that has some. */
  *#stride(lowest: Position): Procedure<Met> {
    const pointers = this.#pointers;
    const candidates = pointers.positions.slice(0, pointers.count);
    for (let i = candidates.length - 1; i >= 0; i--) {
      const met = yield* this.#load(candidates[i]);
      if (met === 'trimmed') return met;
      const { positions, count, complete } = pointers;
      // Its pointers must lead below what is listed, or the chain is cut here as well.
      const leadsOn = complete || (count > 0 && positions[count - 1] < lowest);
      if (met === 'linked' && leadsOn) return met;
    }
    return 'nothing';
  }

  /** Looks for an entry of the stream below `lowest`; returns its position, or -1 at the end. */
  *#scanDown(lowest: Position, found: Position[], turns: Turns): Procedure<Position> {
    for (let position = lowest - 1; position > this.#known; position--) {
      if (turns.isOver()) yield* turns.next();
      const met = yield* this.#load(position);
      if (met === 'trimmed') return -1;
      if (met === 'nothing') continue;
      found.push(position);
      return position;
    }
    return -1;
  }

  /** Decodes this stream's header of the entry at `position` into #pointers. ERR_TRIMMED: there is a gap. */
  *#load(position: Position): Procedure<Met> {
    for (;;) {
      let found: Met | 'undecided' | LogEntry['kind'] = this.#look.read(
        position,
        this.#decodeHeader,
      );
      if (found === 'undecided') found = (yield* readPosition(this.#client, position)).kind;
      if (found === 'trimmed' && isPrefixTrimmed(this.#client, position)) {
        // The end of history for a new reader; a gap for one that continues.
        if (this.#anchored) throw trimmedError(this.stream, position);
        return 'trimmed';
      }
      // The next look locates what was read.
      if (found !== 'data') return found === 'linked' ? found : 'nothing';
    }
  }

  readonly #decodeHeader = (reader: EntryReader, position: Position): Met => {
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
  const text = `the stream was trimmed beyond the reader: stream=${stream}, position=${position}`;
  return new TangoError('ERR_TRIMMED', text, { position });
}

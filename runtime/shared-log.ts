/**
 * The shared log as an application sees it. Arguments are checked before anything is appended; every
 * call has a promise form and a blocking `Sync` twin.
 */
import { slowTailOf } from '../actors/log-memory.ts';
import type { Projection } from '../actors/projection.ts';
import { checkKeys, checkPosition, checkSignal, invalid } from '../common/arguments.ts';
import { type EntriesOptions, type LogAccess, readEntries } from './entries.ts';
import { unlessAborted } from './log/abort.ts';
import { checkPayload, checkStreams } from './log/append-arguments.ts';
import { trimBelow, trimEntry } from './log/asked-trim.ts';
import type { FeedIterable } from './log/feed.ts';
import type { LogClient } from './log/log-client.ts';
import {
  type DataEntry,
  type LogEntry,
  type Position,
  type StreamId,
  shown,
} from './log/log-entry.ts';
import type { MailboxLink } from './log/mailbox-link.ts';
import type { OpenGate } from './log/open-gate.ts';
import type { PlayedEntry } from './log/played-entry.ts';
import type { Procedure } from './log/procedure.ts';
import { decidePosition, readComplete, readPosition, unwritten } from './log/read.ts';
import { Settled } from './log/settled.ts';
import { StreamReader } from './log/stream-reader.ts';
import { inTurns, runInTurns } from './log/turns.ts';
import { changeAsAsked, checkChange, type ProjectionChange } from './recovery/asked-change.ts';

export interface AppendOptions {
  /** The streams the entry belongs to: distinct integers in [0, 2^31), at most 32. */
  readonly streams?: readonly StreamId[] | undefined;
  /**
   * If aborted before the call, nothing is appended. Later the promise rejects, but the entry may still
   * be appended.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface TailOptions {
  /** Ask the storage units for what is written instead of the sequencer for what is granted. */
  readonly slow?: boolean | undefined;
}

/** A stream as one thread plays it. */
export interface StreamCursor {
  readonly stream: StreamId;
  /**
   * Learns the stream's positions below the tail; returns the last one not read yet, -1 without
   * any. Does not block. ERR_TRIMMED when unread entries were trimmed, ERR_ACTOR_EXITED.
   */
  sync(): Promise<Position>;
  /** Blocks. */
  syncSync(): Position;
  /** The next known entry in log order, junk skipped, undefined at the end of what is known. */
  readnext(): Promise<DataEntry | undefined>;
  /** Blocks only for an entry that its writer has not finished, up to `holeFillMs`. */
  readnextSync(): DataEntry | undefined;
  /**
   * Hands every known entry to `handler` in log order, junk skipped; returns how many. The entry and its
   * payload are valid during the call only: nothing is allocated per entry. If the handler throws, the entry
   * counts as not read. Blocks only for an entry that its writer has not finished. ERR_TRIMMED as readnext.
   */
  playSync(handler: (entry: PlayedEntry) => void): number;
}

export class SharedLog {
  readonly #link: MailboxLink;
  readonly #gate: OpenGate;
  #underWay = new UnderWay();

  /** @internal Use `open` or `attach`. */
  constructor(link: MailboxLink, gate: OpenGate) {
    this.#link = link;
    this.#gate = gate;
  }

  /**
   * Appends an entry and resolves to its position once every replica of its chain holds it. `payload`:
   * up to `entryBytesMax` bytes, copied before the call returns. Rejects with ERR_INVALID_ARGUMENT,
   * ERR_ENTRY_TOO_LARGE, ERR_TOO_MANY_STREAMS, ERR_LOG_FULL, ERR_CLOSED, ERR_ABORTED: nothing was
   * appended. ERR_TIMEOUT, ERR_ACTOR_EXITED with a `position`: not known whether the entry is in the
   * log. Does not block.
   */
  append(payload: Uint8Array, options: AppendOptions = NO_OPTIONS): Promise<Position> {
    try {
      const bytes = this.#checkAppend(payload, options);
      const streams = checkStreams(options.streams);
      const signal = checkSignal(options.signal);
      const appended = new Promise<Position>((resolve) => {
        const underWay = this.#underWay;
        const done = (position: Position): void => {
          underWay.end();
          resolve(position);
        };
        const failed = (error: unknown): void => {
          underWay.end();
          resolve(this.#gate.failed(error));
        };
        const told = this.#link.kept?.after({ done, failed }) ?? { done, failed };
        this.#link.client.append(bytes, streams, false, told);
        // If it has ended already, this cancels out its end().
        underWay.count++;
      });
      this.#link.kick();
      return this.#link.inTurns(signal === undefined ? appended : unlessAborted(appended, signal));
    } catch (error) {
      return inTurns(Promise.reject(error));
    }
  }

  /** @internal Settles once every append() that was called before has ended, awaited or not. */
  async settled(): Promise<void> {
    const before = this.#underWay;
    if (before.count === 0) return;
    this.#underWay = new UnderWay();
    await new Promise<void>((resolve) => {
      before.onEnd = resolve;
    });
  }

  /** Like append, but blocks the calling thread and its event loop. */
  appendSync(payload: Uint8Array, options: AppendOptions = NO_OPTIONS): Position {
    const bytes = this.#checkAppend(payload, options);
    const streams = checkStreams(options.streams);
    checkSignal(options.signal);
    const outcome = this.#outcome;
    outcome.begin();
    this.#link.client.append(bytes, streams, false, outcome);
    this.#link.drive(outcome.isSettled);
    return this.#gate.runSync(() => this.#link.takeKept(outcome, this.#link.kept));
  }

  /**
   * The entry at `position`. At or beyond the tail: ERR_UNWRITTEN, and nothing is decided. Below it: waits
   * for the writer up to `holeFillMs`, then decides. Rejects with ERR_INVALID_ARGUMENT, ERR_UNWRITTEN,
   * ERR_CLOSED; while a hole is decided also ERR_TIMEOUT, ERR_ACTOR_EXITED, ERR_LOG_FULL.
   */
  read(position: Position): Promise<LogEntry> {
    return inTurns(this.#read(position));
  }

  /** As read; blocks only for an entry that its writer has not finished. */
  readSync(position: Position): LogEntry {
    this.#gate.check();
    checkPosition(position);
    return shown(this.#runSync(readPosition(this.#link.client, position)));
  }

  /**
   * The next free position, which is above every append that has returned; there may be holes below it.
   * `slow`: one past the highest position written.
   */
  tail(options: TailOptions = {}): Promise<Position> {
    return runInTurns(async () => this.tailSync(options));
  }

  /** As tail. Never blocks: both tails are read from shared memory. */
  tailSync(options: TailOptions = {}): Position {
    this.#gate.check();
    checkKeys('tail', options, ['slow']);
    const { client } = this.#link;
    if (options.slow !== undefined && typeof options.slow !== 'boolean') {
      throw invalid('slow', options.slow, 'a boolean');
    }
    client.refreshProjection();
    return options.slow ? slowTailOf(client.memory, client.map) : client.tail();
  }

  /**
   * Decides `position`, which must be below the tail (else ERR_UNWRITTEN): completes what a writer
   * left, or makes it junk. Resolves to what is there from now on. Rejects with
   * ERR_INVALID_ARGUMENT, ERR_UNWRITTEN, ERR_TIMEOUT, ERR_ACTOR_EXITED, ERR_LOG_FULL, ERR_CLOSED.
   */
  fill(position: Position): Promise<LogEntry> {
    return runInTurns(async () =>
      shown(await this.#run(this.#belowTail(position, decidePosition))),
    );
  }

  /** As fill; blocks. */
  fillSync(position: Position): LogEntry {
    return shown(this.#runSync(this.#belowTail(position, decidePosition)));
  }

  /**
   * Forgets one position below the tail (else ERR_UNWRITTEN), on every replica; an undecided one is
   * decided first. It may be repeated. ERR_UNSUPPORTED: the entry is one of objects, which
   * `tango.forget` trims. Other errors as fill.
   */
  trim(position: Position): Promise<void> {
    return runInTurns(async () => this.#run(this.#belowTail(position, trimEntry)));
  }

  /** As trim; blocks. */
  trimSync(position: Position): void {
    this.#runSync(this.#belowTail(position, trimEntry));
  }

  /**
   * Forgets every position below `position` (exclusive); their memory is used again. `position` may
   * be the tail, but not beyond (ERR_UNWRITTEN). Repeating it, or trimming less than before,
   * changes nothing. Rejects with ERR_INVALID_ARGUMENT, ERR_TIMEOUT (it may be partly done),
   * ERR_ACTOR_EXITED, ERR_CLOSED; of a log that is kept on disk with ERR_UNSUPPORTED if there are entries of
   * objects, which `tango.forget` trims.
   */
  trimPrefix(position: Position): Promise<void> {
    return runInTurns(async () => this.#run(this.#prefix(position)));
  }

  /** As trimPrefix; blocks. */
  trimPrefixSync(position: Position): void {
    this.#runSync(this.#prefix(position));
  }

  /**
   * Entries in log order from `from` (inclusive; default: the oldest not trimmed) up to `to` (exclusive,
   * at most the tail; default: the tail when the iteration begins; with `live` it ends only with
   * return() and close()), junk skipped. `streams`: only entries of any of these, each once. Positions
   * trimmed one by one are skipped; when a prefix trim has passed entries not yet delivered, the
   * iteration rejects with ERR_TRIMMED: never a gap. Rejects with ERR_ABORTED, ERR_ACTOR_EXITED,
   * ERR_TIMEOUT, and with ERR_CLOSED unless it is live; wrong options throw at once. Each iterator
   * starts from the beginning. A live iteration that waits keeps the thread alive.
   */
  entries(options: EntriesOptions = {}): FeedIterable<DataEntry> {
    this.#gate.check();
    const access: LogAccess = {
      client: this.#link.client,
      run: (procedure) => this.#run(procedure),
      checkOpen: () => this.#gate.check(),
    };
    return readEntries(access, options);
  }

  /**
   * A cursor on one stream, from `from` (inclusive; default: the oldest entry not trimmed). A
   * client need not play a stream to append to it.
   */
  stream(stream: StreamId, from?: Position): StreamCursor {
    this.#gate.check();
    checkStreams([stream]);
    if (from !== undefined) checkPosition(from, 'from');
    const reader = new StreamReader(this.#link.client, stream, from);
    return {
      stream,
      sync: () => inTurns(this.#run(reader.sync())),
      syncSync: () => this.#runSync(reader.sync()),
      readnext: () => inTurns(this.#run(reader.next())),
      readnextSync: () => this.#runSync(reader.next()),
      playSync: (handler) => {
        if (typeof handler !== 'function') throw invalid('handler', handler, 'a function');
        return this.#runSync(reader.play(handler));
      },
    };
  }

  /** The projection this thread acts under: a copy. */
  projection(): Projection {
    this.#gate.check();
    this.#link.client.refreshProjection();
    return structuredClone(this.#link.client.map.projection);
  }

  /**
   * Changes the projection while the log is used and resolves to the one in which it holds. `remove`: a
   * storage unit leaves its chains; a spare replaces it. `add`: storage units take part from the tail
   * on, and no unit is sealed for it. `sequencer`: 'replace' names a new one, 'none' goes on without.
   * Any number of threads may reconfigure at once. Rejects with ERR_INVALID_ARGUMENT (also for the last
   * replica of a position), ERR_LOG_FULL (no memory for further units, `spareUnits`), ERR_TIMEOUT,
   * ERR_CLOSED. Does not block.
   */
  reconfigure(change: ProjectionChange): Promise<Projection> {
    return runInTurns(async () => {
      this.#gate.check();
      checkChange(this.#link.client, change);
      return structuredClone(await this.#run(changeAsAsked(this.#link.client, change)));
    });
  }

  /** Reused by every appendSync, since a thread has only one under way. */
  readonly #outcome = new Settled<Position>();

  async #read(position: Position): Promise<LogEntry> {
    this.#gate.check();
    checkPosition(position);
    const { client } = this.#link;
    const entry = readComplete(client, position);
    if (entry === undefined) return shown(await this.#run(readPosition(client, position)));
    client.counters.reads++;
    return shown(entry);
  }

  #checkAppend(payload: Uint8Array, options: AppendOptions): Uint8Array {
    this.#gate.check();
    if (options !== NO_OPTIONS) checkKeys('append', options, APPEND_KEYS);
    return checkPayload(payload, this.#link.client.memory.sizes.entryBytesMax);
  }

  #belowTail<T>(
    position: Position,
    procedure: (client: LogClient, position: Position) => Procedure<T>,
  ): Procedure<T> {
    this.#gate.check();
    checkPosition(position);
    const { client } = this.#link;
    if (position >= client.tail()) throw unwritten(position);
    return procedure(client, position);
  }

  #prefix(position: Position): Procedure<void> {
    this.#gate.check();
    checkPosition(position);
    const { client } = this.#link;
    if (position > client.tail()) throw unwritten(position);
    return trimBelow(client, position);
  }

  async #run<T>(procedure: Procedure<T>): Promise<T> {
    this.#gate.check();
    return this.#gate.run(this.#link.run(procedure));
  }

  #runSync<T>(procedure: Procedure<T>): T {
    this.#gate.check();
    return this.#gate.runSync(() => this.#link.runSync(procedure));
  }
}

/** Appends that have begun and not ended. */
class UnderWay {
  count = 0;
  onEnd: (() => void) | undefined;

  end(): void {
    if (--this.count === 0) this.onEnd?.();
  }
}

const NO_OPTIONS: AppendOptions = {};
const APPEND_KEYS = ['streams', 'signal'];

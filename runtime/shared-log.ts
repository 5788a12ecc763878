/** The public API of the shared log: `tango.log`. */

import { slowTailOf } from '../actors/log-memory.ts';
import type { Projection } from '../actors/projection.ts';
import { Counter } from '../actors/thread-counters.ts';
import { checkKeys, checkPosition, checkSignal, invalid } from '../common/arguments.ts';
import { type EntriesContext, type EntriesOptions, readEntries } from './entries.ts';
import { unlessAborted } from './log/abort.ts';
import { checkPayload, checkPayloads, checkStreams } from './log/append-arguments.ts';
import { AppendMany, withProgress } from './log/append-many.ts';
import type { ClientHost } from './log/client-host.ts';
import { type Completion, Deferred } from './log/deferred.ts';
import type { FeedIterable } from './log/feed.ts';
import type { LogClient } from './log/log-client.ts';
import {
  type DataEntry,
  type LogEntry,
  type Position,
  type StreamId,
  toPublicEntry,
} from './log/log-entry.ts';
import type { OpenState } from './log/open-state.ts';
import { TrackedAppend } from './log/pending-changes.ts';
import { type Procedure, unknownIfFailed } from './log/procedure.ts';
import { decidePosition, readComplete, readPosition, unwrittenError } from './log/read.ts';
import { trimBelow, trimEntry } from './log/requested-trim.ts';
import { checkNotSkipped } from './log/skipped-positions.ts';
import { StreamReader } from './log/stream-reader.ts';
import { runTimeSliced, timeSliced } from './log/time-slices.ts';
import { checkCalls } from './objects/base/signatures.ts';
import type { OwnSession } from './objects/sessions/own-session.ts';
import { prepareTrim } from './objects/trims/lost-changes.ts';
import {
  applyProjectionChange,
  checkChange,
  type ProjectionChange,
} from './recovery/projection-change.ts';
import type { StreamCursor } from './stream-cursor.ts';

/** The options of {@link SharedLog.append} and {@link SharedLog.appendMany}. */
export interface AppendOptions {
  /**
   * The streams that the entry belongs to: at most 32 distinct integers from 0 to 2^31 - 1.
   * @default No streams.
   */
  readonly streams?: readonly StreamId[] | undefined;
  /**
   * Cancels the call with `ERR_ABORTED`. If the signal is aborted before the call, nothing is appended. If
   * it is aborted later, the promise rejects, but the entry may still be appended.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The options of {@link SharedLog.tail}. */
export interface TailOptions {
  /**
   * Whether to ask the storage units instead of the sequencer. The result is then one past the highest
   * position that has been written, rather than one past the highest position that has been granted.
   * @default `false`
   */
  readonly slow?: boolean | undefined;
}

/**
 * The shared log beneath the objects: a totally ordered sequence of byte entries that all threads can
 * append to and read. Get it from {@link Tango.log}. See docs/guides/log.md.
 *
 * Arguments are validated before anything is appended. Every async call has a blocking `Sync` variant,
 * except `entries` and `reconfigure`.
 *
 * @example
 * ```js
 * const position = await tango.log.append(Buffer.from('hello'));
 * const entry = await tango.log.read(position);
 * console.log(entry.kind, Buffer.from(entry.payload).toString()); // data hello
 * ```
 */
export class SharedLog {
  readonly #host: ClientHost;
  readonly #openState: OpenState;
  readonly #session: OwnSession;
  #pending = new PendingAppends();
  /** Resolves once the appends that were made before those in `#pending` have completed. */
  #earlier: Promise<void> | undefined;

  /** @internal Use `open` or `attach`. */
  constructor(host: ClientHost, openState: OpenState, session: OwnSession) {
    this.#session = session;
    this.#host = host;
    this.#openState = openState;
  }

  /**
   * Appends an entry to the log. Resolves once every replica holds the entry. In a log on disk with
   * `durability: 'commit'`, it also waits until the entry is durable. In a log in etcd, it waits until etcd
   * has stored the entry.
   *
   * After an error whose `outcome` is `'unknown'`, the entry may or may not be in the log. If the error has a
   * `position`, read that position to find out. See docs/reference/errors.md.
   *
   * @param payload At most `entryBytesMax` bytes. They are copied before the call returns.
   * @returns The position of the entry.
   * @throws `ERR_INVALID_ARGUMENT` if the payload is not a `Uint8Array`, or an option is invalid.
   * @throws `ERR_ENTRY_TOO_LARGE` if the payload is longer than `entryBytesMax`.
   * @throws `ERR_SESSION_EXPIRED` if this thread has lost a lock and not released its {@link LockHold}.
   * @throws `ERR_TOO_MANY_STREAMS` if the entry has more than 32 streams, or the log would have more than
   *   2^20 streams.
   * @throws `ERR_LOG_FULL` or `ERR_DISK_FULL` if there is no space for the entry.
   * @throws `ERR_DISK_FAILED` if the disk has failed.
   * @throws `ERR_UNSUPPORTED` if the entry has streams and the log has no sequencer.
   * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if the log does not respond.
   * @throws `ERR_SEALED` if a reconfiguration does not finish in time.
   * @throws `ERR_ABORTED` if the signal is aborted.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  append(payload: Uint8Array, options: AppendOptions = NO_OPTIONS): Promise<Position> {
    try {
      const bytes = this.#checkAppend(payload, options);
      const streams = checkStreams(options.streams);
      const signal = checkSignal(options.signal);
      const appended = new Promise<Position>((resolve) => {
        const pending = this.#pending;
        const done = (position: Position): void => {
          pending.end();
          resolve(position);
        };
        const failed = (error: unknown): void => {
          pending.end();
          resolve(this.#openState.failed(error));
        };
        const completion = this.#host.durableResults?.wrap({ done, failed }) ?? { done, failed };
        const tracked = new TrackedAppend(this.#host.client.pending, completion);
        this.#host.client.append(bytes, streams, false, tracked);
        tracked.begin();
        // Count the append last, in case the call above throws. If the append has already completed, end()
        // has decremented the count, and this restores it.
        pending.count++;
      });
      this.#host.kick();
      return this.#host.timeSliced(
        signal === undefined ? appended : unlessAborted(appended, signal, /* isChange */ true),
      );
    } catch (error) {
      return timeSliced(Promise.reject(error));
    }
  }

  /** @internal Resolves once every earlier append() has completed, whether or not it was awaited. */
  async settled(): Promise<void> {
    const before = this.#pending;
    if (before.count > 0) {
      this.#pending = new PendingAppends();
      const ended = new Promise<void>((resolve) => {
        before.onEnd = resolve;
      });
      this.#earlier = this.#earlier?.then(() => ended) ?? ended;
    }
    await this.#earlier;
  }

  /** Appends an entry, and blocks the thread until {@link append} would resolve. */
  appendSync(payload: Uint8Array, options: AppendOptions = NO_OPTIONS): Position {
    const bytes = this.#checkAppend(payload, options);
    const streams = checkStreams(options.streams);
    checkSignal(options.signal);
    const outcome = this.#outcome;
    outcome.begin();
    this.#host.client.append(bytes, streams, false, outcome);
    this.#driveAppend(outcome);
    return this.#openState.runSync(() =>
      this.#host.takeWhenDurable(outcome, this.#host.durableResults),
    );
  }

  /**
   * Appends one entry for each payload, in the order of the array. It is faster than separate calls of
   * {@link append}, and waits for the disk only once. Entries of other calls may lie between the entries.
   *
   * The call is not atomic. If an argument is invalid, nothing is appended. After other failures, the error's
   * `positions` holds the positions of the payloads before its `index`. The other payloads are not in the
   * log, unless the error is one that leaves the outcome of {@link append} unknown. See docs/guides/log.md.
   *
   * @param payloads Any number of payloads, each of at most `entryBytesMax` bytes. They are copied before the
   *   call returns.
   * @param options Applied to every entry. An aborted signal also stops the remaining batches.
   * @returns The position of each payload's entry. The positions ascend.
   * @throws `ERR_INVALID_ARGUMENT` if `payloads` is not an array of `Uint8Array`s, or an option is invalid.
   * @throws `ERR_ENTRY_TOO_LARGE` if a payload is longer than `entryBytesMax`. `index` identifies it.
   * @throws `ERR_LOG_FULL` if there is no space for a payload, and every other error of {@link append}.
   * @example
   * ```js
   * const payloads = ['a', 'b', 'c'].map((text) => Buffer.from(text));
   * const positions = await tango.log.appendMany(payloads, { streams: [7] });
   * console.log(positions); // [ 0, 1, 2 ]
   * ```
   */
  appendMany(
    payloads: readonly Uint8Array[],
    options: AppendOptions = NO_OPTIONS,
  ): Promise<Position[]> {
    return this.#host.timeSliced(this.#appendMany(payloads, options));
  }

  /** Appends one entry for each payload, and blocks the thread until {@link appendMany} would resolve. */
  appendManySync(payloads: readonly Uint8Array[], options: AppendOptions = NO_OPTIONS): Position[] {
    const outcome = new Deferred<Position[]>();
    const many = this.#newAppendMany(payloads, options, outcome);
    try {
      return this.#openState.runSync(() => {
        many.start();
        this.#driveAppend(outcome);
        return this.#host.takeWhenDurable(outcome, this.#host.durableResults);
      });
    } catch (error) {
      throw withProgress(error, many.positions);
    }
  }

  /**
   * Reads the entry at a position below the tail. If the entry is still being written, waits for up to
   * `holeFillMs` and then fills the position, as {@link fill} does.
   *
   * @returns The entry. Its `kind` is `'data'`, `'junk'` or `'trimmed'`.
   * @throws `ERR_UNWRITTEN` if the position is at or beyond the tail. The position stays free.
   * @throws `ERR_INVALID_ARGUMENT` if the position is not an integer from 0 to 2^53 - 1.
   * @throws `ERR_CORRUPT` if every replica of the position is lost, or the entry is damaged on disk.
   * @throws `ERR_TIMEOUT`, `ERR_ACTOR_EXITED` or `ERR_LOG_FULL` if a hole cannot be filled.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  read(position: Position): Promise<LogEntry> {
    return timeSliced(this.#read(position));
  }

  /**
   * Reads the entry at a position synchronously. Blocks if the entry is still being written, or has to be
   * read from the store's file. See {@link read}.
   */
  readSync(position: Position): LogEntry {
    this.#openState.check();
    checkPosition(position);
    this.#syncStore();
    return toPublicEntry(this.#runSync(readPosition(this.#host.client, position)));
  }

  /**
   * Resolves to the tail of the log, which is the next free position. The tail is above every append that has
   * completed in this process or, with `processes: true`, in any process. Positions below it may still be
   * unwritten.
   *
   * @throws `ERR_CLOSED` if the log is closed.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid.
   */
  tail(options: TailOptions = {}): Promise<Position> {
    return runTimeSliced(async () => this.tailSync(options));
  }

  /**
   * Returns the next free position. It blocks only with `processes: true`, to catch up with the other
   * processes. See {@link tail}.
   */
  tailSync(options: TailOptions = {}): Position {
    this.#openState.check();
    checkKeys('tail', options, ['slow']);
    const { client } = this.#host;
    if (options.slow !== undefined && typeof options.slow !== 'boolean') {
      throw invalid('slow', options.slow, 'a boolean');
    }
    this.#syncStore();
    client.refreshProjection();
    return options.slow ? slowTailOf(client.memory, client.map) : client.tail();
  }

  /**
   * Decides the contents of a position without waiting for its writer. A partly written entry is completed,
   * an unwritten position becomes junk, and a complete entry stays as it is.
   *
   * @returns The entry that the position holds from now on.
   * @throws `ERR_UNWRITTEN` if the position is at or beyond the tail.
   * @throws `ERR_INVALID_ARGUMENT` if the position is not an integer from 0 to 2^53 - 1.
   * @throws `ERR_LOG_FULL` if a replica has no space for the entry.
   * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if a storage unit does not respond.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  fill(position: Position): Promise<LogEntry> {
    return runTimeSliced(async () =>
      toPublicEntry(await this.#run(unknownIfFailed(this.#belowTail(position, decidePosition)))),
    );
  }

  /** Decides the contents of a position, and blocks the thread until that is done. See {@link fill}. */
  fillSync(position: Position): LogEntry {
    return toPublicEntry(this.#runSync(unknownIfFailed(this.#belowTail(position, decidePosition))));
  }

  /**
   * Removes the entry at one position from every replica. The position then reads as `'trimmed'`. An
   * unwritten position is filled first. Trimming a position again has no effect.
   *
   * @throws `ERR_UNSUPPORTED` if the entry holds changes of objects. Use {@link Tango.forget} instead.
   * @throws `ERR_UNWRITTEN` if the position is at or beyond the tail.
   * @throws `ERR_INVALID_ARGUMENT` if the position is not an integer from 0 to 2^53 - 1.
   * @throws `ERR_TIMEOUT`, `ERR_ACTOR_EXITED` or `ERR_LOG_FULL` if the position cannot be filled or trimmed.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  trim(position: Position): Promise<void> {
    return runTimeSliced(async () => this.#run(this.#trimProcedure(position)));
  }

  /** Removes the entry at one position, and blocks the thread until that is done. See {@link trim}. */
  trimSync(position: Position): void {
    this.#runSync(this.#trimProcedure(position));
  }

  /**
   * Removes every entry below a position, so that the space can be reused. Trimming the same prefix again, or
   * a shorter prefix, has no effect. In a log in memory, the call also removes changes that objects still
   * need, and those objects can then fail with `ERR_TRIMMED`. If the log has objects, use {@link
   * Tango.forget} instead.
   *
   * @param position The end of the prefix, exclusive. It may be the tail.
   * @throws `ERR_UNSUPPORTED` if the log is on disk or in etcd, and the prefix holds changes of objects or
   *   ends within the newest checkpoint.
   * @throws `ERR_UNWRITTEN` if the position is beyond the tail.
   * @throws `ERR_INVALID_ARGUMENT` if the position is not an integer from 0 to 2^53 - 1.
   * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if a storage unit does not respond. The trim may be partly
   *   done.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  trimPrefix(position: Position): Promise<void> {
    return runTimeSliced(async () => this.#run(this.#trimPrefixProcedure(position)));
  }

  /** Removes every entry below a position, and blocks until that is done. See {@link trimPrefix}. */
  trimPrefixSync(position: Position): void {
    this.#runSync(this.#trimPrefixProcedure(position));
  }

  /**
   * Iterates over the data entries of the log, or of some of its streams, in log order. Junk and
   * individually trimmed positions are skipped. Each iterator starts again at `from`.
   *
   * A live iteration keeps the thread alive while it waits. If `historyBytes` is set, automatic trims retain
   * the entries that an open iteration has yet to read, unless the log is running out of space.
   *
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid. The call itself throws, not the iteration.
   * @throws `ERR_TOO_MANY_STREAMS` if `streams` has more than 32 elements.
   * @throws `ERR_TRIMMED` if a prefix trim removes entries before they are read, so there is never a silent
   *   gap.
   * @throws `ERR_ABORTED` if the signal is aborted.
   * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if the log does not respond.
   * @throws `ERR_CLOSED` if the log is closed. A live iteration that has started ends without an error
   *   instead.
   * @example
   * ```js
   * await tango.log.append(Buffer.from('first'));
   * await tango.log.append(Buffer.from('second'), { streams: [7] });
   * for await (const { position, payload } of tango.log.entries({ streams: [7] })) {
   *   console.log(position, Buffer.from(payload).toString()); // 1 second
   * }
   * ```
   */
  entries(options: EntriesOptions = {}): FeedIterable<DataEntry> {
    this.#openState.check();
    this.#syncStore();
    const context: EntriesContext = {
      client: this.#host.client,
      run: (procedure) => this.#run(procedure),
      checkOpen: () => this.#openState.check(),
    };
    return readEntries(context, options);
  }

  /**
   * Creates a cursor that reads one stream. A thread needs no cursor to append to a stream.
   *
   * @param from The first position to read, inclusive. Defaults to the oldest entry that is not trimmed.
   * @throws `ERR_INVALID_ARGUMENT` if the stream id or the position is invalid.
   * @throws `ERR_TRIMMED` if the store was restored from a backup or an export that lacks the position.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * await tango.log.append(Buffer.from('hello'), { streams: [7] });
   * const cursor = tango.log.stream(7);
   * await cursor.sync();
   * console.log((await cursor.readnext()).position); // 0
   * console.log(await cursor.readnext()); // undefined
   * ```
   */
  stream(stream: StreamId, from?: Position): StreamCursor {
    this.#openState.check();
    checkStreams([stream]);
    if (from !== undefined) checkPosition(from, 'from');
    if (from !== undefined) checkNotSkipped(this.#host.client, from);
    const reader = new StreamReader(this.#host.client, stream, from);
    const { upstream, sharedStore } = this.#host.client;
    function* sync(): Procedure<Position> {
      if (sharedStore !== undefined && upstream !== undefined) yield* upstream.sync();
      return yield* reader.sync();
    }
    const cursor: StreamCursor = {
      stream,
      sync: () => timeSliced(this.#run(sync())),
      syncSync: () => this.#runSync(sync()),
      readnext: () => timeSliced(this.#run(reader.next())),
      readnextSync: () => this.#runSync(reader.next()),
      playSync: (handler) => {
        if (typeof handler !== 'function') throw invalid('handler', handler, 'a function');
        return this.#runSync(reader.play(handler));
      },
    };
    checkCalls(cursor, 'cursor', { sync: 'playSync(handler)', async: 'sync() readnext()' });
    return cursor;
  }

  /**
   * Returns a copy of the latest projection that this thread knows. The projection says which chain of
   * storage units holds which positions.
   *
   * @throws `ERR_CLOSED` if the log is closed.
   */
  projection(): Projection {
    this.#openState.check();
    this.#host.client.refreshProjection();
    return structuredClone(this.#host.client.map.projection);
  }

  /**
   * Adds or removes storage units, or replaces the sequencer, while the log is in use. Any number of
   * threads may reconfigure at the same time.
   *
   * @returns A projection that includes the change.
   * @throws `ERR_INVALID_ARGUMENT` if the change is invalid, or would remove the last replica of a
   *   position.
   * @throws `ERR_LOG_FULL` if there are too few spare units to add (see {@link OpenOptions.spareUnits}), or
   *   the log has no space for another projection.
   * @throws `ERR_UNSUPPORTED` if units are added to a log in etcd, or to a log with `processes: true`.
   * @throws `ERR_TIMEOUT` if the reconfiguration takes too long. It may still have taken effect.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * const { ranges } = await tango.log.reconfigure({ add: 2 });
   * console.log(ranges.at(-1).extents.length); // 2
   * ```
   */
  reconfigure(change: ProjectionChange): Promise<Projection> {
    return runTimeSliced(async () => {
      this.#openState.checkWritable();
      checkChange(this.#host.client, change);
      const procedure = unknownIfFailed(applyProjectionChange(this.#host.client, change));
      return structuredClone(await this.#run(procedure));
    });
  }

  /** Reused by every appendSync(), since a thread runs only one blocking append at a time. */
  readonly #outcome = new Deferred<Position>();

  async #read(position: Position): Promise<LogEntry> {
    this.#openState.check();
    checkPosition(position);
    this.#syncStore();
    const { client } = this.#host;
    const entry = readComplete(client, position);
    if (entry === undefined) return toPublicEntry(await this.#run(readPosition(client, position)));
    client.counters.add(Counter.READS);
    return toPublicEntry(entry);
  }

  async #appendMany(payloads: readonly Uint8Array[], options: AppendOptions): Promise<Position[]> {
    const outcome = new Deferred<Position[]>();
    const many = this.#newAppendMany(payloads, options, outcome);
    const pending = this.#pending;
    const appended = new Promise<Position[]>((done, failed) => {
      const completion = this.#host.durableResults?.wrap({ done, failed }) ?? { done, failed };
      many.start();
      this.#host.kick();
      many.copyRemaining();
      pending.count++;
      const tracked = new TrackedAppend(this.#host.client.pending, completion);
      outcome.whenSettled(() =>
        outcome.error === undefined ? tracked.done(many.positions) : tracked.failed(outcome.error),
      );
      tracked.begin();
    });
    try {
      const result = this.#openState.run(
        appended.finally(() => outcome.isSettled() && pending.end()),
      );
      return await unlessAborted(result, options.signal, /* isChange */ true);
    } catch (error) {
      throw withProgress(error, many.positions);
    }
  }

  /** Blocks until an append has ended. */
  #driveAppend(outcome: Pick<Deferred<unknown>, 'isSettled' | 'error'>): void {
    if (outcome.isSettled()) return this.#host.drive(outcome.isSettled);
    const { pending } = this.#host.client;
    pending.beginAppend();
    try {
      this.#host.drive(outcome.isSettled);
    } finally {
      pending.endAppend(outcome.error);
    }
  }

  #newAppendMany(
    payloads: unknown,
    options: AppendOptions,
    completion: Completion<Position[]>,
  ): AppendMany {
    this.#openState.checkWritable();
    if (this.#session.hasLostHolds) throw this.#session.refusal();
    checkKeys('appendMany', options, APPEND_KEYS);
    const { client } = this.#host;
    const checked = checkPayloads(payloads, client.memory.sizes.entryBytesMax);
    const streams = [...checkStreams(options.streams)];
    return new AppendMany(
      client,
      checked,
      { streams, signal: checkSignal(options.signal) },
      completion,
    );
  }

  #checkAppend(payload: Uint8Array, options: AppendOptions): Uint8Array {
    this.#openState.checkWritable();
    if (this.#session.hasLostHolds) throw this.#session.refusal();
    if (options !== NO_OPTIONS) checkKeys('append', options, APPEND_KEYS);
    return checkPayload(payload, this.#host.client.memory.sizes.entryBytesMax);
  }

  /** Checks that `position` is below the tail, and creates the procedure without running it. */
  #belowTail<T>(
    position: Position,
    procedure: (client: LogClient, position: Position) => Procedure<T>,
  ): Procedure<T> {
    this.#openState.check();
    checkPosition(position);
    this.#syncStore();
    const { client } = this.#host;
    if (position >= client.tail()) throw unwrittenError(position);
    return procedure(client, position);
  }

  #trimProcedure(position: Position): Procedure<void> {
    this.#openState.checkWritable();
    return this.#belowTail(position, trimEntry);
  }

  #trimPrefixProcedure(position: Position): Procedure<void> {
    this.#openState.checkWritable();
    checkPosition(position);
    this.#syncStore();
    const { client } = this.#host;
    if (position > client.tail()) throw unwrittenError(position);
    return trimBelow(client, position, (isDamaged) => prepareTrim(client, position, isDamaged));
  }

  /** If several processes share the store, blocks until this process has their latest entries. */
  #syncStore(): void {
    if (this.#host.client.sharedStore !== undefined)
      this.#openState.runSync(() => this.#host.syncStore());
  }

  async #run<T>(procedure: Procedure<T>): Promise<T> {
    this.#openState.check();
    return this.#openState.run(this.#host.run(procedure));
  }

  #runSync<T>(procedure: Procedure<T>): T {
    this.#openState.check();
    return this.#openState.runSync(() => this.#host.runSync(procedure));
  }
}

checkCalls(SharedLog.prototype, 'log', {
  sync: 'entries(options?) stream(stream, from?) projection()',
  async: `append(payload, options?) appendMany(payloads, options?) read(position) tail(options?)
    fill(position) trim(position) trimPrefix(position) reconfigure(change)`,
});

/** Counts the appends that have started and not yet completed. */
class PendingAppends {
  count = 0;
  onEnd: (() => void) | undefined;

  end(): void {
    if (--this.count === 0) this.onEnd?.();
  }
}

const NO_OPTIONS: AppendOptions = {};
const APPEND_KEYS = ['streams', 'signal'];

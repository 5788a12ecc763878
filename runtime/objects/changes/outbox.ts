/**
 * Changes on their way to the log. Those made in one turn share entries (protocol.md#one-batch). A thread has
 * one entry under way at a time, so its changes take effect in the order in which they were made; whatever is
 * made meanwhile is sent together afterwards.
 *
 *   waiting ──▶ the straight way, if it is free
 *          └──▶ make way ──▶ room? ──▶ parts of what is too long ──▶ append ──▶ outcomes
 */

import { TangoError } from '../../../actors/tango-error.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { COMMITTED, type RecordOutcome } from '../base/playback-listener.ts';
import { type Compaction, FULL_MS_MAX } from '../checkpoints/compaction.ts';
import type { Admission } from '../checkpoints/demand.ts';
import { RecordAppender } from '../checkpoints/record-appender.ts';
import type { Room } from '../checkpoints/room.ts';
import { type CallSteps, ran } from '../playback/call-steps.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { isExit, isFull, lost, outcomeUnknown, passed } from '../records/change-errors.ts';
import type { LoadedBatch } from '../records/entry-loader.ts';
import { type Position, Settled } from '../records/log.ts';
import {
  type Large,
  type ObjectRecord,
  type RecordBatch,
  RecordKind,
  recordBytes,
  streamsOf,
} from '../records/record.ts';
import { encodeBatch } from '../records/record-writer.ts';
import type { OwnSession } from '../sessions/own-session.ts';
import { type Change, type ChangeCompletion, ChangeQueue, type Parcel } from './change-queue.ts';
import type { Straight } from './straight.ts';

export interface OutboxWorld
  extends Pick<ThreadContext, 'client' | 'holds' | 'playback' | 'precedence'> {
  readonly compaction: Pick<Compaction, 'isTight' | 'admit' | 'release' | 'makeRoom'>;
  readonly session: Pick<OwnSession, 'term' | 'losses' | 'isOver' | 'refusal'>;
  readonly room: Room;
  readonly straight: Pick<Straight, 'isFree' | 'isQuiet' | 'append'>;
  /** By how many bytes the changes make the states larger; below 0: smaller. */
  readonly growthOf: (records: readonly ObjectRecord[]) => number;
}

/** Changes that there is room for. `admission`: undefined where nothing had to be asked. */
interface Admitted {
  readonly taken: Parcel;
  readonly admission: Admission | undefined;
}

/** An entry that is in the log. */
interface Sent extends RecordBatch {
  readonly position: Position;
}

export class Outbox {
  readonly bytesMax: number;
  /** Of this thread: each call is made under its present term. */
  readonly session: OutboxWorld['session'];
  readonly #world: OutboxWorld;
  readonly #waiting: ChangeQueue;
  readonly #appender: RecordAppender;
  /** By its number, what playback has told of each entry whose outcomes are asked for. */
  readonly #outcomes = new Map<number, readonly RecordOutcome[] | undefined>();
  #number = 0;
  #isSending = false;
  #isLooping = false;
  /** Settled once the outbox is idle; undefined: no call waits for that. */
  #idle: Settled<void> | undefined;

  constructor(world: OutboxWorld) {
    this.#world = world;
    this.bytesMax = world.room.changeBytesMax;
    this.#waiting = new ChangeQueue(world.client.memory.sizes.entryBytesMax);
    this.#appender = new RecordAppender(world.client);
    this.session = world.session;
  }

  /** Nothing waits, and nothing is on its way to the log. */
  get isIdle(): boolean {
    return !this.#isSending && this.#waiting.first === undefined;
  }

  /**
   * Whether trySend() may be called now: nothing waits or is on its way, the log is open, no body or apply()
   * runs, and what Straight asks.
   */
  get isOpen(): boolean {
    const { playback, straight } = this.#world;
    if (this.#isSending || this.#waiting.first !== undefined) return false;
    const mayChange = !playback.isOccupied && !playback.isFrozen && !playback.isApplying;
    return mayChange && straight.isFree();
  }

  /**
   * While isOpen: sends one change on the straight way. Returns what became of it; a Settled if that is not
   * known yet; undefined if nothing was sent. `bytes`: of its operations. A commit holds its own snapshot.
   * `only`: no later position will do.
   */
  trySend(
    record: ObjectRecord,
    asksOutcome: boolean,
    bytes: number,
    term = this.session.term,
    only?: Position,
  ): RecordOutcome | Settled<RecordOutcome | undefined> | undefined {
    if (term < this.session.losses) return undefined;
    const isHeld = !asksOutcome || record.kind === RecordKind.COMMIT;
    const { position } = this.#world.playback;
    const streams = streamsOf(record);
    const number = this.#number + 1;
    const { straight, holds } = this.#world;
    const sent = straight.append(number, [record], streams, bytes, asksOutcome, isHeld, only);
    if (sent === undefined) return undefined;
    this.#number = number;
    if (sent.outcomes !== undefined) return sent.outcomes[0];
    if (!asksOutcome) return COMMITTED;
    const outcome = new Settled<RecordOutcome | undefined>();
    if (isHeld) holds.hold(position);
    const change = { record, bytes, asksOutcome, completion: outcome, index: 0, term };
    this.#run(this.#learn([change], number, sent.position, position));
    return outcome;
  }

  /** True: the log is open, this thread knows of all drops, and no apply() runs. */
  get isUndisturbed(): boolean {
    return this.#world.straight.isQuiet && !this.#world.playback.isApplying;
  }

  /** Whether something waits that the next change would be sent with. */
  get hasWaiting(): boolean {
    return this.#waiting.first !== undefined;
  }

  /** Settled as soon as the outbox is idle. */
  whenIdle(): Settled<void> {
    this.#idle ??= new Settled();
    return this.#idle;
  }

  /** Sends a change after those that wait. Throws what changeOf() throws, and sends nothing then. */
  submit(
    record: ObjectRecord,
    asksOutcome: boolean,
    completion: ChangeCompletion,
    term?: number,
  ): void {
    this.take(this.changeOf(record, asksOutcome, completion, term));
    this.send();
  }

  /** send() sends it. */
  take(change: Change): void {
    this.#waiting.pack(change);
  }

  /** Makes a change that take() accepts. Throws ERR_ENTRY_TOO_LARGE. */
  changeOf(
    record: ObjectRecord,
    asksOutcome: boolean,
    completion: ChangeCompletion,
    term = this.session.term,
    index = 0,
  ): Change {
    const bytes = recordBytes(record);
    if (bytes <= this.bytesMax) return { record, bytes, asksOutcome, completion, index, term };
    const text = `a change may have at most ${this.bytesMax} bytes: bytes=${bytes}`;
    throw new TangoError('ERR_ENTRY_TOO_LARGE', text);
  }

  /** Sends what waits. If an entry is under way, the rest follows it. Does not block. */
  send(): void {
    // On the direct link the append has ended when it returns: a loop, not a recursion.
    if (this.#isLooping) return;
    this.#isLooping = true;
    try {
      while (!this.#isSending && this.#waiting.first !== undefined) {
        if (this.#world.straight.isFree() && this.#trySendAll()) continue;
        this.#isSending = true;
        this.#run(this.#sendLater(), () => {
          this.#isSending = false;
          this.send();
        });
      }
    } finally {
      this.#isLooping = false;
    }
    if (this.#idle === undefined || !this.isIdle) return;
    const idle = this.#idle;
    this.#idle = undefined;
    idle.done();
  }

  /** Called by playback when it has played an entry of this thread. */
  played({ number }: RecordBatch, outcomes: readonly RecordOutcome[]): void {
    if (this.#outcomes.has(number)) this.#outcomes.set(number, outcomes);
  }

  /** Sends what fits in one entry on the straight way. False: nothing was sent. */
  #trySendAll(): boolean {
    const { playback, session, straight } = this.#world;
    const { isLarge, term } = this.#waiting.first!;
    if (isLarge || term < session.losses) return false;
    const { changes, streams, bytes, asksOutcome } = this.#waiting.take()!;
    const { position } = playback;
    const records = changes.map(({ record }) => record);
    const number = this.#number + 1;
    const sent = straight.append(number, records, streams, bytes, asksOutcome);
    if (sent === undefined) {
      this.#waiting.putBack(changes);
      return false;
    }
    this.#number = number;
    if (sent.outcomes === undefined && asksOutcome) {
      this.#run(this.#learn(changes, number, sent.position, position));
    } else this.#tell(changes, sent.outcomes);
    return true;
  }

  /** Goes on as far as there is nothing to wait for. */
  #run(steps: CallSteps<void>, ended = () => {}): void {
    const { done, value } = steps.next();
    if (done) ended();
    else value.whenSettled(() => this.#run(steps, ended));
  }

  /** Sends what fits in one entry, whatever that takes. Ends when it is in the log, or never will be. */
  *#sendLater(): CallSteps<void> {
    const { client, compaction, holds, playback, precedence } = this.#world;
    yield* this.#makeWay();
    const admitted = yield* this.#takeAdmitted();
    if (admitted === undefined) return;
    const { changes, streams, asksOutcome } = admitted.taken;
    precedence.streams = streams;
    const held = asksOutcome ? playback.position : client.tail();
    holds.hold(held);
    const number = ++this.#number;
    // A read may play the entry before the append reports back.
    if (asksOutcome) this.#outcomes.set(number, undefined);
    let sent: Sent;
    try {
      sent = yield* this.#append(admitted, number);
    } catch (error) {
      this.#outcomes.delete(number);
      holds.release(held);
      fail(changes, error);
      return;
    } finally {
      if (admitted.admission !== undefined) compaction.release();
    }
    const { position } = sent;
    const played = playback.tryPlayOwn(sent, position);
    const outcomes = this.#outcomes.get(number) ?? played;
    if (outcomes === undefined && asksOutcome) {
      return this.#run(this.#learn(changes, number, position, held));
    }
    this.#outcomes.delete(number);
    holds.release(held);
    this.#tell(changes, outcomes);
  }

  /** Continues however that ends: the log itself reports what it refuses. */
  *#makeWay(): CallSteps<void> {
    const { client, playback, precedence } = this.#world;
    const isPassed = playback.position < client.memory.sequencer.trimMark();
    try {
      // To learn the outcome of a change, playback starts from a checkpoint first, and skips no entry.
      if (isPassed && this.#waiting.first?.asksOutcome)
        yield* ran(client, playback.playTo(client.tail()));
      else if (precedence.isOthers) yield* ran(client, precedence.makeWay());
    } catch {}
  }

  /** The next changes, once there is room for them; undefined: they were refused, or wait again. */
  *#takeAdmitted(): CallSteps<Admitted | undefined> {
    const { compaction } = this.#world;
    let taken = this.#waiting.take()!;
    let admission: Admission | undefined;
    if (taken.isLarge || compaction.isTight) {
      const { changes } = taken;
      try {
        admission = yield* this.#admit(taken);
      } catch (error) {
        // There may still be room for the first of several changes. If there is none, all are refused.
        try {
          if (changes.length === 1) throw error;
          taken = this.#waiting.alone(changes[0]);
          admission = yield* this.#admit(taken);
          this.#waiting.putBack(changes.slice(1));
        } catch {
          fail(changes, error);
          return undefined;
        }
      }
    }
    if (!this.#hasRefused(taken.changes)) return { taken, admission };
    if (admission !== undefined) compaction.release();
    return undefined;
  }

  /** Throws ERR_LOG_FULL without room; the log itself reports any other problem. */
  *#admit({ changes, bytes, isLarge, streams }: Parcel): CallSteps<Admission> {
    const { client, room, compaction, growthOf } = this.#world;
    const needed = room[isLarge ? 'ofLarge' : 'ofEntry'](bytes, streams.length);
    const growth = (): number => growthOf(changes.map(({ record }) => record));
    try {
      return yield* ran(client, compaction.admit({ bytes: needed, isLarge, growth }));
    } catch (error) {
      if (isFull(error)) throw error;
      return 'usual';
    }
  }

  /**
   * Refuses changes that were made before this thread could know that its session had ended. The others
   * wait again.
   */
  #hasRefused(changes: readonly Change[]): boolean {
    const { session } = this.#world;
    const isOver = ({ term }: Change): boolean => session.isOver(term);
    if (!changes.some(isOver)) return false;
    this.#waiting.putBack(changes.filter((change) => !isOver(change)));
    for (const change of changes.filter(isOver)) fail([change], session.refusal());
    return true;
  }

  /** Appends the changes in one entry. Throws if they are not in the log, or may not be. */
  *#append({ taken, admission }: Admitted, number: number): CallSteps<Sent> {
    const { client } = this.#world;
    const { incarnation: writer } = client;
    const { changes, streams, isLarge, bytes } = taken;
    const parts: Position[] = [];
    const inParts = (urgent: boolean) => this.#inParts(changes[0].record, urgent, parts);
    const records = isLarge
      ? [yield* this.#whileFull(admission, inParts)]
      : changes.map(({ record }) => record);
    const append = function* (urgent: boolean): CallSteps<Position> {
      const payload = encodeBatch(writer, number, records, isLarge ? 0 : bytes);
      const appended = new Settled<Position>();
      client.append(payload, streams, urgent, appended, EntryKind.OBJECTS);
      if (!appended.isSettled()) yield appended;
      return appended.take();
    };
    let position: Position;
    try {
      position = yield* this.#whileFull(admission, append);
    } catch (error) {
      position = yield* this.#found(number, error);
    }
    return { writer, number, records, bytes, position };
  }

  /** Gives a full log time to make room: what looks like room may not be enough. */
  *#whileFull<T>(
    admission: Admission | undefined,
    attempt: (urgent: boolean) => CallSteps<T>,
  ): CallSteps<T> {
    const { client, compaction } = this.#world;
    let urgent = admission === 'urgent';
    for (let sinceMs: number | undefined; ; ) {
      try {
        return yield* attempt(urgent);
      } catch (error) {
        const now = client.context.now();
        sinceMs ??= now;
        if (!isFull(error) || now - sinceMs > FULL_MS_MAX) throw error;
        // There may be room, but in chunks that other threads have leased.
        urgent = client.memory.sequencer.refused() === 0;
        try {
          yield* ran(client, compaction.makeRoom());
        } catch {
          throw error;
        }
      }
    }
  }

  /** If a part is missing, the whole change has no effect. */
  *#inParts(record: ObjectRecord, urgent: boolean, parts: Position[]): CallSteps<Large> {
    try {
      return yield* ran(this.#world.client, this.#appender.inParts(record, urgent, parts));
    } catch (error) {
      throw isFull(error) || isExit(error) ? error : lost(error);
    }
  }

  /** Where an entry is whose append has failed: a look at the position decides. Throws if it is not there. */
  *#found(number: number, error: unknown): CallSteps<Position> {
    const { client } = this.#world;
    const position = error instanceof TangoError ? error.position : undefined;
    // From a gateway, that is only where the entry may be at the earliest.
    if (position === undefined || client.gateway !== undefined) throw error;
    let batch: LoadedBatch;
    try {
      batch = yield* ran(client, this.#world.playback.loader.load(position));
    } catch {
      throw error;
    }
    const isOwn =
      typeof batch === 'object' && batch.writer === client.incarnation && batch.number === number;
    if (!isOwn) throw lost(error);
    return position;
  }

  /** Ends once the changes of an entry that is in the log have been told what became of them. */
  *#learn(
    changes: readonly Change[],
    number: number,
    position: Position,
    held: Position,
  ): CallSteps<void> {
    const { client, holds, playback } = this.#world;
    this.#outcomes.set(number, undefined);
    this.#tell(changes.filter((one) => !one.asksOutcome));
    let failure: unknown = passed(position);
    try {
      yield* ran(client, playback.playTo(position + 1));
    } catch (error) {
      failure = isExit(error) ? error : outcomeUnknown(position, error);
    }
    const outcomes = this.#outcomes.get(number);
    this.#outcomes.delete(number);
    holds.release(held);
    for (const [i, { asksOutcome, completion, index }] of changes.entries()) {
      if (!asksOutcome) continue;
      if (outcomes === undefined) completion.failed(failure, index);
      else completion.done(outcomes[i], index);
    }
  }

  #tell(changes: readonly Change[], outcomes?: readonly RecordOutcome[]): void {
    for (let i = 0; i < changes.length; i++) {
      const { asksOutcome, completion, index } = changes[i];
      completion.done(asksOutcome ? outcomes?.[i] : undefined, index);
    }
  }
}

function fail(changes: readonly Change[], error: unknown): void {
  for (const { completion, index } of changes) completion.failed(error, index);
}

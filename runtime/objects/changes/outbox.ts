/**
 * Changes on their way to the log. Those made in one turn share entries (protocol.md#one-batch). A thread has
 * one entry under way at a time, so its changes take effect in the order in which they were made; whatever is
 * made meanwhile is sent together afterwards.
 *
 *   waiting ──▶ the straight way, if it is free
 *          └──▶ make way ──▶ limit? ──▶ parts of what is too long ──▶ append ──▶ outcomes
 */

import { TangoError } from '../../../common/tango-error.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { COMMITTED, type RecordOutcome } from '../base/playback-listener.ts';
import type { DataLimit } from '../checkpoints/data-limit.ts';
import { RecordAppender } from '../checkpoints/record-appender.ts';
import { type CallSteps, ran } from '../playback/call-steps.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { isExit, isFull, lost, outcomeUnknown, passed } from '../records/change-errors.ts';
import type { LoadedBatch } from '../records/entry-loader.ts';
import { isRefusedByDisk, type Position, Settled } from '../records/log.ts';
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
import type { Straight } from './fast-path.ts';

export interface OutboxWorld
  extends Pick<ThreadContext, 'client' | 'holds' | 'playback' | 'precedence'> {
  readonly limit: Pick<DataLimit, 'isNear' | 'refusalsOf'>;
  readonly session: Pick<OwnSession, 'term' | 'losses' | 'isOver' | 'refusal'>;
  readonly straight: Pick<Straight, 'isFree' | 'isQuiet' | 'append'>;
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
    this.#waiting = new ChangeQueue(world.client.memory.sizes.entryBytesMax);
    this.#appender = new RecordAppender(world.client);
    this.bytesMax = this.#appender.changeBytesMax;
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
    const { client, holds, playback, precedence } = this.#world;
    yield* this.#makeWay();
    const parcel = yield* this.#takeAllowed();
    if (parcel === undefined) return;
    const { changes, streams, asksOutcome } = parcel;
    precedence.streams = streams;
    const held = asksOutcome ? playback.position : client.tail();
    holds.hold(held);
    const number = ++this.#number;
    // A read may play the entry before the append reports back.
    if (asksOutcome) this.#outcomes.set(number, undefined);
    let sent: Sent;
    try {
      sent = yield* this.#append(parcel, number);
    } catch (error) {
      this.#outcomes.delete(number);
      holds.release(held);
      fail(changes, error);
      return;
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

  /** The next changes that the limit allows; undefined: all were refused, or wait again. */
  *#takeAllowed(): CallSteps<Parcel | undefined> {
    const { client, limit } = this.#world;
    let parcel: Parcel | undefined = this.#waiting.take()!;
    if (limit.isNear(parcel.bytes)) {
      const { changes } = parcel;
      try {
        const refusals = yield* ran(client, limit.refusalsOf(changes));
        for (const [change, error] of refusals) fail([change], error);
        parcel = this.#waiting.packed(changes.filter((change) => !refusals.has(change)));
      } catch {
        // The append itself reports a log that is closed or broken.
      }
    }
    return parcel && !this.#hasRefused(parcel.changes) ? parcel : undefined;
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
  *#append({ changes, streams, isLarge, bytes }: Parcel, number: number): CallSteps<Sent> {
    const { client } = this.#world;
    const { incarnation: writer } = client;
    const records = isLarge
      ? [yield* this.#inParts(changes[0].record)]
      : changes.map(({ record }) => record);
    const appended = new Settled<Position>();
    let position: Position;
    try {
      const payload = encodeBatch(writer, number, records, isLarge ? 0 : bytes);
      client.append(payload, streams, false, appended, EntryKind.OBJECTS);
      if (!appended.isSettled()) yield appended;
      position = appended.take();
    } catch (error) {
      position = yield* this.#found(number, error);
    }
    return { writer, number, records, bytes, position };
  }

  /** If a part is missing, the whole change has no effect. */
  *#inParts(record: ObjectRecord): CallSteps<Large> {
    try {
      return yield* ran(this.#world.client, this.#appender.inParts(record, false));
    } catch (error) {
      throw isFull(error) || isExit(error) || isRefusedByDisk(error) ? error : lost(error);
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

/**
 * Writes checkpoints of all objects (protocol.md#checkpoint). compaction.ts decides when.
 *
 *   mark ──▶ every view frozen at the mark, encoded ──▶ parts ──▶ record
 *
 * All states are as of one position, so a view that starts from them is consistent over all objects. Views
 * that this thread hosts are taken as they are. A companion playback brings the others to the mark: as
 * objects if their class is known here, otherwise by copying their changes. If this thread dies, that leaves
 * parts that no record names.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { UsageMoment } from '../../../shared-memory/log-usage.ts';
import { isSameProcess } from '../../../shared-memory/process-table.ts';
import { Right } from '../../../shared-memory/view-table.ts';
import {
  CHECKPOINTS_ID,
  type CheckpointIndex,
  encodingIndex,
  type Section,
} from '../base/checkpoint-index.ts';
import { joinedPieces, NO_DIGEST } from '../base/object-state.ts';
import type { Player } from '../base/player.ts';
import { dataBytesOf } from '../base/state-growth.ts';
import { lowestIn } from '../playback/checkpoints-in-log.ts';
import { Playback } from '../playback/playback.ts';
import { isTrimmedError } from '../records/entry-loader.ts';
import {
  type Position,
  type Procedure,
  pause,
  publish,
  Turns,
  unlessCancelled,
} from '../records/log.ts';
import {
  type BatchRecord,
  isOfCheckpoint,
  type Mark,
  type ObjectId,
  OtherMark,
  RecordKind,
} from '../records/record.ts';
import { abortedFrom } from './aborted-range.ts';
import { CheckpointTurns, overtakenError } from './checkpoint-turns.ts';
import { expireDue } from './due-entries.ts';
import { RecordAppender } from './record-appender.ts';
import { Relocation } from './relocation.ts';
import { type CheckpointWorld, StateEncoder } from './state-encoder.ts';
import { StateOffers } from './state-offers.ts';

/** The size of the data at one position. */
export interface Measurement {
  /** The bytes of each state. */
  readonly states: Map<ObjectId, number>;
  /** What counts against the limit. */
  readonly dataBytes: number;
  /** The earliest deadline in the maps that this thread has not opened. */
  readonly nextDeadline: number;
}

const TURN_MS = 1;
/** An object that is created just before the mark is included in the next attempt. */
const ATTEMPTS_MAX = 10;
const OVERTAKEN_MAX = 10;

export class Checkpointer {
  readonly offers: StateOffers;
  readonly #world: CheckpointWorld;
  readonly turns: CheckpointTurns;
  readonly #encoder: StateEncoder;
  readonly #appender: RecordAppender;
  readonly #relocation: Relocation;
  /** Identifies the mark that is waited for: this thread uses each number once, above those of OtherMark. */
  #number: number = OtherMark.STILL_WRITING;
  /** All objects that exist at the mark; undefined: it was not played yet. */
  #atMark: readonly ObjectId[] | undefined;
  #heldAtMark: Position = 0;
  #usageAtMark: UsageMoment | undefined;
  #offered = new Map<ObjectId, Section>();
  /** Whether states are being encoded, or about to be: only those of one position at a time. */
  #isEncoding = false;
  /** A checkpoint has found the encoder busy. A measurement then gives way. */
  #isEncoderWanted = false;
  /** How many bytes the last checkpoint took, and up to where the log is covered, as far as it was played. */
  #stateBytes = 0;
  #covered: Position = 0;
  #lastSizes = new Map<ObjectId, number>();
  /** The bytes of the values that were appended again for this checkpoint; undefined: they stay. */
  #relocated: number | undefined;

  constructor(world: CheckpointWorld) {
    const { client, playback } = world;
    this.#world = world;
    this.#encoder = new StateEncoder(world);
    this.#appender = new RecordAppender(client);
    this.turns = new CheckpointTurns(client, this.#appender);
    this.offers = new StateOffers(world, this.#appender);
    this.#relocation = new Relocation(client, playback.loader, this.#appender);
  }

  checkpointed({ sections, covered }: CheckpointIndex): void {
    this.turns.checkpointed(covered);
    this.#covered = Math.max(this.#covered, covered);
    this.#lastSizes = new Map(sections.map(({ object, bytes }) => [object, bytes]));
    this.#stateBytes = dataBytesOf(this.#lastSizes.values());
    this.#world.client.memory.views.learnStates(this.#stateBytes);
  }

  /** This thread has played everything up to the mark at `position`, and nothing above it. */
  marked(mark: Mark, writer: number, position: Position): void {
    const { client } = this.#world;
    if (mark.number === OtherMark.STILL_WRITING) return this.turns.stillWriting(writer);
    if (isOfCheckpoint(mark)) this.turns.marked(writer, position);
    if (writer === client.incarnation) {
      if (mark.number !== this.#number) return;
      this.#atMark = this.#world.hosted.all();
      this.#encoder.takeHosted();
    } else if (client.memory.processes === undefined || isSameProcess(writer, client.incarnation)) {
      // What the writer asks for is in the memory of its own process.
      this.offers.marked(position, writer);
    }
  }

  /**
   * Writes a checkpoint; returns the position that it covers, exclusive. Waits for another one under way.
   * Throws ERR_LOG_FULL, ERR_INVALID_ARGUMENT, ERR_TIMEOUT.
   */
  *checkpoint(): Procedure<Position> {
    for (let attempt = 1; ; attempt++) {
      while (!this.#tryTake()) yield* pause(TURN_MS);
      try {
        return yield* this.#beating(this.#write(true));
      } catch (error) {
        // Another thread has written one meanwhile, and trimmed what this one was about to replace.
        if (!isTrimmedError(error) || attempt === OVERTAKEN_MAX) throw error;
      } finally {
        this.#end();
      }
    }
  }

  /**
   * Writes a checkpoint unless there is one that covers everything below `position`. What views keep in the
   * log stays there, and no other checkpoint is waited for.
   */
  *cover(position: Position): Procedure<void> {
    // A thread that is far behind itself would take as long as the other threads save.
    if (yield* this.#world.playback.isFarBehind()) return;
    yield* this.tryWrite(() => this.#covered < position, { relocates: false });
  }

  /**
   * Writes a checkpoint if `isDue()` once this thread has caught up, unless another thread is writing one.
   * `takesOver`: that thread gives up as soon as it notices. Throws ERR_LOG_FULL, ERR_DISK_FULL.
   */
  *tryWrite(isDue: () => boolean, { relocates = true, takesOver = false }): Procedure<void> {
    const { client, playback } = this.#world;
    if (!this.#tryTake(takesOver)) return;
    try {
      // Another thread may just have written one.
      yield* this.#beating(playback.playTo(client.tail()));
      if (isDue()) yield* this.#beating(this.#write(relocates));
    } catch (error) {
      if (!isTrimmedError(error)) throw error;
    } finally {
      this.#end();
    }
  }

  /**
   * Measures the present states, and writes no checkpoint. With `now`, first expires what is due in the maps
   * that this thread has not opened. undefined: it was cancelled, or a checkpoint is due.
   */
  *measure(isCancelled: () => boolean, now?: number): Procedure<Measurement | undefined> {
    while (this.#isEncoding) {
      if (isCancelled()) return undefined;
      yield* pause(TURN_MS);
    }
    this.#isEncoding = true;
    this.#isEncoderWanted = false;
    try {
      return yield* unlessCancelled(
        this.#measure(now),
        () => isCancelled() || this.#isEncoderWanted,
      );
    } finally {
      this.#end();
    }
  }

  *#measure(now: number | undefined): Procedure<Measurement> {
    const { client, playback } = this.#world;
    yield* playback.playTo(client.tail());
    const companion = yield* this.#companion(this.#missing(), playback.position);
    if (now !== undefined) yield* expireDue(client, companion, now);
    const moment = client.memory.usage.moment();
    yield* playback.playTo(client.tail());
    if (companion.players.size > 0) yield* companion.playTo(playback.position);
    this.#encoder.clear();
    this.#encoder.takeHosted();
    this.#encoder.take(companion.players);
    yield* this.#encoder.encode();
    const states = new Map(
      Array.from(this.#encoder.states, ([object, { length, digest }]) => {
        // Without its class, an object's state is a list of all its changes, which says little about its
        // size.
        return [object, digest === NO_DIGEST ? (this.#lastSizes.get(object) ?? length) : length];
      }),
    );
    const dataBytes = dataBytesOf(
      states.values(),
      yield* this.#relocation.bytesOf(this.#views(companion)),
    );
    client.memory.usage.setMeasured(dataBytes, moment);
    let nextDeadline = Number.POSITIVE_INFINITY;
    for (const player of companion.players.values()) {
      nextDeadline = Math.min(nextDeadline, player.nextDeadline?.() ?? nextDeadline);
    }
    return { states, dataBytes, nextDeadline };
  }

  /** Shows other threads at each step of `procedure` that this one is not blocked. */
  *#beating<T>(procedure: Procedure<T>): Procedure<T> {
    const beat = (): boolean => {
      this.#world.client.memory.views.beatCheckpoint();
      return false;
    };
    return (yield* unlessCancelled(procedure, beat)) as T;
  }

  #tryTake(takesOver = false): boolean {
    this.#isEncoderWanted = this.#isEncoding;
    if (this.#isEncoding || this.turns.isElsewhere) return false;
    const { incarnation, membership, memory } = this.#world.client;
    const keeps = (owner: number): boolean => !takesOver && membership.lives(owner);
    this.#isEncoding = memory.views.tryTake(Right.CHECKPOINT, incarnation, keeps);
    return this.#isEncoding;
  }

  /** Gives the right back, if this thread has it. */
  #end(): void {
    const { client } = this.#world;
    this.#reset();
    this.#isEncoding = false;
    this.#relocated = undefined;
    client.memory.views.give(Right.CHECKPOINT, client.incarnation);
  }

  /** From here on no view is frozen, and earlier marks are ignored. Returns the number of the next one. */
  #reset(): number {
    this.#encoder.clear();
    this.#offered = new Map();
    this.#atMark = undefined;
    return ++this.#number;
  }

  *#write(relocates: boolean): Procedure<Position> {
    const beganMs = this.#world.client.context.now();
    const covered = yield* this.#collect(relocates);
    const { client, playback, lowestHold } = this.#world;
    const limitBefore = playback.judge.limitAt(covered);
    // AFTER the mark: a transaction that begins later has its snapshot above it.
    const held = Math.max(limitBefore, Math.min(this.#heldAtMark, covered, lowestHold()));
    const verdicts = yield* abortedFrom(client, playback, held, covered, limitBefore);
    const offered = Array.from(this.#offered.values(), ({ bytes }) => bytes);
    this.#publishSize([...this.#encoder.sizes, ...offered]);
    this.#checkSpace(this.#appender.footprintOf(this.#encoder.sizes));
    // Another thread has taken over, and writes the same states.
    const writer = client.memory.views.owner(Right.CHECKPOINT);
    if (writer !== client.incarnation) throw overtakenError(covered);
    const sections = yield* this.#appender.states(this.#encoder.states);
    for (const [object, section] of this.#offered) {
      if (!this.#encoder.states.has(object)) sections.push(section);
    }
    this.#encoder.clear();
    const relocated = this.#relocated || lowestIn(sections) < covered ? this.#relocated : undefined;
    const pieces: Uint8Array[] = [];
    const turns = new Turns(client.context);
    for (const piece of encodingIndex({
      ...verdicts,
      ...(relocated !== undefined && { relocated }),
      sections,
    })) {
      pieces.push(piece);
      if (turns.isOver()) yield* turns.next();
    }
    // Another checkpoint covers more, and the states may be among what it has replaced.
    if (client.memory.sequencer.trimMark() > covered) throw overtakenError(covered);
    const record: BatchRecord = { kind: RecordKind.CHECKPOINT, index: joinedPieces(pieces) };
    const position = yield* this.#appender.record(record, [CHECKPOINTS_ID]);
    yield* playback.playTo(position + 1);
    client.counters.checkpoints++;
    const ms = client.context.now() - beganMs;
    publish('checkpoint', () => ({ position: covered, bytes: this.#stateBytes, ms }));
    return covered;
  }

  /** The states have these sizes at the mark. */
  #publishSize(sizes: readonly number[]): void {
    const moment = this.#usageAtMark;
    // Without relocation, the size of the values in the log is not known.
    if (moment === undefined || this.#relocated === undefined) return;
    const dataBytes = dataBytesOf(sizes, this.#relocated);
    this.#world.client.memory.usage.setMeasured(dataBytes, moment);
  }

  /** The parts of a checkpoint that does not fit would take the space that the next attempt needs. */
  #checkSpace(needed: number): void {
    const { space, memory } = this.#world.client;
    const free = Math.floor(space.free());
    if (needed <= free) return;
    const [code, place] = memory.sizes.hasWindow
      ? (['ERR_DISK_FULL', 'disk'] as const)
      : (['ERR_LOG_FULL', 'log'] as const);
    throw new TangoError(
      code,
      `the ${place} has no space for a checkpoint: needed=${needed}, free=${free}`,
    );
  }

  /** Encodes the states of all objects at one mark; returns the position that they cover. */
  *#collect(mayRelocate: boolean): Procedure<Position> {
    const { client, playback, lowestHold, directory } = this.#world;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      yield* playback.playTo(client.tail());
      const number = this.#reset();
      // What is to be relocated has to be in views before the mark. Other threads are asked for the rest.
      const relocates = attempt === 0 && mayRelocate;
      const referring = relocates
        ? this.#missing().filter((one) => directory.objectOf(one)?.refers)
        : [];
      const early = yield* this.#companion(referring, playback.position);
      if (relocates) yield* this.#relocate(early);
      yield* this.offers.ask(this.#missing(early.players));
      // A transaction that commits right after the mark holds nothing any more when the states are written.
      this.#heldAtMark = lowestHold();
      this.#usageAtMark = client.memory.usage.moment();
      const record: Mark = { kind: RecordKind.MARK, number };
      const mark = yield* this.#appender.append([record], [CHECKPOINTS_ID]);
      const saying = this.turns.say(() => this.#number !== number);
      client.run(saying, { done: () => {}, failed: () => {} });
      yield* playback.playTo(mark + 1);
      if (this.turns.isElsewhere) throw overtakenError(mark);
      this.#offered = yield* this.offers.collect(mark);
      const late = yield* this.#companion(this.#missing(early.players), mark + 1);
      if (early.players.size > 0) yield* early.playTo(mark + 1);
      for (const { players } of [early, late]) this.#encoder.take(players);
      yield* this.#encoder.encode();
      if (this.#isWhole()) return mark + 1;
    }
    throw new TangoError('ERR_TIMEOUT', 'objects were created faster than a checkpoint is taken');
  }

  #isWhole(): boolean {
    const { states } = this.#encoder;
    return this.#atMark?.every((one) => states.has(one) || this.#offered.has(one)) ?? false;
  }

  /** Objects whose states no thread has offered, and of which there is no view here or in `players`. */
  #missing(players?: ReadonlyMap<ObjectId, Player>): ObjectId[] {
    const isMissing = (one: ObjectId): boolean =>
      !players?.has(one) && !this.#offered.has(one) && this.#encoder.hosted(one) === undefined;
    return this.#world.hosted.all().filter(isMissing);
  }

  /** A playback with views of these objects, at `position`. */
  *#companion(wanted: readonly ObjectId[], position: Position): Procedure<Playback> {
    const { client, hosted } = this.#world;
    const companion = new Playback(client);
    const turns = new Turns(client.context, Turns.SHORT_STEPS);
    for (const object of wanted) {
      if (turns.isOver()) yield* turns.next();
      const isMute = this.#encoder.mute.has(object);
      companion.host(object, isMute ? hosted.recorded(object) : hosted.detached(object));
    }
    if (companion.players.size === 0) return companion;
    yield* companion.begin(position);
    yield* companion.playTo(position);
    return companion;
  }

  /** Puts what views keep in the log at its end again, so that the checkpoint replaces everything below. */
  *#relocate(companion: Playback): Procedure<void> {
    const { client, playback } = this.#world;
    const play = function* (): Procedure<void> {
      yield* playback.playTo(client.tail());
      if (companion.players.size > 0) yield* companion.playTo(playback.position);
    };
    this.#relocated = yield* this.#relocation.run(
      this.#views(companion),
      client.tail(),
      this.#stateBytes,
      play,
    );
  }

  *#views({ players }: Playback): Iterable<[ObjectId, Player]> {
    for (const object of this.#world.hosted.all()) {
      const player = players.get(object) ?? this.#encoder.hosted(object);
      if (player !== undefined) yield [object, player];
    }
  }
}

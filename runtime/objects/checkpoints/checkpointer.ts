/**
 * Writes checkpoints of all objects and trims what they replace (protocol.md#checkpoint).
 *
 *   mark ──▶ every view frozen at the mark, encoded ──▶ parts ──▶ record ──▶ trim
 *
 * All states are as of one position, so a view that starts from them is consistent over all objects. Views
 * that this thread hosts are taken as they are. A companion playback brings the others to the mark: as
 * objects if their class is known here, otherwise by copying their changes. If this thread dies, that leaves
 * parts that no record names, or a checkpoint without its trim.
 */
import { TangoError } from '../../../actors/tango-error.ts';
import { isSameProcess } from '../../../shared-memory/process-table.ts';
import { Right } from '../../../shared-memory/view-table.ts';
import {
  CHECKPOINTS_ID,
  type CheckpointIndex,
  encodingIndex,
  type Section,
} from '../base/checkpoint-index.ts';
import { joinedPieces } from '../base/object-state.ts';
import type { Player } from '../base/player.ts';
import { lowestIn } from '../playback/checkpoints-in-log.ts';
import { Playback } from '../playback/playback.ts';
import { isLogFull } from '../records/change-errors.ts';
import { isTrimmedError } from '../records/entry-loader.ts';
import {
  type Position,
  type Procedure,
  pause,
  publish,
  Turns,
  trimPrefix,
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
import { RecordAppender } from './record-appender.ts';
import { Relocation } from './relocation.ts';
import { replacedTo } from './replaced-range.ts';
import { Room } from './room.ts';
import { type CheckpointWorld, StateEncoder } from './state-encoder.ts';
import { StateOffers } from './state-offers.ts';

/** 'held': a transaction under way needs so much of the log that a checkpoint would only take up room. */
export type Compacted = 'done' | 'elsewhere' | 'held';

const TURN_MS = 1;
/** Each pass makes room for the next one. */
const PASSES_MAX = 32;
/** If this part of the memory is free, there is no need for another pass. */
const ENOUGH_PARTS = 4;
/** An object that is created just before the mark is included in the next attempt. */
const ATTEMPTS_MAX = 10;
const OVERTAKEN_MAX = 10;
/** Positions that are held matter only if they keep more than this part of the memory; */
const HELD_PARTS = 16;
/** then a trim has to free at least this part of what the checkpoint takes. */
const FREED_PART = 1 / 2;

export class Checkpointer {
  readonly room: Room;
  readonly offers: StateOffers;
  readonly #world: CheckpointWorld;
  readonly #trims: boolean;
  readonly turns: CheckpointTurns;
  readonly #encoder: StateEncoder;
  readonly #appender: RecordAppender;
  readonly #relocation: Relocation;
  #needed: number | undefined;
  /** Identifies the mark that is waited for: this thread uses each number once, above those of OtherMark. */
  #number: number = OtherMark.STILL_WRITING;
  /** All objects that exist at the mark; undefined: it was not played yet. */
  #atMark: readonly ObjectId[] | undefined;
  #heldAtMark: Position = 0;
  #offered = new Map<ObjectId, Section>();
  /** Whether states are being encoded, or about to be: only those of one position at a time. */
  #isEncoding = false;
  /** A checkpoint has found the encoder busy. A measurement then gives way. */
  #isEncoderWanted = false;
  /** How many bytes the last checkpoint took, and up to where the log is covered, as far as it was played. */
  #stateBytes = 0;
  #covered: Position = 0;
  /** What views refer to below this position is put at the end again, and whether there was room for all. */
  #relocatesBelow: Position = Number.POSITIVE_INFINITY;
  #isRelocated = true;

  /** `trims`: the log is trimmed automatically. */
  constructor(world: CheckpointWorld, trims: boolean) {
    this.#trims = trims;
    const { client, playback } = world;
    this.#world = world;
    this.room = new Room(client);
    this.#encoder = new StateEncoder(world);
    this.#appender = new RecordAppender(client);
    this.turns = new CheckpointTurns(client, this.#appender);
    this.offers = new StateOffers(world, this.#appender, this.room);
    this.#relocation = new Relocation(client, playback.loader, this.room, this.#appender);
  }

  /** What a checkpoint takes, if that was found out since the last call. */
  takeNeeded(): number | undefined {
    const needed = this.#needed;
    this.#needed = undefined;
    return needed;
  }

  checkpointed({ sections, covered }: CheckpointIndex): void {
    this.turns.checkpointed(covered);
    this.#covered = Math.max(this.#covered, covered);
    this.#stateBytes = this.room.ofCheckpoint(sections.map(({ bytes }) => bytes));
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
        return yield* this.#writeWithRoom();
      } catch (error) {
        // Another thread has written one meanwhile, and trimmed what this one was about to replace.
        if (!isTrimmedError(error) || attempt === OVERTAKEN_MAX) throw error;
      } finally {
        this.#end();
      }
    }
  }

  /**
   * Writes a checkpoint unless there is one that covers everything below `position`, by default all that this
   * thread has played. What views keep in the log stays there, and no other checkpoint is waited for.
   */
  *cover(position = this.#world.playback.position): Procedure<void> {
    const { client, playback } = this.#world;
    // A thread that is far behind itself would take as long as the other threads save.
    if ((yield* playback.isFarBehind()) || !this.#tryTake()) return;
    this.#relocatesBelow = 0;
    try {
      // Another thread may just have written one.
      yield* playback.playTo(client.tail());
      if (this.#covered < position) yield* this.#writeWithRoom();
    } finally {
      this.#end();
    }
  }

  /**
   * As checkpoint, but also trims what it replaces. `takesOver`: takes the right even from another thread,
   * which gives up as soon as it notices. Throws ERR_LOG_FULL: nothing was written.
   */
  *compact(takesOver = false): Procedure<Compacted> {
    const { client, playback, lowestHold } = this.#world;
    // If a hold keeps the log from being trimmed, a checkpoint would only take up room.
    if (lowestHold() <= playback.judge.limitAt(Number.MAX_SAFE_INTEGER)) return 'held';
    if (!this.#tryTake(takesOver)) return 'elsewhere';
    try {
      if (!(yield* this.#isWorthwhile())) return 'held';
      // What is relocated now is not relocated again, however many passes it takes.
      this.#relocatesBelow = client.tail();
      for (let pass = 1; pass <= PASSES_MAX; pass++) {
        try {
          yield* this.#write(true);
        } catch (error) {
          if (pass > 1 && isLogFull(error)) break;
          throw error;
        }
        yield* this.forget();
        // BEFORE another thread may begin one: the log would seem as full to it as before.
        yield* this.room.reclaimed();
        // Younger values are better moved later: more of them will have been replaced by then.
        if (this.#isRelocated || this.room.free() * ENOUGH_PARTS > this.room.bytes) break;
      }
      return 'done';
    } catch (error) {
      if (isTrimmedError(error)) return 'elsewhere';
      throw error;
    } finally {
      this.#end();
    }
  }

  /** Trims below `position`, as far as no object and no transaction under way needs what is there. */
  *forget(position: Position = Number.POSITIVE_INFINITY): Procedure<void> {
    const { client, lowestHold } = this.#world;
    const replaced = yield* replacedTo(client, this.#world.playback.loader);
    const limit = Math.min(position, replaced);
    if (Math.min(limit, lowestHold()) <= client.memory.sequencer.trimMark()) return;
    yield* trimPrefix(client, limit, lowestHold);
  }

  /** A log that is trimmed automatically keeps room for the checkpoint after this one. */
  *#writeWithRoom(): Procedure<Position> {
    const { room } = this;
    const isCramped = (): boolean => this.#trims && 2 * room.free() < room.bytes;
    if (isCramped()) yield* this.forget();
    if (isCramped()) yield* room.reclaimed();
    const covered = yield* this.#write();
    if (isCramped()) yield* this.forget();
    return covered;
  }

  /** Whether a trim frees much, and leaves room for the next checkpoint. ERR_LOG_FULL: not even one fits. */
  *#isWorthwhile(): Procedure<boolean> {
    const { room } = this;
    const { client, lowestHold } = this.#world;
    const tail = client.tail();
    const held = Math.min(tail, lowestHold());
    const [free, after, most] = [room.free(), room.free(held), room.free(tail)];
    const isHeld = most - after > room.bytes / HELD_PARTS;
    // States are not larger than the log that made them.
    if (!isHeld && room.bytes - free <= free) return true;
    const needed = yield* this.#sizeOfStates();
    if (needed > free) {
      // What the last checkpoint has replaced may have been held at that time.
      yield* this.forget();
      yield* room.reclaimed();
    }
    room.checkCheckpoint(needed);
    const freesMuch = after - room.free() >= needed * FREED_PART;
    return !isHeld || (freesMuch && room.freeForCheckpoint(held) >= 2 * needed);
  }

  /** What a checkpoint of the present states would take. Waits while this thread is writing one. */
  *lookAtStates(): Procedure<number> {
    while (this.#isEncoding) yield* pause(TURN_MS);
    this.#isEncoding = true;
    try {
      return yield* this.#sizeOfStates();
    } finally {
      this.#end();
    }
  }

  /** The size of each present state; writes nothing. undefined: it was cancelled, or a checkpoint is due. */
  *measureStates(isCancelled: () => boolean): Procedure<Map<ObjectId, number> | undefined> {
    while (this.#isEncoding) {
      if (isCancelled()) return undefined;
      yield* pause(TURN_MS);
    }
    this.#isEncoding = true;
    this.#isEncoderWanted = false;
    const isOver = (): boolean => isCancelled() || this.#isEncoderWanted;
    try {
      if (!(yield* unlessCancelled(this.#encodeStates(), isOver))) return undefined;
      return new Map(Array.from(this.#encoder.states, ([object, { length }]) => [object, length]));
    } finally {
      this.#end();
    }
  }

  *#sizeOfStates(): Procedure<number> {
    yield* this.#encodeStates();
    return this.#ofStates();
  }

  *#encodeStates(): Procedure<void> {
    const { client, playback } = this.#world;
    yield* playback.playTo(client.tail());
    const companion = yield* this.#companion(this.#missing(), playback.position);
    this.#encoder.clear();
    this.#encoder.takeHosted();
    this.#encoder.take(companion.players);
    yield* this.#encoder.encode();
  }

  /** What the states take that this thread writes itself. */
  #ofStates(): number {
    const { sizes } = this.#encoder;
    const offered = Array.from(this.#offered.values(), ({ bytes }) => bytes);
    this.#needed = this.room.ofCheckpoint([...sizes, ...offered]);
    return this.room.ofCheckpoint(sizes);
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
    this.#relocatesBelow = Number.POSITIVE_INFINITY;
    client.memory.views.give(Right.CHECKPOINT, client.incarnation);
  }

  /** From here on no view is frozen, and earlier marks are ignored. Returns the number of the next one. */
  #reset(): number {
    this.#encoder.clear();
    this.#offered = new Map();
    this.#atMark = undefined;
    return ++this.#number;
  }

  *#write(isForTrim = false): Procedure<Position> {
    const beganMs = this.#world.client.context.now();
    const covered = yield* this.#collect();
    if (isForTrim) this.#checkWorth();
    const { client, playback, lowestHold } = this.#world;
    const limitBefore = playback.judge.limitAt(covered);
    // AFTER the mark: a transaction that begins later has its snapshot above it.
    const held = Math.max(limitBefore, Math.min(this.#heldAtMark, covered, lowestHold()));
    const verdicts = yield* abortedFrom(client, playback, held, covered, limitBefore);
    this.room.checkCheckpoint(this.#ofStates());
    // A thread that has taken the right over needs the room.
    const writer = client.memory.views.owner(Right.CHECKPOINT);
    if (writer !== client.incarnation) throw overtakenError(covered);
    const sections = yield* this.#appender.states(this.#encoder.states);
    for (const [object, section] of this.#offered) {
      if (!this.#encoder.states.has(object)) sections.push(section);
    }
    this.#encoder.clear();
    const pieces: Uint8Array[] = [];
    const turns = new Turns(client.context);
    for (const piece of encodingIndex({ ...verdicts, sections })) {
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

  /** ERR_LOG_FULL: what views refer to stays, so a trim would free less than the checkpoint takes. */
  #checkWorth(): void {
    const { client } = this.#world;
    const lowest = lowestIn(this.#encoder.states.values());
    if (lowest >= client.tail()) return;
    const freed = this.room.free(lowest) - this.room.free(client.memory.sequencer.trimMark());
    if (freed > this.#ofStates()) return;
    throw new TangoError('ERR_LOG_FULL', `what views refer to fills the log: position=${lowest}`);
  }

  /** Encodes the states of all objects at one mark; returns the position that they cover. */
  *#collect(): Procedure<Position> {
    const { client, playback, lowestHold, directory } = this.#world;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      yield* playback.playTo(client.tail());
      const number = this.#reset();
      // What is to be relocated has to be in views before the mark. Other threads are asked for the rest.
      const relocates = attempt === 0 && this.#relocatesBelow > 0;
      const referring = relocates
        ? this.#missing().filter((one) => directory.objectOf(one)?.refers)
        : [];
      const early = yield* this.#companion(referring, playback.position);
      if (relocates) yield* this.#relocate(early);
      yield* this.offers.ask(this.#missing(early.players));
      // A transaction that commits right after the mark holds nothing any more when the states are written.
      this.#heldAtMark = lowestHold();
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
    const below = Math.min(this.#relocatesBelow, client.tail());
    const views = this.#views(companion);
    this.#isRelocated = yield* this.#relocation.run(views, below, this.#stateBytes, play);
  }

  *#views({ players }: Playback): Iterable<[ObjectId, Player]> {
    for (const object of this.#world.hosted.all()) {
      const player = players.get(object) ?? this.#encoder.hosted(object);
      if (player !== undefined) yield [object, player];
    }
  }
}

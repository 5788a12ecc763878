/**
 * One pass over the log, in order: decides commits and makes changes in the hosted views
 * (protocol.md#commit). Far behind the tail it follows the backpointers of the hosted streams, or begins at a
 * checkpoint.
 *
 *   position ─▶ near the tail: every position, one look at what is not hosted
 *            ─▶ far from it:   the hosted streams' positions alone
 *            ─▶ trimmed, or a checkpoint is ahead: its states, then on from what it covers
 */
import { NO_SEQUENCER } from '../../../actors/projection.ts';
import { NEWS_STREAMS } from '../../../shared-memory/view-table.ts';
import { CHECKPOINTS_ID, decodeIndex, decodeVerdicts } from '../base/checkpoint-index.ts';
import {
  ABORTED,
  COMMITTED,
  NO_LISTENER,
  type PlaybackListener,
  RETURNED_TRUE,
  type RecordOutcome,
} from '../base/playback-listener.ts';
import type { ApplyContext, Player } from '../base/player.ts';
import { StandingViews } from '../base/standing-views.ts';
import {
  EntryLoader,
  isTrimmedError,
  type LoadedBatch,
  recordsOf,
} from '../records/entry-loader.ts';
import { type LogClient, type Position, type Procedure, pause, Turns } from '../records/log.ts';
import {
  type ObjectId,
  type RecordBatch,
  RecordKind,
  streamOf,
  type Update,
} from '../records/record.ts';
import { isUnchanged } from '../records/trimmed-range.ts';
import { checkpointsInLog, forgetSections, sectionsOf } from './checkpoints-in-log.ts';
import { Judge } from './judge.ts';
import { type Aborted, bytesKept, NONE_ABORTED, NOTHING } from './recent-entries.ts';
import { readStates } from './state-restorer.ts';
import { hasMany, isLong, isWorthStates, ObjectStreams, positionsOf } from './stream-positions.ts';

/** Between two looks whether the pass under way has ended. */
const TURN_PAUSE_MS = 0.05;
/** Records between two looks at the clock; a position without any counts as one. */
const PLAYED_AT_ONCE = 16;
/** How many new positions count as being far behind. */
const [FAR, FAR_PER_STREAM] = [4096, 64];

export class Playback {
  readonly #client: LogClient;
  readonly loader: EntryLoader;
  readonly judge: Judge;
  readonly players = new Map<ObjectId, Player>();
  readonly #streams = new ObjectStreams();
  readonly #listener: PlaybackListener;
  readonly #standing = new Set<StandingViews>();
  /** Every entry below it is played, and none from it on. Set here only. */
  position: Position = 0;
  /** What concerns the views that are or were hosted, for ViewTable.prepareToWait(). */
  news = 1 << (CHECKPOINTS_ID % NEWS_STREAMS);
  /** Checkpoints that cover more are not for this pass. */
  #most: Position = Number.POSITIVE_INFINITY;
  /** A pass is under way, and knows only the streams that were hosted when it began. Set here only. */
  isOccupied = false;
  /** Nothing is played: a body reads the views, and changes them on trial. */
  isFrozen = false;
  /** Objects are being changed or restored: reads within see the view as it is. Set here only. */
  isApplying = false;

  constructor(client: LogClient, listener: PlaybackListener = NO_LISTENER) {
    this.#client = client;
    this.#streams.add(CHECKPOINTS_ID);
    this.#listener = listener;
    this.loader = new EntryLoader(client);
    this.judge = new Judge(client, this.loader);
  }

  /** Whether something is using the views: a pass, a transaction function, or an object's own code. */
  get isBusy(): boolean {
    return this.isOccupied || this.isFrozen || this.isApplying;
  }

  /** Runs `body`, which changes views on trial and takes that back. */
  onTrial<T>(body: () => T): T {
    const wasFrozen = this.isFrozen;
    this.isFrozen = true;
    try {
      return body();
    } finally {
      this.isFrozen = wasFrozen;
    }
  }

  /** Calls `look` for each view that is added to the result, at the latest BEFORE the view changes. */
  standing(look: (object: ObjectId, player: Player) => void): StandingViews {
    const tryLook = (body: () => void): boolean => {
      if (this.isFrozen || this.isApplying) return false;
      this.#foreign(body);
      return true;
    };
    return new StandingViews(this.#standing, tryLook, look);
  }

  host(object: ObjectId, player: Player): void {
    if (!this.players.has(object)) this.#streams.add(streamOf(object));
    this.players.set(object, player);
    this.news |= 1 << (streamOf(object) % NEWS_STREAMS);
  }

  unhost(object: ObjectId): void {
    this.#changing(object);
    // The next one in the same stream may be hosted already.
    if (this.players.delete(object)) this.#streams.remove(streamOf(object));
  }

  /**
   * Plays every entry below `limit`, at most the tail. Waits up to `holeFillMs` for writers that have a
   * token, then decides. Throws ERR_CORRUPT, and ERR_TRIMMED if no checkpoint replaces a missing part of the
   * log. What was played stays played.
   */
  *playTo(limit: Position): Procedure<void> {
    while (this.isOccupied || this.isFrozen) yield* pause(TURN_PAUSE_MS);
    const { gateway, memory } = this.#client;
    let caughtUpAt = -1;
    this.isOccupied = true;
    try {
      while (this.position < limit) {
        try {
          yield* this.#play(limit);
        } catch (error) {
          if (!isTrimmedError(error)) throw error;
          if ((yield* this.#jump(this.#most)) || (yield* this.#passTrimmed(limit))) continue;
          // Once more: the checkpoints that were just read may say that what is trimmed has aborted.
          // A process that was cut off learns of a trim before it has the checkpoint, which is above it.
          const trimmed = memory.sequencer.trimMark();
          if (trimmed === caughtUpAt) throw error;
          if (gateway !== undefined) yield* gateway.sync();
          caughtUpAt = trimmed;
        }
      }
    } finally {
      this.isOccupied = false;
    }
  }

  /** Plays to the tail. If that is far, it may begin at a checkpoint that another thread writes now. */
  *catchUp(): Procedure<void> {
    if (yield* this.isFarBehind()) yield* this.#listener.farBehind(this.position);
    yield* this.playTo(this.#client.tail());
  }

  /** Whether many entries are left to play up to the tail. */
  isFarBehind(): Procedure<boolean> {
    return hasMany(this.#client, this.#streams, this.position);
  }

  /** As playTo, as far as there is nothing to wait for or to read twice. True: all the way. */
  tryPlayTo(limit: Position): boolean {
    if (this.isOccupied || this.isFrozen) return false;
    if (this.position < limit) this.#pass(limit);
    if (this.position === limit) return true;
    if (limit - this.position >= FAR || this.#client.isEvicted(this.position)) return false;
    this.isOccupied = true;
    const turns = new Turns(this.#client.context, PLAYED_AT_ONCE);
    try {
      for (let isOver = false; this.position < limit && !isOver; ) {
        const records = this.#trySome(limit);
        if (records === 0) return false;
        isOver = turns.isOver(records);
      }
      return this.position === limit;
    } catch (error) {
      if (isTrimmedError(error)) return false;
      throw error;
    } finally {
      this.isOccupied = false;
    }
  }

  /** Plays up to and including an entry that this thread has just appended; undefined: that has to wait. */
  tryPlayOwn(batch: RecordBatch, position: Position): readonly RecordOutcome[] | undefined {
    if (this.isOccupied || this.isFrozen) return undefined;
    try {
      if (this.position !== position && !this.tryPlayTo(position)) return undefined;
      const { records } = batch;
      const isCertain = records.length === 1 && records[0].kind === RecordKind.UPDATE;
      const aborted = isCertain ? NONE_ABORTED : this.judge.tryDecide(position, records, true);
      // An object's code may begin another pass, which would meet this very entry.
      this.isOccupied = true;
      return aborted && this.#take(batch, aborted);
    } catch {
      // The entry is in the log all the same. A later pass gets that error again.
      return undefined;
    } finally {
      this.isOccupied = false;
    }
  }

  /**
   * For a new pass that goes to `most` at most. Begins at the newest checkpoint up to there, or at `from` if
   * there is none above it: nothing below `from` changes what is hosted.
   */
  *begin(most: Position, from: Position = 0): Procedure<void> {
    this.#most = most;
    this.position = from;
    yield* this.#jump(most);
  }

  /** Whether it would take long to play everything below `limit`. */
  isFarFrom(limit: Position): boolean {
    return isLong(this.#client, this.#streams, { from: this.position, limit });
  }

  /** Skips entries that concern no hosted view, as far as that is known without a look at the log. */
  #pass(limit: Position): void {
    const { sequencer } = this.#client.memory;
    this.position = sequencer.nextOf(this.#streams, this.position, limit);
  }

  *#play(limit: Position): Procedure<void> {
    this.#pass(limit);
    const { map, memory } = this.#client;
    const entries = limit - this.position;
    const far = Math.max(FAR, FAR_PER_STREAM * this.#streams.size);
    // In the file an entry costs as much as it is long, so a few positions may be far.
    const isInFile = this.#client.isEvicted(this.position);
    if ((entries < far && !isInFile) || map.sequencer === NO_SEQUENCER)
      return yield* this.#scan(limit);
    const isStatesCheaper = isInFile
      ? memory.views.states() <= memory.usage.bytesSince(this.position) / 2
      : isWorthStates(memory.views.states(), entries);
    const mayJump = this.#listener.mayJump() && isStatesCheaper;
    if (mayJump && (yield* this.#jump(Math.min(limit, this.#most)))) return;
    // What #pass() can skip needs no backpointers.
    if (memory.sequencer.knowsGrants(this.position)) return yield* this.#scan(limit);
    const positions = yield* positionsOf(this.#client, this.#streams, {
      from: this.position,
      limit,
    });
    if (positions === undefined) return yield* this.#scan(limit);
    const turns = new Turns(this.#client.context, PLAYED_AT_ONCE);
    for (const position of positions) {
      this.position = position;
      if (turns.isOver(yield* this.#playNext())) yield* turns.next();
    }
    this.position = limit;
  }

  *#scan(limit: Position): Procedure<void> {
    const turns = new Turns(this.#client.context, PLAYED_AT_ONCE);
    for (this.#pass(limit); this.position < limit; this.#pass(limit)) {
      const records = this.#trySome(limit) || (yield* this.#playNext());
      if (turns.isOver(records)) yield* turns.next();
    }
  }

  /** Plays the next entries, as far as nothing has to be read first. Returns how many records they have. */
  #trySome(limit: Position): number {
    // Once for all of them: see #take().
    if (this.#client.flight.depth > 0) return this.#client.outside(() => this.#trySome(limit));
    let records = 0;
    const loaded = this.loader.tryLoadSome(this.position, limit, this.#streams);
    for (const { position, batch } of loaded) {
      this.position = position;
      if (!this.#tryTake(batch)) return records;
      records += recordsOf(batch);
    }
    if (records > 0) this.#pass(limit);
    return records;
  }

  /** Plays the entry at `position`, whatever that takes. Returns how many records it has, at least 1. */
  *#playNext(): Procedure<number> {
    const { position } = this;
    const batch = yield* this.loader.load(position, this.#streams);
    if (this.#tryTake(batch) || typeof batch === 'string') return recordsOf(batch);
    // There may be a section for each object in it, and what it says of commits is known already.
    const isKnown = this.#listener === NO_LISTENER && this.judge.hasLearnt(position);
    const records = isKnown ? [] : yield* this.judge.whole(position, batch.records);
    const aborted = yield* this.judge.decide(position, records);
    const bytes = bytesKept(records, batch.bytes);
    this.#listener.played(batch, this.#take({ ...batch, records, bytes }, aborted));
    return recordsOf(batch);
  }

  /** False: something has to be read first. */
  #tryTake(batch: LoadedBatch): boolean {
    const { position } = this;
    if (typeof batch === 'string') {
      if (batch === 'nothing') this.judge.recent.put(position, NOTHING);
      this.position = position + 1;
      return true;
    }
    const aborted = this.judge.tryDecide(position, batch.records);
    if (aborted === undefined) return false;
    this.#listener.played(batch, this.#take(batch, aborted));
    return true;
  }

  #take(batch: RecordBatch, aborted: Aborted): readonly RecordOutcome[] {
    // An object's code may take any amount of time, and no seal should wait for it.
    if (this.#client.flight.depth > 0) return this.#takeOutside(batch, aborted);
    const { position } = this;
    const { records, bytes } = batch;
    this.judge.recent.put(position, { records, aborted, bytes });
    this.isApplying = true;
    try {
      // Usually there is one, and pushing to an empty array allocates room for seventeen.
      const outcomes = records.length === 0 ? [] : [this.#effect(batch, 0, aborted)];
      for (let i = 1; i < records.length; i++) outcomes.push(this.#effect(batch, i, aborted));
      this.position = position + 1;
      return outcomes;
    } finally {
      this.isApplying = false;
    }
  }

  #takeOutside(batch: RecordBatch, aborted: Aborted): readonly RecordOutcome[] {
    return this.#client.outside(() => this.#take(batch, aborted));
  }

  /** Runs code of objects. */
  #foreign<T>(body: () => T): T {
    this.isApplying = true;
    try {
      return this.#client.outside(body);
    } finally {
      this.isApplying = false;
    }
  }

  #effect({ records, writer }: RecordBatch, index: number, aborted: Aborted): RecordOutcome {
    if (aborted.size > 0 && aborted.has(index)) return ABORTED;
    const { position } = this;
    const record = records[index];
    switch (record.kind) {
      case RecordKind.UPDATE: {
        const { from = position } = record;
        const at = { position, index, update: 0, from };
        const result = this.#apply(record, at, writer);
        // Most changes return one of these, and there may be thousands in a turn.
        if (result === undefined) return COMMITTED;
        return result === true ? RETURNED_TRUE : { committed: true, results: [result] };
      }
      case RecordKind.COMMIT: {
        const { from = position, updates } = record;
        for (let update = 0; update < updates.length; update++) {
          this.#apply(updates[update], { position, index, update, from }, writer);
        }
        break;
      }
      case RecordKind.MARK:
        this.#listener.marked(record, writer, position);
        break;
      case RecordKind.CHECKPOINT:
        this.#learn(record.index, position);
    }
    return COMMITTED;
  }

  #apply(update: Update, at: ApplyContext, writer: number): unknown {
    const player = this.players.get(update.object);
    // A drop has no operation.
    if (player === undefined || update.start === update.end) return undefined;
    if (this.#standing.size > 0) this.#changing(update.object);
    player.writer = writer;
    return player.apply(update, at);
  }

  #learn(encoded: Uint8Array, position: Position): void {
    const verdicts = decodeVerdicts(encoded, position);
    this.judge.passCheckpoint(position, verdicts);
    if (this.#listener === NO_LISTENER) return;
    forgetSections(this.#client, position);
    this.#listener.checkpointed(decodeIndex(encoded, position));
  }

  /** Goes on from the newest checkpoint that covers more than was played, up to `most`. False: none does. */
  *#jump(most: Position): Procedure<boolean> {
    for (let before: Position = -1; ; ) {
      const all = yield* checkpointsInLog(this.#client, this.loader, most);
      const found = all.furthest(most);
      if (found === undefined || found.covered <= this.position) {
        this.judge.learnAll(all);
        return false;
      }
      try {
        const sections = yield* sectionsOf(this.#client, this.loader, found.position);
        const foreign = (body: () => void) => this.#foreign(body);
        const reading = { loader: this.loader, turns: new Turns(this.#client.context), foreign };
        const restore = yield* readStates(reading, this.players, sections);
        // Only now: these checkpoints may say nothing about the positions that are skipped.
        this.judge.learnAll(all);
        // All of them or none: what is read here may be trimmed before the last one is.
        this.#foreign(() => restore((object) => this.#changing(object)));
        this.position = found.covered;
        return true;
      } catch (error) {
        // A newer one has appeared meanwhile, and this one was trimmed.
        if (!isTrimmedError(error) || found.position === before) throw error;
        before = found.position;
      }
    }
  }

  /** Goes on after what is trimmed. False: something that concerns the hosted views may have been there. */
  *#passTrimmed(limit: Position): Procedure<boolean> {
    const trimmed = Math.min(limit, this.#client.memory.sequencer.trimMark());
    if (trimmed <= this.position) return false;
    for (const stream of this.#streams.keys()) {
      if (!(yield* isUnchanged(this.#client, stream, this.position, trimmed))) return false;
    }
    this.position = trimmed;
    return true;
  }

  /** BEFORE the view changes, or ends. */
  #changing(object: ObjectId): void {
    for (const views of this.#standing) views.changing(object);
  }
}

/**
 * The straight way of changes: an entry is appended, and played in this thread, in one go.
 *
 *   free? ──▶ encode ──▶ append (shared-memory/lane.ts) ──▶ play what came before it ──▶ play it
 *
 * Whatever could stand against that raises a notice (ThreadTable.notice), or closes the way in this thread.
 * So an undisturbed thread asks one question for all of it. What is declined waits in the outbox.
 */

import { APPENDED_BYTES, APPENDS } from '../../../actors/thread-counters.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { DECLINED } from '../../../shared-memory/lane.ts';
import type { RecordOutcome } from '../base/playback-listener.ts';
import type { Compaction } from '../checkpoints/compaction.ts';
import type { DataLimit } from '../checkpoints/data-limit.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId, ObjectRecord } from '../records/record.ts';
import { encodeBatch } from '../records/record-writer.ts';

/** Longer entries take their time anyway. */
const BYTES_MAX = 64 * 1024;
const CLOSED = Number.NaN;

export interface StraightWorld extends ThreadContext {
  readonly session: { readonly term: number; isOver(term: number): boolean };
  readonly directory: { readonly drops: number };
  readonly compaction: Pick<Compaction, 'isBusy' | 'checksAgainAt'>;
  readonly limit: Pick<DataLimit, 'isNear'>;
  compactSoon(): void;
}

/** An entry that is in the log. */
export interface SentNow {
  readonly position: Position;
  /** undefined: others have to finish something before it can be played. */
  readonly outcomes: readonly RecordOutcome[] | undefined;
}

export class Straight {
  readonly #world: StraightWorld;
  readonly #bytesMax: number;
  /** The notices when nothing stood against it. */
  #seen = CLOSED;
  /** How much this thread may have appended before it has to look again. */
  #bytesEnd = 0;
  #appendsEnd = 0;

  constructor(world: StraightWorld) {
    this.#world = world;
    this.#bytesMax = Math.min(BYTES_MAX, world.client.memory.sizes.entryBytesMax);
  }

  /** Something begins in this thread that changes have to go on with, or to wait for. */
  lookAgain(): void {
    this.#seen = CLOSED;
  }

  /** Whether there was no notice since the way was last found free. */
  get isQuiet(): boolean {
    return this.#world.client.memory.threads.notices() === this.#seen;
  }

  /** Whether nothing outside of this thread's own calls stands against it. Ask BEFORE each append. */
  isFree(): boolean {
    const { counters, memory } = this.#world.client;
    const isKnown =
      memory.threads.notices() === this.#seen &&
      counters.own[APPENDS] < this.#appendsEnd &&
      counters.own[APPENDED_BYTES] < this.#bytesEnd;
    return isKnown || (this.#world.client.isStraight && this.#look());
  }

  /**
   * Appends the entry with this number, and plays it. `size`: at least. `asksOutcome`: what others append
   * until then must be there to be played, so the views' position is held while the outcomes are unknown;
   * `isHeld`: the caller does that. `only`: no later position will do. undefined: it is not in the log.
   */
  append(
    number: number,
    records: readonly ObjectRecord[],
    streams: readonly ObjectId[],
    size: number,
    asksOutcome: boolean,
    isHeld = !asksOutcome,
    only?: Position,
  ): SentNow | undefined {
    if (size > this.#bytesMax) return undefined;
    const { client, playback, holds, precedence } = this.#world;
    const { sequencer } = client.memory;
    const { position: from } = playback;
    const writer = client.incarnation;
    const payload = encodeBatch(writer, number, records, size);
    const bytes = payload.length;
    // BEFORE the look at the trim mark, and that BEFORE the append.
    if (!isHeld) holds.hold(from);
    // A view at the tail cannot be behind a trim, and that check is cheaper.
    const isThere = !asksOutcome || sequencer.isTail(from) || from >= sequencer.trimMark();
    const isPossible = bytes <= this.#bytesMax && isThere;
    // Declined also if there was a notice since isFree(): the session may have ended, for example.
    const position = isPossible
      ? client.lanes.append(payload, streams, EntryKind.OBJECTS, this.#seen, only)
      : DECLINED;
    if (position === DECLINED) {
      if (!isHeld) holds.release(from);
      return undefined;
    }
    precedence.streams = streams;
    const outcomes = playback.tryPlayOwn({ writer, number, records, bytes }, position);
    if (!isHeld && outcomes !== undefined) holds.release(from);
    return { position, outcomes };
  }

  #look(): boolean {
    const { client, link, gate, directory, session, precedence, compaction, limit } = this.#world;
    // BEFORE everything else: what comes later raises another notice.
    const seen = client.memory.threads.notices();
    this.lookAgain();
    // The thread may make no other calls.
    link.restLater();
    this.#world.compactSoon();
    const isFree =
      gate.isOpen &&
      // A directory that was restored from a checkpoint may know of more drops than the shared count.
      client.memory.views.drops() <= directory.drops &&
      !session.isOver(session.term) &&
      !precedence.isOthers &&
      !compaction.isBusy &&
      !limit.isNear(this.#bytesMax);
    if (!isFree) return false;
    const { bytes, appends } = compaction.checksAgainAt;
    this.#bytesEnd = bytes;
    this.#appendsEnd = appends;
    this.#seen = seen;
    return true;
  }
}

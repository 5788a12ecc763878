/**
 * Keeps the log from filling up: takes a checkpoint and trims when enough of its memory is in use, so that a
 * store of bounded state runs for ever in a bounded log.
 *
 *   ├── the last checkpoint ──┼── changes since ──┼── a change ──┼── the next checkpoint ──┤
 *
 * All of that is in the log before the first part can be trimmed. So where space is short, a change waits
 * until there is room for it and for the checkpoint after it, or is refused before any of it is appended. A
 * state is not larger than the log that made it: while half of the memory is free, nothing needs checking.
 * Then the sizes in the last checkpoint count, and finally those of the change itself, made on trial. One
 * that frees more than it takes is always admitted: that is how a full log becomes usable again.
 */
import type { TangoError } from '../../../actors/tango-error.ts';
import { Right } from '../../../shared-memory/view-table.ts';
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import { lowestIn } from '../playback/checkpoints-in-log.ts';
import { isLogFull } from '../records/change-errors.ts';
import { type LogClient, type Procedure, pause, Settled, untilRefused } from '../records/log.ts';
import type { CheckpointRequests } from './checkpoint-requests.ts';
import type { Checkpointer, Compacted } from './checkpointer.ts';
import type { Admission, Demand } from './demand.ts';
import { noRoomFor, OBJECT_BYTES, type Room } from './room.ts';
import { noteStates } from './states-warning.ts';

/** The part of the memory in use at which a checkpoint is taken. */
export const COMPACT_AT = 0.5;
/** This thread looks at the memory when it has appended this part of it; */
const LOOK_PART = 1 / 256;
/** all threads together append at most this part between two looks of each. */
const UNSEEN_PART = 1 / 8;
/** Left for what other threads append between two looks. */
const MARGIN_PART = 1 / 32;
/** The least that is appended between two checkpoints. */
const SPACING_PART = 1 / 64;
/** From here on a thread checks whether a checkpoint still fits; one is due this much earlier. */
const WATCHED_PART = (1 - 2 * MARGIN_PART) / 2;
const AHEAD_PART = 1 / 16;
/** How much a log without checkpoints appends between two looks. */
const APPENDS_UNLOOKED = 1024;
/** Positions are checked from here on: there are always enough for a checkpoint. */
const SLOTS_PART = 0.9;
const FULL_MS = 1;
export const FULL_MS_MAX = 5000;
/** A writer that appends nothing for this long, and longer if states are large, is presumed busy. */
const STALLED_MS = 200;
const STALLED_BYTES_PER_MS = 20_000;
/** How many checkpoints are taken for one change that may not fit after any of them. */
const RUNS_MAX = 2;

type Attempt = Compacted | 'full';

export class Compaction {
  readonly #client: LogClient;
  readonly #checkpointer: Checkpointer;
  readonly #requests: CheckpointRequests;
  readonly #room: Room;
  readonly #trigger: number;
  readonly #bytes: number;
  readonly #slots: number;
  /** What this thread has appended when it looks again. The first look comes at once: a store may be full. */
  #nextLook = { bytes: Number.NEGATIVE_INFINITY, appends: 0 };
  /** isDue() has not judged the last look yet: other callers look as well, and decide something else. */
  #hasLooked = false;
  /** The memory in use at the last look, and the part of its positions in use. */
  #used = 0;
  #partOfSlots = 0;
  /** By how many bytes the memory in use has grown, summed over all looks: trims are not subtracted. */
  #grown = 0;
  /** What a checkpoint would have taken when the states were last known, and #grown then. */
  #states: number | undefined;
  #grownThen = 0;
  /** #grown when the last mark was played: the checkpoint does not cover changes after it. */
  #grownAtMark = 0;
  /** The memory in use after a checkpoint that has freed little, and how much the states took then. */
  #floor = 0;
  #statesOfFloor = 0;
  /** What the last checkpoint covers, and what it replaces, even if that is still held. */
  #covered = 0;
  #replaced = 0;
  /** The tail when this thread last looked at the states: a checkpoint may be played long after its mark. */
  #tail = -1;
  #isRunning = false;

  /** `trigger` 0: never. */
  constructor(
    client: LogClient,
    checkpointer: Checkpointer,
    requests: CheckpointRequests,
    trigger: number,
  ) {
    this.#client = client;
    this.#requests = requests;
    this.#checkpointer = checkpointer;
    this.#room = checkpointer.room;
    this.#trigger = trigger;
    const { memory, map } = client;
    const part = Math.min(LOOK_PART, UNSEEN_PART / memory.threads.count);
    this.#bytes = memory.sizes.logBytes * part;
    this.#slots = memory.unit(map.units()[0]).slots.count * part;
  }

  /** Whether a checkpoint is under way in this thread, or states for that of another one. */
  get isBusy(): boolean {
    return this.#isRunning || this.#checkpointer.offers.isOffering;
  }

  /** Call after a change: whether run() should be called. Looks at the memory now and then. */
  isDue(): boolean {
    if (this.#trigger === 0 || this.#isRunning) return false;
    this.#tryLook();
    const isFull = this.#hasLooked && this.#isFull();
    this.#hasLooked = false;
    return isFull || this.#requests.isDue;
  }

  /** Whether so much of the memory is in use that a trim is due. */
  #isFull(): boolean {
    if (this.#partOfSlots >= Math.min(this.#trigger, SLOTS_PART)) return true;
    const { bytes } = this.#room;
    const states = this.#states ?? 0;
    // Where states fill much of the log, checkpoints must not follow each other immediately.
    const spacing = Math.max(bytes * SPACING_PART, (bytes - 2 * states) / 4);
    const at = Math.min(this.#trigger, WATCHED_PART - AHEAD_PART) * bytes;
    return this.#used >= at && this.#used - states >= spacing;
  }

  /** When isDue() and isTight have to be asked again. */
  get asksAgainAt(): { readonly bytes: number; readonly appends: number } {
    if (this.#trigger > 0) return this.#nextLook;
    // Others may have closed the log, and look at this thread's figures.
    return { bytes: Infinity, appends: this.#client.counters.appends + APPENDS_UNLOOKED };
  }

  /** Many positions are in use, whatever they hold. */
  get lacksPositions(): boolean {
    return this.#trigger > 0 && this.#room.partOfSlots() >= this.#trigger;
  }

  /** A checkpoint may soon no longer fit: admit() has to be called before more is appended. */
  get isTight(): boolean {
    if (this.#trigger === 0) return false;
    this.#tryLook();
    return this.#used > this.#room.bytes * WATCHED_PART || this.#partOfSlots >= SLOTS_PART;
  }

  /** BEFORE an object is created: it takes more room in the next checkpoint than now. Throws ERR_LOG_FULL. */
  checkObjects(objects: number): void {
    // The rest is for their names, and a little content.
    const most = Math.floor(this.#room.bytes / 3 / OBJECT_BYTES);
    if (this.#trigger === 0 || objects <= most) return;
    throw noRoomFor(`another object: objects=${objects}, at most ${most}`);
  }

  /** The mark of a checkpoint was played. */
  marked(): void {
    this.#look();
    this.#grownAtMark = this.#grown;
  }

  checkpointed({ sections, covered }: CheckpointIndex): void {
    this.#requests.checkpointed(covered);
    this.#covered = covered;
    this.#replaced = Math.min(covered, lowestIn(sections));
    const states = this.#room.ofCheckpoint(sections.map(({ bytes }) => bytes));
    this.#look();
    // The checkpoint itself is in the log by now, and is not a change.
    this.#learn(states, Math.min(this.#grown, this.#grownAtMark + states));
  }

  /** Takes a checkpoint, unless another thread does or there is no room. Trims if room gets short. */
  *run(takesOver = false): Procedure<void> {
    const isAsked = this.#requests.isDue;
    // BEFORE either: a request that cannot be met is not tried again at each change.
    const position = this.#requests.take();
    if (takesOver || !isAsked || this.#isFull()) yield* this.#tryRun(takesOver);
    else if (!this.#isRunning) {
      this.#isRunning = true;
      try {
        yield* this.#checkpointer.cover(position);
      } finally {
        this.#isRunning = false;
      }
    }
  }

  /**
   * Ends when there is room for the change and for a checkpoint after it. Call release() once the change is
   * appended. Throws ERR_LOG_FULL, with the sizes, if no trim can make that room.
   */
  *admit(demand: Demand): Procedure<Admission> {
    const since = this.#client.context.now();
    if (demand.isLarge) yield* this.#awaitTurn(since);
    try {
      return yield* this.#admit(demand, since);
    } catch (error) {
      this.release();
      throw error;
    }
  }

  /** Called when an admitted change is in the log, or will never be. */
  release(): void {
    this.#client.memory.views.give(Right.LARGE, this.#client.incarnation);
  }

  /** Called when the log has refused an entry. Ends when there may be room. Throws ERR_LOG_FULL. */
  *makeRoom(): Procedure<void> {
    if (this.#trigger === 0) throw this.#full(0);
    const { context, memory } = this.#client;
    const since = context.now();
    const mark = memory.sequencer.trimMark();
    const free = this.#room.free();
    const isStalled = this.#stalling();
    for (;;) {
      const waitedMs = context.now() - since;
      const attempt = yield* this.#runUnlessRefused(isStalled());
      // The disk refuses changes: the log says why.
      if (memory.sequencer.refused() !== 0) return;
      yield* pause(FULL_MS);
      if (memory.sequencer.trimMark() !== mark || this.#room.free() > free) return;
      if (attempt === 'full' || !this.#mayWait(waitedMs)) throw this.#full(0);
    }
  }

  *#admit(demand: Demand, since: number): Procedure<Admission> {
    const { memory, context } = this.#client;
    let [isKnown, isTried] = [this.#trigger === 0, false];
    const isStalled = this.#stalling();
    let trimMark = memory.sequencer.trimMark();
    for (let runs = 0; ; ) {
      // The log itself refuses the change then, and says why.
      if (memory.sequencer.refused() !== 0) return 'usual';
      if (this.#fits(demand)) return this.#trigger === 0 ? 'usual' : 'urgent';
      // Other threads may take the room that a trim has made, but not for ever.
      if (memory.sequencer.trimMark() !== trimMark) {
        since = context.now();
        isKnown = this.#trigger === 0;
      }
      trimMark = memory.sequencer.trimMark();
      const waitedMs = context.now() - since;
      // If it would fit after a checkpoint, other threads have taken the room that the last ones had made.
      const mayFit = runs < RUNS_MAX || this.#fitsBeside(demand, this.#statesNow());
      let attempt: Attempt = this.#writer === 0 ? 'full' : 'elsewhere';
      if (this.#trigger > 0 && mayFit && this.#isWorthTrimming()) {
        attempt = yield* this.#runUnlessRefused(isStalled());
      }
      if (attempt === 'done') runs++;
      // This very change may hold the log: it has to go on first.
      else if (attempt === 'held' && this.#fitsReserve(demand)) return 'urgent';
      else if (attempt === 'held' && waitedMs > STALLED_MS && !isTried) {
        isTried = true;
        if (this.#fitsOnTrial(demand)) return 'urgent';
      } else if (attempt !== 'full' && this.#mayWait(waitedMs)) {
        yield* pause(FULL_MS);
      } else if (!isKnown && this.#tail !== this.#client.tail()) {
        // Another thread may have made the states smaller.
        isKnown = true;
        const [tail, grown] = [this.#client.tail(), this.#grown];
        this.#learn(yield* this.#checkpointer.lookAtStates(), grown);
        this.#tail = tail;
      } else {
        // Another thread may have trimmed what is not free yet.
        yield* this.#room.reclaimed();
        if (this.#fitsOnTrial(demand)) return 'urgent';
        // A checkpoint may have taken the room of that trim, and its own trim makes it again.
        const isMoving = this.#writer !== 0 || memory.sequencer.trimMark() !== trimMark;
        const mayFitYet = isMoving && this.#fitsBeside(demand, this.#statesNow());
        if (!mayFitYet) throw this.#full(demand.bytes);
      }
    }
  }

  /** Whether a checkpoint that is under way may still make room, however slow the machine is. */
  #mayWait(waitedMs: number): boolean {
    if (waitedMs <= FULL_MS_MAX || this.#isRunning) return true;
    return this.#checkpointer.turns.isElsewhere || this.#writer !== 0;
  }

  /** Incarnation of the thread that writes a checkpoint; 0: none, or it has died. */
  get #writer(): number {
    const { memory, membership } = this.#client;
    const writer = memory.views.owner(Right.CHECKPOINT);
    return writer !== 0 && membership.lives(writer) ? writer : 0;
  }

  /** One large change at a time: two would each take the room of the other. */
  *#awaitTurn(since: number): Procedure<void> {
    const { memory, membership, incarnation, context } = this.#client;
    const lives = (one: number): boolean => membership.lives(one);
    while (!memory.views.tryTake(Right.LARGE, incarnation, lives)) {
      // The owner may be blocked by something else: this is only advice.
      if (context.now() - since > FULL_MS_MAX) return;
      yield* pause(FULL_MS);
    }
  }

  #fits(demand: Demand): boolean {
    // A look takes long. The last one is enough if there is room for what was appended since.
    this.#tryLook();
    if (this.#fitsBeside(demand, this.#used, MARGIN_PART + 2 * LOOK_PART)) return true;
    this.#look();
    return this.#fitsBeside(demand, this.#used);
  }

  /** Whether the change and a checkpoint after it fit beside `used`, and leave the part `spare` free. */
  #fitsBeside({ bytes }: Demand, used: number, spare = MARGIN_PART): boolean {
    const room = this.#room;
    const free = room.bytes - used;
    if (this.#trigger === 0) return bytes + room.headroom <= free;
    if (this.#partOfSlots >= SLOTS_PART) return false;
    const states = this.#statesNow() + bytes;
    return bytes + Math.max(room.headroom, states) + room.bytes * spare <= free;
  }

  /** Whether the change fits once no snapshot holds the log, and leaves half of the reserve until then. */
  #fitsReserve(demand: Demand): boolean {
    const left = this.#room.freeForCheckpoint() - demand.bytes - this.#statesNow();
    return this.#fitsBeside(demand, this.#statesNow()) && left > this.#room.reserve / 2;
  }

  #fitsOnTrial(demand: Demand): boolean {
    if (this.#trigger === 0) return false;
    const growth = demand.growth();
    const states = this.#statesNow() + growth;
    const margin = growth > 0 ? this.#room.bytes * MARGIN_PART : 0;
    const isFitting = demand.bytes + states + margin <= this.#room.free();
    const left = this.#room.freeForCheckpoint() - demand.bytes;
    // Deleting a small entry takes more room than it frees until the next checkpoint: the reserve lends it.
    const isLent = growth < 0 && left - states > this.#room.reserve / 2;
    // If no checkpoint fits any more, a change that brings that closer is admitted.
    const isFreeing = isLent || (growth + demand.bytes < 0 && left >= 0);
    if (!isFitting && !isFreeing) return false;
    // What the look itself takes of the log is no growth.
    this.#states = states;
    this.#grownThen = this.#grown + demand.bytes;
    return true;
  }

  /** The most that a checkpoint would take now. */
  #statesNow(): number {
    if (this.#states === undefined) return this.#used;
    return Math.min(this.#used, this.#states + Math.max(0, this.#grown - this.#grownThen));
  }

  #isWorthTrimming(): boolean {
    if (this.#partOfSlots >= SLOTS_PART) return true;
    const less = Math.max(0, this.#statesOfFloor - this.#statesNow());
    return this.#used - this.#floor + less >= this.#room.bytes * SPACING_PART;
  }

  /** Returns a function that tells whether the writer of a checkpoint has appended nothing for too long. */
  #stalling(): () => boolean {
    let seen = { writer: 0, tail: -1, ms: 0 };
    let times = 1;
    return () => {
      const now = {
        writer: this.#writer,
        tail: this.#client.tail(),
        ms: this.#client.context.now(),
      };
      // Longer for each further writer: if the machine is busy, none would ever end.
      if (now.writer !== seen.writer && seen.writer !== 0) times *= 2;
      if (now.writer !== seen.writer || now.tail !== seen.tail) seen = now;
      const stalledMs = STALLED_MS + (this.#states ?? 0) / STALLED_BYTES_PER_MS;
      return now.writer !== 0 && now.ms - seen.ms > times * stalledMs;
    };
  }

  /** As #tryRun, but if the disk refuses changes the checkpoint goes on alone: it may never end. */
  *#runUnlessRefused(takesOver: boolean): Procedure<Attempt> {
    if (!this.#client.memory.sequencer.isKept) return yield* this.#tryRun(takesOver);
    const ended = new Settled<Attempt>();
    this.#client.run(this.#tryRun(takesOver), ended);
    yield* untilRefused(this.#client, ended.isSettled);
    return ended.isSettled() ? ended.take() : 'elsewhere';
  }

  /** Even if there is no room for a checkpoint, that of another thread may still end. */
  *#tryRun(takesOver: boolean): Procedure<Attempt> {
    if (this.#isRunning) return 'elsewhere';
    this.#isRunning = true;
    this.#look();
    const [grown, used] = [this.#grown, this.#used];
    try {
      const compacted = yield* this.#checkpointer.compact(takesOver);
      if (compacted === 'done') this.#compacted(used);
      return compacted;
    } catch (error) {
      if (isLogFull(error)) return 'full';
      throw error;
    } finally {
      this.#isRunning = false;
      // If it could not be done, it is tried again at the next look, not at the next change.
      this.#hasLooked = false;
      const needed = this.#checkpointer.takeNeeded();
      if (needed !== undefined) this.#learn(needed, grown);
    }
  }

  /** This thread has written a checkpoint, and trimmed. `usedBefore`: the memory in use when it began. */
  #compacted(usedBefore: number): void {
    // The sizes are known already: the checkpoint was played.
    this.#checkpointer.takeNeeded();
    this.#look();
    this.#statesOfFloor = this.#states ?? 0;
    // What was changed or held meanwhile, or written for another checkpoint, goes with the next one.
    const isHeld = this.#client.memory.sequencer.trimMark() < this.#replaced;
    const since = this.#room.free(this.#client.tail()) - this.#room.free(this.#covered);
    const most = Math.max(usedBefore - this.#used, since - this.#statesOfFloor);
    this.#floor = isHeld || most >= this.#room.bytes * SPACING_PART ? 0 : this.#used;
  }

  /** `grown`: #grown when the states had these sizes, or before. */
  #learn(states: number, grown: number): void {
    this.#states = states;
    noteStates(this.#client.memory, states);
    this.#grownThen = grown;
  }

  #tryLook(): void {
    const { appendedBytes, appends } = this.#client.counters;
    const { bytes, appends: entries } = this.#nextLook;
    if (appendedBytes >= bytes || appends >= entries) this.#look();
  }

  #look(): void {
    const { appendedBytes, appends } = this.#client.counters;
    this.#nextLook = { bytes: appendedBytes + this.#bytes, appends: appends + this.#slots };
    this.#hasLooked = true;
    const used = this.#room.bytes - this.#room.free();
    this.#grown += Math.max(0, used - this.#used);
    this.#used = used;
    this.#floor = Math.min(this.#floor, used);
    this.#partOfSlots = this.#room.partOfSlots();
  }

  #full(bytes: number): TangoError {
    const states = this.#trigger === 0 ? 0 : this.#statesNow();
    const sizes = `needed=${bytes + states}, free=${this.#room.free()}, states=${states}`;
    return noRoomFor(`the change and a checkpoint after it: ${sizes}`);
  }
}

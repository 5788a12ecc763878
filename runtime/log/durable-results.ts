/** Waiting until the disk has what callers are told (protocol.md#durable). */

import { clientActor } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import { journalThread } from '../../actors/placement.ts';
import { DISK_FAILED, JOURNAL_ENDED, STORE_REPLACED } from '../../actors/sequencer.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { diskError, isRefusedByDisk, journalAwayError } from './disk-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { ACTOR_EXITED, type Answer, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';
import { Line } from './queue.ts';
import type { Completion } from './settled.ts';

const LOOK_MS = 1;
/** What the successor of a journal thread that has died needs. */
const SUCCESSOR_MS = 5;
/** After a sync that took longer, no event loop is held up for the next one. */
const OWN_SYNC_MS_MAX = 1;
/** After so many lone results in a row, only one in so many waits for others to share its sync. */
const LONE_MAX = 16;
const MAY_BE_LOST = 'what was changed last may be lost';

/**
 * Ends once the disk has every position below `position`, however long it takes. Throws ERR_DISK_FAILED.
 * `mayBlock`: a blocking call may depend on this wait, see checkJournal().
 */
export function* untilKept(
  client: LogAccess,
  position: Position,
  mayBlock = true,
): Procedure<void> {
  const { sequencer, capabilities } = client.memory;
  if (!capabilities.hasDurableMark) return;
  while (sequencer.durableMark() < position) {
    if (mayBlock) checkJournal(client);
    yield* ask(client, MessageType.JOURNAL_SYNC, position);
  }
}

/** Ends once the disk has every position below `position`, or refuses writes: it is full, or has failed. */
export function* untilDurableOrRefused(client: LogAccess, position: Position): Procedure<void> {
  const { sequencer, capabilities } = client.memory;
  if (!capabilities.hasDurableMark) return;
  while (sequencer.durableMark() < position && sequencer.refused() === 0) {
    checkJournal(client);
    const { outcome } = yield* send(client, MessageType.JOURNAL_SYNC, position);
    if (outcome === ACTOR_EXITED) yield* pause(SUCCESSOR_MS);
  }
}

/**
 * Throws ERR_ACTOR_EXITED if the journal's thread has died and the owner is blocked. Only the owner's event
 * loop can start another thread, so the owner would wait for itself.
 */
function checkJournal(client: LogAccess): void {
  if (client.membership.keepsJournalAway?.()) throw journalAwayError(MAY_BE_LOST);
}

/** Ends once the disk knows up to where the log is trimmed. */
export function* untilTrimsKept(client: LogAccess): Procedure<void> {
  if (!client.memory.capabilities.hasDurableMark) return;
  while (!(yield* ask(client, MessageType.JOURNAL_SYNC, 0))) checkJournal(client);
}

/** Ends once `isDone()`, or the disk takes nothing more. */
export function* untilRefused(client: LogAccess, isDone: () => boolean): Procedure<void> {
  while (!isDone() && client.memory.sequencer.refused() === 0) yield* pause(LOOK_MS);
}

/** Ends once the disk has nothing at `position` any more. */
export function* keepTrim(client: LogAccess, position: Position): Procedure<void> {
  if (!client.memory.capabilities.hasDurableMark) return;
  yield* untilKept(client, position + 1);
  while (!(yield* ask(client, MessageType.JOURNAL_TRIM, position))) checkJournal(client);
}

/** Wakes the journal, which looks only now and then. Ends once it has written, or after a while. */
export function* hurryJournal(client: LogAccess): Procedure<void> {
  yield* send(client, MessageType.JOURNAL_SYNC, client.memory.sequencer.durableMark() + 1);
}

function send(client: LogAccess, type: MessageType, position: Position): Procedure<Answer> {
  const to = clientActor(journalThread(client.memory.sizes));
  return call({ to, type, epoch: client.map.epoch, position });
}

/** False: there was no answer, and the journal may not have done it. */
function* ask(client: LogAccess, type: MessageType, position: Position): Procedure<boolean> {
  const { outcome } = yield* send(client, type, position);
  if (outcome === SlotOutcome.OK) return true;
  const hasEnded = client.memory.sequencer.refused() === JOURNAL_ENDED;
  if (hasEnded) throw diskError(JOURNAL_ENDED, MAY_BE_LOST);
  if (outcome === ACTOR_EXITED) yield* pause(SUCCESSOR_MS);
  else if (outcome !== NO_ANSWER) throw diskError(outcome, MAY_BE_LOST);
  return false;
}

/** At most the tail. Every position below it may leave the process. */
export function keptTail(client: LogAccess): Position {
  const { sequencer, capabilities } = client.memory;
  return capabilities.hasDurableMark
    ? Math.min(client.tail(), sequencer.durableMark())
    : client.tail();
}

/** Throws ERR_DISK_FAILED if keptTail() will never reach the tail. */
export function checkKept(client: LogAccess): void {
  const { sequencer } = client.memory;
  const refused = sequencer.refused();
  const hasFailed = refused === DISK_FAILED || refused === STORE_REPLACED;
  if (hasFailed && sequencer.durableMark() < client.tail()) throw diskError(refused, MAY_BE_LOST);
}

interface Waiting {
  readonly position: Position;
  readonly end: (refusal: TangoError | undefined) => void;
}

/** The journal's step, taken by a thread that waits for it. */
export interface OwnStep {
  readonly isClosed: boolean;
  /** Raises the durable mark, unless another thread writes or something is in the way. Blocks. */
  tryWrite(): void;
  close(): void;
}

/** What KeptResults needs of its thread. */
export interface KeptThread {
  /** A request has begun. */
  kick(): void;
  readonly own: OwnStep | undefined;
  /** Calls `task` once the event loop has served what is ready now; `isAtOnce`: in this turn. */
  soon(task: () => void, isAtOnce: boolean): void;
}

/** What this thread's callers are told, once the disk has what it depends on. */
export class KeptResults {
  readonly #client: LogAccess;
  readonly #thread: KeptThread;
  /** In the order of their positions. */
  readonly #waiting = new Line<Waiting>();
  #isRunning = false;
  #writesSoon = false;
  #asksSoon = false;
  #lone = 0;

  constructor(client: LogAccess, thread: KeptThread) {
    this.#client = client;
    this.#thread = thread;
  }

  get isWaitedFor(): boolean {
    return this.#waiting.length > 0;
  }

  /** A completion that tells `told` later. */
  after<T>(told: Completion<T>): Completion<T> {
    return {
      done: (value) =>
        this.when((refusal) => (refusal === undefined ? told.done(value) : told.failed(refusal))),
      failed: (error) =>
        isRefusedByDisk(error) ? told.failed(error) : this.when(() => told.failed(error)),
    };
  }

  /** As `result`, later. Awaits it, so that the stacks of errors name the functions that await this. */
  async told<T>(result: Promise<T>): Promise<T> {
    let value: T;
    try {
      value = await result;
    } catch (error) {
      if (!isRefusedByDisk(error)) await new Promise((done) => this.when(done));
      throw error;
    }
    const refusal = await new Promise<TangoError | undefined>((done) => this.when(done));
    if (refusal !== undefined) throw refusal;
    return value;
  }

  /** Calls `end` once the disk has all that was granted before this call, or never will. */
  when(end: Waiting['end']): void {
    const position = this.#client.tail();
    const isKept = position <= this.#client.memory.sequencer.durableMark();
    // Results are told in order: earlier ones may be on the disk and not told yet.
    if (isKept && this.#waiting.length === 0) return end(undefined);
    this.#waiting.add({ position, end });
    const { journalFigures, journalPen } = this.#client.memory;
    // A thread with several callers has better things to do than to wait for the disk.
    const isAlone = this.#thread.own?.isClosed === false && this.#waiting.length === 1;
    const isQuick = journalPen.isOffered && journalFigures[Figure.LAST_MS] < OWN_SYNC_MS_MAX;
    this.#lone = isAlone ? this.#lone + 1 : 0;
    if (!isAlone || !isQuick) {
      // At the end of the turn, so that one sync serves all of its changes.
      if (!this.#asksSoon) this.#thread.soon(() => this.ask(), true);
      this.#asksSoon = true;
      return;
    }
    const isAtOnce = this.#lone > LONE_MAX && this.#lone % LONE_MAX !== 0;
    if (!this.#writesSoon) this.#thread.soon(this.#writeOrAsk, isAtOnce);
    this.#writesSoon = true;
  }

  /** For a thread that blocks anyway. True: the disk has all that was granted before this call. */
  tryKeep(): boolean {
    if (this.#waiting.length > 0) return false;
    const { sequencer } = this.#client.memory;
    const position = this.#client.tail();
    if (sequencer.durableMark() < position) this.#thread.own?.tryWrite();
    return sequencer.durableMark() >= position;
  }

  readonly #writeOrAsk = (): void => {
    this.#writesSoon = false;
    if (this.#isRunning || this.#waiting.length === 0) return;
    this.#thread.own?.tryWrite();
    this.#end(this.#client.memory.sequencer.durableMark(), undefined);
    this.ask();
  };

  /** Asks the journal for what callers wait for. */
  ask(): void {
    this.#asksSoon = false;
    if (this.#isRunning || this.#waiting.length === 0) return;
    this.#isRunning = true;
    this.#client.run(this.#serve(), {
      done: () => {},
      // The thread leaves the log.
      failed: (error) => {
        this.#isRunning = false;
        this.#end(Number.POSITIVE_INFINITY, error as TangoError);
      },
    });
    this.#thread.kick();
  }

  /** One request at a time, for the first that waits: the disk takes many positions at once. */
  *#serve(): Procedure<void> {
    try {
      while (this.#waiting.first !== undefined) {
        const { position } = this.#waiting.first;
        try {
          yield* untilKept(this.#client, position, false);
          this.#end(this.#client.memory.sequencer.durableMark(), undefined);
        } catch (error) {
          this.#end(position, error as TangoError);
        }
      }
    } finally {
      this.#isRunning = false;
    }
  }

  #end(position: Position, refusal: TangoError | undefined): void {
    const ended: Waiting[] = [];
    while (this.#waiting.first !== undefined && this.#waiting.first.position <= position) {
      ended.push(this.#waiting.take() as Waiting);
    }
    for (const { end } of ended) end(refusal);
  }
}

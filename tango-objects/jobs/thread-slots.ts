/**
 * The jobs that run in this thread, of all jobs objects and logs: a crash ends them all, so an isolated job
 * has to run apart from them all. The thread alternates between a batch of isolated jobs and a turn of
 * ordinary jobs. Every wait is bounded, because a job may run for hours, or wait for another job.
 */
import { isMainThread } from 'node:worker_threads';
import { performance } from '../../shared-memory/real-time.ts';

/** How long an isolated job holds off other jobs. Doubles with each of the job's shared crashes. */
const HOLD_MS = 10_000;
/** How long an ordinary job holds off an isolated job, which then starts beside it. */
const WAIT_MS = 1000;
/** The turn of ordinary jobs lasts as long as the batch before it, and long enough for callers to notice. */
const TURN_MS_MIN = 100;

/** A jobs object that runs jobs in this thread. */
export interface SlotOwner {
  /** Records in the log that this thread runs jobs concurrently. Never rejects. */
  flagConcurrent(): Promise<void> | undefined;
  /** Records in the log that this thread is exiting while it runs jobs. Blocks, and never throws. */
  flagCrashed(): void;
}

/** 'isolated': in an idle thread, or as part of its batch. 'joining': an isolated job beside other jobs. */
export type TakeKind = 'ordinary' | 'isolated' | 'joining';

/** In the order of their reservation. */
const slots = new Set<Slot>();
/** How many slots each owner has, and how many of these have started. */
const reserved = new Map<SlotOwner, number>();
const started = new Map<SlotOwner, number>();
/** The slots of isolated jobs, including the joining ones. */
const suspects = new Set<Slot>();
/** The callers that have to wait although an isolated, or an ordinary, job is due. */
const waitingIsolated = new Set<object>();
const waitingOrdinary = new Set<object>();
/**
 * The isolated jobs that an idle thread starts together. A batch has one job more than the thread has
 * survived, so innocent jobs are cleared 1, 2, 4 … at a time, and a new thread runs its first job alone.
 */
const batch = { caller: undefined as object | undefined, remaining: 0 };
let survived = 0;
let turnEndsMs = 0;
let watchesExit = false;

/** The place of one job in this thread, from the request to take it until its function has ended. */
export class Slot {
  readonly #owner: SlotOwner;
  readonly kind: TakeKind;
  readonly #reservedMs = performance.now();
  #holdMs: number;
  #isStarted = false;

  /** Call BEFORE the take, in the same tick as the chooseTake() that returned `kind`. */
  constructor(owner: SlotOwner, kind: TakeKind) {
    this.#owner = owner;
    this.kind = kind;
    this.#holdMs = kind === 'ordinary' ? WAIT_MS : HOLD_MS;
    if (kind !== 'isolated') batch.remaining = 0;
    else batch.remaining = slots.size === 0 ? survived : batch.remaining - 1;
    slots.add(this);
    if (kind !== 'ordinary') suspects.add(this);
    count(reserved, owner, 1);
    // BEFORE the take: if the thread crashes before this job starts, one object cannot see the other's job.
    if (reserved.size > 1) for (const one of reserved.keys()) void one.flagConcurrent();
  }

  get isHolding(): boolean {
    return performance.now() - this.#reservedMs < this.#holdMs;
  }

  /** A job that crashes its thread late must eventually do so alone. */
  extendHold(sharedCrashes: number): void {
    this.#holdMs = HOLD_MS * 2 ** sharedCrashes;
  }

  /** Call BEFORE the job's function. If a promise is returned, the function must wait for it. */
  start(): Promise<unknown> | undefined {
    const isAlone = started.size === 0;
    this.#isStarted = true;
    count(started, this.#owner, 1);
    watchExit();
    if (isAlone) return undefined;
    const flags = [...started.keys()].flatMap((owner) => owner.flagConcurrent() ?? []);
    return flags.length === 0 ? undefined : Promise.all(flags);
  }

  /** May be called more than once. */
  release(): void {
    if (!slots.delete(this)) return;
    count(reserved, this.#owner, -1);
    if (this.#isStarted) count(started, this.#owner, -1);
    if (this.kind === 'ordinary') return;
    suspects.delete(this);
    batch.remaining = 0;
    if (!this.#isStarted) return;
    survived++;
    const now = performance.now();
    turnEndsMs = now + Math.max(TURN_MS_MIN, Math.min(now - this.#reservedMs, HOLD_MS));
  }
}

/** Which kind of job the caller may take now; undefined: none. Call stopChoosing() when the wait is over. */
export function chooseTake(
  caller: object,
  isOrdinaryDue: boolean,
  isIsolatedDue: boolean,
): TakeKind | undefined {
  stopChoosing(caller);
  const isolated = isIsolatedDue ? chooseIsolated(caller, isOrdinaryDue) : undefined;
  if (isolated !== undefined) return isolated;
  if (isIsolatedDue) waitingIsolated.add(caller);
  if (!isOrdinaryDue) return undefined;
  if (mayTakeOrdinary()) return 'ordinary';
  waitingOrdinary.add(caller);
  return undefined;
}

export function stopChoosing(caller: object): void {
  waitingIsolated.delete(caller);
  waitingOrdinary.delete(caller);
}

function chooseIsolated(caller: object, isOrdinaryDue: boolean): TakeKind | undefined {
  if (batch.caller === caller && batch.remaining > 0) return 'isolated';
  if (isOrdinaryTurn() && (isOrdinaryDue || waitingOrdinary.size > 0)) return undefined;
  const [oldest] = slots;
  if (oldest !== undefined) {
    return [oldest, ...suspects].some((slot) => slot.isHolding) ? undefined : 'joining';
  }
  batch.caller = caller;
  return 'isolated';
}

function mayTakeOrdinary(): boolean {
  for (const slot of suspects) if (slot.kind === 'isolated' && slot.isHolding) return false;
  if (waitingIsolated.size === 0 || isOrdinaryTurn()) return true;
  // The thread is left to become idle, unless it has a long job.
  const [oldest] = slots;
  return oldest !== undefined && (oldest.kind === 'joining' || !oldest.isHolding);
}

function isOrdinaryTurn(): boolean {
  return performance.now() < turnEndsMs;
}

function count(counts: Map<SlotOwner, number>, owner: SlotOwner, change: 1 | -1): void {
  const total = (counts.get(owner) ?? 0) + change;
  if (total === 0) counts.delete(owner);
  else counts.set(owner, total);
}

/**
 * A worker's 'error' event fires while its thread still counts as alive. If the listener closes the log, that
 * looks like an orderly stop, and a job that always crashes would never use up its retries.
 */
function watchExit(): void {
  if (watchesExit || isMainThread) return;
  watchesExit = true;
  process.once('exit', () => {
    for (const owner of [...started.keys()]) owner.flagCrashed();
  });
}

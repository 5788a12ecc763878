/**
 * Schedules the jobs of this thread across all jobs objects and logs. A crash kills all these jobs, so an
 * isolated job (a job suspected of crashing its thread) has to run apart from all of them. The thread
 * alternates between a batch of isolated jobs and a phase of ordinary jobs. A job blocks other jobs only
 * for a limited time, because it may run for hours, or wait for a job that it blocks. docs/reference/jobs.md
 * states HOLD_MS and WAIT_MS under "Crashes".
 */
import { isMainThread } from 'node:worker_threads';
import { performance } from '../../../shared-memory/real-time.ts';

/**
 * How long an isolated job prevents other jobs from starting. Doubles with each of its shared crashes. A
 * joining job (see TakeKind) blocks only other isolated jobs.
 */
const HOLD_MS = 10_000;
/** An isolated job stops waiting for an idle thread once the oldest ordinary job has run for this long. */
const WAIT_MS = 1000;
/**
 * The ordinary phase lasts as long as the batch before it, up to HOLD_MS. This is its minimum length, which
 * gives waiting callers time to notice the phase. docs/reference/jobs.md promises that ordinary jobs can
 * start between batches, and thread-slots.test.ts checks it.
 */
const ORDINARY_PHASE_MS_MIN = 100;

/** A jobs object that runs jobs in this thread. */
export interface SlotOwner {
  /** Records in the log that this thread runs jobs concurrently. Never rejects. */
  flagConcurrent(): Promise<void> | undefined;
  /** Records in the log that this thread is exiting while it runs jobs. Blocks, and never throws. */
  flagCrashed(): void;
}

/**
 * How a job starts. An 'isolated' job starts in an idle thread or as part of its batch. A 'joining' job is
 * an isolated job that starts beside other jobs.
 */
export type TakeKind = 'ordinary' | 'isolated' | 'joining';

/** All slots of this thread, oldest first. */
const slots = new Set<Slot>();
/** How many slots each owner has, and how many of these have started. */
const reserved = new Map<SlotOwner, number>();
const started = new Map<SlotOwner, number>();
/** The slots of isolated jobs, including joining jobs. */
const isolatedSlots = new Set<Slot>();
/** The callers of chooseTake() that have a due isolated or ordinary job but may not take it yet. */
const waitingIsolated = new Set<object>();
const waitingOrdinary = new Set<object>();
/**
 * The isolated jobs that an idle thread starts together. The size of a batch is `survivedCount + 1`. A new
 * thread therefore runs its first isolated job alone, and then 2, 4, 8 … at a time.
 */
const batch = { caller: undefined as object | undefined, remaining: 0 };
/** How many isolated jobs have ended in this thread without crashing it. */
let survivedCount = 0;
let ordinaryPhaseEndsMs = 0;
let watchesExit = false;

/**
 * A reservation for one job in this thread, from the request to take it until its result is recorded or the
 * job is lost.
 */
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
    else batch.remaining = slots.size === 0 ? survivedCount : batch.remaining - 1;
    slots.add(this);
    if (kind !== 'ordinary') isolatedSlots.add(this);
    addToCount(reserved, owner, 1);
    // If several jobs objects have slots, flag the thread in each of them BEFORE the take: after a crash, one
    // jobs object cannot see that another object had a job here.
    if (reserved.size > 1) for (const slotOwner of reserved.keys()) void slotOwner.flagConcurrent();
  }

  /**
   * True during the first WAIT_MS of an ordinary job, or the first HOLD_MS (see extendHold) of an isolated
   * job. chooseIsolated() and mayTakeOrdinary() make other jobs wait during that time.
   */
  get isHolding(): boolean {
    return performance.now() - this.#reservedMs < this.#holdMs;
  }

  /**
   * Sets how long the job blocks other jobs. The time doubles with each shared crash, so that a job that is
   * slow to crash is eventually alone when it does.
   */
  extendHold(sharedCrashes: number): void {
    this.#holdMs = HOLD_MS * 2 ** sharedCrashes;
  }

  /**
   * Call BEFORE the job's function. If other jobs are running, flags the thread as concurrent. Await the
   * returned promise, if any, before calling the function, so that the flag is in the log before a crash.
   */
  start(): Promise<unknown> | undefined {
    const isAlone = started.size === 0;
    this.#isStarted = true;
    addToCount(started, this.#owner, 1);
    watchExit();
    if (isAlone) return undefined;
    const flags = [...started.keys()].flatMap((owner) => owner.flagConcurrent() ?? []);
    return flags.length === 0 ? undefined : Promise.all(flags);
  }

  /** Frees the slot. May be called more than once. */
  release(): void {
    if (!slots.delete(this)) return;
    addToCount(reserved, this.#owner, -1);
    if (this.#isStarted) addToCount(started, this.#owner, -1);
    if (this.kind === 'ordinary') return;
    isolatedSlots.delete(this);
    batch.remaining = 0;
    if (!this.#isStarted) return;
    survivedCount++;
    const now = performance.now();
    ordinaryPhaseEndsMs =
      now + Math.max(ORDINARY_PHASE_MS_MIN, Math.min(now - this.#reservedMs, HOLD_MS));
  }
}

/**
 * Returns the kind of job that the caller may take now, or undefined if it has to wait. Registers the
 * caller as waiting for any due job that it may not take yet, so call stopChoosing() when the wait is over.
 */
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
  if (isOrdinaryPhase() && (isOrdinaryDue || waitingOrdinary.size > 0)) return undefined;
  const [oldest] = slots;
  if (oldest !== undefined) {
    return [oldest, ...isolatedSlots].some((slot) => slot.isHolding) ? undefined : 'joining';
  }
  batch.caller = caller;
  return 'isolated';
}

function mayTakeOrdinary(): boolean {
  for (const slot of isolatedSlots) if (slot.kind === 'isolated' && slot.isHolding) return false;
  if (waitingIsolated.size === 0 || isOrdinaryPhase()) return true;
  // An isolated job is waiting, so let the thread become idle, unless it is running a long job anyway.
  const [oldest] = slots;
  return oldest !== undefined && (oldest.kind === 'joining' || !oldest.isHolding);
}

function isOrdinaryPhase(): boolean {
  return performance.now() < ordinaryPhaseEndsMs;
}

function addToCount(counts: Map<SlotOwner, number>, owner: SlotOwner, change: 1 | -1): void {
  const total = (counts.get(owner) ?? 0) + change;
  if (total === 0) counts.delete(owner);
  else counts.set(owner, total);
}

/**
 * Flags this thread as crashed if it exits with running jobs. A worker's 'error' event fires while its
 * thread still counts as alive. If the application closes the log on that event, the crash would otherwise
 * look like an orderly stop, and a job that always crashes would never use up its retries.
 */
function watchExit(): void {
  if (watchesExit || isMainThread) return;
  watchesExit = true;
  process.once('exit', () => {
    for (const owner of [...started.keys()]) owner.flagCrashed();
  });
}

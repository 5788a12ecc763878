/**
 * The jobs that run in this thread, of all jobs objects and logs: a crash ends them all, so an isolated job
 * has to run apart from them all. It starts only in an idle thread, and no other job starts beside it.
 */
import { isMainThread } from 'node:worker_threads';
import { performance } from '../../shared-memory/real-time.ts';

/**
 * How long one job may keep the thread's other slots empty for the sake of isolation. A job may run for
 * hours, or wait for another job. Only the last attempt of an isolated job is not limited.
 */
const HOLD_MS_MAX = 10_000;

/** A jobs object that runs jobs in this thread. */
export interface SlotOwner {
  /** Records in the log that this thread runs jobs concurrently. Never rejects. */
  flagConcurrent(): Promise<void> | undefined;
  /** Records in the log that this thread is exiting while it runs jobs. Blocks, and never throws. */
  flagCrashed(): void;
}

export type TakeKind = 'ordinary' | 'isolated';

/** In the order of their reservation. */
const slots = new Set<Slot>();
/** How many slots each owner has, and how many of these have started. */
const reserved = new Map<SlotOwner, number>();
const started = new Map<SlotOwner, number>();
/** The callers for which an isolated job is due. */
const waitingForIdle = new Set<object>();
let isolated: Slot | undefined;
let watchesExit = false;

/** The place of one job in this thread, from the request to take it until its function has ended. */
export class Slot {
  readonly #owner: SlotOwner;
  readonly reservedMs = performance.now();
  /** Set for the last attempt of an isolated job, whose crash must be attributable. */
  isExclusive = false;
  #isStarted = false;

  /** Call BEFORE the take, in the same tick as the chooseTake() that returned `kind`. */
  constructor(owner: SlotOwner, kind: TakeKind) {
    this.#owner = owner;
    slots.add(this);
    count(reserved, owner, 1);
    if (kind === 'isolated') isolated = this;
    // BEFORE the take: if the thread crashes before this job starts, one object cannot see the other's job.
    if (reserved.size > 1) for (const one of reserved.keys()) void one.flagConcurrent();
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
    if (isolated === this) isolated = undefined;
    count(reserved, this.#owner, -1);
    if (this.#isStarted) count(started, this.#owner, -1);
  }
}

/** Which kind of job the caller may take now; undefined: none. Call stopChoosing() when the wait is over. */
export function chooseTake(
  caller: object,
  isOrdinaryDue: boolean,
  isIsolatedDue: boolean,
): TakeKind | undefined {
  if (isIsolatedDue) waitingForIdle.add(caller);
  else waitingForIdle.delete(caller);
  if (isIsolatedDue && slots.size === 0) return 'isolated';
  if (!isOrdinaryDue) return undefined;
  if (isolated !== undefined && (isolated.isExclusive || isRecent(isolated))) return undefined;
  if (waitingForIdle.size === 0) return 'ordinary';
  // The thread is left to become idle, unless it has a long job: then another thread takes the isolated job.
  const [oldest] = slots;
  return oldest === undefined || isRecent(oldest) ? undefined : 'ordinary';
}

export function stopChoosing(caller: object): void {
  waitingForIdle.delete(caller);
}

function count(counts: Map<SlotOwner, number>, owner: SlotOwner, change: 1 | -1): void {
  const total = (counts.get(owner) ?? 0) + change;
  if (total === 0) counts.delete(owner);
  else counts.set(owner, total);
}

function isRecent(slot: Slot): boolean {
  return performance.now() - slot.reservedMs < HOLD_MS_MAX;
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

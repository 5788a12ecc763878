/**
 * Generates the load of one client, in one of two modes:
 *
 *   unpaced   `window` calls are in flight, and each completed call starts the next one.
 *   paced     Calls are scheduled at equal intervals. A call starts on schedule, or as soon as fewer than
 *             `window` calls are in flight. Latency is measured from the scheduled start, so it includes the
 *             wait for earlier calls. A call that has not started when the load ends is not made, and its
 *             latency is the time that it has waited when the last call completes.
 */

import { setImmediate, setTimeout } from 'node:timers/promises';
import { allocateThreadTable, ThreadTable } from '../../shared-memory/thread-table.ts';
import type { Client } from '../define-workload.ts';
import type { LoadRecord } from './load-record.ts';

/** All times are on the clock of the load's `LoadTime`. */
export interface LoadPlan {
  readonly endMs: number;
  readonly window: number;
  /** If absent, the client runs at full speed. */
  readonly pace?: Pace | undefined;
  /** See `Settings.calls`. */
  readonly calls?: number | undefined;
}

export interface Pace {
  /** The scheduled time of the first call. */
  readonly firstMs: number;
  /** The interval between two calls. */
  readonly everyMs: number;
}

/** One client's share of a target rate. The clients have equal shares, and their calls are interleaved. */
export interface RateShare {
  /** The target rate of all clients together. */
  readonly perSecond: number;
  readonly clients: number;
  /** The index of this client, starting at 0. */
  readonly client: number;
}

/** The clock of a load, and ways to wait on it. */
export type LoadTime = Pick<ThreadTime, 'now' | 'yieldToEventLoop' | 'wait'>;

/** A loop of blocking calls yields to the event loop this often, so that views can catch up. */
const YIELD_EVERY_MS = 20;

/** Resolves when the last call has completed. Rejects with the first error of a call. */
export async function runLoad(
  client: Client,
  plan: LoadPlan,
  record: LoadRecord,
  time: LoadTime,
): Promise<void> {
  const load: Load = { record, time, operations: client.operationsPerCall ?? 1 };
  const { callSync, call } = client;
  const blocks = isBlocking(client, plan.window);
  if (blocks && callSync !== undefined) {
    if (plan.pace !== undefined) return runBlockingPaced(callSync, plan, plan.pace, load);
    return plan.calls === undefined
      ? runBlockingUnpaced(callSync, plan, load)
      : runCounted(callSync, plan.endMs, plan.calls, load);
  }
  if (call === undefined)
    throw new Error(
      `a window above 1 needs a client with call: window=${plan.window}; add call, or use --window 1`,
    );
  return plan.pace === undefined
    ? runAsyncUnpaced(call, plan, load)
    : runAsyncPaced(call, plan, plan.pace, load);
}

/** Returns true if the load uses blocking calls, which are fastest when only one call is in flight. */
export function isBlocking({ callSync }: Client, window: number): boolean {
  return window === 1 && callSync !== undefined;
}

/** Returns a client's schedule. The calls of all clients are interleaved at equal intervals. */
export function paceOf(share: RateShare, beginMs: number, operationsPerCall = 1): Pace {
  const intervalMs = (1000 * operationsPerCall) / share.perSecond;
  return { firstMs: beginMs + share.client * intervalMs, everyMs: share.clients * intervalMs };
}

interface Load {
  readonly record: LoadRecord;
  readonly time: LoadTime;
  /** The number of operations per call. */
  readonly operations: number;
}

function checkBlocked(result: unknown): unknown {
  if (result instanceof Promise) throw new Error('callSync returned a promise: use call instead');
  return result;
}

/** Records the first calls only afterwards, because the recording code is not yet optimized either. */
function runCounted(callSync: () => unknown, endMs: number, calls: number, load: Load): void {
  const { record, time, operations } = load;
  const endedMs = new Float64Array(calls + 1);
  const hasFailed = new Uint8Array(calls + 1);
  endedMs[0] = time.now();
  for (let call = 1, now = 0; call <= calls || now < endMs; call++) {
    checkBlocked(callSync());
    now = time.now();
    if (call <= calls) {
      endedMs[call] = now;
      hasFailed[call] = record.hasFailed ? 1 : 0;
      record.hasFailed = false;
    } else record.count(now, now, operations);
  }
  for (let call = 1; call <= calls; call++) {
    record.hasFailed = hasFailed[call] === 1;
    record.add(endedMs[call - 1], endedMs[call], operations);
  }
}

async function runBlockingUnpaced(
  callSync: () => unknown,
  { endMs }: LoadPlan,
  { record, time, operations }: Load,
): Promise<void> {
  for (let beganMs = time.now(); beganMs < endMs; beganMs = time.now()) {
    const yieldAtMs = Math.min(beganMs + YIELD_EVERY_MS, endMs);
    while (beganMs < yieldAtMs) {
      const result = checkBlocked(callSync());
      // Read the clock once per call: the end of one call is the start of the next.
      const endedMs = time.now();
      record.add(beganMs, endedMs, operations, result);
      beganMs = endedMs;
    }
    await time.yieldToEventLoop();
  }
}

async function runAsyncUnpaced(
  call: () => unknown,
  { endMs, window }: LoadPlan,
  { record, time, operations }: Load,
): Promise<void> {
  const callRepeatedly = async (): Promise<void> => {
    let beganMs = time.now();
    while (beganMs < endMs) {
      const result = await call();
      const endedMs = time.now();
      record.add(beganMs, endedMs, operations, result);
      beganMs = endedMs;
    }
  };
  await Promise.all(Array.from({ length: window }, callRepeatedly));
}

async function runBlockingPaced(
  callSync: () => unknown,
  { endMs }: LoadPlan,
  { firstMs, everyMs }: Pace,
  { record, time, operations }: Load,
): Promise<void> {
  let yieldAtMs = time.now() + YIELD_EVERY_MS;
  for (let number = 0; ; number++) {
    const scheduledMs = firstMs + number * everyMs;
    if (scheduledMs >= endMs) return;
    if (time.now() < scheduledMs) await time.wait(scheduledMs, true);
    const beganMs = time.now();
    if (beganMs >= endMs) return recordBacklog(record, scheduledMs, everyMs, endMs, beganMs);
    const result = checkBlocked(callSync());
    const endedMs = time.now();
    record.addPaced(scheduledMs, beganMs, endedMs, operations, result);
    if (endedMs < yieldAtMs) continue;
    await time.yieldToEventLoop();
    yieldAtMs = endedMs + YIELD_EVERY_MS;
  }
}

async function runAsyncPaced(
  call: () => unknown,
  { endMs, window }: LoadPlan,
  { firstMs, everyMs }: Pace,
  { record, time, operations }: Load,
): Promise<void> {
  const inFlight = new CallsInFlight();
  const callOnce = async (scheduledMs: number): Promise<void> => {
    const beganMs = time.now();
    const result = await call();
    record.addPaced(scheduledMs, beganMs, time.now(), operations, result);
  };
  let scheduledMs = firstMs;
  for (let number = 1; scheduledMs < endMs; scheduledMs = firstMs + number++ * everyMs) {
    if (time.now() < scheduledMs) await time.wait(scheduledMs, false);
    await inFlight.untilFewerThan(window);
    if (time.now() >= endMs) break;
    inFlight.add(callOnce(scheduledMs));
  }
  await inFlight.untilFewerThan(1);
  if (scheduledMs < endMs) recordBacklog(record, scheduledMs, everyMs, endMs, time.now());
}

/** Records the calls that were scheduled from `firstMs` until `endMs`, and are still waiting at `nowMs`. */
function recordBacklog(
  record: LoadRecord,
  firstMs: number,
  everyMs: number,
  endMs: number,
  nowMs: number,
): void {
  record.addBacklog(Math.ceil((endMs - firstMs) / everyMs), nowMs - firstMs, everyMs);
}

class CallsInFlight {
  #count = 0;
  #failure: { readonly error: unknown } | undefined;
  #onEnd = (): void => {};

  add(call: Promise<void>): void {
    this.#count++;
    const onComplete = (): void => {
      this.#count--;
      this.#onEnd();
    };
    call.then(onComplete, (error) => {
      this.#failure ??= { error };
      onComplete();
    });
  }

  /** Resolves when fewer than `limit` calls are in flight. Rejects with the first error of a call. */
  async untilFewerThan(limit: number): Promise<void> {
    while (this.#count >= limit) {
      await new Promise<void>((resolve) => {
        this.#onEnd = resolve;
      });
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** How late an event-loop timer is expected to fire, at most. */
const TIMER_LATE_MS = 1.5;
/** How late a sleep is expected to end, at most. The thread spins for this last part of a wait. */
const WAKE_LATE_MS = 0.15;
const THREAD_INDEX = 0;

/**
 * The clock of a client thread. A wait sleeps for most of its duration, and then spins to end on time.
 *
 * All loads of a client must use the same clock and the same branches of `now()`. V8 inlines it into the
 * load's loop, and would otherwise discard that optimized loop when the measurement starts.
 */
export class ThreadTime {
  readonly #clock: () => number;
  #untimedMs = 0;
  /** The share of `#untimedMs` that `now()` excludes. */
  #excludedShare: 0 | 1 = 1;
  /**
   * A thread table with a single thread, used only for its blocking sleep. No other thread can wake it, so
   * a sleep always lasts until its deadline.
   */
  readonly #table = new ThreadTable(allocateThreadTable(1));

  constructor(clock: () => number = () => performance.now()) {
    this.#clock = clock;
  }

  /** The total duration of `runUntimed` so far. */
  get untimedMs(): number {
    return this.#untimedMs;
  }

  /** Sets whether the clock keeps running in `runUntimed`. The time may jump, so call this between loads. */
  includeUntimed(isIncluded: boolean): void {
    this.#excludedShare = isIncluded ? 0 : 1;
  }

  now(): number {
    return this.#clock() - this.#excludedShare * this.#untimedMs;
  }

  /**
   * Runs `work` with the clock stopped, so that it is not measured and the load ends correspondingly later.
   */
  runUntimed<T>(work: () => T): T {
    const startMs = this.#clock();
    try {
      return work();
    } finally {
      this.#untimedMs += this.#clock() - startMs;
    }
  }

  async yieldToEventLoop(): Promise<void> {
    await setImmediate();
  }

  /**
   * Resolves at `untilMs` or later. If `blocks` is true, the wait may block the event loop, so pass true
   * only if no call is in flight.
   */
  async wait(untilMs: number, blocks: boolean): Promise<void> {
    const timerMs = untilMs - this.now() - TIMER_LATE_MS;
    if (timerMs >= 1) await setTimeout(timerMs);
    if (blocks) {
      const sleepMs = untilMs - this.now() - WAKE_LATE_MS;
      if (sleepMs > 0) this.#table.sleep(THREAD_INDEX, 0, sleepMs);
    }
    while (this.now() < untilMs) {
      if (!blocks) await setImmediate();
    }
  }
}

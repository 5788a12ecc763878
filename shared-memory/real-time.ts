/**
 * The clock and the timers of Node itself, under their usual names. Test frameworks put fakes in place of
 * the global ones, and of those that `node:timers` exports; what waits for another thread must go on all
 * the same, and a session must not end because a test moves the clock.
 *
 * Callbacks run in the async context (AsyncLocalStorage) in which this module was loaded: a timer does not
 * keep the request in memory that happens to start it.
 */
import { AsyncResource } from 'node:async_hooks';
import { performance as nodePerformance } from 'node:perf_hooks';
import nodeTimers from 'node:timers';
import { scheduler } from 'node:timers/promises';

/** Their method may be a fake; that of their class is not. */
const schedulerMethods = Object.getPrototypeOf(scheduler) as typeof scheduler;
const performanceMethods = Object.getPrototypeOf(nodePerformance) as typeof nodePerformance;

export const performance = {
  // Bun has it on the object alone, and must get as far as open(), which says what is wrong.
  now: (performanceMethods.now ?? nodePerformance.now).bind(nodePerformance) as () => number,
  eventLoopUtilization: nodePerformance.eventLoopUtilization,
};

const hrtime = process.hrtime.bigint;

/** On a clock that all threads of the process read alike; that of performance begins in each anew. */
export function monotonicMs(): number {
  return Number(hrtime()) / 1e6;
}

export interface Timer {
  ref(): Timer;
  unref(): Timer;
}

// biome-ignore lint/suspicious/noConfusingVoidType: what a promise of nothing resolves to
type Callback = (nothing?: void) => void;

const noop = (): void => {};

/** Node counts what keeps the thread alive: a fake timer is not among that. */
function isFaked({ setTimeout, clearTimeout, setImmediate, clearImmediate }: typeof nodeTimers) {
  const counted = (): number =>
    process.getActiveResourcesInfo().filter((one) => /^(Timeout|Immediate)$/.test(one)).length;
  const before = counted();
  const timer = setTimeout(noop, 1000);
  const immediate = setImmediate(noop);
  const isReal = counted() === before + 2;
  clearTimeout(timer);
  clearImmediate(immediate);
  return !isReal;
}

type ScheduledTimer = Timer & { clear(): void };

/** A timer made of the scheduler's promises, for a thread that had fakes when this module was loaded. */
function schedule(callback: Callback, ms: number, repeats: boolean): ScheduledTimer {
  let dueMs = performance.now() + ms;
  let waiting = new AbortController();
  const clear = (): void => {
    dueMs = Number.POSITIVE_INFINITY;
    waiting.abort();
  };
  const wait = (ref: boolean): ScheduledTimer => {
    waiting.abort();
    if (dueMs === Number.POSITIVE_INFINITY) return timer;
    waiting = new AbortController();
    const { signal } = waiting;
    const fire = (): void => {
      if (signal.aborted) return;
      clear();
      if (repeats) {
        dueMs = performance.now() + ms;
        wait(ref);
      }
      callback();
    };
    const leftMs = Math.max(1, dueMs - performance.now());
    schedulerMethods.wait.call(scheduler, leftMs, { ref, signal }).then(fire, noop);
    return timer;
  };
  const timer = { ref: () => wait(true), unref: () => wait(false), clear };
  return wait(true);
}

const scheduled = {
  setTimeout: (callback: Callback, ms: number): Timer => schedule(callback, ms, false),
  setInterval: (callback: Callback, ms: number): Timer => schedule(callback, ms, true),
  clearTimeout: (timer?: Timer): void => (timer as ScheduledTimer | undefined)?.clear(),
  setImmediate: (callback: Callback) => schedulerMethods.yield.call(scheduler).then(callback),
};

// A copy: what a fake replaces later are the properties of the module.
const timers = {
  ...(isFaked(nodeTimers) ? scheduled : (nodeTimers as unknown as typeof scheduled)),
};

export const { clearTimeout, clearTimeout: clearInterval } = timers;

const ownContext = new AsyncResource('tangolog');

/** Begins what outlasts its caller, in a context that belongs to no caller. */
export function apart<T>(begin: () => T): T {
  return ownContext.runInAsyncScope(begin);
}

export function setTimeout(callback: Callback, ms: number): Timer {
  return apart(() => timers.setTimeout(callback, ms));
}

export function setInterval(callback: Callback, ms: number): Timer {
  return apart(() => timers.setInterval(callback, ms));
}

export function setImmediate(callback: Callback): void {
  apart(() => timers.setImmediate(callback));
}

/** When turnMs() was first called in this turn of the event loop. */
let turnBeganMs: number | undefined;

/** For how long this turn of the thread's event loop has lasted, from the first call in it. */
export function turnMs(): number {
  const now = performance.now();
  if (turnBeganMs === undefined) {
    turnBeganMs = now;
    setImmediate(() => {
      turnBeganMs = undefined;
    });
  }
  return now - turnBeganMs;
}

const settled = Promise.resolve();

export function queueMicrotask(task: Callback): void {
  void settled.then(task);
}

/** Settles after `ms`, or as soon as the signal is raised. Keeps no thread alive. */
export function unheldDelay(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms).unref();
    signal.addEventListener('abort', done, { once: true });
  });
}

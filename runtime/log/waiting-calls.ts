/**
 * Calls of one thread that wait for new entries. One loop watches the log for all of them, and wakes only the
 * calls whose streams have new entries. A timer also rechecks every call at least once a second.
 */
import type { StreamSet } from '../../shared-memory/grant-ring.ts';
import { inRootContext } from '../../shared-memory/real-time.ts';
import { wakeAfter, whenAborted, yieldToEventLoop } from './abort.ts';
import { checkCanBecomeDurable } from './durable-results.ts';
import type { LogClient } from './log-client.ts';
import type { Position, StreamId } from './log-entry.ts';

/**
 * The interval between two rechecks doubles within these bounds. A recheck finds entries whose writer died
 * before it notified the waiters, and conditions that depend on something other than the log.
 */
const [RECHECK_MS, RECHECK_MS_MAX] = [25, 250];
/**
 * A recheck wakes every call that has waited this long. Its sum with RECHECK_MS_MAX must be below the second
 * that docs/guides/performance.md promises.
 */
const OVERDUE_MS = 600;
/** A recheck also wakes this many of the oldest calls, so that a few calls are rechecked every time. */
const EARLY_CALLS_MAX = 4;
const INDEXED_STREAMS_MAX = 32;

export interface WaitedLog {
  /** Whether a call may also depend on something other than the log, such as the clock. */
  readonly hasOtherConditions?: boolean;
  /** Returns the position below which the calls can read. Throws if they can read nothing more. */
  end(): Position;
  /** Runs before the loop waits for a notification. */
  prepare(): Promise<unknown>;
  /** Returns the streams whose entries must notify this thread (see ViewTable). Defaults to all. */
  wakeMask?(): number;
}

interface Waiter {
  readonly position: Position;
  readonly startedAt: number;
  readonly streams: StreamSet | undefined;
  readonly resolve: (position: Position) => void;
}

export class WaitingCalls {
  readonly #client: LogClient;
  readonly #log: WaitedLog;
  /** The waiting calls, oldest first. */
  readonly #waiters = new Set<Waiter>();
  /** For streams that have changed recently, the calls that wait for them. */
  readonly #byStream = new Map<StreamId, Set<Waiter>>();
  /** No waiting call needs an entry below this position. */
  #seen: Position = 0;
  /** The mask with which the loop waits. It is out of date once the thread has opened another object. */
  #wakeMask: number | undefined;
  #isWatching = false;
  #hasTimer = false;
  #recheckMs = RECHECK_MS;
  #resume = (): void => {};
  readonly #onArrival = (): void => this.#resume();

  constructor(client: LogClient, log: WaitedLog) {
    this.#client = client;
    this.#log = log;
  }

  /**
   * Waits until `streams` (by default all) may have entries from `position` on, or the signal is aborted.
   * Resolves to the position below which they have none. The caller then reads again, and meets any error.
   *
   * @param onWait Receives a function that ends the wait early.
   */
  async next(
    position: Position,
    streams: StreamSet | undefined,
    signal: AbortSignal | undefined,
    onWait?: (wake: () => void) => void,
  ): Promise<Position> {
    if (this.#waiters.size === 0) this.#seen = position;
    if (position < this.#seen || signal?.aborted) return yieldToEventLoop().then(() => position);
    let unsubscribe = (): void => {};
    const seen = await new Promise<Position>((resolve) => {
      const waiter = { position, startedAt: this.#client.context.now(), streams, resolve };
      const wake = (): void => this.#wake(waiter);
      this.#waiters.add(waiter);
      for (const [stream, waiters] of this.#byStream)
        if (streams?.has(stream) !== false) waiters.add(waiter);
      unsubscribe = whenAborted(signal, wake);
      onWait?.(wake);
      if (!this.#hasTimer) this.#scheduleRecheck();
      if (!this.#isWatching) void inRootContext(() => this.#watch());
      else if (this.#log.wakeMask?.() !== this.#wakeMask) this.#resume();
    });
    unsubscribe();
    return seen;
  }

  /** Makes every call read again. */
  wakeAll(): void {
    for (const waiter of this.#waiters) this.#wake(waiter);
    this.#resume();
  }

  #wake(waiter: Waiter): void {
    if (!this.#waiters.delete(waiter)) return;
    for (const waiters of this.#byStream.values()) waiters.delete(waiter);
    waiter.resolve(this.#seen);
  }

  async #watch(): Promise<void> {
    this.#isWatching = true;
    try {
      while (this.#waiters.size > 0) {
        await this.#log.prepare();
        await this.#nextArrival();
        this.#dispatch();
      }
    } catch {
      // Yield FIRST, or a call that does not meet the error itself would monopolize the thread.
      await yieldToEventLoop();
      this.wakeAll();
    }
    this.#isWatching = false;
  }

  #nextArrival(): Promise<void> {
    const { arrivals, sharedStore } = this.#client;
    // Yield even if entries have arrived: a call that always finds some must not monopolize the thread.
    if (this.#log.end() > this.#seen) return yieldToEventLoop();
    this.#wakeMask = this.#log.wakeMask?.();
    // Listen BEFORE the check, so that any append after the check sends a notification.
    arrivals.listen(this.#onArrival, this.#wakeMask);
    sharedStore?.watch();
    if (!this.#client.trySync() || this.#log.end() > this.#seen) return yieldToEventLoop();
    checkCanBecomeDurable(this.#client);
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  /** Wakes the calls whose streams have new entries. */
  #dispatch(): void {
    const end = this.#log.end();
    if (end <= this.#seen) return;
    const changed = new Set<StreamId>();
    const collector = { has: (stream: StreamId): boolean => !changed.add(stream) };
    // The scan stops early at an entry whose streams the sequencer does not know.
    if (this.#client.memory.sequencer.nextCandidate(collector, this.#seen, end) < end)
      this.wakeAll();
    for (const stream of changed) for (const waiter of this.#waitersOf(stream)) this.#wake(waiter);
    // AFTER waking, because a call that was woken must read the new entries.
    this.#seen = end;
  }

  #waitersOf(stream: StreamId): Set<Waiter> {
    let waiters = this.#byStream.get(stream);
    if (waiters !== undefined) return waiters;
    waiters = new Set();
    for (const waiter of this.#waiters)
      if (waiter.streams?.has(stream) !== false) waiters.add(waiter);
    if (this.#byStream.size === INDEXED_STREAMS_MAX) this.#byStream.clear();
    this.#byStream.set(stream, waiters);
    return waiters;
  }

  #scheduleRecheck(): void {
    this.#hasTimer = true;
    wakeAfter(this.#recheckMs, () => {
      this.#hasTimer = this.#waiters.size > 0;
      this.#recheckMs = this.#hasTimer ? Math.min(2 * this.#recheckMs, RECHECK_MS_MAX) : RECHECK_MS;
      if (this.#hasTimer) this.#scheduleRecheck();
      const now = this.#client.context.now();
      let count = 0;
      for (const waiter of this.#waiters) {
        if (++count > EARLY_CALLS_MAX && now - waiter.startedAt < OVERDUE_MS) break;
        // A feed that has skipped entries wakes to advance its pin.
        if (this.#log.hasOtherConditions || waiter.position < this.#seen) this.#wake(waiter);
      }
      this.#resume();
    });
  }
}

/**
 * Runs the actors of an actor thread in the owner, until that thread takes over (protocol.md#stand-ins). A
 * stand-in has the thread's index, mailboxes and flight, so neither the actors nor their clients depend on
 * where they run.
 */
import { Flight } from '../shared-memory/flight.ts';
import { inRootContext, performance, setImmediate } from '../shared-memory/real-time.ts';
import type { ThreadIndex } from '../shared-memory/thread-table.ts';
import type { ActorHost } from './actor-host.ts';
import { type HostedActors, startActors } from './actor-thread.ts';
import { type LogMemory, retireChunksOf } from './log-memory.ts';

/** poll() returns after this long even if there is more work, because the application shares the thread. */
const POLL_MS_MAX = 1;
/** The pause before the actors are created again after they have thrown. */
const RESTART_MS = 100;
/** The stack that the actors may need, in words. V8 needs 5,000 of them to compile a function. */
const STACK_WORDS = 16_384;

export interface StandInOptions {
  readonly memory: LogMemory;
  readonly thread: ThreadIndex;
  /** The owner's own flight. */
  readonly ownFlight: Flight;
  readonly createActors: (flight: Flight) => HostedActors;
  /** When to create the actors, unless a message arrives first. */
  readonly startsInMs: number;
  /** Called before a message or a timer outside a blocking call. Returning false postpones the work. */
  readonly mayRunOnEventLoop?: (hasMessage: boolean) => boolean;
  /** Called after the actors have thrown, which in a thread would have caused its replacement. */
  readonly onFailure: () => void;
}

interface Running {
  readonly actors: HostedActors;
  readonly host: ActorHost;
}

export class StandIn {
  /** False once a thread has taken over, or after stop(). Read-only outside this class. */
  isActive = true;
  readonly #options: StandInOptions;
  /** 0 until the actors have started. A thread may have taken over before this object was created. */
  #incarnation = 0;
  #flight: Flight | undefined;
  #running: Running | undefined;
  /** The value of the doorbell before the last poll. */
  #doorbellValue = 0;
  #dueMs: number;

  constructor(options: StandInOptions) {
    const { startsInMs } = options;
    this.#options = options;
    this.#dueMs = performance.now() + startsInMs;
    if (startsInMs === 0) this.#enterAndRun();
    inRootContext(() => this.#sleep());
  }

  /**
   * Delivers the messages and timers that are due, and returns true if there were any. The event loop calls
   * it too, so the owner only has to call it while it waits for the log. In a blocking call, it throws a
   * RangeError if the stack is nearly full.
   */
  poll(isBlocked: boolean): boolean {
    const { memory, thread, mayRunOnEventLoop } = this.#options;
    if (!this.isActive) return false;
    const hasMessage = memory.threads.doorbell(thread) !== this.#doorbellValue;
    if (!hasMessage && this.msUntilTimer() > 0) return false;
    try {
      checkStack();
    } catch (error) {
      if (isBlocked) throw error;
      // The caller does not wait for this work, so leave it to the event loop.
      return false;
    }
    if (
      isBlocked ||
      !memory.threads.hasStandIn(thread) ||
      mayRunOnEventLoop?.(hasMessage) !== false
    )
      return this.#enterAndRun();
    // The work remains due, in case the thread cannot start.
    this.#dueMs = 0;
    return false;
  }

  msUntilTimer(): number {
    const hasTimer = this.isActive && this.#dueMs !== Infinity;
    return hasTimer ? this.#dueMs - performance.now() : Infinity;
  }

  /** Stops delivering messages and timers. A thread can still take over. */
  stop(): void {
    this.isActive = false;
    // End the wait in #sleep(), which would otherwise retain the log's memory.
    this.#options.memory.threads.wake(this.#options.thread);
  }

  /** Lets the actors finish, unless a thread has taken over. Afterwards, no thread can take over. */
  close(): void {
    const { memory, thread, startsInMs } = this.#options;
    this.stop();
    if (!memory.threads.tryEnterStandIn(thread)) return this.#release();
    try {
      // Actors that start at once may have failed since, and still have to finish.
      const { actors } = this.#running ?? (startsInMs === 0 ? this.#start() : {});
      this.#flight?.enter();
      actors?.finish?.();
    } finally {
      this.#flight?.reset();
      memory.threads.leaveStandIn(thread, true);
      this.#release();
    }
  }

  #enterAndRun(): boolean {
    const { memory, thread, ownFlight, onFailure } = this.#options;
    if (!memory.threads.tryEnterStandIn(thread)) {
      this.isActive = false;
      this.#release();
      if (this.#incarnation !== 0) retireChunksOf(memory, ownFlight, this.#incarnation);
      return false;
    }
    try {
      return this.#run();
    } catch {
      this.#flight?.reset();
      this.#release();
      this.#dueMs = performance.now() + RESTART_MS;
      onFailure();
      return false;
    } finally {
      memory.threads.leaveStandIn(thread);
    }
  }

  #run(): boolean {
    const { memory, thread } = this.#options;
    // Read the doorbell BEFORE the mailboxes, so that a later message causes another poll.
    this.#doorbellValue = memory.threads.doorbell(thread);
    const { host } = this.#running ?? this.#start();
    const endMs = performance.now() + POLL_MS_MAX;
    for (let hasWorked = false; ; hasWorked = true) {
      const isIdle = !host.poll();
      const nowMs = performance.now();
      this.#dueMs = nowMs + Math.min(host.msUntilTimer(), isIdle ? Infinity : 0);
      if (isIdle || nowMs >= endMs) return hasWorked || !isIdle;
    }
  }

  #start(): Running {
    const { memory, thread, createActors } = this.#options;
    this.#incarnation = memory.threads.incarnation(thread);
    this.#flight ??= new Flight(memory.threads, thread);
    const actors = createActors(this.#flight);
    this.#running = { actors, host: startActors(memory, this.#flight, actors) };
    return this.#running;
  }

  #release(): void {
    this.#running?.actors.release?.();
    this.#running = undefined;
  }

  /** Polls from the event loop after the next message or timer. It does not keep the process alive. */
  #sleep(doorbellValue = this.#doorbellValue): void {
    if (!this.isActive) return;
    const { memory, thread } = this.#options;
    const wake = (): void => {
      const current = memory.threads.doorbell(thread);
      this.poll(false);
      this.#sleep(current);
    };
    // Wait at least 1 ms, because postponed work remains due.
    const woken = memory.threads.sleepAsync(
      thread,
      doorbellValue,
      Math.max(1, this.msUntilTimer()),
    );
    if (woken === undefined) setImmediate(wake);
    else void woken.then(wake);
  }
}

let stackProbe: readonly number[] | undefined;

/**
 * Throws a RangeError if the stack is nearly full. During a `Sync` call, the actors run on top of the
 * application's stack, and the journal would take an overflow for a failure of the disk.
 */
function checkStack(): void {
  stackProbe ??= new Array<number>(STACK_WORDS).fill(0);
  Reflect.apply(Math.abs, undefined, stackProbe);
}

/**
 * Supervises the actor threads from the owner, which alone can start and terminate them. It terminates
 * stalled threads, and decides when a dead thread may be replaced.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { ProjectionMap } from '../../actors/projection.ts';
import { CAN_TERMINATE_THREADS } from '../../common/other-runtimes.ts';
import { clearTimeout, setTimeout, type Timer, unrefDelay } from '../../shared-memory/real-time.ts';
import { actorStallDetector } from '../../shared-memory/stalls.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { ClientHost } from '../log/client-host.ts';
import { hasActorThreads } from '../log/client-options.ts';
import { actorsAt } from './placement.ts';
import { repair } from './repair.ts';

/** The message with which the monitor asks the owner to terminate a stalled actor thread. */
export interface StalledMessage {
  readonly stalled: number;
  readonly incarnation: number;
}

interface ActorThreads {
  kill(thread: ThreadIndex): Promise<void>;
}

/**
 * The interval at which the owner checks the monitor's heartbeat, and the interval once it has missed one.
 * The former is long, so that an idle log uses almost no CPU time.
 */
const [HEARTBEAT_POLL_MS, MISSED_POLL_MS] = [1000, 500];
/** How often the owner checks the progress of a repair. */
const POLL_MS = 2;
/** After this long the owner repairs the log itself, since the thread that died may be the monitor's. */
const OWN_REPAIR_MS = 20;
/** The longest wait for a new sequencer to be built. */
const BUILD_MS_MAX = 200;
/** The time that clients get to resume after a repair, before a new thread competes with them for a core. */
const RESUME_MS = 20;

export class Supervision {
  readonly #memory: LogMemory;
  #system: ActorThreads | undefined;
  #host: ClientHost | undefined;
  readonly #ending = new AbortController();
  #heartbeatTimer: Timer | undefined;

  constructor(memory: LogMemory) {
    this.#memory = memory;
  }

  begin(system: ActorThreads, host: ClientHost): void {
    this.#host = host;
    // If the runtime cannot terminate threads, a stalled thread is left to resume by itself.
    if (CAN_TERMINATE_THREADS) this.#system = system;
  }

  /** Starts checking the monitor's heartbeat, unless that has been done. */
  watchMonitor(): void {
    const { threads, sizes } = this.#memory;
    const monitor = sizes.actorThreads - 1;
    // The monitor's own timer wakes its thread.
    const stalls = actorStallDetector(threads, false);
    const poll = (): void => {
      const isThread = threads.state(monitor) === ThreadState.ALIVE && !threads.hasStandIn(monitor);
      const status = isThread ? stalls.poll(monitor, threads.incarnation(monitor)) : 'alive';
      if (status === 'stalled') void this.#system?.kill(monitor);
      this.#heartbeatTimer = setTimeout(
        poll,
        status === 'missed' ? MISSED_POLL_MS : HEARTBEAT_POLL_MS,
      ).unref();
    };
    this.#heartbeatTimer ??= setTimeout(poll, HEARTBEAT_POLL_MS).unref();
  }

  end(): void {
    this.#ending.abort();
    clearTimeout(this.#heartbeatTimer);
  }

  /**
   * Resolves when a replacement for the dead `thread` may start: shortly after its actors have moved away,
   * or as soon as no other thread could host them. Starting a thread occupies a core for tens of
   * milliseconds, and the repair has priority.
   */
  async whenReplaceable(thread: ThreadIndex, closing: AbortSignal): Promise<void> {
    const ended = AbortSignal.any([closing, this.#ending.signal]);
    for (let waitedMs = 0; !ended.aborted && this.#hostsActors(thread); waitedMs += POLL_MS) {
      if (!hasActorThreads(this.#memory)) return;
      // A repair that fails is retried in the next iteration.
      if (waitedMs >= OWN_REPAIR_MS)
        await this.#host?.run(repair(this.#host.client)).catch(() => {});
      await unrefDelay(POLL_MS, ended);
    }
    if (!hasActorThreads(this.#memory)) return;
    for (let waitedMs = 0; waitedMs < BUILD_MS_MAX && this.#isBuilding; waitedMs += POLL_MS) {
      await unrefDelay(POLL_MS, ended);
    }
    await unrefDelay(RESUME_MS, ended);
  }

  onMessage({ stalled, incarnation }: StalledMessage): void {
    // Ignore the message if the stalled thread has already been replaced.
    if (this.#memory.threads.incarnation(stalled) !== incarnation) return;
    void this.#system?.kill(stalled);
  }

  /** Whether a new sequencer is still scanning the log. */
  get #isBuilding(): boolean {
    const { sequencer } = this.#memory;
    return sequencer.builtEpoch() < sequencer.requiredBuildEpoch();
  }

  #hostsActors(thread: ThreadIndex): boolean {
    const projection = this.#memory.layoutStore.latest();
    if (projection === undefined) return false;
    return actorsAt(this.#memory, new ProjectionMap(projection), thread).length > 0;
  }
}

/** Only the owner can start and end actor threads: it replaces dead ones, and ends those that stall. */
import type { LogMemory } from '../../actors/log-memory.ts';
import { ProjectionMap } from '../../actors/projection.ts';
import { CAN_END_THREADS } from '../../common/other-runtimes.ts';
import {
  clearInterval,
  setInterval,
  type Timer,
  unheldDelay,
} from '../../shared-memory/real-time.ts';
import { actorStalls } from '../../shared-memory/stalls.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { MailboxLink } from '../log/mailbox-link.ts';
import { hasThreads } from '../log/membership.ts';
import { actorsAt } from './homes.ts';
import { repair } from './repair.ts';

/** What the monitor's thread tells the owner: that another actor thread should be ended. */
export interface StalledMessage {
  readonly stalled: number;
  readonly incarnation: number;
}

interface ActorThreads {
  kill(thread: ThreadIndex): Promise<void>;
}

/** Infrequent, so that an idle log costs next to nothing. */
const PING_MS = 500;
const LOOK_MS = 2;
/** The monitor has had its chance by then; it may be the one that died. */
const OWN_REPAIR_MS = 20;
/** The longest wait for the successor of a dead sequencer, and the time that clients then get to resume. */
const BUILD_MS_MAX = 200;
const REPAIR_MS = 20;

export class Supervision {
  readonly #memory: LogMemory;
  #system: ActorThreads | undefined;
  #link: MailboxLink | undefined;
  readonly #ending = new AbortController();
  #watching: Timer | undefined;

  constructor(memory: LogMemory) {
    this.#memory = memory;
  }

  begin(system: ActorThreads, link: MailboxLink): void {
    this.#link = link;
    // A stalled thread that cannot be ended is left to resume.
    if (!CAN_END_THREADS) return;
    this.#system = system;
    const { threads, sizes } = this.#memory;
    const monitor = sizes.actorThreads - 1;
    const stalls = actorStalls(threads);
    this.#watching = setInterval(() => {
      if (threads.state(monitor) !== ThreadState.ALIVE) return;
      if (stalls.look(monitor, threads.incarnation(monitor)) === 'stalled')
        void system.kill(monitor);
    }, PING_MS).unref();
  }

  end(): void {
    this.#ending.abort();
    clearInterval(this.#watching);
  }

  /**
   * Settles once no actor is at home on `thread`, or no other thread could take it in, and a little
   * later: a thread that starts takes a core for some tens of milliseconds, and repairing goes first.
   */
  async vacated(thread: ThreadIndex, closing: AbortSignal): Promise<void> {
    const ended = AbortSignal.any([closing, this.#ending.signal]);
    for (let waitedMs = 0; !ended.aborted && this.#isHome(thread); waitedMs += LOOK_MS) {
      if (!hasThreads(this.#memory)) return;
      // What cannot be repaired now is tried again.
      if (waitedMs >= OWN_REPAIR_MS)
        await this.#link?.run(repair(this.#link.client)).catch(() => {});
      await unheldDelay(LOOK_MS, ended);
    }
    if (!hasThreads(this.#memory)) return;
    for (let waitedMs = 0; waitedMs < BUILD_MS_MAX && this.#isBuilding; waitedMs += LOOK_MS) {
      await unheldDelay(LOOK_MS, ended);
    }
    await unheldDelay(REPAIR_MS, ended);
  }

  onMessage({ stalled, incarnation }: StalledMessage): void {
    // The stalled one may have been replaced meanwhile.
    if (this.#memory.threads.incarnation(stalled) !== incarnation) return;
    void this.#system?.kill(stalled);
  }

  /** Whether a new sequencer is still scanning the log. */
  get #isBuilding(): boolean {
    const { sequencer } = this.#memory;
    return sequencer.builtEpoch() < sequencer.requiredBuild();
  }

  #isHome(thread: ThreadIndex): boolean {
    const projection = this.#memory.layoutStore.latest();
    if (projection === undefined) return false;
    return actorsAt(this.#memory, new ProjectionMap(projection), thread).length > 0;
  }
}

/**
 * Decides when the owner's stand-ins (actors/stand-in.ts) get threads. The rule is the same for a log in
 * memory, a store and a shared store: a thread starts once its actors must not depend on the owner's event
 * loop. protocol.md#stand-ins lists the cases.
 */
import type { ActorSystem } from '../actors/actor-system.ts';
import type { HostedActors } from '../actors/actor-thread.ts';
import type { LogMemory } from '../actors/log-memory.ts';
import { journalThread } from '../actors/placement.ts';
import { StandIn } from '../actors/stand-in.ts';
import type { Flight } from '../shared-memory/flight.ts';
import { JournalStat } from '../shared-memory/journal-stats.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { Backend, BackendThreadData } from './backends/backend.ts';
import { loadActors } from './load-actors.ts';
import type { OwnerStandIns } from './log/client-host.ts';
import { isDiskFast } from './log/durable-results.ts';
import type { ActorThread } from './log/log-client.ts';
import type { LogThreadData } from './log-worker.ts';

/** The housekeeper has nothing to do at first, so a log that is closed within this time never creates it. */
const HOUSEKEEPER_DELAY_MS = 50;

export class StandIns implements OwnerStandIns {
  /** See FileSpace.isFarBehind(). */
  isFileFarBehind = (): boolean => false;
  readonly #backend: Backend;
  readonly #memory: LogMemory;
  readonly #system: ActorSystem<LogThreadData>;
  readonly #ownFlight: Flight;
  readonly #journal: ThreadIndex;
  /** The function that creates the actors of each index. */
  readonly #creators: ((on: ActorThread) => HostedActors)[] = [];
  #all: readonly StandIn[] = [];
  #active: readonly StandIn[] = [];
  #journalStart: Promise<void> | undefined;

  constructor(backend: Backend, system: ActorSystem<LogThreadData>, ownFlight: Flight) {
    this.#backend = backend;
    this.#memory = backend.memory;
    this.#system = system;
    this.#ownFlight = ownFlight;
    this.#journal = journalThread(backend.memory.sizes);
  }

  /** Loads the actors' code. Call it AFTER Backend.connect(). */
  async load(data: BackendThreadData | undefined): Promise<void> {
    for (let thread = 0; thread < this.#memory.sizes.actorThreads; thread++) {
      const forJournal = thread === this.#journal ? await this.#backend.loadStandIn?.() : undefined;
      this.#creators.push(forJournal ?? (await loadActors(this.#memory, thread, data)));
    }
  }

  /** Starts running the actors. Call it AFTER Backend.start(). */
  begin(): void {
    const [memory, { times }] = [this.#memory, this.#backend];
    const housekeeper = memory.sizes.actorThreads - 1;
    this.#all = this.#active = this.#creators.map((create, thread) => {
      const isJournal = thread === this.#journal;
      return new StandIn({
        memory,
        thread,
        ownFlight: this.#ownFlight,
        createActors: (flight) => create({ thread, times, memory, flight }),
        startsInMs: isJournal ? 0 : thread === housekeeper ? HOUSEKEEPER_DELAY_MS : Infinity,
        mayRunOnEventLoop: (hasMessage) => !isJournal || this.#mayRunJournal(hasMessage),
        onFailure: () => void this.#system.startThreads(),
      });
    });
  }

  get hasJournal(): boolean {
    return this.#journal !== NO_THREAD && this.#memory.threads.hasStandIn(this.#journal);
  }

  /** Also starts the housekeeper's thread, because its monitor detects the journal's death. */
  startJournal(): Promise<void> {
    const { sizes, threads } = this.#memory;
    const housekeeper = sizes.actorThreads - 1;
    // A writer needs its lease before the thread has started, so start the stand-in early.
    if (sizes.isShared && !this.#system.isRequested(housekeeper)) threads.wake(housekeeper);
    // Every write may get here, and a loop of blocking calls would retain a promise for each.
    return (this.#journalStart ??= this.#system.startThreads([this.#journal, housekeeper]));
  }

  poll(isBlocked: boolean): boolean {
    let hasWorked = false;
    for (const standIn of this.#active) {
      if (standIn.poll(isBlocked)) hasWorked = true;
      if (!standIn.isActive) this.#active = this.#active.filter((one) => one.isActive);
    }
    return hasWorked;
  }

  msUntilTimer(): number {
    let ms = Infinity;
    for (const standIn of this.#active) ms = Math.min(ms, standIn.msUntilTimer());
    return ms;
  }

  stop(): void {
    for (const standIn of this.#all) standIn.stop();
  }

  /** Lets the actors finish. If the journal has no thread, this flushes the end of the log. */
  close(): void {
    for (const standIn of this.#all) standIn.close();
  }

  /**
   * Leaves the journal's work to its thread if the disk is slow or the file has to grow by much, unless that
   * thread cannot be started.
   */
  #mayRunJournal(hasMessage: boolean): boolean {
    const { sequencer, journalStats } = this.#memory;
    const isQuick = isDiskFast(this.#memory) && !this.isFileFarBehind();
    if (isQuick || this.#system.hasFailedToStart(this.#journal)) return true;
    // In a store that is only read, the journal's timers find nothing to write.
    const isUnchanged =
      journalStats[JournalStat.SYNCS] === 0 && sequencer.durableMark() >= sequencer.tail();
    if (isUnchanged && !hasMessage) return true;
    void this.startJournal();
    return false;
  }
}

/**
 * Plays the owner's role in a simulated log (supervision.ts, actor-system.ts). It detects thread exits,
 * announces them to the log, and replaces an actor thread once no actor is assigned to it.
 */
import { clientActor, clientThreadOf, isUnitActor } from '../../actors/actor-ids.ts';
import { type LogMemory, retireChunksOf } from '../../actors/log-memory.ts';
import type { ActorId } from '../../actors/message.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { assert } from '../../shared-memory/assert.ts';
import { NO_THREAD, type ThreadTable } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { LogClient } from '../log/log-client.ts';
import { Housekeeper } from '../recovery/housekeeper.ts';
import { actorsAt } from '../recovery/placement.ts';
import type { HostedActor } from './hosted-actor.ts';
import { replace } from './simulated-memory.ts';
import { HOUSEKEEPER, JOURNAL, type SimulatedThread } from './simulated-thread.ts';

const POLL_MS = 2;

/** The part of the log that the supervisor uses. */
interface SupervisedLog {
  readonly world: Simulation;
  readonly memory: LogMemory;
  readonly clients: readonly LogClient[];
  /** The latest thread at each index of the thread table. */
  readonly threads: readonly SimulatedThread[];
  /** The actors whose exit was detected. */
  readonly exited: Set<ActorId>;
  onExited(id: ActorId): void;
  map(): ProjectionMap;
  hosted(id: ActorId): HostedActor | undefined;
  readonly handOver: { onFailure(standIn: SimulatedThread): void } | undefined;
  /** Starts a replacement for a thread that has exited. */
  spawn(index: number): void;
}

export class Supervisor {
  readonly #log: SupervisedLog;
  /** The owner's thread, which is never killed. */
  readonly #thread: SimulatedThread;
  /**
   * Milliseconds that a pending thread replacement waits before the owner repairs the log, or Infinity for
   * never.
   */
  ownRepairMs = Number.POSITIVE_INFINITY;
  /** Runs a repair on the owner's client, then calls `then`. */
  repairer: ((then: () => void) => void) | undefined;

  constructor(log: SupervisedLog, thread: SimulatedThread) {
    this.#log = log;
    this.#thread = thread;
  }

  /** Runs after every event. If any actor of a thread was killed, kills the whole thread. */
  propagateKills(): void {
    const { threads, world } = this.#log;
    for (const thread of threads) {
      if (thread.dead) continue;
      for (const id of thread.hosted) {
        if (world.isAlive(id)) continue;
        this.kill(thread);
        break;
      }
    }
  }

  kill(thread: SimulatedThread): void {
    if (thread.dead) return;
    assert(thread !== this.#thread, 'the owner thread must not exit before the log closes');
    thread.dead = true;
    if (thread.isStandIn) return this.#log.handOver?.onFailure(thread);
    const { world, memory } = this.#log;
    const isActorThread = thread.index < memory.sizes.actorThreads;
    const ended = isActorThread ? actorsAt(memory, this.#log.map(), thread.index) : thread.hosted;
    if (thread.hosted.has(HOUSEKEEPER)) world.mark('housekeeper killed');
    if (thread.hosted.has(JOURNAL)) world.mark('journal killed');
    for (const id of ended) {
      const isClient = clientThreadOf(id) !== NO_THREAD;
      world.mark(isClient ? 'client killed' : isUnitActor(id) ? 'unit killed' : 'sequencer killed');
    }
    for (const id of thread.hosted) world.kill(id);
    const actors = [...ended];
    world.schedule(world.faults.detectionMs, () => this.#notice(thread, actors));
  }

  /** Called by the monitor for a stalled thread. Kills the thread after a short delay. */
  onStalled(index: number, incarnation: number): void {
    const { world, threads } = this.#log;
    assert(!threads[index].isStandIn, 'the monitor never suspects a stand-in');
    world.mark('stalled thread suspected');
    world.schedule(world.random.exponential(5), () => {
      const thread = threads[index];
      if (thread.incarnation === incarnation) this.kill(thread);
    });
  }

  /** Makes a thread that is neither dead nor stalled answer each wake-up signal with a heartbeat. */
  beatWhenNotified(table: ThreadTable): void {
    const { threads, world } = this.#log;
    replace(table, 'wake', (wake) => (index) => {
      wake(index);
      const thread = threads[Number(index)];
      const moves = !thread.dead && !thread.isStandIn && thread.stalledUntil <= world.now();
      if (moves) table.beat(thread.index);
    });
  }

  /** Retires the chunks of an incarnation that has ended, and notifies the clients. */
  announceEnd(incarnation: number): void {
    const log = this.#log;
    const { memory, world } = log;
    retireChunksOf(memory, this.#thread.flight, incarnation);
    const notify = (id: ActorId, callback: () => void): void => {
      world.actAfter(id, 0, () => log.hosted(id)?.within(callback));
    };
    for (const [index, client] of log.clients.entries()) {
      notify(clientActor(index), () => client.onMembership());
    }
    const inner = log.hosted(HOUSEKEEPER)?.inner;
    if (inner instanceof Housekeeper) notify(HOUSEKEEPER, () => inner.onMembership());
  }

  #notice(thread: SimulatedThread, ended: readonly ActorId[]): void {
    const log = this.#log;
    const { memory } = log;
    memory.threads.markExited(thread.index, thread.incarnation);
    assert(memory.threads.state(thread.index) !== ThreadState.ALIVE, 'an exit is recorded');
    this.announceEnd(thread.incarnation);
    for (const id of ended) {
      log.exited.add(id);
      log.onExited(id);
    }
    if (thread.index < memory.sizes.actorThreads) this.#replace(thread.index, 0);
  }

  /**
   * Starts a new thread once the dead thread's actors have moved, or if no other thread can take them over.
   */
  #replace(index: number, waitedMs: number): void {
    const log = this.#log;
    const isHost = actorsAt(log.memory, log.map(), index).length > 0;
    if (!isHost || !this.#othersLive()) return log.spawn(index);
    if (waitedMs >= this.ownRepairMs && this.repairer !== undefined) {
      return this.repairer(() => this.#replaceLater(index, 0));
    }
    this.#replaceLater(index, waitedMs + POLL_MS);
  }

  #replaceLater(index: number, waitedMs: number): void {
    this.#log.world.schedule(POLL_MS, () => this.#replace(index, waitedMs));
  }

  #othersLive(): boolean {
    const { sizes, threads } = this.#log.memory;
    for (let thread = 0; thread < sizes.actorThreads; thread++) {
      if (threads.state(thread) === ThreadState.ALIVE) return true;
    }
    return false;
  }
}

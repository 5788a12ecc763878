/**
 * A thread of a simulated log: its record in the thread table, its flight, and the simulator actors that it
 * hosts. When one of these actors dies, they all die.
 */

import {
  clientActor,
  clientThreadOf,
  isUnitActor,
  SEQUENCERS_MAX,
  UNIT_MEMORIES_MAX,
} from '../../actors/actor-ids.ts';
import type { ActorId } from '../../actors/message.ts';
import { assert } from '../../shared-memory/assert.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { NO_THREAD, type ThreadIndex, type ThreadTable } from '../../shared-memory/thread-table.ts';

/** A flight that a dead thread never leaves. It ends only when the thread's exit is detected. */
class MortalFlight extends Flight {
  readonly #dies: () => boolean;

  constructor(threads: ThreadTable, thread: ThreadIndex, dies: () => boolean) {
    super(threads, thread);
    this.#dies = dies;
  }

  override leave(): void {
    if (!this.#dies()) super.leave();
  }
}

export class SimulatedThread {
  readonly index: ThreadIndex;
  readonly incarnation: number;
  readonly flight: Flight;
  /** The simulator ids of the actors on this thread. */
  readonly hosted = new Set<ActorId>();
  /** Whether the thread has died. The log may not have detected this yet. */
  dead = false;
  /** Virtual time up to which the thread as a whole is stalled. */
  stalledUntil = 0;

  /** Whether the owner runs the actors (simulated-hand-over.ts). `dead` then means that they have thrown. */
  isStandIn = false;
  /** The number of a stand-in's steps that are on the stack, and that are stalled (hosted-actor.ts). */
  readonly steps = { running: 0, stalled: 0 };
  readonly #threads: ThreadTable;

  /**
   * @param isAlive Asks the simulator whether an actor is alive.
   * @param successor The incarnation of a thread that has taken over from a stand-in, and claims no index.
   */
  constructor(
    threads: ThreadTable,
    index: ThreadIndex,
    isAlive: (id: ActorId) => boolean,
    successor?: number,
  ) {
    this.#threads = threads;
    this.index = successor === undefined ? threads.claim(index, index + 1) : index;
    assert(this.index !== NO_THREAD, 'a thread has an index of its own');
    this.incarnation = successor ?? threads.incarnation(index);
    threads.setActive(index, true);
    this.flight = new MortalFlight(threads, index, () => this.dead || this.#isDying(isAlive));
  }

  get isInStep(): boolean {
    return this.steps.running + this.steps.stalled > 0;
  }

  /** Runs a step in a flight. A stand-in runs it only if it can enter, as in StandIn.poll(). */
  step(body: () => void): void {
    if (this.isStandIn && !this.isInStep && !this.#threads.tryEnterStandIn(this.index)) return;
    this.steps.running++;
    this.flight.enter();
    try {
      body();
    } finally {
      this.flight.leave();
      this.steps.running--;
      this.leaveIfIdle();
    }
  }

  /** Lets a thread take over from a stand-in that has no step in progress. */
  leaveIfIdle(): void {
    if (!this.isStandIn || this.isInStep || this.#threads.isStandInClosed(this.index)) return;
    this.flight.reset();
    this.#threads.leaveStandIn(this.index);
  }

  #isDying(isAlive: (id: ActorId) => boolean): boolean {
    for (const id of this.hosted) if (!isAlive(id)) return true;
    return false;
  }
}

export const HOUSEKEEPER = clientActor(0x100);
export const JOURNAL = clientActor(0x101);
/** The id of a receiver that never exists. */
export const ABSENT: ActorId = 0xffff;

/**
 * Actor ids in the simulator. In production, a message goes to the thread that hosts its receiver at send
 * time, and several threads may briefly serve the same actor. The simulator therefore has a separate id for
 * each pair of actor and host thread.
 *
 * Returns the simulator's id for `actor` on `thread`. A client has only one id.
 */
export function simulationId(actor: ActorId, thread: ThreadIndex): ActorId {
  if (clientThreadOf(actor) !== NO_THREAD) return actor;
  return actor + thread * (isUnitActor(actor) ? UNIT_MEMORIES_MAX : SEQUENCERS_MAX);
}

/**
 * Simulates a thread that is descheduled or collecting garbage. A stalled actor runs no steps. Its events
 * are queued, and run in order when the stall ends.
 */
import { SimulationEvent } from './event.ts';
import type { EventQueue } from './event-queue.ts';
import { drawStall, type Faults } from './faults.ts';
import type { Counts } from './options.ts';
import type { Random } from './random.ts';
import type { SimulatedActor } from './simulated-actor.ts';
import { type Trace, TraceEvent } from './trace.ts';

/** The tie-breaker of queued events. They run before other events of the same time, in their own order. */
const FIRST_TIE = 0;

export class Stalls {
  readonly #queue: EventQueue<SimulationEvent>;
  readonly #trace: Trace;
  readonly #counts: Counts;
  readonly #random: Random;
  /** The events that became due during each actor's stall, in order. */
  readonly #backlogs = new Map<SimulatedActor, SimulationEvent[]>();

  constructor(queue: EventQueue<SimulationEvent>, trace: Trace, counts: Counts, random: Random) {
    this.#queue = queue;
    this.#trace = trace;
    this.#counts = counts;
    this.#random = random;
  }

  /**
   * Queues the event and returns true if its actor is stalled. An actor that is not stalled may start a stall
   * here, with the probability `faults.stallRate`.
   */
  queueIfStalled(
    instance: SimulatedActor,
    event: SimulationEvent,
    now: number,
    faults: Faults,
  ): boolean {
    if (instance.stalledUntil <= now) {
      if (!this.#random.chance(faults.stallRate)) return false;
      this.begin(instance, drawStall(faults, this.#random), now);
    }
    const backlog = this.#backlogs.get(instance);
    if (backlog === undefined) this.#backlogs.set(instance, [event]);
    else backlog.push(event);
    return true;
  }

  /** Stalls the actor until `durationMs` from now. It does not shorten a stall in progress. */
  begin(instance: SimulatedActor, durationMs: number, now: number): void {
    instance.stalledUntil = Math.max(instance.stalledUntil, now + durationMs);
    this.#counts.stalls += 1;
    this.#trace.actor(now, TraceEvent.STALLED, instance.self, durationMs);
    if (instance.stalledUntil === Number.POSITIVE_INFINITY) return;
    this.#queue.push(instance.stalledUntil, FIRST_TIE, SimulationEvent.wake(instance));
  }

  /** Ends a stall, on time or early, and makes the queued events due now. */
  end(instance: SimulatedActor, now: number): void {
    instance.stalledUntil = now;
    const backlog = this.#backlogs.get(instance);
    if (backlog === undefined) return;
    this.#trace.actor(now, TraceEvent.WOKEN, instance.self, backlog.length);
    for (const event of backlog) this.#queue.push(now, FIRST_TIE, event);
    this.#backlogs.delete(instance);
  }
}

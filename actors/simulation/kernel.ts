/**
 * The simulator's engine. It pops the next event from the queue and runs the actor's step for it. It also
 * injects stalls before a step and kills within a step.
 */
import { assert } from '../../shared-memory/assert.ts';
import type { Actor } from '../actor.ts';
import { EventQueue } from '../event-queue.ts';
import { type ActorId, Message } from '../message.ts';
import { decodeMessage } from '../message-codec.ts';
import { EventKind, SimulationEvent } from './event.ts';
import { drawFaults, drawKillEffect, drawStall, type Faults, NO_FAULTS } from './faults.ts';
import { Network } from './network.ts';
import {
  Counts,
  SimulationError,
  type SimulationOptions,
  STEPS_MAX,
  TRACE_LINES,
} from './options.ts';
import { Random } from './random.ts';
import { type ActorEnvironment, KillSignal, SimulatedActor } from './simulated-actor.ts';
import { Trace, TraceEvent } from './trace.ts';

/** The tie-breaker of deferred events. They run after other events of the same time, in their own order. */
const DEFERRED_TIE = 0xffff_ffff;

export class Kernel implements ActorEnvironment {
  readonly seed: number;
  readonly counts = new Counts();
  readonly trace: Trace;
  readonly queue = new EventQueue<SimulationEvent>();
  readonly actors = new Map<ActorId, SimulatedActor>();
  faults: Faults;
  /** The actor whose step is running. */
  running: SimulatedActor | undefined;
  /** Called for each death, at the time when it is detected. */
  onKilled: (id: ActorId) => void = () => {};
  /** The root from which the independent random streams are forked. */
  readonly #streams: Random;
  readonly #scheduler: Random;
  readonly #stalls: Stalls;
  readonly #kills: Random;
  readonly #priorities: Priorities;
  readonly #network: Network;
  readonly #stepsMax: number;
  /** The Message that is reused for every delivery, as on a real thread. */
  readonly #received = new Message();
  #now = 0;
  #drawnKillsLeft: number;
  #actorsAdded = 0;

  constructor({ seed, faults, traceLines, stepsMax }: SimulationOptions) {
    this.seed = seed;
    this.#streams = new Random(seed);
    this.#scheduler = this.#streams.fork('scheduler');
    this.#kills = this.#streams.fork('kills');
    this.#network = new Network(this.#streams.fork('network'));
    this.trace = new Trace(traceLines ?? TRACE_LINES);
    const stalls = this.#streams.fork('stalls');
    this.#stalls = new Stalls(this.queue, this.trace, this.counts, stalls);
    this.#stepsMax = stepsMax ?? STEPS_MAX;
    this.faults = drawFaults(this.#streams.fork('faults'), faults);
    this.#drawnKillsLeft = this.faults.killsMax;
    const priorities = this.#streams.fork('priorities');
    this.#priorities = new Priorities(this.counts, priorities, this.faults);
  }

  now(): number {
    return this.#now;
  }

  /** Sets the clock to `timeMs` if it is behind. */
  advance(timeMs: number): void {
    if (timeMs > this.#now) this.#now = timeMs;
  }

  add(id: ActorId, actor: Actor): void {
    assert(!this.actors.has(id), 'the actor id is already in use');
    this.#actorsAdded += 1;
    const instance = new SimulatedActor(
      id,
      actor,
      this,
      this.#streams.fork(`actor ${this.#actorsAdded}`),
    );
    this.actors.set(id, instance);
    instance.lagMs = this.#priorities.initialLag();
    this.trace.nameActor(id, actor.role);
    if (this.faults.killRate > 0 && this.faults.killable.includes(id)) {
      instance.mayDieBeforeEffect(drawKillEffect(this.faults, this.#kills));
    }
    this.push(0, SimulationEvent.start(instance));
  }

  /** Queues an event for `delayMs` from now. Simultaneous events run in random order. */
  push(delayMs: number, event: SimulationEvent): void {
    assert(delayMs >= 0, 'a delay must not be negative');
    this.queue.push(this.#now + delayMs, this.#tie(), event);
  }

  send(instance: SimulatedActor, message: Message): void {
    message.from = instance.self;
    this.counts.sent += 1;
    const network = this.#network;
    const buffer = network.send(message, this.#now, this.#tie(), this.faults);
    if (buffer === undefined) {
      this.counts.lost += 1;
      this.trace.message(this.#now, TraceEvent.LOST, message);
      return;
    }
    if (network.overtakes) this.counts.overtaken += 1;
    this.trace.message(this.#now, TraceEvent.SENT, message);
    this.queue.push(network.arrival, network.tie, SimulationEvent.message(buffer));
    const again = network.duplicate(message, this.#now, this.faults);
    if (again === undefined) return;
    this.counts.duplicated += 1;
    this.trace.message(this.#now, TraceEvent.REPEATED, message);
    this.queue.push(network.arrival, network.tie, SimulationEvent.message(again));
  }

  after(instance: SimulatedActor, delayMs: number, timer: number): void {
    this.push(delayMs, SimulationEvent.timer(instance, timer));
  }

  takeDrawnKill(): boolean {
    if (this.#drawnKillsLeft === 0) return false;
    this.#drawnKillsLeft -= 1;
    return true;
  }

  /** Runs the next event. Returns false if there is none. */
  step(): boolean {
    assert(this.running === undefined, 'the simulation must not be run from within a step');
    const time = this.queue.nextTime;
    const event = this.queue.pop();
    if (event === undefined) return false;
    this.advance(time);
    if (++this.counts.steps > this.#stepsMax) {
      throw this.failure(new Error(`not idle after ${this.#stepsMax} steps`), 'world');
    }
    if (event.kind === EventKind.MESSAGE) this.#arrive(event, event.buffer!);
    else if (event.kind === EventKind.CALLBACK) this.call(event.action!);
    else this.#dispatch(event, event.life!);
    return true;
  }

  /**
   * Simulates a blocking call in the running step: time advances, and other actors continue. It returns
   * early if the actor is killed meanwhile; the actor then dies at its next effect.
   */
  block(durationMs: number, step: () => void): void {
    const instance = this.running;
    assert(instance !== undefined, 'block() must be called within a step');
    const end = this.#now + durationMs;
    this.#stalls.begin(instance, durationMs, this.#now);
    this.running = undefined;
    try {
      while (!instance.dying && this.queue.nextTime < end) step();
    } finally {
      this.running = instance;
    }
    if (!instance.dying) this.advance(end);
  }

  /** Runs one step of a live actor. An exception from the actor fails the run. */
  perform(instance: SimulatedActor, event: SimulationEvent): void {
    let caughtSignal = false;
    this.running = instance;
    instance.running = true;
    try {
      this.#enter(instance, event);
    } catch (error) {
      // Ignore other errors from a dying actor: a real thread would never have run that code.
      if (!instance.dying) throw this.failure(error, `${instance.actor.role}#${instance.self}`);
      caughtSignal = error instanceof KillSignal && error.life === instance;
    } finally {
      instance.running = false;
      this.running = undefined;
    }
    if (instance.dying) this.#removeAfterStep(instance, caughtSignal);
  }

  /** Runs test code. An exception fails the run. */
  call(action: () => void): void {
    try {
      action();
    } catch (error) {
      throw error instanceof SimulationError ? error : this.failure(error, 'test');
    }
  }

  /** Runs the actor's START step if it has not run yet. The actor may be dead afterwards. */
  start(instance: SimulatedActor): void {
    if (instance.started || instance.isDead) return;
    instance.started = true;
    this.trace.actor(this.#now, TraceEvent.STARTED, instance.self);
    this.perform(instance, SimulationEvent.start(instance));
  }

  /** Kills an actor now or, if its own step is running, before its next effect. */
  end(instance: SimulatedActor): void {
    if (instance.dying) return;
    instance.dying = true;
    if (!instance.running) this.#remove(instance);
  }

  stall(instance: SimulatedActor, durationMs: number): void {
    this.#stalls.begin(instance, durationMs, this.#now);
  }

  resume(instance: SimulatedActor): void {
    this.#stalls.end(instance, this.#now);
  }

  /**
   * Turns off all faults. Delays become constant and priorities equal, nothing more is lost, duplicated,
   * stalled or killed, and stalled actors resume now.
   */
  stopFaults(): void {
    const { delayMinMs, detectionMs } = this.faults;
    this.faults = { ...NO_FAULTS, delayMinMs, delayMeanMs: delayMinMs, detectionMs };
    this.#drawnKillsLeft = 0;
    this.#priorities.stop();
    for (const instance of this.actors.values()) {
      instance.lagMs = 0;
      this.#stalls.end(instance, this.#now);
    }
  }

  failure(error: unknown, who: string): SimulationError {
    return new SimulationError(error, who, this.seed, this.#now, this.counts.steps);
  }

  /** Draws a random tie-breaker. It is never 0, which is reserved for stalls (stalls.ts). */
  #tie(): number {
    return this.#scheduler.word() >>> 0 || 1;
  }

  #arrive(event: SimulationEvent, buffer: Int32Array): void {
    const message = this.#received;
    decodeMessage(message, buffer, 0);
    const instance = this.actors.get(message.to);
    if (instance !== undefined && this.#postpone(instance, event)) return;
    this.#network.release(buffer);
    if (instance !== undefined) this.start(instance);
    if (instance === undefined || instance.isDead) {
      this.counts.vanished += 1;
      this.trace.message(this.#now, TraceEvent.VANISHED, message);
      return;
    }
    this.counts.delivered += 1;
    this.trace.message(this.#now, TraceEvent.DELIVERED, message);
    this.perform(instance, event);
  }

  #dispatch(event: SimulationEvent, instance: SimulatedActor): void {
    if (instance.isDead) return;
    const now = this.#now;
    if (event.kind === EventKind.START) this.start(instance);
    else if (event.kind !== EventKind.WAKE) this.#runTimerOrAction(event, instance);
    else if (instance.stalledUntil <= now) this.#stalls.end(instance, now);
  }

  /** Handles a TIMER or ACT event. */
  #runTimerOrAction(event: SimulationEvent, instance: SimulatedActor): void {
    if (this.#postpone(instance, event)) return;
    this.start(instance);
    if (instance.isDead) return;
    const isTimer = event.kind === EventKind.TIMER;
    if (isTimer) this.counts.timers += 1;
    const traced = isTimer ? TraceEvent.TIMER : TraceEvent.ACTED;
    this.trace.actor(this.#now, traced, instance.self, event.timer);
    this.perform(instance, event);
  }

  /** Returns true if the event was postponed, because its actor has a low priority or is stalled. */
  #postpone(instance: SimulatedActor, event: SimulationEvent): boolean {
    const now = this.#now;
    const isDue = event.deferred || !this.#priorities.defers(instance, now);
    event.deferred = true;
    if (isDue) return this.#stalls.queueIfStalled(instance, event, now, this.faults);
    this.queue.push(instance.deferredTo, DEFERRED_TIE, event);
    return true;
  }

  #enter(instance: SimulatedActor, event: SimulationEvent): void {
    if (event.kind === EventKind.MESSAGE) instance.actor.receive(this.#received, instance);
    else if (event.kind === EventKind.TIMER) instance.actor.onTimer?.(event.timer, instance);
    else if (event.kind === EventKind.START) instance.actor.start?.(instance);
    else event.action?.();
  }

  /**
   * Removes an actor that died during its step. `caughtSignal` is true if its KillSignal reached the kernel.
   */
  #removeAfterStep(instance: SimulatedActor, caughtSignal: boolean): void {
    if (instance.signalled) this.counts.killsInStep += 1;
    if (instance.signalled && !caughtSignal) {
      this.counts.swallowed += 1;
      this.trace.actor(this.#now, TraceEvent.SWALLOWED, instance.self);
    }
    this.#remove(instance);
  }

  /** Removes a dead actor. Its pending messages go to any successor with its id; other events are dropped. */
  #remove(instance: SimulatedActor): void {
    const id = instance.self;
    instance.isDead = true;
    this.actors.delete(id);
    this.#stalls.end(instance, this.#now);
    this.trace.actor(this.#now, instance.leaving ? TraceEvent.REMOVED : TraceEvent.KILLED, id);
    if (instance.leaving) return;
    this.counts.kills += 1;
    const notify = () => {
      this.trace.actor(this.#now, TraceEvent.TOLD, id);
      this.onKilled(id);
    };
    this.push(this.faults.detectionMs, SimulationEvent.callback(notify));
  }
}

/** Priority changes happen within this many steps, which is roughly the length of a run. */
const STEPS_OF_RUN = 600;
const LAG_MIN_MS = 0.01;
/** Bounds for how long an actor pauses when it drops to the lowest priority. */
const DEMOTION_MIN_MS = 1;
const DEMOTION_MAX_MS = 300;

/**
 * Priority-based scheduling, after PCT (probabilistic concurrency testing, Burckhardt et al.). Events of a
 * low-priority actor are delayed, so that actors of higher priority run first. At a few steps chosen in
 * advance, the actor that is about to run drops to the lowest priority, which lets the others run for a long
 * time between two of its steps.
 *
 * A priority is modelled as a bounded lag in virtual time, so no actor starves.
 */
class Priorities {
  readonly #counts: Counts;
  readonly #random: Random;
  #lagMs: number;
  /** The step numbers at which a priority changes, in descending order. */
  readonly #changes: number[];

  constructor(counts: Counts, random: Random, { lagMs, priorityChanges }: Faults) {
    this.#counts = counts;
    this.#random = random;
    this.#lagMs = lagMs;
    const changes = lagMs > 0 ? priorityChanges : 0;
    this.#changes = Array.from({ length: changes }, () => 1 + random.below(STEPS_OF_RUN));
    this.#changes.sort((a, b) => b - a);
  }

  /** Draws the lag of a new actor. Half of the actors have none. */
  initialLag(): number {
    const lagMs = this.#lagMs;
    if (lagMs === 0 || this.#random.chance(0.5)) return 0;
    return this.#random.logarithmic(LAG_MIN_MS, Math.max(LAG_MIN_MS, lagMs));
  }

  /** Returns whether the actor's current event is deferred. If so, it runs at `instance.deferredTo`. */
  defers(instance: SimulatedActor, now: number): boolean {
    if (this.#counts.steps >= (this.#changes.at(-1) ?? Number.POSITIVE_INFINITY)) {
      this.#changes.pop();
      this.#counts.priorityChanges += 1;
      instance.lagMs = this.#lagMs;
      const fallMs = this.#random.logarithmic(DEMOTION_MIN_MS, DEMOTION_MAX_MS);
      instance.deferredTo = Math.max(instance.deferredTo, now + fallMs);
    }
    if (instance.lagMs === 0 && instance.deferredTo < now) return false;
    this.#counts.deferred += 1;
    instance.deferredTo = Math.max(instance.deferredTo, now + instance.lagMs);
    return true;
  }

  /** Cancels the remaining priority changes, and gives new actors no lag. */
  stop(): void {
    this.#lagMs = 0;
    this.#changes.length = 0;
  }
}

/** The tie-breaker of queued events. They run before other events of the same time, in their own order. */
const FIRST_TIE = 0;

/**
 * Simulates a thread that is descheduled or collecting garbage. A stalled actor runs no steps. Its events
 * are queued, and run in order when the stall ends.
 */
class Stalls {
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

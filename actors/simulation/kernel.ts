/**
 * The simulator's engine. It pops the next event from the queue and runs the actor's step for it. It also
 * injects stalls before a step and kills within a step.
 *
 * Actors have priorities, after PCT (probabilistic concurrency testing, Burckhardt et al.). Events of a
 * low-priority actor are delayed, so that actors of higher priority run first. At a few steps chosen in
 * advance, the actor that is about to run drops to the lowest priority, which lets the others run for a long
 * time between two of its steps. A priority is modelled as a bounded lag in virtual time, so no actor
 * starves.
 */
import { assert } from '../../shared-memory/assert.ts';
import type { Actor } from '../actor.ts';
import { EventQueue } from '../event-queue.ts';
import { type ActorId, Message } from '../message.ts';
import { decodeMessage } from '../message-codec.ts';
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
/** The tie-breaker of a stalled actor's events. They run before other events of the same time, in order. */
const FIRST_TIE = 0;
/** Priority changes happen within this many steps, which is roughly the length of a run. */
const STEPS_OF_RUN = 600;
const LAG_MIN_MS = 0.01;
/** Bounds for how long an actor pauses when it drops to the lowest priority. */
const DEMOTION_MIN_MS = 1;
const DEMOTION_MAX_MS = 300;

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
  readonly #stalls: Random;
  /** The events that became due during each actor's stall, in order. */
  readonly #backlogs = new Map<SimulatedActor, SimulationEvent[]>();
  readonly #kills: Random;
  readonly #priorities: Random;
  /** The step numbers at which a priority changes, in descending order. */
  readonly #priorityChanges: number[];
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
    this.#stalls = this.#streams.fork('stalls');
    this.#stepsMax = stepsMax ?? STEPS_MAX;
    this.faults = drawFaults(this.#streams.fork('faults'), faults);
    this.#drawnKillsLeft = this.faults.killsMax;
    this.#priorities = this.#streams.fork('priorities');
    const length = this.faults.lagMs > 0 ? this.faults.priorityChanges : 0;
    this.#priorityChanges = Array.from({ length }, () => 1 + this.#priorities.below(STEPS_OF_RUN));
    this.#priorityChanges.sort((a, b) => b - a);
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
    const { lagMs } = this.faults;
    // Half of the actors have no lag.
    if (lagMs > 0 && !this.#priorities.chance(0.5))
      instance.lagMs = this.#priorities.logarithmic(LAG_MIN_MS, Math.max(LAG_MIN_MS, lagMs));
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
    else this.#dispatch(event, event.instance!);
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
    this.stall(instance, durationMs);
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
      caughtSignal = error instanceof KillSignal && error.instance === instance;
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

  /**
   * Stalls the actor until `durationMs` from now, like a thread that is descheduled or collecting garbage. A
   * stalled actor runs no steps. This does not shorten a stall in progress.
   */
  stall(instance: SimulatedActor, durationMs: number): void {
    instance.stalledUntil = Math.max(instance.stalledUntil, this.#now + durationMs);
    this.counts.stalls += 1;
    this.trace.actor(this.#now, TraceEvent.STALLED, instance.self, durationMs);
    if (instance.stalledUntil === Number.POSITIVE_INFINITY) return;
    this.queue.push(instance.stalledUntil, FIRST_TIE, SimulationEvent.wake(instance));
  }

  /** Ends a stall, on time or early, and makes the actor's backlog due now. */
  resume(instance: SimulatedActor): void {
    instance.stalledUntil = this.#now;
    const backlog = this.#backlogs.get(instance);
    if (backlog === undefined) return;
    this.trace.actor(this.#now, TraceEvent.WOKEN, instance.self, backlog.length);
    for (const event of backlog) this.queue.push(this.#now, FIRST_TIE, event);
    this.#backlogs.delete(instance);
  }

  /**
   * Turns off all faults. Delays become constant and priorities equal, nothing more is lost, duplicated,
   * stalled or killed, and stalled actors resume now.
   */
  stopFaults(): void {
    const { delayMinMs, detectionMs } = this.faults;
    this.faults = { ...NO_FAULTS, delayMinMs, delayMeanMs: delayMinMs, detectionMs };
    this.#drawnKillsLeft = 0;
    this.#priorityChanges.length = 0;
    for (const instance of this.actors.values()) {
      instance.lagMs = 0;
      this.resume(instance);
    }
  }

  failure(error: unknown, who: string): SimulationError {
    return new SimulationError(error, who, this.seed, this.#now, this.counts.steps);
  }

  /** Draws a random tie-breaker. It is never 0, which is FIRST_TIE. */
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
    this.trace.message(this.#now, TraceEvent.DELIVERED, message);
    this.perform(instance, event);
  }

  #dispatch(event: SimulationEvent, instance: SimulatedActor): void {
    if (instance.isDead) return;
    if (event.kind === EventKind.START) this.start(instance);
    else if (event.kind !== EventKind.WAKE) this.#runTimerOrAction(event, instance);
    else if (instance.stalledUntil <= this.#now) this.resume(instance);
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
    const isDue = event.deferred || !this.#defers(instance);
    event.deferred = true;
    if (isDue) return this.#queueIfStalled(instance, event);
    this.queue.push(instance.deferredTo, DEFERRED_TIE, event);
    return true;
  }

  /** Returns whether the actor's current event is deferred. If so, it runs at `instance.deferredTo`. */
  #defers(instance: SimulatedActor): boolean {
    const now = this.#now;
    if (this.counts.steps >= (this.#priorityChanges.at(-1) ?? Number.POSITIVE_INFINITY)) {
      this.#priorityChanges.pop();
      this.counts.priorityChanges += 1;
      instance.lagMs = this.faults.lagMs;
      const fallMs = this.#priorities.logarithmic(DEMOTION_MIN_MS, DEMOTION_MAX_MS);
      instance.deferredTo = Math.max(instance.deferredTo, now + fallMs);
    }
    if (instance.lagMs === 0 && instance.deferredTo < now) return false;
    this.counts.deferred += 1;
    instance.deferredTo = Math.max(instance.deferredTo, now + instance.lagMs);
    return true;
  }

  /** Adds the event to the backlog and returns true if its actor is stalled, or starts a stall by chance. */
  #queueIfStalled(instance: SimulatedActor, event: SimulationEvent): boolean {
    if (instance.stalledUntil <= this.#now) {
      if (!this.#stalls.chance(this.faults.stallRate)) return false;
      this.stall(instance, drawStall(this.faults, this.#stalls));
    }
    this.#backlogs.getOrInsert(instance, []).push(event);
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
    this.resume(instance);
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

const EventKind = {
  /** Starts the actor `instance`. */
  START: 0,
  /** Delivers the message in `buffer`. The receiver is looked up on arrival. */
  MESSAGE: 1,
  /** Fires the timer `timer` of `instance`. */
  TIMER: 2,
  /** Runs the test's `action` as a step of `instance`. */
  ACT: 3,
  /** Ends the stall of `instance`, unless the stall was extended. */
  WAKE: 4,
  /** Runs the test's `action` outside of any actor. */
  CALLBACK: 5,
} as const;
type EventKind = (typeof EventKind)[keyof typeof EventKind];

/** The events of a simulation. All kinds share one object shape, so that the main loop stays fast. */
export class SimulationEvent {
  readonly kind: EventKind;
  /** The instance of the actor to which the event belongs. Undefined for MESSAGE and CALLBACK. */
  readonly instance: SimulatedActor | undefined;
  readonly timer: number;
  readonly buffer: Int32Array | undefined;
  readonly action: (() => void) | undefined;
  /** True once the event has been considered for a delay by priority, which happens at most once. */
  deferred = false;

  constructor(
    kind: EventKind,
    instance: SimulatedActor | undefined,
    timer: number,
    buffer: Int32Array | undefined,
    action: (() => void) | undefined,
  ) {
    this.kind = kind;
    this.instance = instance;
    this.timer = timer;
    this.buffer = buffer;
    this.action = action;
  }

  static start(instance: SimulatedActor): SimulationEvent {
    return new SimulationEvent(EventKind.START, instance, 0, undefined, undefined);
  }

  static message(buffer: Int32Array): SimulationEvent {
    return new SimulationEvent(EventKind.MESSAGE, undefined, 0, buffer, undefined);
  }

  static timer(instance: SimulatedActor, timer: number): SimulationEvent {
    return new SimulationEvent(EventKind.TIMER, instance, timer, undefined, undefined);
  }

  static act(instance: SimulatedActor, action: () => void): SimulationEvent {
    return new SimulationEvent(EventKind.ACT, instance, 0, undefined, action);
  }

  static wake(instance: SimulatedActor): SimulationEvent {
    return new SimulationEvent(EventKind.WAKE, instance, 0, undefined, undefined);
  }

  static callback(action: () => void): SimulationEvent {
    return new SimulationEvent(EventKind.CALLBACK, undefined, 0, undefined, action);
  }
}

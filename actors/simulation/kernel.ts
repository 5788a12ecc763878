/**
 * The simulator's engine. It pops the next event from the queue and runs the actor's step for it. It also
 * injects stalls before a step and kills within a step.
 */
import { assert } from '../../shared-memory/assert.ts';
import type { Actor } from '../actor.ts';
import { type ActorId, Message } from '../message.ts';
import { decodeMessage } from '../message-codec.ts';
import { EventKind, SimulationEvent } from './event.ts';
import { EventQueue } from './event-queue.ts';
import { drawFaults, drawKillEffect, type Faults, NO_FAULTS } from './faults.ts';
import { Network } from './network.ts';
import {
  Counts,
  SimulationError,
  type SimulationOptions,
  STEPS_MAX,
  TRACE_LINES,
} from './options.ts';
import { Priorities } from './priorities.ts';
import { Random } from './random.ts';
import { type ActorEnvironment, KillSignal, SimulatedActor } from './simulated-actor.ts';
import { Stalls } from './stalls.ts';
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

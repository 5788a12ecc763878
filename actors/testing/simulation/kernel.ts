/**
 * The simulator's engine. It pops the next event from the queue and runs the actor's step for it. It also
 * injects stalls before a step and kills within a step.
 */
import { assert } from '../../../shared-memory/assert.ts';
import type { Actor } from '../../actor.ts';
import { type ActorId, Message } from '../../message.ts';
import { decodeMessage } from '../../message-codec.ts';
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
    const life = new SimulatedActor(
      id,
      actor,
      this,
      this.#streams.fork(`actor ${this.#actorsAdded}`),
    );
    this.actors.set(id, life);
    life.lagMs = this.#priorities.initialLag();
    this.trace.nameActor(id, actor.role);
    if (this.faults.killRate > 0 && this.faults.killable.includes(id)) {
      life.mayDieBeforeEffect(drawKillEffect(this.faults, this.#kills));
    }
    this.push(0, SimulationEvent.start(life));
  }

  /** Queues an event for `delayMs` from now. Simultaneous events run in random order. */
  push(delayMs: number, event: SimulationEvent): void {
    assert(delayMs >= 0, 'a delay must not be negative');
    this.queue.push(this.#now + delayMs, this.#tie(), event);
  }

  send(life: SimulatedActor, message: Message): void {
    message.from = life.self;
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

  after(life: SimulatedActor, delayMs: number, timer: number): void {
    this.push(delayMs, SimulationEvent.timer(life, timer));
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
    const life = this.running;
    assert(life !== undefined, 'block() must be called within a step');
    const end = this.#now + durationMs;
    this.#stalls.begin(life, durationMs, this.#now);
    this.running = undefined;
    try {
      while (!life.dying && this.queue.nextTime < end) step();
    } finally {
      this.running = life;
    }
    if (!life.dying) this.advance(end);
  }

  /** Runs one step of a live actor. An exception from the actor fails the run. */
  perform(life: SimulatedActor, event: SimulationEvent): void {
    let passed = false;
    this.running = life;
    life.running = true;
    try {
      this.#enter(life, event);
    } catch (error) {
      // Ignore other errors from a dying actor: a real thread would never have run that code.
      if (!life.dying) throw this.failure(error, `${life.actor.role}#${life.self}`);
      passed = error instanceof KillSignal && error.life === life;
    } finally {
      life.running = false;
      this.running = undefined;
    }
    if (life.dying) this.#endWithin(life, passed);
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
  start(life: SimulatedActor): void {
    if (life.started || life.isDead) return;
    life.started = true;
    this.trace.actor(this.#now, TraceEvent.STARTED, life.self);
    this.perform(life, SimulationEvent.start(life));
  }

  /** Kills an actor now or, if its own step is running, before its next effect. */
  end(life: SimulatedActor): void {
    if (life.dying) return;
    life.dying = true;
    if (!life.running) this.#remove(life);
  }

  stall(life: SimulatedActor, durationMs: number): void {
    this.#stalls.begin(life, durationMs, this.#now);
  }

  resume(life: SimulatedActor): void {
    this.#stalls.end(life, this.#now);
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
    for (const life of this.actors.values()) {
      life.lagMs = 0;
      this.#stalls.end(life, this.#now);
    }
  }

  failure(error: unknown, who: string): SimulationError {
    return new SimulationError(error, who, this.seed, this.#now, this.counts.steps);
  }

  #tie(): number {
    return this.#scheduler.word() >>> 0 || 1;
  }

  #arrive(event: SimulationEvent, buffer: Int32Array): void {
    const message = this.#received;
    decodeMessage(message, buffer, 0);
    const life = this.actors.get(message.to);
    if (life !== undefined && this.#postpone(life, event)) return;
    this.#network.release(buffer);
    if (life !== undefined) this.start(life);
    if (life === undefined || life.isDead) {
      this.counts.vanished += 1;
      this.trace.message(this.#now, TraceEvent.VANISHED, message);
      return;
    }
    this.counts.delivered += 1;
    this.trace.message(this.#now, TraceEvent.DELIVERED, message);
    this.perform(life, event);
  }

  #dispatch(event: SimulationEvent, life: SimulatedActor): void {
    if (life.isDead) return;
    const now = this.#now;
    if (event.kind === EventKind.START) this.start(life);
    else if (event.kind !== EventKind.WAKE) this.#due(event, life);
    else if (life.stalledUntil <= now) this.#stalls.end(life, now);
  }

  /** Handles a TIMER or ACT event. */
  #due(event: SimulationEvent, life: SimulatedActor): void {
    if (this.#postpone(life, event)) return;
    this.start(life);
    if (life.isDead) return;
    const isTimer = event.kind === EventKind.TIMER;
    if (isTimer) this.counts.timers += 1;
    const happening = isTimer ? TraceEvent.TIMER : TraceEvent.ACTED;
    this.trace.actor(this.#now, happening, life.self, event.timer);
    this.perform(life, event);
  }

  /** Returns true if the event was postponed, because its actor has a low priority or is stalled. */
  #postpone(life: SimulatedActor, event: SimulationEvent): boolean {
    const now = this.#now;
    const isFirst = event.deferred || !this.#priorities.defers(life, now);
    event.deferred = true;
    if (isFirst) return this.#stalls.queueIfStalled(life, event, now, this.faults);
    this.queue.push(life.deferredTo, DEFERRED_TIE, event);
    return true;
  }

  #enter(life: SimulatedActor, event: SimulationEvent): void {
    if (event.kind === EventKind.MESSAGE) life.actor.receive(this.#received, life);
    else if (event.kind === EventKind.TIMER) life.actor.onTimer?.(event.timer, life);
    else if (event.kind === EventKind.START) life.actor.start?.(life);
    else event.action?.();
  }

  #endWithin(life: SimulatedActor, passed: boolean): void {
    if (life.signalled) this.counts.killsInStep += 1;
    if (life.signalled && !passed) {
      this.counts.swallowed += 1;
      this.trace.actor(this.#now, TraceEvent.SWALLOWED, life.self);
    }
    this.#remove(life);
  }

  /** Removes a dead actor. Its pending messages go to any successor with its id; other events are dropped. */
  #remove(life: SimulatedActor): void {
    const id = life.self;
    life.isDead = true;
    this.actors.delete(id);
    this.#stalls.end(life, this.#now);
    this.trace.actor(this.#now, life.leaving ? TraceEvent.REMOVED : TraceEvent.KILLED, id);
    if (life.leaving) return;
    this.counts.kills += 1;
    const notify = () => {
      this.trace.actor(this.#now, TraceEvent.TOLD, id);
      this.onKilled(id);
    };
    this.push(this.faults.detectionMs, SimulationEvent.callback(notify));
  }
}

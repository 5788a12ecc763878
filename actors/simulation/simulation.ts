/**
 * A deterministic simulation of actors on one thread, with a virtual clock and seeded randomness. It runs
 * the same Actor objects as production does.
 *
 *   const world = new Simulation({ seed: 7, faults: { lossRate: 0, killable: [2] } });
 *   world.add(1, sequencer);
 *   world.add(2, client);
 *   world.act(2, (context) => client.append(entry, context));
 *   world.run({ until: () => client.done });
 *
 * An actor's steps are atomic, except that the actor can be killed between any two effects of a step
 * (simulated-actor.ts). Test doubles of shared memory call `world.effect(id)` so that their accesses count as
 * effects.
 */
import { assert } from '../../shared-memory/assert.ts';
import type { Actor, ActorContext } from '../actor.ts';
import type { ActorId } from '../message.ts';
import type { Faults } from './faults.ts';
import { Kernel, SimulationEvent } from './kernel.ts';
import type { Counts, RunEnd, RunOptions, SimulationOptions } from './options.ts';
import { Random } from './random.ts';

export class Simulation {
  /** Random numbers for the test itself. Using them does not change the faults. */
  readonly random: Random;
  /** How often mark() was called with each name. */
  readonly marks = new Map<string, number>();
  readonly #kernel: Kernel;
  readonly #killedListeners: ((id: ActorId) => void)[] = [];
  readonly #stepListeners: (() => void)[] = [];
  /** An error from a step that ran while another actor was blocked. step() rethrows it. */
  #failure: unknown;

  /** The seed determines every kind of fault that `options.faults` does not specify. */
  constructor(options: SimulationOptions) {
    this.random = new Random(options.seed).fork('workload');
    this.#kernel = new Kernel(options);
    this.#kernel.onKilled = (id) => {
      for (const listener of this.#killedListeners) listener(id);
    };
  }

  get seed(): number {
    return this.#kernel.seed;
  }

  get faults(): Faults {
    return this.#kernel.faults;
  }

  get counts(): Counts {
    return this.#kernel.counts;
  }

  /** A hash (16 hexadecimal digits) that is equal for runs with the same events at the same times. */
  get traceHash(): string {
    return this.#kernel.trace.hash;
  }

  /** Returns the virtual time in milliseconds. */
  now(): number {
    return this.#kernel.now();
  }

  /** Returns the retained lines of the trace, oldest first. */
  traceText(): string {
    return this.#kernel.trace.lines().join('\n');
  }

  /** Records that an interesting situation occurred; see expectMarks() in testing/run-seeds.ts. */
  mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }

  /**
   * Adds an actor. Its start() runs as a separate step, at the current time and before its other steps. The
   * id may be a dead actor's; messages that are still in transit then reach the new actor.
   */
  add(id: ActorId, actor: Actor): void {
    this.#kernel.add(id, actor);
  }

  /** Like kill(), but does not notify the onKilled listeners. */
  remove(id: ActorId): void {
    const instance = this.#kernel.actors.get(id);
    if (instance === undefined || instance.dying) return;
    instance.leaving = true;
    this.#kernel.end(instance);
  }

  /** False for an actor that was killed, removed or never added. */
  isAlive(id: ActorId): boolean {
    return this.#kernel.actors.get(id)?.dying === false;
  }

  /** Returns the context of a live actor. Its effects may be used only within a step; see act(). */
  context(id: ActorId): ActorContext {
    const instance = this.#kernel.actors.get(id);
    assert(instance !== undefined, 'the actor must be alive');
    return instance;
  }

  /**
   * Runs `action` immediately as a step of the actor, even if the actor is stalled. Returns undefined if
   * the actor is already dead or is killed during the step.
   *
   * Called within a step of the same actor, it becomes part of that step. Calling it within another actor's
   * step is an error; use actAfter() there.
   */
  act<Result>(id: ActorId, action: (context: ActorContext) => Result): Result | undefined {
    const kernel = this.#kernel;
    const instance = kernel.actors.get(id);
    if (instance !== undefined && kernel.running === instance) return action(instance);
    assert(
      kernel.running === undefined,
      'act() must not be called within the step of another actor',
    );
    if (instance !== undefined) kernel.start(instance);
    if (instance === undefined || instance.isDead) return undefined;
    let result: Result | undefined;
    const step = () => {
      result = action(instance);
    };
    kernel.perform(instance, SimulationEvent.act(instance, step));
    return result;
  }

  /** Like act(), but `delayMs` from now or when a stall ends. Does nothing if the actor is dead by then. */
  actAfter(id: ActorId, delayMs: number, action: (context: ActorContext) => void): void {
    const instance = this.#kernel.actors.get(id);
    if (instance === undefined) return;
    const step = () => action(instance);
    this.#kernel.push(delayMs, SimulationEvent.act(instance, step));
  }

  /** Calls `callback` after `delayMs`, outside of any actor. Tests use it to inject faults. */
  schedule(delayMs: number, callback: () => void): void {
    this.#kernel.push(delayMs, SimulationEvent.callback(callback));
  }

  /**
   * Kills an actor. Its timers are dropped, and so are its incoming messages unless a new actor has its id
   * when they arrive. Messages that it has sent still arrive. If its own step is running, it dies before its
   * next effect.
   */
  kill(id: ActorId): void {
    const instance = this.#kernel.actors.get(id);
    if (instance !== undefined) this.#kernel.end(instance);
  }

  /** Kills the actor before the n-th effect from now, n >= 1, in whichever step that is. */
  killAtEffect(id: ActorId, n: number): void {
    this.#kernel.actors.get(id)?.killBeforeEffect(n);
  }

  /**
   * A point at which the actor can be killed. A test double of shared memory calls it BEFORE each access
   * that other actors can observe. Outside of that actor's steps, it does nothing.
   */
  effect(id: ActorId): void {
    const instance = this.#kernel.running;
    if (instance !== undefined && instance.self === id) instance.effect();
  }

  /**
   * Simulates a blocking call: `durationMs` pass within this actor's step while the other actors continue.
   * If the actor is killed meanwhile, it stops at its next effect. Outside of its steps, it does nothing.
   */
  block(id: ActorId, durationMs: number): void {
    if (this.#kernel.running?.self !== id) return;
    this.#kernel.block(durationMs, () => {
      try {
        this.step();
      } catch (error) {
        // Do not throw into the blocked actor, which would treat the error as its own.
        this.#failure ??= error;
        this.kill(id);
      }
    });
  }

  /** Stalls the actor for `durationMs`. Its events are queued in order until then. */
  stall(id: ActorId, durationMs: number): void {
    const instance = this.#kernel.actors.get(id);
    if (instance !== undefined) this.#kernel.stall(instance, durationMs);
  }

  /** Ends a stall early, including an infinite one. */
  resume(id: ActorId): void {
    const instance = this.#kernel.actors.get(id);
    if (instance !== undefined) this.#kernel.resume(instance);
  }

  /** Runs `script` in the middle of the current step. The script must not run a step of the current actor. */
  meanwhile(script: () => void): void {
    const { running } = this.#kernel;
    this.#kernel.running = undefined;
    script();
    this.#kernel.running = running;
  }

  /** Turns off all faults, so that a test can check that all operations complete. */
  stopFaults(): void {
    this.#kernel.stopFaults();
  }

  /** Registers a listener that is called `faults.detectionMs` after each kill, like a supervisor. */
  onKilled(listener: (id: ActorId) => void): void {
    this.#killedListeners.push(listener);
  }

  /** Registers a listener that checks global invariants after every event. An exception fails the run. */
  onStep(listener: () => void): void {
    this.#stepListeners.push(listener);
  }

  /** Runs until one of the stop conditions is met or no events are left. */
  run({ untilMs, steps, until }: RunOptions = {}): RunEnd {
    const { queue } = this.#kernel;
    const end = untilMs ?? Number.POSITIVE_INFINITY;
    let left = steps ?? Number.POSITIVE_INFINITY;
    for (;;) {
      if (until?.()) return 'until';
      const idle = queue.size === 0;
      if (idle || queue.nextTime > end) {
        if (Number.isFinite(end)) this.#kernel.advance(end);
        return idle ? 'idle' : 'time';
      }
      if (left-- <= 0) return 'steps';
      this.step();
    }
  }

  /** Runs the next event. Returns false if there is none. */
  step(): boolean {
    const isOver = !this.#kernel.step();
    if (this.#failure !== undefined) throw this.#failure;
    if (isOver) return false;
    for (const listener of this.#stepListeners) this.#kernel.call(listener);
    return true;
  }
}

/**
 * One instance of a simulated actor. It is the actor's context, and it implements kills.
 *
 * A terminated worker can stop between any two instructions, but other threads can only observe that it
 * stopped between two effects (sends, timers and shared-memory accesses). So each effect first checks
 * whether the actor dies there.
 */
import { assert } from '../../shared-memory/assert.ts';
import type { Actor, ActorContext, Condition } from '../actor.ts';
import type { ActorId, Message } from '../message.ts';
import type { Random } from './random.ts';
import { wakeUpDelayMs } from './wake-ups.ts';

/** Thrown to unwind the stack of a killed actor. Only the kernel may catch it. */
export class KillSignal extends Error {
  override readonly name = 'KillSignal';
  readonly instance: SimulatedActor;

  constructor(instance: SimulatedActor) {
    super(`actor ${instance.self} is killed here; code that catches this must rethrow it`);
    this.instance = instance;
  }
}

/** The part of the kernel that a SimulatedActor uses. */
export interface ActorEnvironment {
  now(): number;
  send(instance: SimulatedActor, message: Message): void;
  after(instance: SimulatedActor, delayMs: number, timer: number): void;
  /** Consumes one of the remaining random kills. Returns false if none is left. */
  takeDrawnKill(): boolean;
}

/** Means that no kill is scheduled. Effects are numbered from 1. */
const NEVER = 0;

export class SimulatedActor implements ActorContext {
  readonly self: ActorId;
  readonly actor: Actor;
  /** The number of effects so far. */
  effects = 0;
  started = false;
  /** True while one of the actor's steps is running. */
  running = false;
  /** True once the actor may perform no more effects. Set during a step, or together with `isDead`. */
  dying = false;
  /** True if Simulation.remove() removed the actor, so no listener is notified. */
  leaving = false;
  /** True once the actor's last step has finished. */
  isDead = false;
  /** The virtual time in milliseconds until which the actor is stalled. */
  stalledUntil = 0;
  /** The milliseconds by which the actor's events are delayed because of its priority. */
  lagMs = 0;
  /** The time at which the actor's last deferred event is due. */
  deferredTo = -1;
  /** True if a KillSignal was thrown. */
  signalled = false;
  readonly #environment: ActorEnvironment;
  readonly #random: Random;
  #killEffect = NEVER;
  #drawnKillEffect = NEVER;

  constructor(self: ActorId, actor: Actor, environment: ActorEnvironment, random: Random) {
    this.self = self;
    this.actor = actor;
    this.#environment = environment;
    this.#random = random;
  }

  now(): number {
    return this.#environment.now();
  }

  random(): number {
    return this.#random.next();
  }

  send(message: Message): void {
    assert(this.running || this.dying, 'an actor must send within one of its steps');
    this.effect();
    this.#environment.send(this, message);
  }

  when(condition: Condition, timeoutMs: number, timer: number): void {
    this.after(wakeUpDelayMs(condition, timeoutMs), timer);
  }

  after(delayMs: number, timer: number): void {
    assert(this.running || this.dying, 'an actor must set a timer within one of its steps');
    this.effect();
    this.#environment.after(this, delayMs, timer);
  }

  /** Must be called BEFORE each effect. Throws KillSignal if the actor dies here. */
  effect(): void {
    if (!this.dying) {
      this.effects += 1;
      if (this.effects === this.#killEffect) this.dying = true;
      else if (this.effects === this.#drawnKillEffect && this.#environment.takeDrawnKill()) {
        this.dying = true;
      }
    }
    if (!this.dying) return;
    this.signalled = true;
    throw new KillSignal(this);
  }

  /** Schedules a kill before the given effect, counted from now: 1 is the next effect. */
  killBeforeEffect(number: number): void {
    assert(Number.isInteger(number) && number >= 1, 'effects are numbered from 1');
    this.#killEffect = this.effects + number;
  }

  /** Like killBeforeEffect(), but the kill happens only if a random kill is still available then. */
  mayDieBeforeEffect(number: number): void {
    this.#drawnKillEffect = this.effects + number;
  }
}

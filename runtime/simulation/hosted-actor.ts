/**
 * Runs an actor of a simulated log as its thread would. Every step runs inside the thread's flight, and
 * messages go to the receiver's current host thread. The actor's clock may be skewed, and the thread may
 * stall in the middle of a step, in flight, so that what it has read becomes stale.
 */
import type { Actor, ActorContext, Condition } from '../../actors/actor.ts';
import type { ActorId } from '../../actors/message.ts';
import { Message, MessageType } from '../../actors/message.ts';
import { decodeMessage, encodeMessage, messageWords } from '../../actors/message-codec.ts';
import type { Random } from '../../actors/simulation/random.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { SimulatedMemory } from './simulated-memory.ts';
import type { SimulatedThread } from './simulated-thread.ts';

/** Configures mid-step stalls: their probability and their maximum duration. */
export interface MidStepStalls {
  readonly random: Random;
  /** Mutable, so that it can be reset when fault injection ends. */
  rate: number;
  readonly longestMs: number;
}

/**
 * Makes time pass within a step, so that long work has to yield. `rate` is the probability per clock read.
 */
export interface Slowness {
  readonly random: Random;
  /** Mutable, so that it can be reset when fault injection ends. */
  rate: number;
}

export interface HostedActorOptions {
  readonly inner: Actor;
  readonly thread: SimulatedThread;
  /** Returns the simulator's id for the receiver of a message. */
  readonly route: (to: ActorId, type: number) => ActorId;
  readonly memory: SimulatedMemory | undefined;
  readonly tears: MidStepStalls | undefined;
  readonly slowness: Slowness | undefined;
}

const TIMER_STALL_END = 0x7fff_0000;
/**
 * Timers from this id up are a client's shared-memory steps and the ends of its pauses (procedure-runs.ts).
 */
const TIMER_PACED = 15;
const SHORTEST_STALL_MS = 0.05;
/** Longer than an actor may run without yielding. */
const SLOW_MS = 3;
/** More than the rounding error of a skewed clock. */
const ROUNDING_MS = 1e-9;

type Step =
  { readonly timer: number } | { readonly message: Int32Array } | { readonly call: () => void };

export class HostedActor implements Actor, ActorContext {
  readonly role: string;
  readonly inner: Actor;
  readonly thread: SimulatedThread;
  /** How far the actor's clock is ahead, in milliseconds. */
  skewMs = 0;
  /** The total time added within steps, in milliseconds. */
  #slowMs = 0;
  readonly #options: HostedActorOptions;
  readonly #message = new Message();
  /** The stalled step, followed by the steps queued behind it. */
  readonly #waiting: Step[] = [];
  #context: ActorContext | undefined;

  constructor(options: HostedActorOptions) {
    this.#options = options;
    this.inner = options.inner;
    this.thread = options.thread;
    this.role = options.inner.role;
  }

  /** Runs an application call on this thread, deferring it until a stall ends. */
  within(call: () => void): void {
    if (this.#waiting.length > 0) this.#waiting.push({ call });
    else if (this.thread.isStandIn) this.thread.step(call);
    else call();
  }

  start(context: ActorContext): void {
    this.#context = context;
    this.thread.step(() => this.inner.start?.(this));
  }

  receive(message: Message): void {
    if (this.#waiting.length > 0) return void this.#waiting.push(stepOf(message));
    if (dependsOnSeal(message.type) && this.#shouldStall()) return this.#stall(stepOf(message));
    this.thread.step(() => this.inner.receive(message, this));
  }

  onTimer(timer: number): void {
    // A timer must not seem to fire early: an actor would take it for one that it has replaced.
    if (this.skewMs + this.#slowMs > 0) this.#slowMs += ROUNDING_MS;
    if (timer === TIMER_STALL_END) return this.#endStall();
    if (this.#waiting.length > 0) return void this.#waiting.push({ timer });
    if (timer >= TIMER_PACED && this.#shouldStall()) return this.#stall({ timer });
    this.thread.step(() => this.inner.onTimer?.(timer, this));
  }

  get self(): ActorId {
    return this.#hostContext.self;
  }

  now(): number {
    const { slowness } = this.#options;
    if (slowness !== undefined && slowness.rate > 0 && slowness.random.chance(slowness.rate)) {
      this.#slowMs += SLOW_MS;
    }
    return this.#hostContext.now() + this.skewMs + this.#slowMs;
  }

  random(): number {
    return this.#hostContext.random();
  }

  send(message: Message): void {
    const { to } = message;
    message.to = this.#options.route(to, message.type);
    this.#hostContext.send(message);
    message.to = to;
  }

  when(condition: Condition, timeoutMs: number, timer: number): void {
    this.#hostContext.when(condition, timeoutMs, timer);
  }

  after(delayMs: number, timer: number): void {
    this.#hostContext.after(delayMs, timer);
  }

  get #hostContext(): ActorContext {
    assert(this.#context !== undefined, 'the actor must have started');
    return this.#context;
  }

  #shouldStall(): boolean {
    const { tears } = this.#options;
    return tears?.random.chance(tears.rate) ?? false;
  }

  /** Stalls a step: freezes what the thread reads now, and runs the step later with those stale values. */
  #stall(step: Step): void {
    const { tears, memory } = this.#options;
    assert(tears !== undefined && memory !== undefined, 'the tears and memory options must be set');
    this.#waiting.push(step);
    this.thread.step(() => {
      this.thread.steps.stalled++;
      this.thread.flight.enter();
    });
    memory.freeze();
    this.after(tears.random.logarithmic(SHORTEST_STALL_MS, tears.longestMs), TIMER_STALL_END);
  }

  #endStall(): void {
    const [stalled] = this.#waiting;
    this.thread.step(() => {
      try {
        this.#runStep(stalled);
      } finally {
        this.#options.memory?.thaw();
        this.thread.flight.leave();
        this.thread.steps.stalled--;
      }
    });
    const waiting = this.#waiting.splice(0).slice(1);
    for (const step of waiting) this.thread.step(() => this.#runStep(step));
  }

  #runStep(step: Step): void {
    if ('timer' in step) return this.inner.onTimer?.(step.timer, this);
    if ('call' in step) return step.call();
    decodeMessage(this.#message, step.message, 0);
    this.inner.receive(this.#message, this);
  }
}

function stepOf(message: Message): Step {
  const words = new Int32Array(messageWords(message));
  encodeMessage(message, words, 0);
  return { message: words };
}

/** Returns true for requests whose outcome depends on a seal. */
function dependsOnSeal(type: number): boolean {
  return type === MessageType.SEQUENCER_NEXT || (type >= MessageType.UNIT_WRITE && type % 2 === 0);
}

/**
 * The actor interface. The same actors run on worker threads (actor-host.ts) and in the simulator
 * (simulation/).
 */
import type { ActorId, Message } from './message.ts';

/**
 * A condition on shared memory. It may run outside a flight, and must not throw. Before it returns false,
 * it must arrange that the thread is woken when the result may have changed.
 */
export type Condition = () => boolean;

/**
 * An actor's only access to time, randomness and messaging, which lets the simulator control all three.
 * Effects happen in the order of the calls.
 */
export interface ActorContext {
  readonly self: ActorId;
  /** Returns fractional milliseconds on a monotonic clock. */
  now(): number;
  random(): number;
  /**
   * Sends a copy of `message`, with `from` set to this actor. Never blocks. The message is dropped if no live
   * thread hosts the receiver. Messages between two actors arrive in order, but the simulator may also
   * reorder, drop or duplicate them.
   */
  send(message: Message): void;
  /** Calls `onTimer(timer)` once, `delayMs` from now or later. */
  after(delayMs: number, timer: number): void;
  /**
   * Calls `onTimer(timer)` once, when `condition` holds or `timeoutMs` has passed. The call may also come
   * earlier, so the actor must check again.
   */
  when(condition: Condition, timeoutMs: number, timer: number): void;
}

export interface Actor {
  /** A name for this kind of actor, shown in the simulator's traces and errors. */
  readonly role: string;
  start?(context: ActorContext): void;
  /** Handles a message. It must not block, await, or retain `message`, which is reused after the call. */
  receive(message: Message, context: ActorContext): void;
  onTimer?(timer: number, context: ActorContext): void;
}

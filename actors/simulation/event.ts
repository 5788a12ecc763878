/** The events of a simulation. All kinds share one object shape, so that the main loop stays fast. */
import type { SimulatedActor } from './simulated-actor.ts';

export const EventKind = {
  /** Starts the actor `life`. */
  START: 0,
  /** Delivers the message in `buffer`. The receiver is looked up on arrival. */
  MESSAGE: 1,
  /** Fires the timer `timer` of `life`. */
  TIMER: 2,
  /** Runs the test's `action` as a step of `life`. */
  ACT: 3,
  /** Ends the stall of `life`, unless the stall was extended. */
  WAKE: 4,
  /** Runs the test's `action` outside of any actor. */
  CALLBACK: 5,
} as const;
export type EventKind = (typeof EventKind)[keyof typeof EventKind];

export class SimulationEvent {
  readonly kind: EventKind;
  /** The incarnation of the actor to which the event belongs. Undefined for MESSAGE and CALLBACK. */
  readonly life: SimulatedActor | undefined;
  readonly timer: number;
  readonly buffer: Int32Array | undefined;
  readonly action: (() => void) | undefined;
  /** True once the event has been considered for a delay by priority, which happens at most once. */
  deferred = false;

  constructor(
    kind: EventKind,
    life: SimulatedActor | undefined,
    timer: number,
    buffer: Int32Array | undefined,
    action: (() => void) | undefined,
  ) {
    this.kind = kind;
    this.life = life;
    this.timer = timer;
    this.buffer = buffer;
    this.action = action;
  }

  static start(life: SimulatedActor): SimulationEvent {
    return new SimulationEvent(EventKind.START, life, 0, undefined, undefined);
  }

  static message(buffer: Int32Array): SimulationEvent {
    return new SimulationEvent(EventKind.MESSAGE, undefined, 0, buffer, undefined);
  }

  static timer(life: SimulatedActor, timer: number): SimulationEvent {
    return new SimulationEvent(EventKind.TIMER, life, timer, undefined, undefined);
  }

  static act(life: SimulatedActor, action: () => void): SimulationEvent {
    return new SimulationEvent(EventKind.ACT, life, 0, undefined, action);
  }

  static wake(life: SimulatedActor): SimulationEvent {
    return new SimulationEvent(EventKind.WAKE, life, 0, undefined, undefined);
  }

  static callback(action: () => void): SimulationEvent {
    return new SimulationEvent(EventKind.CALLBACK, undefined, 0, undefined, action);
  }
}

/**
 * A discrete-event simulation: a virtual clock, and stations that serve one job at a time, such as a
 * processor or one direction of a link.
 */
import { EventQueue } from '../../../actors/event-queue.ts';

export class VirtualTime {
  readonly #queue = new EventQueue<() => void>();
  #now = 0;

  /** Returns the virtual time in milliseconds. */
  now(): number {
    return this.#now;
  }

  /** Schedules an action. Actions with the same time run in the order in which they were scheduled. */
  at(timeMs: number, action: () => void): void {
    this.#queue.push(Math.max(timeMs, this.#now), 0, action);
  }

  after(delayMs: number, action: () => void): void {
    this.at(this.#now + delayMs, action);
  }

  /**
   * Runs events until the time `untilMs`, or until `isDone()` returns true. Throws if `untilMs` is infinite
   * and no event remains, because `isDone()` can then never become true.
   */
  run(untilMs: number, isDone: () => boolean = () => false): void {
    while (!isDone()) {
      const next = this.#queue.nextTime;
      if (next > untilMs) {
        this.#now = Math.max(this.#now, untilMs);
        return;
      }
      if (next === Number.POSITIVE_INFINITY) {
        throw new Error(`the model has no more events, but is not done: nowMs=${this.#now}`);
      }
      this.#now = next;
      this.#queue.pop()?.();
    }
  }
}

/** A resource that serves its jobs one at a time, in order of arrival. */
export class Station {
  #freeAt = 0;

  /** Queues `workMs` of work and returns the time at which it will be finished. */
  enqueue(nowMs: number, workMs: number): number {
    this.#freeAt = Math.max(this.#freeAt, nowMs) + workMs;
    return this.#freeAt;
  }
}

/** A full-duplex network link. */
export class Link {
  readonly outgoing = new Station();
  readonly incoming = new Station();
}

/** A process on a machine, which may share its link with other processes. Costs are CPU milliseconds. */
export interface Host {
  readonly processor: Station;
  readonly link: Link;
  /** The cost of sending (`sendMs`) or receiving (`receiveMs`) one message. */
  readonly sendMs: number;
  readonly receiveMs: number;
  /** The cost of receiving a request that reads or writes an entry. It replaces `receiveMs`. */
  readonly entryMs: number;
}

export interface Transfer {
  readonly from: Host;
  readonly to: Host;
  readonly bytes: number;
  /** True if the message is a request to read or write an entry. */
  readonly accessesEntry?: boolean;
}

export class Network {
  readonly #time: VirtualTime;
  readonly #delayMs: number;
  readonly #bytesPerMs: number;

  constructor(time: VirtualTime, linkMbps: number, delayMs: number) {
    this.#time = time;
    this.#delayMs = delayMs;
    this.#bytesPerMs = (linkMbps * 1e6) / 8 / 1000;
  }

  /** Sends a message: sender's CPU ─▶ its link ─▶ delay ─▶ receiver's link ─▶ its CPU ─▶ `arrived`. */
  transfer({ from, to, bytes, accessesEntry = false }: Transfer, arrived: () => void): void {
    const time = this.#time;
    const linkMs = bytes / this.#bytesPerMs;
    const receiveMs = accessesEntry ? to.entryMs : to.receiveMs;
    const received = (): void => time.at(to.processor.enqueue(time.now(), receiveMs), arrived);
    const reached = (): void => time.at(to.link.incoming.enqueue(time.now(), linkMs), received);
    const sent = (): void =>
      time.at(from.link.outgoing.enqueue(time.now(), linkMs) + this.#delayMs, reached);
    time.at(from.processor.enqueue(time.now(), from.sendMs), sent);
  }
}

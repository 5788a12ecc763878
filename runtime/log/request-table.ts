/**
 * The table of requests that await a reply. A request's number consists of its slot in this table and a
 * 16-bit generation that counts the slot's reuses, so duplicate and late replies match no request. Replies to
 * an earlier thread with the same index are filtered out before they get here, by the message's `tenant`.
 */
import type { Message } from '../../actors/message.ts';
import { assert } from '../../shared-memory/assert.ts';

export interface RequestHandler {
  /**
   * Receives the reply, or a message with NO_ANSWER or ACTOR_EXITED. The message is reused after the call.
   */
  onReply(message: Message): void;
}

const SLOT_BITS = 16;
const SLOTS_MAX = 1 << SLOT_BITS;

export class RequestTable {
  readonly #handlers: (RequestHandler | undefined)[] = [];
  readonly #generations: number[] = [];
  /** The incarnation of the thread to which each request was sent. */
  readonly #receivers: number[] = [];
  /** The timeout period in which each request was issued. See overdue(). */
  readonly #issuedIn: number[] = [];
  readonly #free: number[] = [];
  #period = 0;

  /** The number of requests that await a reply. */
  get open(): number {
    return this.#handlers.length - this.#free.length;
  }

  /** Registers a request to the thread with incarnation `receiver`, and returns the request's number. */
  issue(handler: RequestHandler, receiver: number): number {
    const slot = this.#free.pop() ?? this.#handlers.length;
    if (slot === this.#handlers.length) {
      assert(
        slot < SLOTS_MAX,
        'the windows of appends and procedures must bound the number of requests',
      );
      this.#generations.push(0);
    }
    this.#handlers[slot] = handler;
    this.#receivers[slot] = receiver;
    this.#issuedIn[slot] = this.#period;
    return slot | (this.#generations[slot] << SLOT_BITS);
  }

  /** Removes a request and returns its handler, or undefined if no open request has that number. */
  take(operation: number): RequestHandler | undefined {
    const slot = operation & (SLOTS_MAX - 1);
    if (operation !== (slot | (this.#generations[slot] << SLOT_BITS))) return undefined;
    const handler = this.#handlers[slot];
    if (handler === undefined) return undefined;
    this.#handlers[slot] = undefined;
    this.#generations[slot] = (this.#generations[slot] + 1) & 0xffff;
    this.#free.push(slot);
    return handler;
  }

  /** Returns the numbers of the open requests whose receivers satisfy `matches`. */
  sentTo(matches: (receiver: number) => boolean): number[] {
    return this.#select((slot) => matches(this.#receivers[slot]));
  }

  /**
   * Starts a new period, and returns the numbers of the requests that have been open for at least one full
   * period. The caller runs the timer, so that issuing a request need not read the clock.
   */
  overdue(): number[] {
    this.#period++;
    return this.#select((slot) => this.#period - this.#issuedIn[slot] > 1);
  }

  #select(matches: (slot: number) => boolean): number[] {
    const found: number[] = [];
    for (let slot = 0; slot < this.#handlers.length; slot++) {
      if (this.#handlers[slot] === undefined || !matches(slot)) continue;
      found.push(slot | (this.#generations[slot] << SLOT_BITS));
    }
    return found;
  }
}

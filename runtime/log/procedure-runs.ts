/** Operations under way: each runs as far as it can by itself, then waits until its client resumes it. */
import type { Message } from '../../actors/message.ts';
import { AFTER_PAUSE, type Answer, answerOf, type Effect, type Procedure } from './procedure.ts';
import { Line } from './queue.ts';
import type { RequestHandler } from './request-table.ts';
import type { Completion } from './settled.ts';

/** How many procedures may be under way at once, with one request each. Others are queued. */
export const PROCEDURES_MAX = 1024;

export interface Operation {
  /** How much of its window it takes, while `inWindow`. */
  readonly size: number;
  inWindow: boolean;
  begin(): void;
  failed(error: unknown): void;
}

export interface Performer {
  /** The answer, if this thread can give it by itself now. Otherwise `run` is resumed with it later. */
  perform(effect: Effect, run: Run): Answer | undefined;
  ended(run: Run): void;
}

/** Bounds what a client has in mailboxes: operations that do not fit wait here, in order. */
export class Window {
  readonly #waiting = new Line<Operation>();
  #room: number;
  #admitted: Operation | undefined;

  constructor(room: number) {
    this.#room = room;
  }

  /** Begins the operation now or once there is room. */
  enter(operation: Operation): void {
    if (operation.size > this.#room || this.#waiting.length > 0) this.#waiting.add(operation);
    else this.#begin(operation);
  }

  /** The operation has ended. */
  leave(operation: Operation): void {
    if (operation.inWindow) this.#room += operation.size;
    operation.inWindow = false;
    // One that ends within its begin() leaves the next to the loop that has begun it: there may be thousands.
    if (this.#waiting.length === 0 || operation === this.#admitted) return;
    const outer = this.#admitted;
    try {
      for (let next = this.#waiting.first; next !== undefined; next = this.#waiting.first) {
        if (next.size > this.#room) break;
        this.#admitted = this.#waiting.take();
        this.#begin(next);
      }
    } finally {
      this.#admitted = outer;
    }
  }

  /** Those that wait never begin. */
  fail(error: unknown): void {
    for (const operation of this.#waiting.takeAll()) operation.failed(error);
  }

  #begin(operation: Operation): void {
    operation.inWindow = true;
    this.#room -= operation.size;
    operation.begin();
  }
}

/** A procedure under way. */
export class Run<T = unknown> implements RequestHandler, Operation {
  readonly size = 1;
  inWindow = false;
  readonly #client: Performer;
  readonly #procedure: Procedure<T>;
  readonly #completion: Completion<T>;

  constructor(client: Performer, procedure: Procedure<T>, completion: Completion<T>) {
    this.#client = client;
    this.#procedure = procedure;
    this.#completion = completion;
  }

  begin(): void {
    this.resume(AFTER_PAUSE);
  }

  onReply(message: Message): void {
    this.resume(answerOf(message));
  }

  /** Goes on as far as it can without other threads. */
  resume(answer: Answer): void {
    let step: IteratorResult<Effect, T>;
    try {
      step = this.#procedure.next(answer);
      while (!step.done) {
        const next = this.#client.perform(step.value, this);
        if (next === undefined) return;
        step = this.#procedure.next(next);
      }
    } catch (error) {
      return this.failed(error);
    }
    this.#client.ended(this);
    this.#completion.done(step.value);
  }

  /** Ends it where it stands; what it holds is settled by its own `finally`. */
  failed(error: unknown): void {
    this.#procedure.return(undefined as T);
    this.#client.ended(this);
    this.#completion.failed(error);
  }
}

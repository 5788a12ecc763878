/**
 * A production client of a small log that takes a step when it is told to: the access, pause or message that
 * it waits for, and on to the next one. For tests that try every order. They put the memory back and begin
 * anew millions of times, so there is no world around it, and it serves its own requests.
 */
import type { ActorContext } from '../../../actors/actor.ts';
import { clientActor } from '../../../actors/actor-ids.ts';
import { Message, MessageType } from '../../../actors/message.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import type { LinkKind } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { TestLog } from '../simulation/test-log.ts';

export type Pending = { readonly atMs: number } & (
  | { readonly kind: 'access' | 'pause'; readonly timer: number }
  | { readonly kind: 'request' | 'reply'; readonly message: Message }
);

/** Timers of the client (log-client.ts): requests to be repeated, and from 16 on pauses. */
const TIMER_REQUESTS = 1;
const FIRST_PAUSE_TIMER = 16;

export class PacedClient implements ActorContext {
  readonly self: number;
  readonly client: LogClient;
  /** In the order in which it is due. */
  readonly pending: Pending[] = [];
  readonly now: () => number;

  constructor(
    log: TestLog,
    thread: number,
    now: () => number,
    link: LinkKind = 'direct',
    memory = log.memory,
  ) {
    const { threads } = log.memory;
    const [flight, incarnation] = [new Flight(threads, thread), threads.incarnation(thread)];
    this.self = clientActor(thread);
    this.now = now;
    this.client = log.newClient({ memory, incarnation, flight, link, paced: true });
    this.client.start(this);
  }

  /** Takes the first step that is pending, whatever the time is. */
  step(): void {
    const next = this.pending.shift();
    assert(next !== undefined, 'only a client that waits for something takes a step');
    if ('timer' in next) return this.client.onTimer(next.timer);
    if (next.kind === 'reply') return this.client.receive(next.message);
    const message = new Message();
    this.client.oneSided.serve(next.message, message);
    this.#add({ kind: 'reply', message, atMs: this.now() });
  }

  random(): number {
    return 0;
  }

  send({ extra, ...fields }: Message): void {
    // No actor is told about garbage.
    if (fields.type === MessageType.UNIT_RECLAIM) return;
    const message = Object.assign(new Message(), fields);
    message.extra.set(extra);
    this.#add({ kind: 'request', message, atMs: this.now() });
  }

  after(delayMs: number, timer: number): void {
    // No message is lost.
    if (timer === TIMER_REQUESTS) return;
    const kind = timer < FIRST_PAUSE_TIMER ? 'access' : 'pause';
    this.#add({ kind, timer, atMs: this.now() + delayMs });
  }

  #add(step: Pending): void {
    this.pending.splice(this.pending.findLastIndex(({ atMs }) => atMs <= step.atMs) + 1, 0, step);
  }
}

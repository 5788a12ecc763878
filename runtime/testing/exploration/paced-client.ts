/**
 * A production log client that advances one step at a time: step() performs the pending memory access,
 * pause or message and runs until the next one. Exhaustive tests restore the memory and restart clients
 * millions of times, so the client runs without a simulator and serves its own requests.
 */
import type { ActorContext, Condition } from '../../../actors/actor.ts';
import { clientActor } from '../../../actors/actor-ids.ts';
import { Message, MessageType } from '../../../actors/message.ts';
import { wakeUpDelayMs } from '../../../actors/simulation/wake-ups.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import type { LinkKind } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { TestLog } from '../../simulation/test-log.ts';

export type Pending = { readonly atMs: number } & (
  | { readonly kind: 'access' | 'pause'; readonly timer: number }
  | { readonly kind: 'request' | 'reply'; readonly message: Message }
);

/** The client's timer ids (log-client.ts): 1 retries requests, and ids from 16 up end pauses. */
const TIMER_REQUESTS = 1;
const FIRST_PAUSE_TIMER = 16;

export class PacedClient implements ActorContext {
  readonly self: number;
  readonly client: LogClient;
  /** The pending steps, ordered by due time. */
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

  /** Performs the first pending step, even if it is not yet due. */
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
    // There are no actors to reclaim memory.
    if (fields.type === MessageType.UNIT_RECLAIM) return;
    const message = Object.assign(new Message(), fields);
    message.extra.set(extra);
    this.#add({ kind: 'request', message, atMs: this.now() });
  }

  when(condition: Condition, timeoutMs: number, timer: number): void {
    this.after(wakeUpDelayMs(condition, timeoutMs), timer);
  }

  after(delayMs: number, timer: number): void {
    // Messages are never lost, so requests need no retries.
    if (timer === TIMER_REQUESTS) return;
    const kind = timer < FIRST_PAUSE_TIMER ? 'access' : 'pause';
    this.#add({ kind, timer, atMs: this.now() + delayMs });
  }

  #add(step: Pending): void {
    this.pending.splice(this.pending.findLastIndex(({ atMs }) => atMs <= step.atMs) + 1, 0, step);
  }
}

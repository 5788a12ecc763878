/**
 * Turns: threads that change the same object all the time would take the success from each other. A
 * transaction that has lost twice goes first. Other threads that change the object wait, and play what it
 * appends. Its thread goes on alone for a moment afterwards, since to hand over takes as long as many
 * changes. If it still loses, it goes before all threads, so that a large one succeeds among small ones.
 *
 * Other threads never stop while a thread plays a long backlog, which may take hundreds of milliseconds. If
 * it cannot keep up, for example because its code is not compiled yet, they only slow down: each of their
 * changes waits briefly. All of this is advice, and every wait is short.
 *
 * The right holds the incarnation of the thread that goes first, negated once it has succeeded: from then on
 * each thread that waits may end the turn.
 */
import { Right } from '../../../shared-memory/view-table.ts';
import { type LogClient, type Procedure, pause, type StreamId } from '../records/log.ts';
import type { Playback } from './playback.ts';
import { running } from './running.ts';

/** How many conflicts a transaction has before it goes first with one object, and before all threads. */
const CONFLICTS_MAX = 2;
const CONFLICTS_ALONE_MAX = 4;
/** A thread that has so many positions to play would lose again. */
const FAR_BEHIND = 64;
/** From this many positions on, catching up takes too long to stop other threads for it. */
const BACKLOG = 1024;
/** For so long after a conflict, a thread goes first as soon as it falls far behind. */
const CONTESTED_MS = 200;
/** How long others wait for a transaction that goes first: with one object, and before all threads. */
const TRIES_MS_MAX = 100;
const TRIES_ALONE_MS_MAX = 1000;
/** How long a thread goes on afterwards. */
const TURN_MS = 2;
/** How long a change waits for a thread that catches up, and how many changes do. */
const CATCH_UP_MS_MAX = 5;
const CATCH_UP_CHANGES_MAX = 20;
/** Between two looks. To follow each single change would slow the thread that goes first. */
const LOOK_MS = 0.2;
/** Instead of a stream: a thread goes before all others, or catches up. */
export const ANY_STREAM = -1;
const CATCHING_UP = -2;

export class Precedence {
  readonly #client: LogClient;
  readonly #playback: Pick<Playback, 'position' | 'tryPlayTo'>;
  #hasAsked = false;
  #contestedMs = 0;
  /** The stream for which a retried transaction gets priority once its thread has played its backlog. */
  #postponed: StreamId | undefined;
  /** Changes that have waited for a thread that catches up, one after the other. */
  #inVain = 0;
  /** Those that this thread has changed last. */
  streams: readonly StreamId[] = [];

  constructor(client: LogClient, playback: Pick<Playback, 'position' | 'tryPlayTo'>) {
    this.#client = client;
    this.#playback = playback;
  }

  /** How many positions this thread has to play. */
  get behind(): number {
    return this.#client.tail() - this.#playback.position;
  }

  get hasBacklog(): boolean {
    return this.behind >= BACKLOG;
  }

  /** A transaction of this thread has lost for the nth time, because of a change in `stream`. */
  hasLost(conflicts: number, stream: StreamId): void {
    this.#contestedMs = this.#client.context.now() + CONTESTED_MS;
    if (conflicts < CONFLICTS_MAX && this.behind < FAR_BEHIND) return;
    const wanted = conflicts < CONFLICTS_ALONE_MAX ? stream : ANY_STREAM;
    if (!this.hasBacklog) return this.#ask(wanted);
    this.#postponed = conflicts < CONFLICTS_MAX ? undefined : wanted;
    this.askToCatchUp();
  }

  /** This thread has played for a while. `before`: how far behind it was. Others may be faster than it. */
  hasPlayed(before = Number.POSITIVE_INFINITY): void {
    if (this.#postponed !== undefined) return this.#ask(this.#postponed);
    const isContested = this.#client.context.now() < this.#contestedMs;
    if (this.behind < Math.max(isContested ? 0 : before, FAR_BEHIND)) return;
    if (this.hasBacklog) this.askToCatchUp();
    else this.#ask(this.streams.length === 1 ? this.streams[0] : ANY_STREAM);
  }

  /** The transaction has succeeded, and its thread goes on for a moment. */
  hasWon(): void {
    const { incarnation, memory } = this.#client;
    if (this.#hasAsked) memory.views.pass(Right.PRECEDENCE, incarnation, -incarnation);
    this.#hasAsked = false;
  }

  askToCatchUp(): void {
    this.#ask(CATCHING_UP);
  }

  /** This thread has caught up, or its transaction has failed. */
  end(): void {
    const { incarnation, memory } = this.#client;
    if (this.#hasAsked) memory.views.give(Right.PRECEDENCE, incarnation);
    this.#postponed = undefined;
    this.#hasAsked = false;
  }

  /** Whether another thread goes first with what this one does. Usually costs one load. */
  get mustYield(): boolean {
    const { incarnation, memory } = this.#client;
    const owner = memory.views.owner(Right.PRECEDENCE);
    if (owner === 0 || Math.abs(owner) === incarnation) return false;
    const stream = memory.views.contested();
    return stream < 0 || this.streams.includes(stream);
  }

  /** Waits while another thread goes first, and plays what that appends. Ends a turn that takes too long. */
  *makeWay(): Procedure<void> {
    // The body of another client of this thread may be the one that goes first.
    if (running.length > 0) return;
    const { context, memory } = this.#client;
    const { views } = memory;
    let since = context.now();
    let tail = this.#playback.position;
    for (let hasSucceeded = false; this.mustYield; yield* pause(LOOK_MS)) {
      const owner = views.owner(Right.PRECEDENCE);
      const now = context.now();
      if (owner < 0 && !hasSucceeded) {
        hasSucceeded = true;
        since = now;
      }
      const last = tail;
      tail = this.#client.tail();
      const isIdle = owner < 0 && tail === last;
      const isLate = now - since >= this.#patience(owner);
      // One change has waited long enough, and the next one waits again.
      if (isLate && this.#isCatchingUp && ++this.#inVain < CATCH_UP_CHANGES_MAX) return;
      if (isIdle || isLate || !this.#lives(owner)) {
        views.give(Right.PRECEDENCE, owner);
        break;
      }
      this.#playback.tryPlayTo(tail);
    }
    this.#inVain = 0;
  }

  get #isCatchingUp(): boolean {
    return this.#client.memory.views.contested() === CATCHING_UP;
  }

  #patience(owner: number): number {
    if (owner < 0) return TURN_MS;
    if (this.#isCatchingUp) return CATCH_UP_MS_MAX;
    const isAlone = this.#client.memory.views.contested() === ANY_STREAM;
    return isAlone ? TRIES_ALONE_MS_MAX : TRIES_MS_MAX;
  }

  #ask(stream: number): void {
    const { incarnation, memory } = this.#client;
    this.#hasAsked = true;
    if (stream !== CATCHING_UP) this.#postponed = undefined;
    // A thread that only goes on is passed.
    memory.views.goFirst(incarnation, stream, (one) => one > 0 && this.#lives(one));
  }

  #lives(owner: number): boolean {
    return this.#client.membership.lives(Math.abs(owner));
  }
}

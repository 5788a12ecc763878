/**
 * The time as the objects of a thread see it, and one timer for all their deadlines. The timer looks at the
 * clock instead of sleeping until the next deadline: the clock may jump, and other threads set earlier ones.
 */

import { performance, setTimeout } from '../../../shared-memory/real-time.ts';
import type { ObjectTime, RunningBody, Swept } from '../base/object-time.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import type { ObjectId } from '../records/record.ts';
import type { Transactions } from './transactions.ts';

/** A thread takes over from another one at its second look, which has to be within 100 ms. */
const LOOK_MS = 40;
/** For how long slices of a backlog are begun, and the pause for other work after that. */
const SWEEP_MS_MAX = 2;
const BACKLOG_PAUSE_MS = 1;
const FAILURE_PAUSE_MS = 1000;

export interface TimeContext extends ThreadContext {
  readonly transactions: Transactions;
  readonly hosted: {
    readonly isOpening: boolean;
    readonly byId: ReadonlyMap<ObjectId, { readonly object: unknown }>;
  };
}

export class Timekeeper implements ObjectTime {
  readonly #context: TimeContext;
  /** For each, when it may be swept again after a failure. */
  readonly #watched = new Map<Swept, number>();
  /** ViewTable.watches() at the last call of tend(). */
  #watches = 0;
  /** The timer is set, or its look is under way. */
  #isLooking = false;

  constructor(context: TimeContext) {
    this.#context = context;
  }

  get body(): RunningBody | undefined {
    return this.#context.transactions.current;
  }

  get isReadOnly(): boolean {
    return this.#context.transactions.isReadOnly;
  }

  now(): number {
    if (this.#context.playback.isApplying) return Number.NEGATIVE_INFINITY;
    const { current } = this.#context.transactions;
    if (current === undefined) return Date.now();
    // The attempt that sets a thread's first deadline began without a look at the clock.
    return (current.beganAt ??= Date.now());
  }

  learnDeadlines(): void {
    const { client, gate, playback, play } = this.#context;
    if (client.memory.views.watches() === 0 && client.gateway === undefined) return;
    if (gate.isOpen && !playback.isFrozen && !playback.isApplying) play();
  }

  inBackground(body: () => void, ended: (error?: unknown) => void): void {
    this.#context.transactions.inBackground(body, ended);
  }

  watch(swept: Swept): void {
    this.#context.transactions.clock ??= () => Date.now();
    this.#watched.set(swept, 0);
    this.#context.client.memory.views.addWatch();
    this.#lookIn(LOOK_MS);
  }

  /** Call now and then: an idle thread has to learn of deadlines, since the one that set them may end. */
  tend(): void {
    const watches = this.#context.client.memory.views.watches();
    if (watches !== this.#watches) this.#lookIn(0);
    this.#watches = watches;
  }

  #lookIn(ms: number): void {
    if (this.#isLooking || !this.#context.gate.isOpen) return;
    this.#isLooking = true;
    setTimeout(async () => {
      // The next read reports what keeps the views from following.
      const pauseMs = await this.#look().catch(() => FAILURE_PAUSE_MS);
      this.#isLooking = false;
      if (this.#watched.size > 0) this.#lookIn(pauseMs);
    }, ms).unref();
  }

  /** Resolves to the pause before the next look. */
  async #look(): Promise<number> {
    const { hosted, follow } = this.#context;
    await follow();
    let endMs: number | undefined;
    for (const [swept, fromMs] of this.#watched) {
      // A view that is being opened is not yet at the position of the others.
      const isHosted = hosted.byId.get(swept.id)?.object === swept.object;
      if (isHosted ? !swept.keepsWatch() : !hosted.isOpening) this.#watched.delete(swept);
      else if (isHosted && fromMs <= performance.now()) {
        endMs ??= performance.now() + SWEEP_MS_MAX;
        if (await this.#hasBacklog(swept, endMs)) return BACKLOG_PAUSE_MS;
      }
    }
    return LOOK_MS;
  }

  /** Sweeps until nothing is due, or until `endMs`: then the object goes to the end of the line. */
  async #hasBacklog(swept: Swept, endMs: number): Promise<boolean> {
    try {
      while (await swept.sweep()) {
        if (performance.now() < endMs) continue;
        this.#watched.delete(swept);
        this.#watched.set(swept, 0);
        return true;
      }
    } catch {
      // A full disk, for example, which the application's own changes report.
      this.#watched.set(swept, performance.now() + FAILURE_PAUSE_MS);
    }
    return false;
  }
}

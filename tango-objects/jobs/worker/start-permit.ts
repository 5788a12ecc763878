/**
 * Makes a rate limit count the starts of handlers. A take counts at its own time, but a slow sync or a
 * blocked thread can delay the handler for any length of time. Just before the call, the thread therefore
 * moves the counted time slightly into the future, and calls the handler only if that time has not come yet:
 *
 *   take ──▶ move the counted time ──▶ in time? ──▶ call the handler
 *              ▲    │ rejected            │ no
 *              ├── wait for the limit     │
 *              └──────────────────────────┘
 *
 * Every handler thus starts after its time was recorded, and before that time. The limit replaces a time only
 * `perMs` after it, so no period has more than `max` starts. Nothing has to be recorded after the start, so a
 * handler that blocks or kills its thread does not delay other threads. docs/reference/jobs.md states
 * the rule.
 */
import { MOVE_START, type MoveStart } from '../state/job-operation.ts';
import { rateOpensAt } from '../state/queue-state.ts';
import { delayAfterError, isPermanent } from './job-retries.ts';
import type { JobsContext } from './jobs-context.ts';
import { timedWait } from './timed-wait.ts';

/** How far into the future the first move goes. It is the resolution of the clock. */
const LEAD_MS_MIN = 1;
/**
 * After a move that took too long, the next lead is twice that duration, but at most this many times the
 * last lead. The maximum prevents a single long stall from delaying later jobs. The lead must
 * grow, or no handler would start while writes are slow. rate-limit.test.ts checks this.
 */
const LEAD_GROWTH_MAX = 4;

export class StartPermit<T> {
  readonly #context: JobsContext<T>;
  /** The time at which the attempt counts. Undefined if it is not known to count, or has started. */
  #countedAt: number | undefined;
  /** How far into the future the last move went, or 0 if there is no such move. */
  #leadMs = 0;

  constructor(context: JobsContext<T>, takenAt: number) {
    this.#context = context;
    this.#countedAt = takenAt;
  }

  /** Returns whether the handler may start now. If so, call it without any delay. */
  tryUse(): boolean {
    const { table, now } = this.#context;
    const isInTime = this.#leadMs > 0 && now() < this.#countedAt!;
    if (!isInTime && table().limit.max !== undefined) return false;
    this.#countedAt = undefined;
    return true;
  }

  /**
   * Tries to move the counted time, and waits for the limit if it rejects the move. Call tryUse() afterwards.
   * Rejects on a permanent error.
   */
  async renew(isCancelled: () => boolean): Promise<void> {
    const context = this.#context;
    const [from, now] = [this.#countedAt, context.now()];
    const leadMs = this.#nextLeadMs(now);
    this.#countedAt = undefined;
    this.#leadMs = 0;
    try {
      if (await this.#write([MOVE_START, context.thread, now, from, now + leadMs])) {
        this.#countedAt = now + leadMs;
        this.#leadMs = leadMs;
        return;
      }
      const opensAt = (): number => rateOpensAt(context.table().queue);
      await timedWait(context, () => isCancelled() || opensAt() <= context.now(), opensAt());
    } catch (error) {
      if (isPermanent(error)) throw error;
      await delayAfterError();
    }
  }

  /** Stops counting the attempt, unless its handler has started. */
  cancel(): void {
    const { table, thread, now } = this.#context;
    if (this.#countedAt === undefined || table().limit.max === undefined) return;
    // If the write fails, the attempt still counts, which only delays another job.
    this.#write([MOVE_START, thread, now(), this.#countedAt]).catch(() => {});
  }

  #nextLeadMs(now: number): number {
    if (this.#leadMs === 0) return LEAD_MS_MIN;
    const elapsedMs = now - this.#countedAt! + this.#leadMs;
    return Math.max(LEAD_MS_MIN, Math.min(2 * elapsedMs, LEAD_GROWTH_MAX * this.#leadMs));
  }

  /** Does not wait for the disk, because the sync would delay the handler again. */
  #write(operation: MoveStart): Promise<boolean> {
    return this.#context.change(operation, 'later');
  }
}

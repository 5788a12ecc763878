/**
 * Removes the results whose `keepMs` has passed. Every thread that has the object open sweeps, using the
 * timer that also expires map entries. A result stays visible until the EXPIRE is in the log, so all views
 * agree regardless of their clocks.
 */
import type { ObjectBinding } from '../../../runtime/objects/base/object-binding.ts';
import type { Sweepable } from '../../../runtime/objects/base/object-time.ts';
import { EXPIRE, EXPIRY_CONFLICT_KEY } from '../state/job-operation.ts';
import type { JobsContext } from './jobs-context.ts';

export class JobSweeper<T> implements Sweepable {
  readonly id: Sweepable['id'];
  readonly object: unknown;
  readonly #context: JobsContext<T>;
  readonly #time: ObjectBinding['time'];
  #isWatched = false;

  constructor(context: JobsContext<T>, binding: ObjectBinding, object: unknown) {
    this.id = binding.id;
    this.object = object;
    this.#context = context;
    this.#time = binding.time;
  }

  /** Registers with the thread's sweep timer if a result is retained. May be called from apply(). */
  watch(): void {
    if (!this.#isWatched && this.keepsWatch()) this.#time?.watch(this);
  }

  keepsWatch(): boolean {
    this.#isWatched = this.#context.table().firstExpiry() < Number.POSITIVE_INFINITY;
    return this.#isWatched;
  }

  async sweep(): Promise<boolean> {
    const { table, refresh, changeSync } = this.#context;
    const now = this.#context.now();
    const isDue = (): boolean => table().firstExpiry() <= now;
    if (!isDue()) return false;
    // If several threads sweep at once, their transactions conflict, and only one of them commits.
    const expire = (): void => {
      refresh(EXPIRY_CONFLICT_KEY);
      if (isDue()) changeSync([EXPIRE, now]);
    };
    const error = await new Promise((ended) => this.#time?.inBackground(expire, ended));
    if (error !== undefined) throw error;
    return isDue();
  }
}

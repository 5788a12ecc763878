/** What both rate limiters keep: a count per key, whose deadline is the end of its window. */
import { TangoError } from '../index.ts';
import { type AnyMap, isInBody, transact, ttlOf } from './maps.ts';
import { Rounds } from './rounds.ts';

export interface Hits {
  readonly count: number;
  /** Comparable with Date.now(). */
  readonly endsAt: number;
}

/** undefined: the key has no window. */
type Window = Hits | undefined;

/** Returns the window after a call, the same one if nothing changes. It may run again. */
export type Step<T extends Window = Window> = (hits: Window, now: number) => T;

interface Call {
  readonly key: string;
  readonly step: Step;
  done(hits: Window): void;
  failed(error: unknown): void;
}

export class HitCounts {
  readonly #map: AnyMap<string, number>;
  readonly #rounds: Rounds<Call>;

  constructor(map: AnyMap<string, number>) {
    this.#map = map;
    this.#rounds = new Rounds(
      () => isInBody(map),
      (calls) => void this.#run(calls),
    );
  }

  /** Atomic. Resolves to what `step` has returned. */
  change<T extends Window>(key: string, step: Step<T>): Promise<T> {
    return new Promise((done, failed) => {
      this.#rounds.add({ key: String(key), step, done: done as Call['done'], failed });
    });
  }

  clear(): Promise<void> {
    this.#rounds.end();
    return this.#map.clear();
  }

  async #run(calls: readonly Call[]): Promise<void> {
    try {
      const results = await transact(this.#map, () => this.#count(calls));
      for (let i = 0; i < calls.length; i++) calls[i].done(results[i]);
    } catch (error) {
      // Nothing was changed, and one bad call must not fail the others.
      const isRefused = error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';
      for (const call of calls) {
        if (isRefused && calls.length > 1) void this.#run([call]);
        else call.failed(error);
      }
    }
  }

  /** All reads come BEFORE the first change, so that nothing has to be made on trial. */
  #count(calls: readonly Call[]): Window[] {
    const map = this.#map;
    const now = Date.now();
    const changed = new Map<string, Window>();
    const results = calls.map(({ key, step }) => {
      const before = changed.has(key) ? changed.get(key) : this.#read(key);
      const after = step(before, now);
      if (after !== before) changed.set(key, after);
      return after;
    });
    changed.forEach((hits, key) => {
      if (hits === undefined) map.deleteSync(key);
      else map.setUntilSync(key, hits.count, Math.min(hits.endsAt, now + ttlOf(Infinity)));
    });
    return results;
  }

  #read(key: string): Window {
    const endsAt = this.#map.expiresAt(key);
    return endsAt === undefined ? undefined : { count: this.#map.get(key)!, endsAt };
  }
}

/** The first hit opens a window; later ones leave its end where it is. */
export function addHit(hits: Window, now: number, windowMs: number): Hits {
  return { count: (hits?.count ?? 0) + 1, endsAt: hits?.endsAt ?? now + ttlOf(windowMs) };
}

/** Opens no window, and stops at zero. */
export function refundHit(hits: Window): Window {
  return hits?.count ? { count: hits.count - 1, endsAt: hits.endsAt } : hits;
}

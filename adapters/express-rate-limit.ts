/** `tangolog/express-rate-limit`: rate limits that are enforced across all threads. */

import type { ClientRateLimitInfo, Store } from 'express-rate-limit';
import { TangoError } from '../index.ts';
import { addHit, clientKeyOf, HitCounts, type Hits, refundHit, type Step } from './hits.ts';
import { checkCalls, type GivenMap, newDate } from './maps.ts';
import { type PrefixedStoreOptions as LimitStoreOptions, optionsIn } from './options.ts';
import { checkVersion } from './supported-versions.ts';

type HitMap = GivenMap<string, number>;

/** The package's default. */
const DEFAULT_WINDOW_MS = 60_000;

/**
 * Creates the `store` for one express-rate-limit limiter. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, an option is invalid, or the keys overlap another
 *   store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of express-rate-limit is not supported.
 */
export function store(map: HitMap, options: LimitStoreOptions | undefined): TangoRateLimitStore;
/**
 * Creates the `store` for one express-rate-limit limiter, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, or the keys overlap another store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of express-rate-limit is not supported.
 */
export function store(map: HitMap): TangoRateLimitStore;
export function store(map: HitMap): TangoRateLimitStore {
  checkVersion('express-rate-limit');
  return new TangoRateLimitStore(new HitCounts(map, optionsIn(arguments), 'express-rate-limit'));
}

/**
 * A store for express-rate-limit that keeps each client's count in a map until its window ends. A call in a
 * transaction is part of that transaction, and throws its error instead of rejecting.
 */
class TangoRateLimitStore implements Store {
  /** Always false, because all threads share the counts. */
  readonly localKeys = false;
  readonly #counts: HitCounts;
  /** The length of the window, once the package has called init(). */
  #windowMs: number | undefined;
  /** Whether limiters with different windows use this store. Their calls cannot be distinguished. */
  #isReused = false;
  #scope = (): string => '';

  constructor(counts: HitCounts) {
    this.#counts = counts;
  }

  /** The map's name and the start of the keys. The package uses it to detect requests counted twice. */
  get prefix(): string {
    return this.#counts.location + this.#scope();
  }

  /**
   * Sets the length of the window. The limiter calls this once.
   *
   * @throws `ERR_INVALID_ARGUMENT` if a limiter with another window uses this store. Every later
   *   {@link increment} fails too, because the package only logs this error.
   */
  init({ windowMs, limit }: { readonly windowMs: number; readonly limit?: unknown }): void {
    this.#isReused ||= this.#windowMs !== undefined && windowMs !== this.#windowMs;
    if (this.#isReused) throw reusedError();
    this.#windowMs = windowMs;
    this.#scope = this.#counts.scope('', [limit, windowMs]);
  }

  /** Resolves to a client's count and reset time, or undefined if the client has no open window. */
  get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const found = this.#counts.toPromise(() => this.#counts.get(this.#keyOf(key)));
    return found.then((hits) => hits && infoOf(hits));
  }

  /** Counts a hit atomically, and resolves to the new count and the reset time. */
  increment(key: string): Promise<ClientRateLimitInfo> {
    const count = (hits: Hits | undefined, now: number): Hits => {
      if (this.#isReused) throw reusedError();
      return addHit(hits, now, this.#windowMs ?? DEFAULT_WINDOW_MS);
    };
    return this.#change(key, count).then(infoOf);
  }

  /** Subtracts one hit from a client's count, but never below zero. */
  decrement(key: string): Promise<void> {
    return this.#change(key, refundHit).then(() => {});
  }

  /** Deletes a client's count. */
  resetKey(key: string): Promise<void> {
    return this.#change(key, () => undefined);
  }

  /** Deletes all counts with this store's prefix. With a prefix, the deletion is not atomic. */
  resetAll(): Promise<void> {
    return this.#counts.clear();
  }

  #change<T extends Hits | undefined>(key: string, step: Step<T>): Promise<T> {
    return this.#counts.toPromise(() => this.#counts.change(this.#keyOf(key), step));
  }

  #keyOf(key: string): string {
    return this.#scope() + clientKeyOf(key);
  }
}

checkCalls(TangoRateLimitStore.prototype, 'rateLimitStore', {
  async: 'get(key) increment(key) decrement(key) resetKey(key) resetAll()',
});

function reusedError(): TangoError {
  const text =
    'limiters with different windows use one store; call store(map) once for each limiter';
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

function infoOf({ count, endsAt }: Hits): ClientRateLimitInfo {
  return { totalHits: count, resetTime: newDate(endsAt) };
}

export type { LimitStoreOptions, TangoRateLimitStore };

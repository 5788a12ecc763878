/** `tangolog/express-rate-limit`: rate limits that are enforced across all threads. */
import type { ClientRateLimitInfo, Store } from 'express-rate-limit';
import { addHit, clientKeyOf, HitCounts, type Hits, refundHit, type Step } from './hits.ts';
import { checkCalls, type GivenMap, newDate } from './maps.ts';
import { type PrefixedStoreOptions as LimitStoreOptions, optionsIn } from './options.ts';
import { checkVersion } from './supported-versions.ts';

type HitMap = GivenMap<string, number>;

/**
 * Creates the `store` for one express-rate-limit limiter. Give each limiter its own map or `prefix`. See
 * docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map or an option is invalid.
 * @throws `ERR_UNSUPPORTED` if the installed version of express-rate-limit is not supported.
 */
export function store(map: HitMap, options: LimitStoreOptions | undefined): TangoRateLimitStore;
/**
 * Creates the `store` for one express-rate-limit limiter, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map.
 * @throws `ERR_UNSUPPORTED` if the installed version of express-rate-limit is not supported.
 */
export function store(map: HitMap): TangoRateLimitStore;
export function store(map: HitMap): TangoRateLimitStore {
  checkVersion('express-rate-limit');
  return new TangoRateLimitStore(new HitCounts(map, optionsIn(arguments)));
}

/**
 * A store for express-rate-limit that keeps each client's count in a map until its window ends. A call in a
 * transaction is part of that transaction, and throws its error instead of rejecting.
 */
class TangoRateLimitStore implements Store {
  /** The map's name and the `prefix` option. The package uses it to detect requests counted twice. */
  readonly prefix: string;
  /** Always false, because all threads share the counts. */
  readonly localKeys = false;
  readonly #counts: HitCounts;
  /** The length of the window. It has the package's default value until the package calls init(). */
  #windowMs = 60_000;

  constructor(counts: HitCounts) {
    this.#counts = counts;
    this.prefix = counts.location;
  }

  /** Sets the length of the window. The limiter calls this once. */
  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  /** Resolves to a client's count and reset time, or undefined if the client has no open window. */
  get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const found = this.#counts.toPromise(() => this.#counts.get(clientKeyOf(key)));
    return found.then((hits) => hits && infoOf(hits));
  }

  /** Counts a hit atomically, and resolves to the new count and the reset time. */
  increment(key: string): Promise<ClientRateLimitInfo> {
    const count = (hits: Hits | undefined, now: number): Hits => addHit(hits, now, this.#windowMs);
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
    return this.#counts.toPromise(() => this.#counts.change(clientKeyOf(key), step));
  }
}

checkCalls(TangoRateLimitStore.prototype, 'rateLimitStore', {
  async: 'get(key) increment(key) decrement(key) resetKey(key) resetAll()',
});

function infoOf({ count, endsAt }: Hits): ClientRateLimitInfo {
  return { totalHits: count, resetTime: newDate(endsAt) };
}

export type { LimitStoreOptions, TangoRateLimitStore };

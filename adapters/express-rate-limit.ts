/** `tangolog/express-rate-limit`: limits that hold for all threads together. */
import type { ClientRateLimitInfo, Store } from 'express-rate-limit';
import { addHit, clientKeyOf, HitCounts, type Hits, refundHit } from './hits.ts';
import type { GivenMap } from './maps.ts';
import type { PrefixedStoreOptions as LimitStoreOptions } from './options.ts';

type HitMap = GivenMap<string, number>;

/** The `store` of one limiter. Throws ERR_INVALID_ARGUMENT if `map` is not a map, or for bad options. */
export function store(map: HitMap, options: LimitStoreOptions | undefined): TangoRateLimitStore;
/** The `store` of one limiter. Throws ERR_INVALID_ARGUMENT if `map` is not a map. */
export function store(map: HitMap): TangoRateLimitStore;
export function store(map: HitMap, options?: LimitStoreOptions): TangoRateLimitStore {
  return new TangoRateLimitStore(new HitCounts(map, options));
}

class TangoRateLimitStore implements Store {
  /** The map's name and the `prefix` option. The package uses it to detect requests counted twice. */
  readonly prefix: string;
  readonly localKeys = false;
  readonly #counts: HitCounts;
  /** The package's default, until it calls init(). */
  #windowMs = 60_000;

  constructor(counts: HitCounts) {
    this.#counts = counts;
    this.prefix = counts.location;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const hits = await this.#counts.get(clientKeyOf(key));
    return hits && infoOf(hits);
  }

  async increment(key: string): Promise<ClientRateLimitInfo> {
    const count = (hits: Hits | undefined, now: number): Hits => addHit(hits, now, this.#windowMs);
    return infoOf(await this.#counts.change(clientKeyOf(key), count));
  }

  async decrement(key: string): Promise<void> {
    await this.#counts.change(clientKeyOf(key), refundHit);
  }

  async resetKey(key: string): Promise<void> {
    await this.#counts.change(clientKeyOf(key), () => undefined);
  }

  resetAll(): Promise<void> {
    return this.#counts.clear();
  }
}

function infoOf({ count, endsAt }: Hits): ClientRateLimitInfo {
  return { totalHits: count, resetTime: new Date(endsAt) };
}

export type { LimitStoreOptions, TangoRateLimitStore };

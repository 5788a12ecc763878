/** `tangolog/express-rate-limit`: limits that hold for all threads together. */
import type { ClientRateLimitInfo, Store } from 'express-rate-limit';
import { addHit, HitCounts, type Hits, refundHit } from './hits.ts';
import { type AnyMap, checkMap, type GivenMap } from './maps.ts';

/** The `store` of one limiter. Throws ERR_INVALID_ARGUMENT if `map` is not a map. */
export function store(map: GivenMap<string, number>): TangoRateLimitStore {
  return new TangoRateLimitStore(checkMap<string, number>(map));
}

class TangoRateLimitStore implements Store {
  /** With the name of the class, this tells the package whether two limiters count in one place. */
  readonly prefix: string;
  readonly localKeys = false;
  readonly #counts: HitCounts;
  /** The package's default, until it calls init(). */
  #windowMs = 60_000;

  constructor(map: AnyMap<string, number>) {
    this.#counts = new HitCounts(map);
    this.prefix = `${map.name}:`;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const hits = await this.#counts.change(key, (same) => same);
    return hits && infoOf(hits);
  }

  increment(key: string): Promise<ClientRateLimitInfo> {
    return this.#counts.change(key, (hits, now) => addHit(hits, now, this.#windowMs)).then(infoOf);
  }

  async decrement(key: string): Promise<void> {
    await this.#counts.change(key, refundHit);
  }

  async resetKey(key: string): Promise<void> {
    await this.#counts.change(key, () => undefined);
  }

  resetAll(): Promise<void> {
    return this.#counts.clear();
  }
}

function infoOf({ count, endsAt }: Hits): ClientRateLimitInfo {
  return { totalHits: count, resetTime: new Date(endsAt) };
}

export type { TangoRateLimitStore };

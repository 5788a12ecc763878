/** `tangolog/express-rate-limit`: limits that hold for all threads together. */
import type { ClientRateLimitInfo, Store } from 'express-rate-limit';
import { addHit, type HitMap, type Hits, readHits, refundHit } from './hits.ts';
import { checkMap, type GivenMap, transact } from './maps.ts';

/** The `store` of one limiter. Throws ERR_INVALID_ARGUMENT if `map` is not a map. */
export function store(map: GivenMap<string, number>): TangoRateLimitStore {
  return new TangoRateLimitStore(checkMap<string, number>(map));
}

class TangoRateLimitStore implements Store {
  /** With the name of the class, this tells the package whether two limiters count in one place. */
  readonly prefix: string;
  readonly localKeys = false;
  readonly #map: HitMap;
  /** The package's default, until it calls init(). */
  #windowMs = 60_000;

  constructor(map: HitMap) {
    this.#map = map;
    this.prefix = `${map.name}:`;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const hits = await transact(this.#map, () => readHits(this.#map, key));
    return hits && infoOf(hits);
  }

  increment(key: string): Promise<ClientRateLimitInfo> {
    return transact(this.#map, () => infoOf(addHit(this.#map, key, this.#windowMs)));
  }

  async decrement(key: string): Promise<void> {
    await transact(this.#map, () => refundHit(this.#map, key));
  }

  async resetKey(key: string): Promise<void> {
    await this.#map.delete(key);
  }

  resetAll(): Promise<void> {
    return this.#map.clear();
  }
}

function infoOf({ count, endsAt }: Hits): ClientRateLimitInfo {
  return { totalHits: count, resetTime: new Date(endsAt) };
}

export type { TangoRateLimitStore };

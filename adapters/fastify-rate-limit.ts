/** `tangolog/fastify-rate-limit`: limits that hold for all threads together. */
import type { FastifyRateLimitStore, FastifyRateLimitStoreCtor } from '@fastify/rate-limit';
import { type Callback, callBack } from './call-back.ts';
import { addHit, type HitMap, type Hits, readHits, refundHit } from './hits.ts';
import { checkMap, type GivenMap, transact, ttlOf } from './maps.ts';

/** What the plugin passes for a limit; its own types leave all of this out. */
interface Limit {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
  readonly continueExceeding?: boolean;
  readonly exponentialBackoff?: boolean;
  readonly routeInfo?: { readonly method?: string | string[]; readonly url?: string };
}

interface State {
  readonly current: number;
  /** Milliseconds until the window ends. */
  readonly ttl: number;
}

/** The `store` of one registration of the plugin. Throws ERR_INVALID_ARGUMENT if `map` is not a map. */
export function store(map: GivenMap<string, number>): FastifyRateLimitStoreCtor {
  const checked = checkMap<string, number>(map);
  return class extends LimitStore {
    constructor(limit: object) {
      super(checked, limit, 'global|');
    }
  };
}

class LimitStore implements FastifyRateLimitStore {
  readonly #map: HitMap;
  readonly #limit: Limit;
  readonly #prefix: string;
  /** How many children have each name. */
  readonly #children = new Map<string, number>();

  constructor(map: HitMap, limit: Limit, prefix: string) {
    this.#map = map;
    this.#limit = limit;
    this.#prefix = prefix;
  }

  incr(client: string, callback: Callback<State>, windowMs: number, max: number): void {
    const key = this.#prefix + client;
    this.#answer(callback, () => {
      const hits = addHit(this.#map, key, windowMs);
      const { continueExceeding, exponentialBackoff } = this.#limit;
      if (hits.count <= max || !(continueExceeding || exponentialBackoff)) return hits;
      const windows = continueExceeding ? 1 : 2 ** (hits.count - max - 1);
      const waitMs = Math.min(Math.max(windowMs, 1) * windows, Number.MAX_SAFE_INTEGER);
      this.#map.touchSync(key, ttlOf(waitMs));
      return { count: hits.count, endsAt: Date.now() + waitMs };
    });
  }

  read(client: string, callback: Callback<State>): void {
    this.#answer(callback, () => readHits(this.#map, this.#prefix + client));
  }

  decr(client: string, callback: Callback<State>): void {
    this.#answer(callback, () => refundHit(this.#map, this.#prefix + client));
  }

  /** A limit that counts separately, under a prefix that every thread arrives at by itself. */
  child(limit: object): LimitStore {
    const name = nameOf(limit);
    const nth = (this.#children.get(name) ?? 0) + 1;
    this.#children.set(name, nth);
    return new LimitStore(this.#map, limit, `${name} #${nth}|`);
  }

  #answer(callback: Callback<State>, body: () => Hits | undefined): void {
    callBack(callback, () => transact(this.#map, () => stateOf(body())));
  }
}

/** A limit made by `createRateLimit` or `rateLimit` has no route, and goes by its numbers. */
function nameOf({ routeInfo, max, timeWindow }: Limit): string {
  if (routeInfo?.url !== undefined) return `${routeInfo.method} ${routeInfo.url}`;
  return [max, timeWindow].map((value) => (typeof value === 'number' ? value : '*')).join('/');
}

function stateOf(hits: Hits | undefined): State {
  if (hits === undefined) return { current: 0, ttl: 0 };
  return { current: hits.count, ttl: Math.max(hits.endsAt - Date.now(), 0) };
}

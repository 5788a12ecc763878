/** `tangolog/fastify-rate-limit`: limits that hold for all threads together. */
import type { FastifyRateLimitStore, FastifyRateLimitStoreCtor } from '@fastify/rate-limit';
import { type Callback, callBack } from './call-back.ts';
import { addHit, HitCounts, type Hits, refundHit, type Step } from './hits.ts';
import { checkMap, type GivenMap } from './maps.ts';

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
  const counts = new HitCounts(checkMap<string, number>(map));
  return class extends LimitStore {
    constructor(limit: object) {
      super(counts, limit, 'global|');
    }
  };
}

class LimitStore implements FastifyRateLimitStore {
  readonly #counts: HitCounts;
  readonly #limit: Limit;
  readonly #prefix: string;
  /** How many children have each name. */
  readonly #children = new Map<string, number>();

  constructor(counts: HitCounts, limit: Limit, prefix: string) {
    this.#counts = counts;
    this.#limit = limit;
    this.#prefix = prefix;
  }

  incr(client: string, callback: Callback<State>, windowMs: number, max: number): void {
    this.#answer(client, callback, (before, now) => {
      const hits = addHit(before, now, windowMs);
      const { continueExceeding, exponentialBackoff } = this.#limit;
      if (hits.count <= max || !(continueExceeding || exponentialBackoff)) return hits;
      const windows = continueExceeding ? 1 : 2 ** (hits.count - max - 1);
      const waitMs = Math.min(Math.max(windowMs, 1) * windows, Number.MAX_SAFE_INTEGER);
      return { count: hits.count, endsAt: now + Math.ceil(waitMs) };
    });
  }

  read(client: string, callback: Callback<State>): void {
    this.#answer(client, callback, (same) => same);
  }

  decr(client: string, callback: Callback<State>): void {
    this.#answer(client, callback, refundHit);
  }

  /** A limit that counts separately, under a prefix that every thread arrives at by itself. */
  child(limit: object): LimitStore {
    const name = nameOf(limit);
    const nth = (this.#children.get(name) ?? 0) + 1;
    this.#children.set(name, nth);
    return new LimitStore(this.#counts, limit, `${name} #${nth}|`);
  }

  #answer(client: string, callback: Callback<State>, step: Step): void {
    callBack(callback, () => this.#counts.change(this.#prefix + client, step).then(stateOf));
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

/** `tangolog/fastify-rate-limit`: rate limits that are enforced across all threads. */
import type { FastifyRateLimitStore, FastifyRateLimitStoreCtor } from '@fastify/rate-limit';
import { type Callback, callBack } from './call-back.ts';
import { addHit, clientKeyOf, HitCounts, type Hits, refundHit, type Step } from './hits.ts';
import type { GivenMap } from './maps.ts';
import { clockMs } from './maps.ts';
import { type PrefixedStoreOptions as LimitStoreOptions, optionsIn } from './options.ts';
import { checkVersion } from './supported-versions.ts';

export type { LimitStoreOptions };

type HitMap = GivenMap<string, number>;

/** The settings that the plugin passes for a limit. The plugin's own types omit them. */
interface Limit {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
  readonly ban?: unknown;
  readonly onBanReach?: unknown;
  readonly onExceeding?: unknown;
  readonly onExceeded?: unknown;
  readonly groupId?: string;
  readonly continueExceeding?: boolean;
  readonly exponentialBackoff?: boolean;
  readonly routeInfo?: { readonly method?: string | string[]; readonly url?: string };
}

/** The result that the plugin expects from the store. */
interface State {
  /** The number of hits in the current window. */
  readonly current: number;
  /** Milliseconds until the window ends. */
  readonly ttl: number;
}

/**
 * Creates the `store` for one registration of `@fastify/rate-limit`. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, an option is invalid, or the keys overlap another
 *   store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of `@fastify/rate-limit` is not supported.
 */
export function store(
  map: HitMap,
  options: LimitStoreOptions | undefined,
): FastifyRateLimitStoreCtor;
/**
 * Creates the `store` for one registration of `@fastify/rate-limit`, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, or the keys overlap another store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of `@fastify/rate-limit` is not supported.
 */
export function store(map: HitMap): FastifyRateLimitStoreCtor;
export function store(map: HitMap): FastifyRateLimitStoreCtor {
  checkVersion('@fastify/rate-limit');
  const counts = new HitCounts(map, optionsIn(arguments), 'fastify-rate-limit');
  return class extends LimitStore {
    constructor(limit: object) {
      super(counts, limit, 'global|');
    }
  };
}

class LimitStore implements FastifyRateLimitStore {
  readonly #counts: HitCounts;
  readonly #limit: Limit;
  /** Returns the start of this limit's keys. */
  readonly #scope: () => string;
  /** The number of child stores created under each name. */
  readonly #children = new Map<string, number>();

  constructor(counts: HitCounts, limit: Limit, scope: string) {
    this.#counts = counts;
    this.#limit = limit;
    const { groupId, max, timeWindow } = limit;
    // The routes of a group share a count, even if their `max` differs.
    this.#scope = counts.scope(scope, groupId ? [timeWindow] : [max, timeWindow]);
  }

  /**
   * Counts a hit. The meaning of the last two arguments depends on the plugin's version: see
   * incrArguments().
   */
  incr(client: string, callback: Callback<State>, third: number, fourth: number): void {
    const { windowMs, max } = incrArguments(this.#limit, third, fourth);
    this.#respond(client, callback, (before, now) => {
      const hits = addHit(before, now, windowMs);
      const { continueExceeding, exponentialBackoff } = this.#limit;
      if (hits.count <= max || !(continueExceeding || exponentialBackoff)) return hits;
      const windows = continueExceeding ? 1 : 2 ** (hits.count - max - 1);
      const waitMs = Math.min(Math.max(windowMs, 1) * windows, Number.MAX_SAFE_INTEGER);
      return { count: hits.count, endsAt: now + Math.ceil(waitMs) };
    });
  }

  read(client: string, callback: Callback<State>): void {
    this.#respond(client, callback);
  }

  decr(client: string, callback: Callback<State>): void {
    this.#respond(client, callback, refundHit);
  }

  /**
   * Creates the store for a route or group. Its keys get the same scope in every thread, provided that all
   * threads create limits of the same name (see nameOf()) in the same order.
   */
  child(limit: object): LimitStore {
    const name = nameOf(limit);
    const nth = (this.#children.get(name) ?? 0) + 1;
    this.#children.set(name, nth);
    const { groupId }: Limit = limit;
    const scope = groupId ? `group ${JSON.stringify(groupId)}|` : `${name} #${nth}|`;
    return new LimitStore(this.#counts, limit, scope);
  }

  /** Applies `step` to the client's count, or only reads it if there is no `step`, and calls back. */
  #respond(client: unknown, callback: Callback<State>, step?: Step): void {
    callBack(callback, async () => {
      const key = this.#scope() + clientKeyOf(client);
      return stateOf(await (step ? this.#counts.change(key, step) : this.#counts.get(key)));
    });
  }
}

/**
 * Normalizes the arguments of `incr`. Since version 10 the plugin calls `incr(key, callback, timeWindow,
 * max)`. Version 9 calls `incr(key, callback, max, ban)`, and passes its window, which is always a number,
 * only in the limit's settings.
 */
function incrArguments(
  limit: Limit,
  third: number,
  fourth: number | undefined,
): { windowMs: number; max: number } {
  const { timeWindow, max, ban, onBanReach, onExceeding, onExceeded } = limit;
  if (typeof timeWindow !== 'number' || (fourth !== undefined && fourth !== ban)) {
    return { windowMs: third, max: fourth ?? Number.POSITIVE_INFINITY };
  }
  if (typeof max === 'number') return { windowMs: timeWindow, max };
  // `max` is a function, and its result may equal `ban` or `timeWindow`, so the arguments alone may not
  // reveal the version. Only version 9 sets absent callbacks to null.
  const isVersion9 = third !== timeWindow || [onBanReach, onExceeding, onExceeded].includes(null);
  return { windowMs: timeWindow, max: isVersion9 ? third : (fourth ?? third) };
}

/**
 * Names a limit by its route. A limit from `createRateLimit` or `rateLimit` has no route, and is named by
 * its `max` and `timeWindow`.
 */
function nameOf({ routeInfo, max, timeWindow }: Limit): string {
  if (routeInfo?.url !== undefined) return `${routeInfo.method} ${routeInfo.url}`;
  return [max, timeWindow].map((value) => (typeof value === 'number' ? value : '*')).join('/');
}

function stateOf(hits: Hits | undefined): State {
  if (hits === undefined) return { current: 0, ttl: 0 };
  return { current: hits.count, ttl: Math.max(hits.endsAt - clockMs(), 0) };
}

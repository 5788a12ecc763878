/** What both rate limiters keep: a count per key, whose deadline is the end of its window. */
import { type AnyMap, ttlOf } from './maps.ts';

export type HitMap = AnyMap<string, number>;

export interface Hits {
  readonly count: number;
  /** Comparable with Date.now(). */
  readonly endsAt: number;
}

// All three belong in the body of a transaction, so that count and deadline are those of one window.

/** undefined: the key has no window. */
export function readHits(map: HitMap, key: string): Hits | undefined {
  const endsAt = map.expiresAt(key);
  return endsAt === undefined ? undefined : { count: map.get(key)!, endsAt };
}

/** The first hit opens a window; later ones leave its end where it is. */
export function addHit(map: HitMap, key: string, windowMs: number): Hits {
  const endsAt = map.expiresAt(key);
  if (endsAt !== undefined) return { count: map.updateSync(key, (count = 0) => count + 1), endsAt };
  map.setSync(key, 1, { ttlMs: ttlOf(windowMs) });
  return { count: 1, endsAt: map.expiresAt(key)! };
}

/** Opens no window, and stops at zero. */
export function refundHit(map: HitMap, key: string): Hits | undefined {
  const hits = readHits(map, key);
  if (hits === undefined || hits.count === 0) return hits;
  return { count: map.updateSync(key, () => hits.count - 1), endsAt: hits.endsAt };
}

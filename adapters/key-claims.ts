/**
 * Records which keys of a map the adapters of this thread use, so that no adapter reads, counts or clears the
 * entries of another. Stores of the same adapter with the same prefix share their keys, as the stores of
 * different threads do.
 */
import { TangoError } from '../index.ts';

export interface KeyClaim {
  readonly adapter: string;
  /** Undefined for a cache, whose keys are arrays. */
  readonly prefix: string | undefined;
  /** For rate limiters, the settings of all limits in each scope of keys. See HitCounts.scope(). */
  readonly limits: Map<string, Set<string>>;
}

const claimsByMap = new WeakMap<object, Map<string | undefined, KeyClaim>>();

/** Throws ERR_INVALID_ARGUMENT if the keys overlap the keys of another adapter or prefix. */
export function claimKeys(
  map: { readonly name: string },
  adapter: string,
  prefix: string | undefined,
): KeyClaim {
  const claims = claimsByMap.get(map) ?? new Map<string | undefined, KeyClaim>();
  const same = claims.get(prefix);
  if (same?.adapter === adapter) return same;
  const claim = { adapter, prefix, limits: new Map() };
  for (const other of claims.values()) {
    if (!includes(claim, other) && !includes(other, claim)) continue;
    const text = 'two stores would use the same keys of a map';
    const values = `map=${map.name} first=${describe(other)} second=${describe(claim)}`;
    const remedy = 'give each store its own map, or prefixes that do not start with each other';
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: ${values}; ${remedy}`, {
      object: map.name,
    });
  }
  claimsByMap.set(map, claims.set(prefix, claim));
  return claim;
}

/** A store without a prefix clears the whole map, so it includes even the keys of a cache. */
function includes({ prefix }: KeyClaim, other: KeyClaim): boolean {
  return prefix === '' || (prefix !== undefined && other.prefix?.startsWith(prefix) === true);
}

function describe({ adapter, prefix }: KeyClaim): string {
  return prefix ? `${adapter}(${JSON.stringify(prefix)})` : adapter;
}

/** Types and helpers for the map that an application passes to an adapter. */
import { inspect } from 'node:util';
import { TangoError, TangoLogMap, TangoMap, TangoSortedMap } from '../index.ts';

export type AnyMap<K, V> = TangoMap<K, V> | TangoLogMap<K, V> | TangoSortedMap<K, V>;

/** A map that was opened either with these type arguments or with none. */
export type GivenMap<K, V> = AnyMap<K, V> | AnyMap<unknown, unknown>;
export type GivenSortedMap<K, V> = TangoSortedMap<K, V> | TangoSortedMap;

/** The calls on the log behind a map: transactions, durability and synchronization with a cluster. */
export type AdapterLog = ReturnType<typeof TangoMap.adapterLogOf>;

/** Use these instead of the global `Date`, which a test may replace. See common/dates.ts. */
export const { clockMs, newDate, RealDate } = TangoMap.adapterDates;
export const { checkCalls, checkDefined, checkKeys, checkSurplus, isCallback } =
  TangoMap.adapterChecks;

/** A century, which is effectively unlimited but still ends on a valid date. */
const TTL_MS_MAX = 100 * 365 * 86_400_000;

export function checkMap<K, V>(map: GivenMap<K, V>): AnyMap<K, V> {
  const isMap = [TangoMap, TangoLogMap, TangoSortedMap].some((Type) => map instanceof Type);
  if (!isMap) throw invalid('map', map, 'the result of `await tango.map(name)`');
  return map as AnyMap<K, V>;
}

export function checkSortedMap<K, V>(map: GivenSortedMap<K, V>): TangoSortedMap<K, V> {
  if (map instanceof TangoSortedMap) return map as TangoSortedMap<K, V>;
  throw invalid('map', map, 'the result of `await tango.sortedMap(name)`');
}

/** Rounds and clamps `ms` to a valid `ttlMs`. Packages also pass zero, fractions and Infinity. */
export function ttlOf(ms: number): number {
  return Math.min(Math.max(Math.ceil(ms), 1), TTL_MS_MAX);
}

export function invalid(name: string, value: unknown, expected: string): TangoError {
  const shown = inspect(value, { depth: -1, maxStringLength: 80 });
  return new TangoError('ERR_INVALID_ARGUMENT', `${name} must be ${expected}: ${name}=${shown}`);
}

/**
 * Like Promise.all(), for a call that consists of separate changes. If one of them fails, others may succeed,
 * so the error has the outcome 'unknown'.
 */
export function allChanges<T>(changes: readonly Promise<T>[]): Promise<T[]> {
  return Promise.all(changes).catch((error: unknown) => {
    if (!(error instanceof TangoError) || error.code === 'ERR_READ_ONLY' || changes.length === 1)
      throw error;
    throw new TangoError(error.code, error.message, { ...error.toJSON(), outcome: 'unknown' });
  });
}

/** The entries of a replicated map, each with the position that set it last, and with its deadline. */
import type { Undo } from '../../runtime/objects/base/trials.ts';

/** The deadline of an entry that does not expire. An entry is due from its deadline on. */
export const NEVER = Number.POSITIVE_INFINITY;
/** A time at which nothing is due. */
export const TIMELESS = Number.NEGATIVE_INFINITY;

/** Goes through entries. Its fields are those of one entry, once advance() has returned true. */
export interface Cursor<K, V> {
  readonly key: K;
  readonly value: V;
  readonly version: number;
  readonly deadline: number;
  /** Moves to the next entry that is not due at `now`. False: there is none. */
  advance(now: number): boolean;
}

/** What TangoMap and TangoSortedMap implement differently. */
export interface VersionedEntries<K, V> {
  readonly size: number;
  /** No deadline is earlier. It may be that of an entry that is gone, until due() has looked for it. */
  readonly earliest: number;
  has(key: K): boolean;
  get(key: K): V | undefined;
  /** Position of the entry that set the key; undefined: it is absent. */
  version(key: K): number | undefined;
  /** NEVER also if the key is absent. */
  deadline(key: K): number;
  set(key: K, value: V, version: number, deadline: number): void;
  /** Returns whether the key existed. */
  delete(key: K): boolean;
  clear(): void;
  /** Up to `max` keys that are due at `now`. */
  due(now: number, max: number): K[];
  /** What follows is on trial, until the returned function takes it back. */
  tryOut(): Undo;
  /** Over the entries as they are now, whatever is changed later. O(1), and may be abandoned. */
  cursor(): Cursor<K, V>;
  /** Empty entries of the same kind. */
  fresh(): VersionedEntries<K, V>;
  /** Takes over the entries of `other`, which fresh() has made, and which is not used any more. */
  become(other: VersionedEntries<K, V>): void;
}

/** What `pick` makes of each entry, due or not. */
export function* allOf<K, V, T>(
  cursor: Cursor<K, V>,
  pick: (entry: Cursor<K, V>) => T,
): IterableIterator<T> {
  while (cursor.advance(TIMELESS)) yield pick(cursor);
}

/**
 * How many deadlines in a row are due, from an index on, in steps of 1 or -1. A function by itself, which is
 * compiled soon: a read may have to pass a million.
 */
export function dueInRow(
  deadlines: readonly number[],
  from: number,
  step: number,
  now: number,
): number {
  let at = from;
  while (at >= 0 && at < deadlines.length && deadlines[at] <= now) at += step;
  return Math.abs(at - from);
}

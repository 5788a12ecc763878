/** How an application declares an index, and the validation of that declaration. */
import { checkKeys, invalid } from '../../common/arguments.ts';

/**
 * Computes the value under which a secondary index stores an entry, or `undefined` to leave the entry out.
 * The function must be pure: it depends only on its arguments and changes nothing. An array counts as a
 * single index value; see {@link IndexDefinition} for several values per entry.
 *
 * If the function throws or returns an invalid key, the entry is left out, and the next query emits the
 * warning `TANGO_ENTRY_NOT_INDEXED`. A value that cannot be sorted is left out of ranges in the same way.
 */
export type IndexFunction<K, V> = (value: V, key: K) => unknown;

/**
 * Defines a secondary index. A plain function gives each entry one index value. With `{ each }`, the entry
 * is indexed under every element of the returned array or set; `undefined` or `null` leaves the entry out.
 * `{ by }` is the same as a plain function, but can have a `version`: see {@link IndexOptions}.
 *
 * @example
 * ```js
 * const players = await tango.map('players', { indexes: { tag: { each: (p) => p.tags } } });
 * await players.set('ann', { tags: ['chess', 'go'] });
 * console.log(players.find('tag', 'go').length); // 1
 * ```
 */
export type IndexDefinition<K, V> =
  | IndexFunction<K, V>
  | ({ readonly by: IndexFunction<K, V>; readonly each?: NotSet } & IndexOptions)
  | ({ readonly each: (value: V, key: K) => Iterable<unknown> | null | undefined } & IndexOptions);

/** Lets a program that never uses `by` call `each` on every definition that is not a function. */
// biome-ignore lint/suspicious/noExplicitAny: an optional property of any other type cannot be called
type NotSet = any;

/** The options of an {@link IndexDefinition}. */
export interface IndexOptions {
  /**
   * Declares that every thread whose index of this map has the same name and version computes the same index
   * values. A large map then builds the index once per process, and its threads share it. Change the version
   * whenever the function or the codec changes. It is a string or a finite number.
   * @default Each thread builds its own index.
   */
  readonly version?: string | number | undefined;
  /**
   * Writes the index of a large map into the checkpoints of a log on disk, so that a restart or another
   * process does not build it again. It requires a `version`, which then also applies across restarts. It has
   * no effect in memory, in etcd, or with `values: 'log'`. The index is rebuilt if the source text of its
   * function changes. See docs/guides/indexes.md#stored-indexes.
   * @default `false`
   */
  readonly stored?: boolean | undefined;
}

/** Throws ERR_INVALID_ARGUMENT unless `index` is a valid definition. */
export function checkIndex(what: string, index: unknown): void {
  if (typeof index === 'function') return;
  const { by, each, version, stored } = (index ?? {}) as Record<string, unknown>;
  if (typeof (each ?? by) !== 'function' || (each !== undefined && by !== undefined))
    throw invalid(what, index, 'a function of the value, { by: function } or { each: function }');
  checkKeys(what, index, ['by', 'each', 'version', 'stored']);
  if (stored !== undefined && typeof stored !== 'boolean')
    throw invalid(`${what}.stored`, stored, 'true or false');
  if (stored && version === undefined)
    throw invalid(`${what}.version`, version, 'a string or a finite number if the index is stored');
  if (version !== undefined && typeof version !== 'string' && !Number.isFinite(version))
    throw invalid(`${what}.version`, version, 'a string or a finite number');
}

/** The types with which an application declares an index. */

/**
 * Defines a secondary index by the fields of the values: one path, or an array of paths for a compound
 * index. With `{ each }`, the entry is indexed under every element of the array or set in that field.
 *
 * On a large map without a `codec`, the index is shared and stored by default, and needs no `version`. Every
 * thread then maintains it, until {@link Tango.dropIndex} removes it.
 *
 * @example
 * ```js
 * const users = await tango.map('users', {
 *   indexes: { city: 'address.city', name: ['last', 'first'], tag: { each: 'tags' } },
 * });
 * await users.set(1, { first: 'Ann', last: 'Lee', address: { city: 'Rome' }, tags: ['go'] });
 * console.log(users.find('name', ['Lee', 'Ann']).length); // 1
 * ```
 */
export type FieldIndex<V = unknown> =
  | FieldPath<V>
  | readonly FieldPath<V>[]
  | ({ readonly by: FieldPath<V> | readonly FieldPath<V>[] } & IndexOptions)
  | ({ readonly each: FieldPath<V> | readonly FieldPath<V>[] } & IndexOptions);

/**
 * Field names with dots between them, such as `'address.city'`. Put a name that contains a dot in double
 * quotes: `'"sepal.length"'`. TypeScript checks the first name against `V`. See
 * docs/reference/objects.md#field-paths.
 */
export type FieldPath<V = unknown> = CheckedPath<V> | PlainName<V>;

type CheckedPath<V> = [FirstName<V>] extends [never]
  ? string
  : FirstName<V> | `${FirstName<V>}.${string}`;

/** Unlike CheckedPath, TypeScript can evaluate this for a type parameter, from its constraint. */
type PlainName<V> = keyof { [Name in keyof V as Exclude<Name, NeedsQuotes>]: unknown } & string;

type NeedsQuotes = '' | `"${string}` | `${string}.${string}`;

/** The spellings of the fields of each member of the union `V`. */
type FirstName<V> = V extends unknown ? Spelling<`${keyof V & (string | number)}`> : never;

type Spelling<Name extends string> =
  | Exclude<Name, NeedsQuotes>
  | (Name extends `${string}${'"' | '\\' | '\n'}${string}`
      ? `"${string}\\${string}"`
      : `"${Name}"`);

/**
 * Computes the value under which a secondary index stores an entry, or `undefined` to leave the entry out.
 * The function must be pure: it depends only on its arguments and changes nothing. An array counts as a
 * single index value; see {@link IndexDefinition} for several values per entry.
 *
 * If the function throws or returns an invalid key, a write fails with `ERR_INVALID_ARGUMENT`. If the map has
 * such an entry all the same, queries of the index fail with `ERR_NOT_INDEXED`. So do ranges, if a value
 * cannot be sorted. See docs/reference/objects.md#index-functions.
 */
export type IndexFunction<K, V> = (value: V, key: K) => unknown;

/**
 * Defines a secondary index of computed values. To index a field, use a {@link FieldIndex}.
 *
 * A plain function gives each entry one index value. With `{ each }`, the entry is indexed under every
 * element of the returned array or set; `undefined` or `null` leaves the entry out.
 * `{ by }` is the same as a plain function, but can have a `version`: see {@link IndexOptions}.
 *
 * @example
 * ```js
 * const posts = await tango.map('posts', { indexes: { word: { each: (p) => p.title.split(' ') } } });
 * await posts.set(1, { title: 'chess and go' });
 * console.log(posts.find('word', 'go').length); // 1
 * ```
 */
export type IndexDefinition<K, V> =
  | IndexFunction<K, V>
  | ({ readonly by: IndexFunction<K, V> } & IndexOptions)
  | ({ readonly each: (value: V, key: K) => Iterable<unknown> | null | undefined } & IndexOptions);

/** The options of an {@link IndexDefinition} or a {@link FieldIndex}. */
export interface IndexOptions {
  /**
   * Declares that every thread whose index of this map has the same name and version computes the same index
   * values. A large map then builds the index once per process, and its threads share it. Change the version
   * whenever the function or the codec changes. It is a string or a finite number. A field index ignores it
   * unless the map has a codec, because its paths are its version.
   * @default Each thread builds its own index.
   */
  readonly version?: string | number | undefined;
  /**
   * Writes the index of a large map into the checkpoints of a log on disk, so that a restart or another
   * process does not build it again. It has no effect in memory, in etcd, or with `values: 'log'`. With a
   * function or a codec, it requires a `version`, and the index is rebuilt if their source text changes. See
   * docs/guides/indexes.md#stored-indexes.
   * @default `true` for a field index of a map without a codec, and otherwise `false`.
   */
  readonly stored?: boolean | undefined;
}

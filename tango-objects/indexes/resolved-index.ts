/** Validates the declarations of indexes, and converts field indexes into index functions. */
import { checkKeys, invalid } from '../../common/arguments.ts';
import { normalizePaths, type Paths, readerOf, showPaths } from './field-paths.ts';
import type { IndexDefinition, IndexOptions } from './index-definition.ts';

/** What a field index has in addition to its function. */
export interface Fields {
  readonly paths: Paths;
  /** False if the application's code decodes the values, so that other threads cannot compute the index. */
  readonly isPortable: boolean;
}

const fieldsByIndex = new WeakMap<object, Fields>();

/** Returns undefined unless `index` is the result of fieldIndex(). */
export function fieldsOf<K, V>(index: IndexDefinition<K, V>): Fields | undefined {
  return fieldsByIndex.get(index);
}

export function fieldIndex<K, V>(
  fields: Fields,
  isEach: boolean,
  { version, stored }: IndexOptions = {},
): IndexDefinition<K, V> {
  const read = readerOf(fields.paths);
  const options = fields.isPortable
    ? { version: showPaths(fields.paths), stored: stored ?? true }
    : { version, stored };
  const index = isEach
    ? { each: read as (value: V) => Iterable<unknown>, ...options }
    : { by: read, ...options };
  fieldsByIndex.set(index, fields);
  return index;
}

/**
 * Returns the option `indexes` with a function for every index. Throws ERR_INVALID_ARGUMENT.
 * @param hasCodec Whether the application's code decodes the map's values.
 */
export function resolveIndexes<K, V>(
  indexes: unknown,
  hasCodec: boolean,
): Record<string, IndexDefinition<K, V>> {
  // An array of paths would declare indexes with the names 0, 1 and so on.
  if (typeof indexes !== 'object' || !indexes || (Array.isArray(indexes) && indexes.some(isPaths)))
    throw invalid(
      'indexes',
      indexes,
      'an object that maps index names to field paths or functions',
    );
  return Object.fromEntries(
    Object.entries(indexes).map(([name, one]) => [name, resolve(`indexes.${name}`, one, hasCodec)]),
  );
}

function resolve<K, V>(what: string, index: unknown, hasCodec: boolean): IndexDefinition<K, V> {
  if (typeof index === 'function') return index as IndexDefinition<K, V>;
  const options = (isPaths(index) ? { by: index } : (index ?? {})) as Record<string, unknown>;
  const { by, each, version, stored } = options;
  const source = each ?? by;
  const isFunction = typeof source === 'function';
  if (!(isFunction || isPaths(source)) || (each !== undefined && by !== undefined)) {
    const forms = 'a field path, an array of paths, a function of the value';
    throw invalid(what, index, `${forms}, or an object that has one of these as by or each`);
  }
  checkKeys(what, options, ['by', 'each', 'version', 'stored']);
  if (stored !== undefined && typeof stored !== 'boolean')
    throw invalid(`${what}.stored`, stored, 'true or false');
  if (stored && version === undefined && (isFunction || hasCodec)) {
    const condition = isFunction ? 'the index is stored' : 'a map with a codec stores the index';
    throw invalid(`${what}.version`, version, `a string or a finite number if ${condition}`);
  }
  if (version !== undefined && typeof version !== 'string' && !Number.isFinite(version))
    throw invalid(`${what}.version`, version, 'a string or a finite number');
  if (isFunction) return index as IndexDefinition<K, V>;
  const fields = { paths: normalizePaths(what, source), isPortable: !hasCodec };
  return fieldIndex(fields, each !== undefined, options);
}

function isPaths(value: unknown): boolean {
  return typeof value === 'string' || Array.isArray(value);
}

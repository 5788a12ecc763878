/**
 * The entries that an index cannot answer for (docs/reference/objects.md#index-functions). A write checks its
 * value, but other threads may lack the index. So each index also tracks such entries, and its queries fail.
 */
import { TangoError } from '../../common/tango-error.ts';
import { encodeKey } from '../../runtime/objects/values/object-key.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import type { IndexDefinition } from './index-definition.ts';
import { elementsOf, type IndexValues, isEach, resultOf } from './index-values.ts';

/** The index function has thrown for the entry, or has returned a value that only find() can match. */
export type IndexProblem = 'failed' | 'unsortable';

export interface DeclaredIndex<K, V> {
  readonly name: string;
  readonly index: IndexDefinition<K, V>;
}

export interface LeftOutEntry<K> {
  readonly key: K;
  /** Returns the result or the error of the index function. */
  values(): IndexValues;
}

/** An array of this many short primitives is certainly a valid key. */
const SHORT_LENGTH_MAX = 64;

/** The entries that one index leaves out, by a number of the index's choice. */
export class LeftOutEntries<T> {
  readonly #entries: Partial<Record<IndexProblem, GrowingMap<number, T>>> = {};
  /** Whether no entry has ever been added. Read-only outside this class. */
  isUnused = true;

  add(problem: IndexProblem, number: number, entry: T): void {
    this.isUnused = false;
    (this.#entries[problem] ??= new GrowingMap()).set(number, entry);
  }

  delete(problem: IndexProblem, number: number): void {
    this.#entries[problem]?.delete(number);
  }

  with(problem: IndexProblem): Iterable<[number, T]> {
    return this.#entries[problem] ?? [];
  }
}

/** Throws ERR_INVALID_ARGUMENT unless the index has values, or no value, for an entry that is to be set. */
export function checkIndexable<K, V>(
  object: string,
  { name, index }: DeclaredIndex<K, V>,
  key: K,
  value: V,
): void {
  try {
    if (!isEach(index)) return checkResult(resultOf(index, key, value));
    for (const result of elementsOf(index, key, value)) checkResult(result);
  } catch (cause) {
    const text = `an index cannot be computed for the value: object=${object}, index=${name}`;
    const remedy = 'correct the value, or let the index function return undefined for it';
    const details = { object, key, cause };
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; ${remedy}${reasonOf(cause)}`, details);
  }
}

/** The message omits the key, which may be a secret, such as a session id. */
export function notIndexedError(
  object: string,
  index: string,
  problem: IndexProblem,
  { key, values }: LeftOutEntry<unknown>,
): TangoError {
  const why = problem === 'failed' ? 'cannot be computed' : 'cannot be sorted';
  const text = `the query would omit an entry whose index value ${why}: object=${object}, index=${index}`;
  const remedy = 'correct or delete the entry that has the key error.key, or change the index';
  const { cause }: { cause?: unknown } = Object(values());
  return new TangoError('ERR_NOT_INDEXED', `${text}; ${remedy}${reasonOf(cause)}`, {
    object,
    key,
    cause,
  });
}

/** Throws if encodeKey() would. Most results need no encoding for that, which would slow down each write. */
function checkResult(result: unknown): void {
  if (!isShort(result) && !isShortArray(result)) encodeKey(result);
}

function isShortArray(value: unknown): boolean {
  if (!Array.isArray(value) || value.length > SHORT_LENGTH_MAX) return false;
  for (let i = 0; i < value.length; i++) if (!isShort(value[i])) return false;
  return true;
}

function isShort(value: unknown): boolean {
  if (typeof value === 'string') return value.length <= 4 * SHORT_LENGTH_MAX;
  return (
    typeof value === 'number' || typeof value === 'boolean' || value === undefined || value === null
  );
}

function reasonOf(cause: unknown): string {
  const reason: unknown = Object(cause).message ?? cause;
  return typeof reason === 'string' ? `; the cause: ${reason}` : '';
}

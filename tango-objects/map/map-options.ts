/** What maps are opened with, and their keys are set with. */
import { checkKeys, invalid } from '../../common/arguments.ts';
import { checkDurability, type ObjectOptions } from '../../runtime/log/durability.ts';

/**
 * Returns what find() finds an entry by; undefined: nothing. Depends on its arguments alone, and changes
 * nothing.
 */
export type IndexFunction<K, V> = (value: V, key: K) => unknown;

/** With `each`, an entry is found by each of the values returned; undefined or null: by none. */
export type IndexDefinition<K, V> =
  | IndexFunction<K, V>
  | { readonly each: (value: V, key: K) => Iterable<unknown> | null | undefined };

/** For the calls that set a key. */
export interface ExpiryOptions {
  /** In how many milliseconds the entry expires, above 0; default: never. */
  readonly ttlMs?: number | undefined;
}

/** Stores values as bytes in the application's own format, which has to be the same in all threads. */
export interface ValueCodec<V> {
  /** Called when a value is set. The caller gets whatever it throws. */
  encode(value: V): Uint8Array;
  /** Called for each read. The bytes and the result belong to the reader, who also gets what it throws. */
  decode(bytes: Uint8Array): V;
}

export interface MapOptions<K = unknown, V = unknown, I extends string = string>
  extends ObjectOptions {
  /** By name. They belong to this thread: others may have different ones, or none. */
  readonly indexes?: Readonly<Record<I, IndexDefinition<K, V>>> | undefined;
  /** Default: any plain data, and what structured clone supports. */
  readonly codec?: ValueCodec<V> | undefined;
  /**
   * Where values are: in each thread's memory (default), or read from the log on demand. Fixed for the name,
   * like its type.
   */
  readonly values?: 'memory' | 'log' | undefined;
}

/** The options of a map whose values are in the log. */
export interface LogMapOptions<K = unknown, V = unknown, I extends string = string>
  extends MapOptions<K, V, I> {
  readonly values: 'log';
}

/** The name of an index: one of those that were declared, `I`, or a text known only at run time. */
export type IndexName<I extends string, N extends string> = string extends N ? N : I;

const MAP_OPTIONS = ['indexes', 'codec', 'values', 'durability'];

/** Throws ERR_INVALID_ARGUMENT. */
export function checkMapOptions<K, V>(what: string, options: unknown): MapOptions<K, V> {
  if (options === undefined) return {};
  checkKeys(what, options, MAP_OPTIONS);
  checkDurability((options as ObjectOptions).durability);
  const { indexes, codec, values = 'memory' } = options as MapOptions<K, V>;
  if (indexes !== undefined) {
    if (typeof indexes !== 'object' || indexes === null) {
      throw invalid('indexes', indexes, 'functions by name');
    }
    for (const [name, one] of Object.entries(indexes)) {
      if (typeof one === 'function') continue;
      if (typeof one?.each !== 'function')
        throw invalid(`indexes.${name}`, one, 'a function of the value, or { each: function }');
      checkKeys(`indexes.${name}`, one, ['each']);
    }
  }
  if (codec !== undefined) {
    if (typeof codec?.encode !== 'function' || typeof codec.decode !== 'function') {
      throw invalid('codec', codec, '{ encode, decode }');
    }
  }
  if (values !== 'memory' && values !== 'log') throw invalid('values', values, "'memory' or 'log'");
  return options as MapOptions<K, V>;
}

const EXPIRY_OPTIONS = ['ttlMs'];

/** undefined: there is none. Throws ERR_INVALID_ARGUMENT. */
export function ttlOf(what: string, options: ExpiryOptions): number | undefined {
  checkKeys(what, options, EXPIRY_OPTIONS);
  const { ttlMs } = options;
  return ttlMs === undefined ? undefined : checkTtl(ttlMs);
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkTtl(ttlMs: unknown): number {
  if (typeof ttlMs === 'number' && ttlMs > 0 && Number.isFinite(ttlMs)) return ttlMs;
  throw invalid('ttlMs', ttlMs, 'a finite number above 0');
}

/**
 * Rejects the arguments that abstract-level would ignore, or encode as the text of a bound. Unknown options
 * of a write pass, because the interface forwards them to hooks and events.
 */
import { checkDefined, checkKeys, checkSurplus, invalid } from './maps.ts';

type Method = (this: object, ...args: unknown[]) => unknown;
type Options = Record<string, unknown>;

const BOUNDS = ['gt', 'gte', 'lt', 'lte'];
const RANGE_OPTIONS = [...BOUNDS, 'reverse', 'limit', 'keyEncoding', 'valueEncoding', 'snapshot'];
/** `custom` is data for the listeners of the event 'clear', as in the published tests of the interface. */
const CLEAR_OPTIONS = [...RANGE_OPTIONS, 'sync', 'custom'];
/** The last three tune the caches of other implementations, and do not affect a result. */
const READ_OPTIONS = [
  ...RANGE_OPTIONS,
  'keys',
  'values',
  'signal',
  'fillCache',
  'highWaterMark',
  'highWaterMarkBytes',
];

/** For each method, a function that checks its arguments and returns the arguments to pass on. */
const CHECKS: Record<string, (args: unknown[]) => unknown[]> = {
  iterator: checkRead,
  keys: checkRead,
  values: checkRead,
  clear: checkClear,
  put: (args) => checkWrite('level.put', ['key', 'value', 'options?'], args),
  del: (args) => checkWrite('level.del', ['key', 'options?'], args),
};

export function checkOpenOptions(options: { readonly errorIfExists?: unknown } | undefined): void {
  if (!options?.errorIfExists) return;
  const expected = 'omitted, because the map always exists; check its size instead';
  throw invalid('errorIfExists', options.errorIfExists, expected);
}

/** Checks the calls on a database and its sublevels, BEFORE their bounds are encoded. */
export function checkLevelCalls<L extends object>(level: L): L {
  const original: Record<string, Method> = Object.getPrototypeOf(level);
  const define = (name: string, value: Method): void =>
    void Object.defineProperty(level, name, { value, writable: true, configurable: true });
  for (const [name, check] of Object.entries(CHECKS)) {
    define(name, function (...args) {
      let checked: unknown[];
      try {
        checked = check(args);
      } catch (error) {
        if (check === checkRead) throw error;
        return Promise.reject(error);
      }
      return original[name].apply(this, checked);
    });
  }
  define('_sublevel', function (...args) {
    return checkLevelCalls(original._sublevel.apply(this, args) as object);
  });
  return level;
}

function checkWrite(name: string, parameters: string[], args: unknown[]): unknown[] {
  checkSurplus(name, parameters, args);
  const options = args[parameters.length - 1] ?? {};
  if (typeof options !== 'object') throw invalid('options', options, 'an object');
  return args;
}

/** Removes the undefined bounds of a first page. */
function checkRead(args: unknown[]): unknown[] {
  checkSurplus('level.iterator', ['options?'], args);
  if (args[0] === undefined || args[0] === null) return args;
  checkKeys('iterator', args[0], READ_OPTIONS);
  const options: Options = { ...args[0] };
  for (const name of BOUNDS) if (options[name] === undefined) delete options[name];
  checkRange(options);
  return [options];
}

function checkClear(args: unknown[]): unknown[] {
  checkSurplus('level.clear', ['options?'], args);
  if (args.length === 0) return args;
  checkKeys('clear', args[0], CLEAR_OPTIONS);
  const options = args[0] as Options;
  for (const name of RANGE_OPTIONS) checkDefined(options, name, 'if it is not to restrict clear()');
  for (const name of BOUNDS) if (options[name] === null) throw invalid(name, null, 'a key');
  if (options.limit === null) throw invalid('limit', null, 'a non-negative integer');
  checkRange(options);
  return args;
}

function checkRange(options: Options): void {
  for (const name of BOUNDS) {
    if ([options[name]].flat().some((part) => Number.isNaN(part?.valueOf?.())))
      throw invalid(name, options[name], 'a key, and not NaN or an invalid date');
  }
  const limit = options.limit ?? -1;
  if (limit !== Infinity && !(Number.isInteger(limit) && (limit as number) >= -1))
    throw invalid('limit', limit, 'a non-negative integer, or -1 or Infinity for no limit');
}

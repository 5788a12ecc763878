/**
 * Rejects the options that abstract-level would ignore at the cost of data. Other unknown options pass,
 * because its interface forwards them to hooks and events.
 */
import { checkDefined, checkKeys, checkSurplus, invalid } from './maps.ts';

/** A database or a sublevel. */
interface Level {
  clear(...args: unknown[]): Promise<void>;
  _sublevel(...args: unknown[]): Level;
}

const BOUNDS = ['gt', 'gte', 'lt', 'lte'];
const CLEAR_OPTIONS = [
  ...BOUNDS,
  'reverse',
  'limit',
  'keyEncoding',
  'valueEncoding',
  'snapshot',
  'sync',
];

export function checkOpenOptions(options: { readonly errorIfExists?: unknown } | undefined): void {
  if (options?.errorIfExists)
    throw invalid(
      'errorIfExists',
      options.errorIfExists,
      'omitted, because the map always exists; check its size instead',
    );
}

/** Checks the calls of `clear()` on a database and its sublevels, BEFORE their bounds are encoded as text. */
export function checkClears<L extends object>(database: L): L {
  const { clear, _sublevel } = Object.getPrototypeOf(database) as Level;
  const methods: Level = {
    async clear(...args) {
      checkSurplus('level.clear', ['options?'], args);
      if (args.length > 0) checkClearOptions(args[0]);
      return clear.apply(this, args);
    },
    _sublevel(...args) {
      return checkClears(_sublevel.apply(this, args));
    },
  };
  return Object.assign(database, methods);
}

function checkClearOptions(given: unknown): void {
  const options: Record<string, unknown> = Object(given);
  // The published tests of the interface pass a custom option beside a bound.
  if (!BOUNDS.some((name) => name in options)) checkKeys('clear', given, CLEAR_OPTIONS);
  for (const name of CLEAR_OPTIONS) checkDefined(options, name, 'if it is not to restrict clear()');
  for (const name of BOUNDS) {
    const bound = options[name];
    if (bound === null || [bound].flat().some((part) => Number.isNaN(part?.valueOf())))
      throw invalid(name, bound, 'a key, and not null, NaN or an invalid date');
  }
  const { limit = -1 } = options;
  if (limit !== Infinity && !(Number.isInteger(limit) && (limit as number) >= -1))
    throw invalid('limit', limit, 'a non-negative integer, or -1 or Infinity for no limit');
}

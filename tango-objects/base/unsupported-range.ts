/**
 * Detects a range that is passed to a method without ranges, as in `set.clear({ prefix })`. Ignoring the
 * range would widen the call to all elements. Methods ignore every other surplus argument, so that they work
 * as callbacks and event listeners.
 */
import { TangoError } from '../../common/tango-error.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import { running } from '../../runtime/objects/base/running.ts';

const BOUNDS = ['gte', 'gt', 'lte', 'lt', 'prefix'];
/** These names are also common in the data of events, so they count only if the object has no others. */
const MODIFIERS = ['start', 'end', 'offset', 'limit', 'index', 'equals', 'reverse'];

/** Throws ERR_INVALID_ARGUMENT if the arguments of a call of `method` start with a range. */
export function checkNoRange(method: string, args: ArrayLike<unknown>): void {
  if (hasRange(args)) throw rangeError(method, args[0]);
}

/**
 * Like checkNoRange(), but returns a rejected promise, or undefined if there is no range. In a transaction
 * it throws, because the transaction function would not notice a rejection.
 */
export function rejectRange(method: string, args: ArrayLike<unknown>): Promise<never> | undefined {
  if (!hasRange(args)) return undefined;
  const error = rangeError(method, args[0]);
  if (running.length > 0) throw error;
  return timeSliced(Promise.reject(error));
}

/** Returns the names of the options in a call's first argument, or none if it is not an object literal. */
export function optionNamesIn(args: ArrayLike<unknown>): string[] {
  const options = args[0];
  // forEach() and map() pass three arguments, of which the first is an element.
  if (args.length === 3 || !isPlain(options)) return [];
  return Object.keys(options).filter((name) => options[name] !== undefined);
}

function hasRange(args: ArrayLike<unknown>): boolean {
  if (args.length === 0) return false;
  const names = optionNamesIn(args);
  if (names.some((name) => BOUNDS.includes(name))) return true;
  return (
    names.every((name) => MODIFIERS.includes(name)) && names.some((name) => name !== 'reverse')
  );
}

function rangeError(method: string, range: unknown): TangoError {
  const text =
    `${method}() does not accept a range: options={ ${optionNamesIn([range]).join(', ')} }; ` +
    'only a sorted map has ranges of keys, in range(), keys(), count() and clear()';
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

/** Recognizes the object literals of any realm. */
function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

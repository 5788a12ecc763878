/**
 * Detects arguments that a public method would ignore, such as the range in `set.clear({ prefix })`.
 *
 * A method that is used as a callback also receives more arguments than it declares, and must accept them.
 * There are therefore two checks. Queries and calls that remove elements use hasSurplus(), which accepts only
 * what iterations and standard events pass. Methods that make sense as a listener for any event, such as
 * `add` and `close`, use hasOptions().
 */
import { builtInNameOf, show } from '../common/arguments.ts';
import { TangoError } from '../common/tango-error.ts';
import { timeSliced } from './log/time-slices.ts';
import { running } from './objects/base/running.ts';

/** The options of this library's calls, and their usual names elsewhere. Other objects may be event data. */
const OPTION_NAMES = new Set(
  `signal timeoutMs timeout drain force durability sync retries ttlMs ttl expires expiresAt delayMs
   version ifVersion ifAbsent recursive ephemeral prefix gt gte lt lte limit objects streams
   group priority min max`.split(/\s+/),
);

/** Returns true if a call has a meaningful argument after the first `count`. */
export function hasSurplus(args: IArguments, count: number): boolean {
  return args.length > count && !isIndexed(args, count) && someAfter(args, count, isMeaningful);
}

/** Returns true if a call has options or an AbortSignal after the first `count` arguments. */
export function hasOptions(args: IArguments, count: number): boolean {
  return args.length > count && someAfter(args, count, isOptions);
}

/** Creates the error for a call of `method` that has more than `count` arguments. */
export function surplusError(
  method: string,
  args: IArguments,
  count: number,
  remedy?: string,
): TangoError {
  const surplus = Array.from(args).slice(count).find(isMeaningful);
  const shown = isPlain(surplus)
    ? `{ ${Object.keys(surplus).slice(0, 8).join(', ')} }`
    : show(surplus);
  const accepted = ['no arguments', 'only one argument'][count] ?? `only ${count} arguments`;
  const text = `${method}() accepts ${accepted}: argument=${shown}`;
  return new TangoError('ERR_INVALID_ARGUMENT', remedy ? `${text}; ${remedy}` : text);
}

/** Rejects with surplusError(). In a transaction function it throws, because a rejection would be missed. */
export function rejectSurplus(method: string, args: IArguments, count: number): Promise<never> {
  const error = surplusError(method, args, count);
  if (running.length > 0) throw error;
  return timeSliced(Promise.reject(error));
}

/** Tests the arguments after the first `count`, unless they come from a call such as forEach() or map(). */
function someAfter(args: IArguments, count: number, test: (value: unknown) => boolean): boolean {
  if (isIteration(args) || (count === 1 && isStreamOperator(args))) return false;
  for (let i = count; i < args.length; i++) if (test(args[i])) return true;
  return false;
}

/** forEach(), map() and similar functions pass an element, its key and the collection. */
function isIteration(args: IArguments): boolean {
  const [, key, collection] = args;
  if (args.length !== 3 || typeof collection !== 'object' || collection === null) return false;
  return Symbol.iterator in collection || (typeof key === 'string' && key in collection);
}

/** The operators of a Readable pass a chunk and `{ signal }`. A signal that is not aborted has no effect. */
function isStreamOperator({ length, 1: options }: IArguments): boolean {
  if (length !== 2 || !isPlain(options) || Object.keys(options).length !== 1) return false;
  return (
    builtInNameOf(options.signal) === 'AbortSignal' && !(options.signal as AbortSignal).aborted
  );
}

/** Array.from() and iterators pass an element and its index. A signal passes its name and its number. */
function isIndexed(args: IArguments, count: number): boolean {
  return args.length === 2 && Number.isInteger(args[1]) && (count > 0 || !isPlain(args[0]));
}

/** Returns false for an absent value, empty options, and instances of classes such as Event and Error. */
function isMeaningful(value: unknown): boolean {
  if (typeof value !== 'object') return value !== undefined;
  if (isPlain(value)) return Object.values(value).some((option) => option !== undefined);
  return value !== null && (Symbol.iterator in value || builtInNameOf(value) !== undefined);
}

function isOptions(value: unknown): boolean {
  if (!isPlain(value)) return builtInNameOf(value) === 'AbortSignal';
  return Object.keys(value).some((name) => OPTION_NAMES.has(name) && value[name] !== undefined);
}

/** Recognizes the object literals of any realm. */
function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

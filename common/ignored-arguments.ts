/**
 * Warns about an argument that a method does not use, although the caller seems to have meant it, as in
 * `set.add(value, { ttlMs })` or `set.clear(value)`. The call proceeds, because a method also receives
 * surplus arguments when it serves as a callback or an event listener (docs/reference/objects.md#arguments).
 */
import { constants } from 'node:os';
import { show } from './arguments.ts';

type Arguments = ArrayLike<unknown>;

/** The names of options for expiry, in this library and in other stores. */
const EXPIRY_OPTION = /^(?:ttl|expir(?!ed)|maxAge|[ep]x$)/i;
/** The names that distinguish other options from the data of an event. */
const OPTION =
  /^(?:durability|timeout|delay|priority|limit|offset|reverse|prefix|recursive|[nx]x)(?:Ms)?$|version$/i;

/** The methods, or the messages, for which this thread has warned. */
const warned = new Set<string>();
/** `Array.from()` passes an element and 0, 1, 2 and so on. This is the next such index for each method. */
const nextIndexes = new Map<string, number>();

/** Warns if a method with `count` parameters has received further values or options. */
export function warnOfSurplus(method: string, args: Arguments, count: number): void {
  if (args.length <= count || warned.has(method) || isCallback(method, args)) return;
  if (count === 0 ? isSelector(args[0]) : areMeant(args, count)) warn(method, args[count]);
}

/** Like warnOfSurplus(), for `clear()`. An iteration has no reason to clear once for each element. */
export function warnOfMember(method: string, args: Arguments): void {
  if (isSelector(args[0]) && !isSignal(args)) warn(method, args[0]);
}

/** Like warnOfSurplus(), for a method without parameters that is often a listener, such as `close()`. */
export function warnOfOptions(method: string, args: Arguments): void {
  if (isOptions(args[0]) && !isIteration(args)) warn(method, args[0]);
}

/** Warns if `args[at]` has other options than `known`. For a method that may not reject unknown options. */
export function warnOfUnknown(method: string, args: Arguments, at: number, known: string[]): void {
  const names = typeof args[at] === 'boolean' ? [String(args[at])] : optionNamesOf(args[at]);
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length === 0 || isCallback(method, args)) return;
  const remedy = known.length === 0 ? 'it has no options' : `it accepts only ${known.join(', ')}`;
  warnOnce(method, `${method}() ignores an option: options={ ${unknown.join(', ')} }; ${remedy}`);
}

/** Emits TANGO_ARGUMENT_IGNORED, unless this thread has done so for `subject`. */
export function warnOnce(subject: string, text = subject): void {
  if (warned.has(subject)) return;
  warned.add(subject);
  process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_ARGUMENT_IGNORED' });
}

/** Warns if a method that adds all its arguments is about to add `{ ttlMs }` as an element. */
export function warnOfTrailingOptions(method: string, values: readonly unknown[]): void {
  if (values.length < 2 || !hasOnlyOptions(values.at(-1)) || isOptions(values.at(-2))) return;
  warn(method, values.at(-1), 'has no options, and adds them as an element');
}

/** Returns the names of the defined properties of an object literal of any realm, and otherwise none. */
export function optionNamesOf(options: unknown): string[] {
  if (!isPlain(options)) return [];
  return Object.keys(options).filter((name) => options[name] !== undefined);
}

export function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

function isCallback(method: string, args: Arguments): boolean {
  if (isIteration(args) || isSignal(args)) return true;
  if (args.length !== 2) return false;
  // The methods of a stream pass `{ signal }` after the element.
  if (typeof args[1] !== 'number') return optionNamesOf(args[1]).join() === 'signal';
  const next = nextIndexes.get(method) ?? 0;
  if (args[1] === next) nextIndexes.set(method, next + 1);
  return args[1] <= next;
}

/** forEach() and map() pass an element, its index or key, and the collection. */
function isIteration(args: Arguments): boolean {
  return args.length === 3 && typeof args[2] === 'object' && Symbol.iterator in Object(args[2]);
}

function isSignal(args: Arguments): boolean {
  return typeof args[0] === 'string' && Object.hasOwn(constants.signals, args[0]);
}

/** Whether the value can name or describe elements, unlike an event, an error or a socket. */
function isSelector(value: unknown): boolean {
  if (typeof value !== 'object') return value !== undefined && typeof value !== 'boolean';
  const tag = Object.prototype.toString.call(value);
  return /(?:Array|Date|RegExp|Map|Set)\]$/.test(tag) || optionNamesOf(value).length > 0;
}

/** Whether the surplus arguments are options, or further keys, members or amounts. */
function areMeant(args: Arguments, count: number): boolean {
  const isMore = (value: unknown): boolean =>
    isSelector(value) && !isPlain(value) && typeof value !== 'function';
  return isOptions(args[count]) || Array.from(args).slice(count).every(isMore);
}

function isOptions(value: unknown): boolean {
  return optionNamesOf(value).some(isOptionName);
}

function hasOnlyOptions(value: unknown): boolean {
  const names = optionNamesOf(value);
  return names.length > 0 && names.every(isOptionName);
}

function isOptionName(name: string): boolean {
  return EXPIRY_OPTION.test(name) || OPTION.test(name);
}

/** Shows no strings, because a member may be a secret, such as a token. */
function warn(method: string, argument: unknown, problem = 'ignores an argument'): void {
  const names = optionNamesOf(argument);
  const value = typeof argument === 'string' ? 'a string' : show(argument);
  const shown = names.length > 0 ? `{ ${names.join(', ')} }` : value;
  warnOnce(method, `${method}() ${problem}: argument=${shown}; ${remedyFor(method, names)}`);
}

function remedyFor(method: string, options: readonly string[]): string {
  if (options.some((name) => EXPIRY_OPTION.test(name)))
    return 'only the entries of a map can expire, as in map.set(key, value, { ttlMs })';
  const remedy = 'remove the argument or, for a listener, call the method from an arrow function';
  return /^(?:set|list|queue)\.clear/.test(method)
    ? `all elements are deleted, so ${remedy}`
    : remedy;
}

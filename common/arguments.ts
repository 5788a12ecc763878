/**
 * Validation of arguments from the application. Each error names the argument, its value and what is valid.
 */
import { TangoError } from './tango-error.ts';

/**
 * The credentials in a URL, in `user:password@host:port`, and in options that were not parsed. A password may
 * contain any character, even if that is invalid.
 */
const CREDENTIALS =
  /(?<=:\/\/).*(?=@)|(?<=^\w+:)(?!\/\/).*(?=@.*:\d)|(?<=password["']? ?[:=]).*/gis;

/** Formats any value briefly for an error message. */
export function show(value: unknown): string {
  if (typeof value === 'string')
    return JSON.stringify(value.slice(0, 4096).replace(CREDENTIALS, '…').slice(0, 80));
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function') return 'a function';
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (typeof value !== 'object' || value === null) return String(value);
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return tag.startsWith('Temporal.') ? `a ${tag}` : 'an object';
}

/** Creates the ERR_INVALID_ARGUMENT error "`name` must be `expected`". */
export function invalid(name: string, value: unknown, expected: string): TangoError {
  const text = `${name} must be ${expected}: ${name}=${show(value)}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

/**
 * Returns `value` if it is an integer from `min` to `max`, inclusive. Throws ERR_INVALID_ARGUMENT
 * otherwise.
 */
export function checkInteger(name: string, value: unknown, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || value > max) {
    throw invalid(name, value, `an integer from ${min} to ${max}`);
  }
  return value;
}

export function checkPosition(value: unknown, name = 'position'): number {
  return checkInteger(name, value, 0, Number.MAX_SAFE_INTEGER);
}

/** Validates an optional AbortSignal, and throws ERR_ABORTED if it is already aborted. */
export function checkSignal(signal: unknown): AbortSignal | undefined {
  const checked = asSignal(signal);
  if (checked?.aborted) throw abortedError(checked);
  return checked;
}

/** Like checkSignal(), but does not throw if the signal is already aborted. The caller handles that case. */
export function asSignal(signal: unknown): AbortSignal | undefined {
  if (signal === undefined) return undefined;
  // Check the shape instead of using instanceof: test frameworks provide their own AbortSignal class.
  const { aborted, addEventListener } = (signal ?? {}) as Partial<AbortSignal>;
  const isSignal = typeof aborted === 'boolean' && typeof addEventListener === 'function';
  if (!isSignal) throw invalid('signal', signal, 'an AbortSignal');
  return signal as AbortSignal;
}

export function abortedError(signal: AbortSignal): TangoError {
  return new TangoError('ERR_ABORTED', 'the operation was aborted', { cause: signal.reason });
}

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function') throw invalid(name, value, 'a function');
}

/**
 * Throws ERR_INVALID_ARGUMENT if `options` is not an object or has an unknown key, and suggests the most
 * similar known key. `what` names the call or option in the message.
 */
export function checkKeys(what: string, options: unknown, known: readonly string[]): void {
  if (!isPlain(options)) checkNotBuiltIn(what, options, known);
  for (const key of Object.keys(options as object)) {
    if (known.includes(key)) continue;
    const nearest = nearestWord(key, known);
    const hint = nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
    const text = `${what} accepts only ${known.join(', ')}: option=${show(key)}${hint}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text);
  }
}

/**
 * Rejects a primitive, and a value such as a Date or an AbortSignal, which would pass for empty options. An
 * AbortController has an option, its `signal`.
 */
function checkNotBuiltIn(what: string, options: unknown, known: readonly string[]): void {
  const name = Object.prototype.toString.call(options).slice('[object '.length, -1);
  const isGiven = (option: string): boolean =>
    !['undefined', 'function'].includes(typeof Object(options)[option]);
  if (name === 'Object' || known.some(isGiven)) return;
  const shown =
    typeof options === 'object' && options !== null ? `class=${name}` : `options=${show(options)}`;
  const text = `options must be an object: ${shown}; ${what} accepts { ${known.join(', ')} }`;
  throw new TangoError('ERR_INVALID_ARGUMENT', text);
}

/**
 * Throws ERR_INVALID_ARGUMENT if an option is present but undefined, because its default would widen a call.
 * @param omission What the call does without the option, as in "to list all groups".
 */
export function checkDefined(options: object, name: string, omission: string): void {
  if (!(name in options) || Reflect.get(options, name) !== undefined) return;
  const text = `the option ${name} is missing its value: ${name}=undefined`;
  throw new TangoError(
    'ERR_INVALID_ARGUMENT',
    `${text}; pass a value, or omit the option ${omission}`,
  );
}

/** Whether the value is an object literal of any realm, or has no prototype. */
export function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return (
    prototype === Object.prototype || Object.getPrototypeOf(prototype ?? Object.prototype) === null
  );
}

/** Returns a message suffix that suggests the closest known word, or lists all known words. */
export function hint(word: string, known: readonly string[]): string {
  const nearest = nearestWord(word, known);
  return nearest === undefined ? `: choose from ${known.join(', ')}` : `: did you mean ${nearest}?`;
}

/** Returns the known word that is most similar to `word`, or undefined if none is similar enough. */
export function nearestWord(word: string, known: readonly string[]): string | undefined {
  const distanceMax = Math.max(2, Math.floor(word.length / 3));
  const distanceTo = (one: string): number => editDistance(word.toLowerCase(), one.toLowerCase());
  const [nearest] = known.toSorted((a, b) => distanceTo(a) - distanceTo(b));
  return nearest !== undefined && distanceTo(nearest) <= distanceMax ? nearest : undefined;
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1] + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(change, row[j] + 1, next[j - 1] + 1));
    }
    row = next;
  }
  return row[b.length];
}

/**
 * Converts errors to plain data and back, so that they can cross threads. Structured clone retains only an
 * error's message, stack, cause and built-in class, such as TypeError, and loses custom classes, codes and
 * other properties.
 */

import { types } from 'node:util';
import { show } from '../../common/arguments.ts';
import { type PlainTangoError, stackOf, TangoError } from '../../common/tango-error.ts';
import { errorText } from '../jobs/state/job-failure.ts';

/** A thrown value, followed by the values that are nested in it. The list is flat, so depth has no limit. */
export type PlainError = readonly PlainPart[];

/** The properties of an error that hold other errors, as indexes into the PlainError. */
type Links = Readonly<Partial<Record<(typeof LINKS)[number], number>>>;

type PlainPart =
  | { readonly kind: 'tango'; readonly plain: PlainTangoError; readonly links: Links }
  | {
      readonly kind: 'error';
      readonly name: string;
      readonly message: string;
      readonly stack: string | undefined;
      readonly links: Links;
      /** The errors of an AggregateError, as indexes. */
      readonly errors: readonly number[] | undefined;
      /** The error's own enumerable properties, such as `code`. */
      readonly fields: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: 'value'; readonly value: unknown };

/** A SuppressedError, from a disposal that has failed, has `error` and `suppressed`. */
const LINKS = ['cause', 'error', 'suppressed'] as const;
/** The properties that PlainPart stores separately from `fields`. */
const STANDARD_FIELDS = ['name', 'message', 'stack', 'cause', 'errors'];
/** Ends a chain of causes that a getter extends forever. */
const PARTS_MAX = 100_000;
/** The main thread has a smaller stack than a worker, and cannot receive a value of about 3,000 levels. */
const DEPTH_MAX = 1000;

/** Converts any thrown value to data that can be cloned. Never throws. */
export function plainError(thrown: unknown): PlainError {
  const indexes = new Map<unknown, number>([[thrown, 0]]);
  const indexOf = (value: unknown): number => indexes.getOrInsert(value, indexes.size);
  const parts: PlainPart[] = [];
  // The iterator also visits the values that plainPart() adds.
  for (const value of indexes.keys()) {
    try {
      parts.push(
        parts.length < PARTS_MAX ? plainPart(value, indexOf) : { kind: 'value', value: '…' },
      );
    } catch {
      // A getter or a proxy has thrown.
      parts.push({ kind: 'value', value: simplified(value) });
    }
  }
  return parts;
}

function plainPart(thrown: unknown, indexOf: (nested: unknown) => number): PlainPart {
  if (!(thrown instanceof Error)) return { kind: 'value', value: toCloneable(thrown) };
  const names = thrown instanceof SuppressedError ? LINKS : LINKS.slice(0, 1);
  const present = names.filter((name) => Reflect.get(thrown, name) !== undefined);
  const links = Object.fromEntries(
    present.map((name) => [name, indexOf(Reflect.get(thrown, name))]),
  );
  if (thrown instanceof TangoError) {
    const { cause: _cause, key, ...rest } = thrown.toJSON();
    const plain = key === undefined ? rest : { ...rest, key: toCloneable(key) };
    return { kind: 'tango', plain: structuredClone(plain), links };
  }
  const errors = thrown instanceof AggregateError ? thrown.errors.map(indexOf) : undefined;
  const others = Object.entries(thrown).filter(([name]) => !STANDARD_FIELDS.includes(name));
  const fields = Object.fromEntries(others.map(([name, value]) => [name, toCloneable(value)]));
  const [name, message] = [String(thrown.name), String(thrown.message)];
  return { kind: 'error', name, message, stack: stackOf(thrown), links, errors, fields };
}

/** Returns an error that only describes a thrown value. */
export function simplified(thrown: unknown): Error {
  return new Error(errorText(thrown));
}

/** Returns the value if another thread can receive it, and otherwise a string that describes it. */
function toCloneable(value: unknown): unknown {
  return isTooDeep(value) || whyNotCloneable(value) !== undefined ? show(value) : value;
}

/** Whether receiving a clone of the value could overflow the stack. Never throws. */
export function isTooDeep(value: unknown, depth = 0, seen = new Set<unknown>()): boolean {
  if (typeof value !== 'object' || value === null || seen.has(value)) return false;
  // A proxy is not cloned.
  if (types.isProxy(value) || ArrayBuffer.isView(value)) return false;
  seen.add(value);
  return depth === DEPTH_MAX || nestedIn(value).some((one) => isTooDeep(one, depth + 1, seen));
}

/** Includes properties that are not enumerable, such as `cause`, which Node forwards with an error. */
function nestedIn(value: object): unknown[] {
  const isCollection = types.isMap(value) || types.isSet(value);
  const nested: unknown[] = isCollection ? [...value.keys(), ...value.values()] : [];
  for (const name of Object.getOwnPropertyNames(value)) {
    try {
      nested.push(Reflect.get(value, name));
    } catch {
      // The value of a getter that throws is not cloned either.
    }
  }
  return nested;
}

/** Returns the error that cloning the value would throw, or undefined if the value can be cloned. */
export function whyNotCloneable(value: unknown): unknown {
  if (value === null || (typeof value !== 'object' && typeof value !== 'function')) {
    return typeof value === 'symbol' ? new TypeError('a symbol cannot be cloned') : undefined;
  }
  try {
    structuredClone(value);
    return undefined;
  } catch (error) {
    return error;
  }
}

const BUILT_IN_ERRORS = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** Rebuilds what was thrown in the other thread. */
export function errorFrom(parts: PlainError): unknown {
  const values = parts.map(valueFrom);
  for (const [i, part] of parts.entries()) {
    if (part.kind === 'value') continue;
    const error = values[i] as Error;
    for (const [name, index] of Object.entries(part.links))
      defineNonEnumerable(error, name, values[index]);
    if (part.kind === 'error' && part.errors !== undefined)
      defineNonEnumerable(
        error,
        'errors',
        part.errors.map((index) => values[index]),
      );
  }
  return values[0];
}

function valueFrom(part: PlainPart): unknown {
  if (part.kind === 'value') return part.value;
  if (part.kind === 'tango') return TangoError.from(part.plain);
  const { name, message, stack, errors, fields } = part;
  const Class = BUILT_IN_ERRORS.find((builtIn) => builtIn.name === name) ?? Error;
  let error = errors === undefined ? new Class(message) : new AggregateError([], message);
  if (name === 'SuppressedError') error = new SuppressedError(undefined, undefined, message);
  if (error.name !== name) defineNonEnumerable(error, 'name', name);
  defineNonEnumerable(error, 'stack', stack ?? `${name}: ${message}`);
  return Object.defineProperties(error, Object.getOwnPropertyDescriptors(fields));
}

/** Defines a non-enumerable property, like the built-in properties of an error. */
function defineNonEnumerable(error: Error, name: string, value: unknown): void {
  Object.defineProperty(error, name, { value, writable: true, configurable: true });
}

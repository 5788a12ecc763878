/**
 * Converts errors to plain data and back, so that they can cross threads. Structured clone retains only an
 * error's message, stack, cause and built-in class, such as TypeError, and loses custom classes, codes and
 * other properties.
 */

import { show } from '../../common/arguments.ts';
import { type PlainTangoError, stackOf, TangoError } from '../../common/tango-error.ts';

export type PlainError =
  | { readonly kind: 'tango'; readonly plain: PlainTangoError; readonly cause?: PlainError }
  | {
      readonly kind: 'error';
      readonly name: string;
      readonly message: string;
      readonly stack: string | undefined;
      readonly cause?: PlainError;
      /** The errors of an AggregateError. */
      readonly errors?: readonly PlainError[];
      /** The error's own enumerable properties, such as `code`. */
      readonly fields: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: 'value'; readonly value: unknown };

/** The depth limit for causes, which may form a cycle. */
const CAUSE_DEPTH_MAX = 8;

/** Converts any thrown value to data that can be cloned. */
export function plainError(thrown: unknown, depth = 0): PlainError {
  if (!(thrown instanceof Error) || depth > CAUSE_DEPTH_MAX) {
    return { kind: 'value', value: toCloneable(thrown) };
  }
  const cause = thrown.cause === undefined ? {} : { cause: plainError(thrown.cause, depth + 1) };
  if (thrown instanceof TangoError) {
    const { cause: _cause, key, ...rest } = thrown.toJSON();
    const plain = key === undefined ? rest : { ...rest, key: toCloneable(key) };
    return { kind: 'tango', plain, ...cause };
  }
  const { name, message } = thrown;
  const stack = stackOf(thrown);
  const aggregated =
    thrown instanceof AggregateError
      ? { errors: thrown.errors.map((error: unknown) => plainError(error, depth + 1)) }
      : {};
  return { kind: 'error', name, message, stack, ...cause, ...aggregated, fields: fieldsOf(thrown) };
}

/** The properties that PlainError stores separately from `fields`. */
const STANDARD_FIELDS: ReadonlySet<string> = new Set([
  'name',
  'message',
  'stack',
  'cause',
  'errors',
]);

function fieldsOf(error: Error): Record<string, unknown> {
  const fields = Object.entries(error).filter(([name]) => !STANDARD_FIELDS.has(name));
  return Object.fromEntries(fields.map(([name, value]) => [name, toCloneable(value)]));
}

/** Returns the value if it can be cloned, and otherwise a string that describes it. */
function toCloneable(value: unknown): unknown {
  return whyNotCloneable(value) === undefined ? value : show(value);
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
export function errorFrom(plain: PlainError): unknown {
  if (plain.kind === 'value') return plain.value;
  const options = plain.cause === undefined ? {} : { cause: errorFrom(plain.cause) };
  if (plain.kind === 'tango') return TangoError.from({ ...plain.plain, ...options });
  const { name, message, stack, errors, fields } = plain;
  const Class = BUILT_IN_ERRORS.find((builtIn) => builtIn.name === name) ?? Error;
  const error =
    errors === undefined
      ? new Class(message, options)
      : new AggregateError(errors.map(errorFrom), message, options);
  if (error.name !== name) defineNonEnumerable(error, 'name', name);
  defineNonEnumerable(error, 'stack', stack);
  return Object.assign(error, fields);
}

/** Defines a non-enumerable property, like the built-in properties of an error. */
function defineNonEnumerable(error: Error, name: string, value: unknown): void {
  Object.defineProperty(error, name, { value, writable: true, configurable: true });
}

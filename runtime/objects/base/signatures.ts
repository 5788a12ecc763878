/**
 * Makes public methods reject surplus arguments (docs/reference/objects.md#arguments). Each class lists its
 * signatures once, as the API reference prints them, and checkCalls() wraps the methods.
 */
import { types } from 'node:util';
import { isPlain, show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { timeSliced } from '../records/log.ts';
import { running } from './running.ts';

/** Lists of signatures, such as `'has(value) slice(start?, end?) push(...values)'`. */
export interface Signatures {
  /** The methods that throw their errors. */
  readonly sync?: string;
  /** The methods that return a promise. Their `Sync` variants are implied. */
  readonly async?: string;
  /** For some methods, what to write instead of a typical surplus argument. */
  readonly remedies?: Readonly<Record<string, string>>;
}

interface Signature {
  /** The name in messages, such as `set.add`. */
  readonly name: string;
  readonly parameters: readonly string[];
  readonly isAsync: boolean;
  readonly remedy?: string | undefined;
}

type Method = (this: unknown, ...args: unknown[]) => unknown;

const EXPIRY_REMEDY = 'only the entries of a map can expire, as in map.set(key, value, { ttlMs })';

/** The promises that methods have returned in transaction functions. Their work is complete. */
const ownPromises = new WeakSet<object>();
/** The objects whose forEach() is on the stack. */
const iterated: object[] = [];

/** Replaces the listed methods of `target`, which messages call `object`, with checked methods. */
export function checkCalls(target: object, object: string, signatures: Signatures): void {
  for (const kind of ['sync', 'async'] as const) {
    for (const [, method, list] of signatures[kind]?.matchAll(/(\w+)\((.*?)\)/g) ?? []) {
      const parameters = list === '' ? [] : list.split(', ');
      const remedy = signatures.remedies?.[method];
      const replace = (name: string, isAsync: boolean): void => {
        const signature = { name: `${object}.${name}`, parameters, isAsync, remedy };
        const value = checked(Reflect.get(target, name), signature);
        Object.defineProperty(target, name, { value, writable: true, configurable: true });
      };
      replace(method, kind === 'async');
      if (kind === 'async' && `${method}Sync` in target) replace(`${method}Sync`, false);
    }
  }
}

/** The check of checkCalls(), for a function that is not a method of a class. */
export function checkSurplus(name: string, parameters: string[], args: ArrayLike<unknown>): void {
  if (args.length > parameters.length)
    usedArguments({ name, parameters, isAsync: false }, Array.from(args));
}

/** Runs the loop of an object's forEach(), so that a method can serve as its callback. */
export function iterating(object: object, loop: () => void): void {
  iterated.push(object);
  try {
    loop();
  } finally {
    iterated.pop();
  }
}

/** Whether a checked method has returned the promise in a transaction function. */
export function isOwnPromise(promise: object): boolean {
  return ownPromises.has(promise);
}

/** Whether the arguments are an element, its index or key, and the collection that has it there. */
export function isCallback(args: ArrayLike<unknown>): boolean {
  if (args.length !== 3) return false;
  const [element, key, collection] = Array.from(args);
  if (Array.isArray(collection) || types.isTypedArray(collection))
    return typeof key === 'number' && key in collection && Object.is(collection[key], element);
  if (types.isMap(collection))
    return collection.has(key) && Object.is(collection.get(key), element);
  if (types.isSet(collection)) return Object.is(element, key) && collection.has(element);
  return iterated.includes(collection as object);
}

function checked(method: Method, signature: Signature): Method {
  const { name, parameters, isAsync } = signature;
  const isVariadic = parameters[0]?.startsWith('...') === true;
  // `clear(undefined)` would delete everything because a value is missing, so it needs the check too.
  const uncheckedMax = isClear(signature) ? 0 : isVariadic ? 1 : parameters.length;
  const callChecked = (self: unknown, args: unknown[]): unknown => {
    let used = args;
    try {
      if (isVariadic) checkElements(name, args);
      else used = usedArguments(signature, args);
    } catch (error) {
      // A transaction function would not notice a rejection.
      if (!isAsync || running.length > 0) throw error;
      return timeSliced(Promise.reject(error));
    }
    return method.apply(self, used);
  };
  const wrapper = function (this: unknown, ...args: unknown[]): unknown {
    const result = args.length > uncheckedMax ? callChecked(this, args) : method.apply(this, args);
    if (isAsync && running.length > 0) ownPromises.add(result as object);
    return result;
  };
  return Object.defineProperties(wrapper, {
    name: { value: method.name },
    length: { value: method.length },
  });
}

/** Returns the arguments that the method is to receive. Throws if it would ignore one. */
function usedArguments(signature: Signature, args: unknown[]): unknown[] {
  const { name, parameters } = signature;
  if (isClear(signature) && args[0] === undefined) {
    const text = `${name}() would delete everything, but its argument is missing: argument=undefined`;
    throw argumentError(`${text}; to delete everything, write ${name}() without an argument`);
  }
  const surplus = args.findIndex((one, index) => index >= parameters.length && one !== undefined);
  if (surplus < 0) return args;
  // An iteration has no reason to clear once for each element. Its index is never an optional argument.
  if (isClear(signature) || !isCallback(args)) throw surplusError(signature, args[surplus]);
  return args.slice(0, parameters[1]?.endsWith('?') ? 1 : parameters.length);
}

function isClear({ name }: Signature): boolean {
  return name.includes('.clear');
}

/** Rejects a last argument that is exactly `{ ttlMs }`. Any other object may be data. */
function checkElements(name: string, elements: unknown[]): void {
  if (!isExpiry(elements.at(-1))) return;
  const text = `${name}() has no options: argument={ ttlMs }`;
  throw argumentError(`${text}; ${EXPIRY_REMEDY}; to store this object, add it by itself`);
}

function isExpiry(value: unknown): boolean {
  return isPlain(value) && 'ttlMs' in value && Object.keys(value).length === 1;
}

function surplusError({ name, parameters, remedy }: Signature, argument: unknown): TangoError {
  // Show no strings, because a key or a member may be a secret, such as a token.
  const value = typeof argument === 'string' ? 'a string' : show(argument);
  const shown = isPlain(argument) ? `{ ${Object.keys(argument).slice(0, 8).join(', ')} }` : value;
  const text = `${name}() received a surplus argument: argument=${shown}`;
  const call = `write ${name}(${parameters.join(', ')}), in an arrow function if it is a listener`;
  const other = isExpiry(argument) ? EXPIRY_REMEDY : remedy;
  return argumentError(`${text}; ${call}${other === undefined ? '' : `; ${other}`}`);
}

function argumentError(text: string): TangoError {
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

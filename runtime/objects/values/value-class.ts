/** Identifies the built-in class of an object, even if it comes from another realm such as a vm context. */
import { types } from 'node:util';
import { LoadedDate, RealDate } from '../../../common/dates.ts';
import { BYTE_CLASSES } from './value-format.ts';

const CLASSES = ['Object', 'Array', 'Map', 'Set', 'Date', 'RegExp', ...BYTE_CLASSES] as const;

export type ValueClass = (typeof CLASSES)[number];

/** Returns the class of a value, or undefined if it is unsupported. A null prototype counts as 'Object'. */
export function classOf(value: object): ValueClass | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null || prototype === Object.prototype) return 'Object';
  if (prototype === Buffer.prototype) return 'Buffer';
  // Next.js replaces Date.prototype.constructor, so nativeClass() would not recognize dates.
  if (prototype === RealDate.prototype || prototype === LoadedDate.prototype) return 'Date';
  return nativeClass(prototype.constructor, prototype) ?? fakeDate(value);
}

/** Returns the class name to show in the error for an unsupported object. */
export function classNameOf(value: object): string {
  const ctor: unknown = Object.getPrototypeOf(value)?.constructor;
  return typeof ctor === 'function' && ctor.name !== '' ? ctor.name : 'a class';
}

/** Returns the class whose prototype is `prototype`, if it is a supported built-in class of any realm. */
function nativeClass(ctor: unknown, prototype: object): ValueClass | undefined {
  if (typeof ctor !== 'function' || ctor.prototype !== prototype) return undefined;
  const isNative = /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(ctor));
  return isNative ? CLASSES.find((name) => name === ctor.name) : undefined;
}

/** Recognizes the dates of fake timers, whose class is the global Date or claims to be the real one. */
function fakeDate(value: object): 'Date' | undefined {
  if (!types.isDate(value)) return undefined;
  if (Object.getPrototypeOf(value) === globalThis.Date.prototype) return 'Date';
  const ctor = value.constructor;
  return nativeClass(ctor, ctor?.prototype) === 'Date' ? 'Date' : undefined;
}

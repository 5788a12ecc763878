/** Which built-in class an object has, whichever realm (vm context, test framework) made it. */
import { types } from 'node:util';
import { BYTE_CLASSES } from './value-format.ts';

const CLASSES = ['Object', 'Array', 'Map', 'Set', 'Date', 'RegExp', ...BYTE_CLASSES] as const;

export type ValueClass = (typeof CLASSES)[number];

/** By prototype; null: none of them. */
const known = new WeakMap<object, ValueClass | null>([
  [Buffer.prototype, 'Buffer'],
  // Next.js makes a function of its own the constructor of all dates.
  [Date.prototype, 'Date'],
]);

/** An object without a prototype is plain. undefined: a class that cannot be stored. */
export function classOf(value: object): ValueClass | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null) return 'Object';
  let found = known.get(prototype);
  if (found === undefined) {
    found = nativeClass(prototype.constructor, prototype) ?? null;
    known.set(prototype, found);
  }
  return found ?? fakeDate(value);
}

/** How an error names the class of an object that is refused. */
export function classNameOf(value: object): string {
  const maker: unknown = Object.getPrototypeOf(value)?.constructor;
  return typeof maker === 'function' && maker.name !== '' ? maker.name : 'a class';
}

function nativeClass(maker: unknown, prototype: object): ValueClass | undefined {
  if (typeof maker !== 'function' || maker.prototype !== prototype) return undefined;
  const isNative = /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(maker));
  return isNative ? CLASSES.find((name) => name === maker.name) : undefined;
}

/** Fake timers derive a class from Date, whose dates have the real one as their constructor. */
function fakeDate(value: object): 'Date' | undefined {
  if (!types.isDate(value)) return undefined;
  const maker = value.constructor;
  return nativeClass(maker, maker?.prototype) === 'Date' ? 'Date' : undefined;
}

/** Identifies the built-in class of an object, even if it comes from another realm such as a vm context. */
import { types } from 'node:util';
import { LoadedDate, RealDate } from '../../../common/dates.ts';
import { type TemporalClass, type TemporalName, temporalClassNamed } from './temporal-fields.ts';
import { BYTE_CLASSES } from './value-format.ts';

const CLASSES = ['Object', 'Array', 'Map', 'Set', 'Date', 'RegExp', ...BYTE_CLASSES] as const;

export type ValueClass = (typeof CLASSES)[number] | TemporalName;

/** The prototypes that nativeClass() has recognized: `tangolog bench structures`, row "Instant keys". */
const knownPrototypes = new WeakMap<object, ValueClass>();

/** Returns the class of a value, or undefined if it is unsupported. A null prototype counts as 'Object'. */
export function classOf(value: object): ValueClass | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null || prototype === Object.prototype) return 'Object';
  if (prototype === Buffer.prototype) return 'Buffer';
  // Next.js replaces Date.prototype.constructor, so nativeClass() would not recognize dates.
  if (prototype === RealDate.prototype || prototype === LoadedDate.prototype) return 'Date';
  const known = knownPrototypes.get(prototype);
  if (known !== undefined) return known;
  const found = nativeClass(prototype.constructor, prototype);
  if (found !== undefined) knownPrototypes.set(prototype, found);
  return found ?? fakeDate(value);
}

/** Returns the class of a supported Temporal object, and undefined for any other value. */
export function temporalClassOf(value: unknown): TemporalClass | undefined {
  return typeof value === 'object' && value !== null
    ? temporalClassNamed(classOf(value))
    : undefined;
}

/** Returns true for a real object of one of these classes. A deep copy may have only the prototype. */
export function isTemporal(value: object, ...names: TemporalName[]): boolean {
  const type = temporalClassOf(value);
  try {
    return type !== undefined && names.includes(type.name) && type.fieldsOf(value).length > 0;
  } catch {
    return false;
  }
}

/** Returns the class name to show in the error for an unsupported object. */
export function classNameOf(value: object): string {
  const ctor: unknown = Object.getPrototypeOf(value)?.constructor;
  const name = typeof ctor === 'function' && ctor.name !== '' ? ctor.name : 'a class';
  const isTemporal = temporalClassNamed(tagOf(value)?.replace('Temporal.', '')) !== undefined;
  return isTemporal ? `${name}, which is not Node's own Temporal class` : name;
}

/** Returns the class whose prototype is `prototype`, if it is a supported built-in class of any realm. */
function nativeClass(ctor: unknown, prototype: object): ValueClass | undefined {
  if (typeof ctor !== 'function' || ctor.prototype !== prototype) return undefined;
  const isNative = /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(ctor));
  if (!isNative) return undefined;
  // The class of an addon is native too, and may be named Duration.
  if (tagOf(prototype) === `Temporal.${ctor.name}`) return temporalClassNamed(ctor.name)?.name;
  return CLASSES.find((name) => name === ctor.name);
}

function tagOf(value: object): string | undefined {
  const tag: unknown = Reflect.get(value, Symbol.toStringTag);
  return typeof tag === 'string' ? tag : undefined;
}

/** Recognizes the dates of fake timers, whose class is the global Date or claims to be the real one. */
function fakeDate(value: object): 'Date' | undefined {
  if (!types.isDate(value)) return undefined;
  if (Object.getPrototypeOf(value) === globalThis.Date.prototype) return 'Date';
  const ctor = value.constructor;
  return nativeClass(ctor, ctor?.prototype) === 'Date' ? 'Date' : undefined;
}

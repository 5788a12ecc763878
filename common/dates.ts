/**
 * Dates and the time of day, for code that runs in an application's tests. A test may replace the global
 * `Date` or its methods, before or after the library loads, with a fake clock or with a stub that does not
 * work. Only clockMs() takes the time from a replacement.
 */
import { types } from 'node:util';
import { runInNewContext } from 'node:vm';
import { mainGlobal } from './sandbox.ts';

/** The built-in Date class of this context or, if a stub hides that completely, of the main context. */
export const RealDate: DateConstructor = builtInDateOf(globalThis);

const [getTime, toISOString] = [builtInMethod('getTime'), builtInMethod('toISOString')];

/** The class of decoded dates: RealDate, or a subclass that a test installed before the library loaded. */
export const LoadedDate: DateConstructor = isWorkingSubclass(Date) ? Date : RealDate;

export function timeOf(date: Date): number {
  return getTime.call(date);
}

/**
 * Creates a date for the application. Fake timers install a subclass that accepts all dates as its instances.
 * The result then has that class, so that it is deeply equal to the dates that the test creates.
 */
export function newDate(time: number): Date {
  const [date, Current] = [new RealDate(time), globalThis.Date];
  if (Current === RealDate || !isWorkingSubclass(Current)) return date;
  return Current === LoadedDate || date instanceof Current ? new Current(time) : date;
}

/** Formats milliseconds since 1970 as in ISO 8601. Returns undefined if no Date can have this time. */
export function isoTime(time: number): string | undefined {
  const date = new RealDate(time);
  return Number.isNaN(timeOf(date)) ? undefined : toISOString.call(date);
}

/** Returns the system's time, in milliseconds since 1970. */
export function systemMs(): number {
  return timeOf(new RealDate());
}

/** Returns Date.now(), which may be a fake clock, or the system's time if a stub provides no time. */
export function clockMs(): number {
  const now = Number(globalThis.Date.now?.());
  return Number.isNaN(now) ? systemMs() : now;
}

let MainDate: DateConstructor | undefined;

/** Calls a dependency that uses the global `Date`, while the built-in class is in its place. */
export function withBuiltInDate<T>(call: (BuiltIn: DateConstructor) => T): T {
  const current = mainGlobal.Date;
  MainDate ??= mainGlobal === globalThis ? RealDate : builtInDateOf(mainGlobal);
  const { prototype } = MainDate;
  const currentGetTime = prototype.getTime;
  if (current === MainDate && isBuiltIn(currentGetTime)) return call(MainDate);
  Reflect.set(mainGlobal, 'Date', MainDate);
  Reflect.set(prototype, 'getTime', getTime);
  try {
    return call(MainDate);
  } finally {
    Reflect.set(mainGlobal, 'Date', current);
    Reflect.set(prototype, 'getTime', currentGetTime);
  }
}

function isWorkingSubclass(Class: DateConstructor): boolean {
  if (!(Class.prototype instanceof RealDate)) return false;
  const date = new Class(1);
  return types.isDate(date) && timeOf(date) === 1;
}

function builtInMethod<Name extends keyof Date & string>(name: Name): Date[Name] {
  const method = RealDate.prototype[name];
  return isBuiltIn(method) ? method : runInNewContext(`Date.prototype.${name}`);
}

/** Returns true for a function or a class of the engine, and false for a stub or a polyfill. */
export function isBuiltIn(method: unknown): boolean {
  if (typeof method !== 'function') return false;
  return /^function \w+\(\) \{\s*\[native code\]/.test(Function.prototype.toString.call(method));
}

function builtInDateOf(context: typeof globalThis): DateConstructor {
  let prototype = Object.getPrototypeOf(anyDateOf(context));
  // Skip subclasses. The built-in prototype inherits directly from Object.prototype.
  while (Object.getPrototypeOf(Object.getPrototypeOf(prototype)) !== null)
    prototype = Object.getPrototypeOf(prototype);
  return prototype.constructor;
}

function anyDateOf(context: typeof globalThis): Date {
  try {
    const date = new context.Date(0);
    if (types.isDate(date)) return date;
  } catch {
    // The stub is not a constructor.
  }
  return mainGlobal.structuredClone(runInNewContext('new Date(0)'));
}

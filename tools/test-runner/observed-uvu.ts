/**
 * Wraps uvu inside a test process, and reports every definition, run, start and outcome to the runner as an
 * event.
 *
 * uvu's own results are not enough: it ignores a suite without a `.run()` call, and swallows errors thrown
 * by hooks. Test files import 'uvu' as usual, and uvu-stand-in.ts gives them this wrapper.
 */

import { inspect } from 'node:util';
import { isNativeError } from 'node:util/types';
import type { Callback, Test } from 'uvu';
import { emitEvent } from './test-events.ts';

type Uvu = typeof import('uvu');

let suitesDefined = 0;
let defaultSuite: number | undefined;

/** Resets uvu's queue. Call it BEFORE loading a file, so that uvu runs only that file's suites. */
export function beginFile(): void {
  defaultSuite = undefined;
  Object.assign(globalThis, { UVU_QUEUE: [[null]], UVU_INDEX: 0 });
}

export function observed({ exec, suite, test }: Uvu): Uvu {
  return {
    exec,
    suite: (title = '', context) => {
      const number = defineSuite(title);
      return observe(suite(title, context), () => number);
    },
    // uvu's default suite exists in every file, so it is registered only on first use.
    test: observe(test, () => {
      defaultSuite ??= defineSuite('');
      return defaultSuite;
    }),
  };
}

function defineSuite(title: string): number {
  const number = suitesDefined++;
  emitEvent({ type: 'SuiteDefined', suite: number, title });
  return number;
}

function observe<T>(real: Test<T>, numberOf: () => number): Test<T> {
  const define =
    (register: (name: string, handler: Callback<T>) => void) =>
    (name: string, handler: Callback<T>): void => {
      const number = numberOf();
      emitEvent({ type: 'TestDefined', suite: number });
      register(name, watchTest(number, name, handler));
    };
  const hook =
    (name: string, register: (handler: Callback<T>) => void) =>
    (handler: Callback<T>): void => {
      register(watchHook(numberOf(), name, handler));
    };
  return Object.assign(define(real), {
    only: define(real.only),
    skip: (): void => {
      emitEvent({ type: 'TestSkipped', suite: numberOf() });
      real.skip();
    },
    before: Object.assign(hook('before', real.before), {
      each: hook('before.each', real.before.each),
    }),
    after: Object.assign(hook('after', real.after), {
      each: hook('after.each', real.after.each),
    }),
    run: (): void => {
      emitEvent({ type: 'SuiteRun', suite: numberOf() });
      real.run();
    },
  });
}

function watchTest<T>(number: number, name: string, handler: Callback<T>): Callback<T> {
  return async (context) => {
    emitEvent({ type: 'TestStarted', suite: number, name });
    const startMs = performance.now();
    try {
      await handler(context);
    } catch (thrown) {
      emitEvent({ type: 'TestFailed', suite: number, name, message: describe(thrown) });
      throw asError(thrown);
    }
    emitEvent({ type: 'TestPassed', suite: number, name, ms: performance.now() - startMs });
  };
}

function watchHook<T>(number: number, hook: string, handler: Callback<T>): Callback<T> {
  return async (context) => {
    try {
      await handler(context);
    } catch (thrown) {
      emitEvent({ type: 'HookFailed', suite: number, hook, message: describe(thrown) });
      // uvu does not report hook errors, so print the stack to the file's output.
      console.error(asError(thrown));
      throw asError(thrown);
    }
  };
}

/** Summarizes an error in one line for the list of problems. The full error is in the file's output. */
export function describe(thrown: unknown): string {
  if (!isError(thrown)) return `a thrown non-Error: ${inspect(thrown)}`;
  const lines = thrown.message.split('\n');
  // Skip the reproduction hint, which the report prints separately.
  const what = lines.find((line) => !/^again with:/.test(line)) ?? lines[0];
  return `${thrown.name}: ${what}`;
}

/**
 * Wraps a thrown non-Error. uvu's formatter crashes on values without a name and a stack, and then loses
 * the failure.
 */
function asError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(describe(thrown));
}

function isError(thrown: unknown): thrown is Error {
  return isNativeError(thrown) || thrown instanceof Error;
}

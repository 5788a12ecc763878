/**
 * What `uvu` is inside a test process: the same suites, with every definition, run, start and outcome told
 * to the runner as an event.
 *
 * uvu itself cannot be asked: it forgets a suite whose `.run()` was forgotten, and swallows what a hook
 * throws. Test files notice nothing; they import 'uvu', and get this from uvu-stand-in.ts.
 */

import { inspect } from 'node:util';
import { isNativeError } from 'node:util/types';
import type { Callback, Test } from 'uvu';
import { emitEvent } from './test-events.ts';

type Uvu = typeof import('uvu');

let suitesDefined = 0;
let defaultSuite: number | undefined;

/** Call BEFORE a file is loaded: uvu runs its suites, and none of the files before. */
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
    // uvu's nameless suite exists in every file; it counts from its first use on.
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
      // uvu says nothing of a hook that throws; leave the stack in the file's output.
      console.error(asError(thrown));
      throw asError(thrown);
    }
  };
}

/** One line for the list of problems; the whole error is in the output of the file. */
export function describe(thrown: unknown): string {
  if (!isError(thrown)) return `a thrown non-Error: ${inspect(thrown)}`;
  const lines = thrown.message.split('\n');
  // How to repeat it is told by the report.
  const what = lines.find((line) => !/^again with:/.test(line)) ?? lines[0];
  return `${thrown.name}: ${what}`;
}

/** uvu's own formatter fails on anything without name and stack, and then loses the failure. */
function asError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(describe(thrown));
}

function isError(thrown: unknown): thrown is Error {
  return isNativeError(thrown) || thrown instanceof Error;
}

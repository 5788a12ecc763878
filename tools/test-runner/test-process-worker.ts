/**
 * The entry point of a test process. It loads test files in turn and runs their suites. The next file starts
 * once the event loop is empty. If a file has set the exit code, as a failed test does, the process exits.
 *
 *     node test-process-worker.js /abs/path/of/x.test.js … 3>events 4<>timeouts
 *
 * uvu's own results are not enough: it ignores a suite without a `.run()` call, and swallows errors thrown
 * by hooks. So the stand-in that run-tests.ts installs gives test files a wrapper, which reports events.
 *
 * Globals are set here rather than with `--import`, because worker threads inherit the process's options
 * and would each load that module again.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import type { Callback, Test } from 'uvu';
import { IS_LONG, SEED } from '../../shared-memory/testing/amounts.ts';
import { collectGarbage } from '../../tango-objects/testing/support/heap-bytes.ts';
import { reportTimeouts } from './child-timeouts.ts';
import { samplePartsOf } from './choose-files.ts';
import { emitEvent, LIST_RESOURCES_SIGNAL, NEXT_FILE } from './test-events.ts';
import { TestSample } from './test-sample.ts';
import { tuneCompiler } from './tune-compiler.ts';

type Uvu = typeof import('uvu');

interface SuiteState {
  readonly title: string;
  /** The number of tests that are defined and have not started. */
  waiting: number;
  /** True if `.run()` was called after the last definition. uvu never runs later tests. */
  hasRun: boolean;
  hasHookFailed: boolean;
}

const files = process.argv.splice(2);
/** The unit of CPU times in /proc, on every Linux architecture. */
const TICKS_PER_SECOND = 100;
/** Garbage is collected between two files if the array buffers exceed this size. */
const MAPPED_BYTES_MAX = 2 ** 30;

if (!IS_LONG) tuneCompiler();
reportTimeouts();

// uvu reads UVU_DEFER once, on load, and then starts no test until exec() is called.
Object.assign(globalThis, { UVU_DEFER: 1, observeUvu: observed });

/** The suites of the current file. */
const suites = new Set<SuiteState>();
/** The sample of the current file. */
let sample: TestSample;
let used = { seconds: 0, cpuS: 0 };

process.on('exit', endFile);
process.on(LIST_RESOURCES_SIGNAL, () => {
  emitEvent({ type: 'Stuck', resources: [...new Set(process.getActiveResourcesInfo())] });
  process.exit(1);
});
process.on('uncaughtExceptionMonitor', (thrown: unknown, origin) => {
  emitEvent({ type: 'Crashed', problem: `crashed: ${origin}: ${describe(thrown)}` });
});

for (const file of files) {
  // Make the file look like the main script, because tests print the command that reruns them.
  process.argv[1] = file;
  // Reset uvu's queue BEFORE loading the file, so that uvu runs only this file's suites.
  Object.assign(globalThis, { UVU_QUEUE: [[null]], UVU_INDEX: 0 });
  suites.clear();
  sample = new TestSample(samplePartsOf(file));
  await load(file);
  sample.choose();
  const { exec } = await import('uvu');
  await exec();
  suites.forEach(reportUnrunTests);
  emitEvent({ type: 'Finished' });
  if (file === files.at(-1)) break;
  await once(process, 'beforeExit');
  if (process.exitCode) break;
  // Linux refuses to fork a process that has mapped too much memory, and closed logs stay mapped until they
  // are collected.
  if (process.memoryUsage().arrayBuffers > MAPPED_BYTES_MAX) collectGarbage();
  endFile();
  emitEvent(NEXT_FILE);
  process.stdout.write(NEXT_FILE);
  // Node emits `beforeExit` again only if the event loop has done more work.
  await new Promise(setImmediate);
}

function endFile(): void {
  const before = used;
  used = { seconds: process.uptime(), cpuS: cpuSeconds() };
  emitEvent({
    type: 'Ended',
    seconds: used.seconds - before.seconds,
    cpuS: used.cpuS - before.cpuS,
  });
}

async function load(path: string): Promise<void> {
  // Without this, fast-check draws a seed that no command can repeat.
  if (readFileSync(path, 'utf8').includes("from 'fast-check'")) {
    (await import('fast-check')).configureGlobal({ seed: SEED });
  }
  try {
    await loadModule(path);
  } catch (thrown) {
    emitEvent({ type: 'Crashed', problem: `crashed while loading: ${describe(thrown)}` });
    console.error(thrown);
    process.exit(1);
  }
}

/**
 * Loads a module with require() if possible. For a hundred modules, it is a fifth
 * faster than import().
 */
async function loadModule(path: string): Promise<void> {
  try {
    return createRequire(import.meta.url)(path);
  } catch (error) {
    // Fall back to import() if the module graph uses top-level await.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_REQUIRE_ASYNC_MODULE') throw error;
  }
  await import(pathToFileURL(path).href);
}

/** Returns the CPU time of this process and, on Linux, of its exited children. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + childrenSeconds();
}

function childrenSeconds(): number {
  try {
    // The fields after the parenthesized name are the state, 12 numbers, and the children's user and system
    // time in ticks.
    const fields = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
    return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
  } catch {
    return 0;
  }
}

function observed({ exec, suite, test }: Uvu): Uvu {
  return {
    exec,
    suite(title = '', context) {
      const state = newSuite(title);
      suites.add(state);
      return observe(suite(title, context), state);
    },
    // uvu's default suite exists in every file, so it is checked only if the file defines a test in it.
    test: observe(test, newSuite('')),
  };
}

function newSuite(title: string): SuiteState {
  return { title, waiting: 0, hasRun: false, hasHookFailed: false };
}

function observe<T>(real: Test<T>, state: SuiteState): Test<T> {
  const skip = (): void => {
    emitEvent({ type: 'Skipped' });
    real.skip();
  };
  const define =
    (register: (name: string, handler: Callback<T>) => void) =>
    (name: string, handler: Callback<T>): void => {
      const defineNow = (): void => {
        suites.add(state);
        state.waiting++;
        state.hasRun = false;
        emitEvent({ type: 'Defined' });
        register(name, watchTest(state, name, handler));
      };
      sample.add(name, defineNow, skip);
    };
  const addHook =
    (register: (handler: Callback<T>) => void, name: string) =>
    (handler: Callback<T>): void =>
      sample.whenChosen(() => register(watchHook(state, name, handler)));
  const hook = (name: 'before' | 'after') =>
    Object.assign(addHook(real[name], name), {
      each: addHook(real[name].each, `${name}.each`),
    });
  return Object.assign(define(real), {
    only: define(real.only),
    skip: () => sample.whenChosen(skip),
    before: hook('before'),
    after: hook('after'),
    run(): void {
      sample.whenChosen(() => {
        state.hasRun = true;
        real.run();
      });
    },
  });
}

function watchTest<T>(state: SuiteState, name: string, handler: Callback<T>): Callback<T> {
  const test = `test "${name}" of suite "${state.title}"`;
  return async (context) => {
    state.waiting--;
    emitEvent({ type: 'Started', test });
    const startMs = performance.now();
    try {
      await handler(context);
    } catch (thrown) {
      fail(`${test} failed: ${describe(thrown)}`);
      throw asError(thrown);
    }
    emitEvent({ type: 'Passed', name, ms: performance.now() - startMs });
  };
}

function watchHook<T>(state: SuiteState, hook: string, handler: Callback<T>): Callback<T> {
  return async (context) => {
    try {
      await handler(context);
    } catch (thrown) {
      state.hasHookFailed = true;
      fail(`hook "${hook}" of suite "${state.title}" threw: ${describe(thrown)}`);
      // uvu does not report hook errors, so print the stack to the file's output.
      console.error(asError(thrown));
      throw asError(thrown);
    }
  };
}

function reportUnrunTests({ title, waiting, hasRun, hasHookFailed }: SuiteState): void {
  if (!hasRun) fail(`suite "${title}" never ran: its .run() was forgotten`);
  // A hook failure is already reported, and explains why tests never started.
  else if (waiting > 0 && !hasHookFailed) {
    fail(`${waiting} tests of suite "${title}" never started (an .only elsewhere?)`);
  }
}

function fail(problem: string): void {
  emitEvent({ type: 'Failed', problem });
}

/** Summarizes an error in one line for the list of problems. The full error is in the file's output. */
function describe(thrown: unknown): string {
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
  return Error.isError(thrown) || thrown instanceof Error;
}

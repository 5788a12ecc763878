/** Stores work under `--abort-on-uncaught-exception`, and the flag still applies to the application. */
import { deepEqual } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { suite } from 'uvu';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

const FLAG = '--abort-on-uncaught-exception';
const flag = suite('abort flag');
const test = onlyIf(process.platform !== 'win32', flag);

/** Finds a lock held in each way, and prints `RESULT`. */
const USE_STORES = `
  const { open } = await import(${JSON.stringify(import.meta.resolve('tangolog'))});
  const directory = process.env.STORE;
  const codeOf = (options) => open({ directory, ...options }).catch((error) => error.code);
  const shared = [await open({ directory, processes: true }), await open({ directory, processes: true })];
  for (const tango of shared) await (await tango.counter('count')).add();
  const results = [await codeOf({})];
  for (const tango of shared) await tango.close();
  const writer = await open({ directory });
  const reader = await open({ directory, readOnly: true });
  results.push(await codeOf({}), await codeOf({ processes: true }), (await reader.counter('count')).value);
  await Promise.all([reader.close(), writer.close()]);
  (await import('node:fs')).writeSync(1, results.join(' '));`;
const RESULT = 'ERR_LOCKED ERR_LOCKED ERR_LOCKED 2';
const THROW = `setImmediate(() => { throw new Error('uncaught'); });`;

/** Returns the program's output, and whether it has aborted or else its exit code. */
function outcomeOf(program: string, flags = [FLAG], NODE_OPTIONS = ''): unknown[] {
  const node = [process.execPath, ...flags, '--input-type=module', '--eval', program];
  const { stdout, status, signal } = spawnSync(
    'sh',
    ['-c', 'ulimit -c 0; exec "$@"', '-', ...node],
    {
      env: { ...process.env, NODE_OPTIONS, STORE: temporaryDirectory() },
      encoding: 'utf8',
      timeout: 60_000,
    },
  );
  return [stdout, ['SIGABRT', 'SIGTRAP', 'SIGILL'].includes(signal ?? '') ? 'aborted' : status];
}

test('stores work, and an uncaught exception still aborts', () => {
  deepEqual(outcomeOf(USE_STORES + THROW), [RESULT, 'aborted']);
});

test('the flag may have underscores, and be removed from NODE_OPTIONS after the import', () => {
  const program = USE_STORES.replace('const directory', 'delete process.env.NODE_OPTIONS; $&');
  deepEqual(outcomeOf(program, [], '--abort_on_uncaught_exception'), [RESULT, 0]);
});

test('stores work in a worker', () => {
  const url = `data:text/javascript,${encodeURIComponent(USE_STORES)}`;
  const program = `
    const { Worker } = await import('node:worker_threads');
    new Worker(new URL(${JSON.stringify(url)})).on('exit', () => { ${THROW} });`;
  deepEqual(outcomeOf(program), [RESULT, 'aborted']);
});

test('stores work if the application loads node:domain, early or late', () => {
  const load = `await import('node:domain');`;
  for (const program of [load + USE_STORES, USE_STORES.replace('const writer', `${load} $&`)])
    deepEqual(outcomeOf(program + THROW), [RESULT, 'aborted']);
});

test("the application's domain stays active", () => {
  const program = `
    const domain = (await import('node:domain')).create();
    domain.on('error', () => process.exit(7)).run(async () => { ${USE_STORES} ${THROW} });`;
  deepEqual(outcomeOf(program), [RESULT, 7]);
});

test("the application's capture callback stays set", () => {
  const capture = 'process.setUncaughtExceptionCaptureCallback(() => process.exit(7));';
  deepEqual(outcomeOf(capture + USE_STORES + THROW), [RESULT, 7]);
});

flag.run();

/** Runs programs in the real Bun, whose path is in TANGOLOG_BUN. Without it, the tests are skipped. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';

const { TANGOLOG_BUN } = process.env;
const urlOf = (specifier: string): string => JSON.stringify(import.meta.resolve(specifier));
const CLI = fileURLToPath(import.meta.resolve('../../bench/tangolog.js'));

const TASKS = `
export const double = (tango, n) => 2 * n;
export async function holds(tango) {
  const hold = await (await tango.lock('lock')).acquire();
  return hold.isHeld;
}
export async function writeForEver(tango) {
  const counter = await tango.counter('progress');
  await (await tango.lock('writer')).acquire();
  for (;;) counter.addSync(1);
}`;

/** Precedes each program. `tasks` is the module of a pool, and `child` runs a program in a given runtime. */
const PREAMBLE = `
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
const library = ${urlOf('tangolog')};
const tasks = new URL('./tasks.mjs', import.meta.url);
const child = (runtime, text) => spawn(runtime, ['-e', \`import('\${library}').then(\${text})\`]);
`;

const bun = suite('Bun');

let folder = '';

bun.before.each(() => {
  folder = temporaryDirectory();
  writeFileSync(join(folder, 'tasks.mjs'), TASKS);
});

const test = TANGOLOG_BUN === undefined ? bun.skip : bun;

async function runBun(...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const options = { cwd: folder, timeout: 120_000, killSignal: 'SIGKILL' } as const;
  return promisify(execFile)(TANGOLOG_BUN as string, args, options);
}

/** Returns the lines that the program prints. It has to exit by itself, without a warning. */
async function linesOf(program: string, beforeLoading = ''): Promise<string[]> {
  const text = `${PREAMBLE}${beforeLoading}\nconst { open } = await import(library);\n${program}`;
  writeFileSync(join(folder, 'main.mjs'), text);
  const { stdout, stderr } = await runBun('main.mjs');
  assert.is(stderr, '');
  return stdout.trimEnd().split('\n');
}

const PLACES = {
  'in memory': {},
  'on disk': { directory: 'data' },
  'in a shared store': { directory: 'data', processes: true },
};

for (const [place, options] of Object.entries(PLACES)) {
  test(`runs workers, pools and jobs, and survives terminated threads ${place}`, async () => {
    const program = `const tango = await open(${JSON.stringify(options)});
      const progress = await tango.counter('progress');
      const source = \`import('\${library}').then(async ({ attach }) => {
        const tango = await attach(require('node:worker_threads').workerData);
        await (await tango.map('map')).set('from', 'worker');
      })\`;
      await once(new Worker(source, { eval: true, workerData: tango.handle }), 'exit');
      console.log((await tango.map('map')).get('from'));

      const pool = tango.pool({ module: tasks, maxThreads: 1 });
      for (let i = 0; i < 5; i++) {
        const stop = new AbortController();
        const before = progress.value;
        const running = pool.run('writeForEver', undefined, { signal: stop.signal });
        while (progress.value < before + 3) await Bun.sleep(1);
        stop.abort();
        await running.catch(() => {});
        await (await (await tango.lock('writer')).acquire()).release();
      }
      console.log(await pool.run('double', 21), await pool.run('holds'));

      const jobs = await tango.jobs('jobs');
      await jobs.add(0, { key: 'nightly', cron: '0 3 1 1 *', timeZone: 'Europe/Berlin' });
      const stop = new AbortController();
      const working = jobs.work(({ data }) => data + 1, { signal: stop.signal });
      console.log(await jobs.result(await jobs.add(1, { keepMs: 600_000 })));
      stop.abort();
      await working;
      await tango.close();

      // No exited thread may still have a lock on the store.
      const again = await open({ ...${JSON.stringify(options)}, processes: undefined });
      console.log((await again.map('map')).get('from'));
      await again.close();`;
    const retained = 'directory' in options ? 'worker' : 'undefined';
    assert.equal(await linesOf(program), ['worker', '42 true', '2', retained]);
  });
}

test('shares a store with processes of Bun and Node, which are killed', async () => {
  const program = `const tango = await open({ directory: 'data', processes: true });
    for (const runtime of [process.execPath, ${JSON.stringify(process.execPath)}]) {
      const other = child(runtime, \`async ({ open }) => {
        const tango = await open({ directory: 'data', processes: true });
        await (await tango.lock('lock')).acquire();
        await (await tango.counter('count')).add();
        console.log('ready');
        setInterval(() => {}, 1000);
      }\`);
      await once(other.stdout, 'data');
      other.kill('SIGKILL');
      await (await (await tango.lock('lock')).acquire()).release();
      console.log((await tango.counter('count')).value);
    }
    await tango.close();`;
  assert.equal(await linesOf(program), ['1', '2']);
});

test('closes the files of a shared store while its threads start, and afterwards', async () => {
  const helper = urlOf('../../shared-memory/testing/open-files.js');
  const program = `const { openFilesIn } = await import(${helper});
    for (const hasStarted of [false, true]) {
      const tango = await open({ directory: 'data', processes: true });
      const before = openFilesIn('data').length;
      // Reading the handle starts the threads.
      globalThis.handle = tango.handle;
      if (hasStarted) await tango.actorStats();
      else while (openFilesIn('data').length === before);
      await tango.close();
      console.log(openFilesIn('data').length);
    }`;
  assert.equal(await linesOf(program), ['0', '0']);
});

test('all threads agree on the end of a lease', async () => {
  const program = `const tableUrl = ${urlOf('../../shared-memory/process-table.js')};
    const { allocateProcessTable, ProcessTable } = await import(tableUrl);
    const { monotonicMs } = await import(${urlOf('../../shared-memory/real-time.js')});
    const workerData = allocateProcessTable();
    const source = \`import('\${tableUrl}').then(({ ProcessTable }) => {
      const { parentPort, workerData } = require('node:worker_threads');
      parentPort.postMessage(new ProcessTable(workerData).isCutOff());
    })\`;
    // The clock of a new thread starts at 0, so it must be far behind the clock of this thread.
    while (monotonicMs() < 1000) await Bun.sleep(100);
    for (const leftMs of [-1, 600_000]) {
      new ProcessTable(workerData).setSafeUntil(monotonicMs() + leftMs);
      console.log(...(await once(new Worker(source, { eval: true, workerData }), 'message')));
    }`;
  assert.equal(await linesOf(program), ['true', 'false']);
});

test('ignores fake timers that were installed before it was loaded', async () => {
  const fake = `const { install } = await import(${urlOf('@sinonjs/fake-timers')});
    install({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'setImmediate'] });`;
  const program = `const tango = await open();
    const jobs = await tango.jobs('jobs');
    await jobs.add('late', { delayMs: 20 });
    const stop = new AbortController();
    await jobs.work(({ data }) => (console.log(data), stop.abort()), { signal: stop.signal });
    await tango.close();`;
  assert.equal(await linesOf(program, fake), ['late']);
});

test('rejects the resourceLimits of a pool, which Bun would ignore', async () => {
  const program = `const tango = await open();
    try {
      tango.pool({ module: tasks, resourceLimits: { maxOldGenerationSizeMb: 64 } });
    } catch ({ code }) {
      console.log(code);
    }
    await tango.close();`;
  assert.equal(await linesOf(program), ['ERR_UNSUPPORTED']);
});

test('runs the store tools', async () => {
  const line = '{"object":"map","class":"map","key":"a","value":1}\n';
  writeFileSync(join(folder, 'lines.jsonl'), line);
  await runBun(CLI, 'import', 'data', 'lines.jsonl');
  await runBun(CLI, 'backup', 'data', 'copy');
  assert.match((await runBun(CLI, 'verify', 'copy')).stdout, /^ok: /);
  assert.match((await runBun(CLI, 'export', 'copy')).stdout, line);
  const failure = await runBun(CLI, 'backup', 'data', 'copy').catch((error) => error);
  assert.match(failure.stderr, /^ERR_INVALID_ARGUMENT: /);
});

bun.run();

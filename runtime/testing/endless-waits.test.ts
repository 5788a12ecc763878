/** A program that only waits for changes that no thread can make prints one warning with the call site. */
import { spawn } from 'node:child_process';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';

const DEADLINE_MS = 60_000;
const INDEX_URL = new URL(`../../index${extname(import.meta.url)}`, import.meta.url).href;
/** How long a program must run without a warning when something else could still end its wait. */
const QUIET_MS = 7000;

/** Code that runs before the log is loaded and makes the main thread check its waits ten times as often. */
const FASTER_CHECKS = `import timers from 'node:timers';
const { setInterval } = timers;
timers.setInterval = (look, ms) => setInterval(look, ms / 10);`;

const OPEN = `const { open } = await import(${JSON.stringify(INDEX_URL)});
const tango = await open({ logBytes: 1 << 20 });`;

/** A forgotten worker that waits for a change. */
const WAITING = `const { parentPort, workerData } = require('node:worker_threads');
import(${JSON.stringify(INDEX_URL)}).then(async ({ attach }) => {
  const tango = await attach(workerData);
  void tango.until(() => undefined);
  parentPort.postMessage('attached');
});`;

/** A worker that stays attached. */
const ATTACHED = `const { parentPort, workerData } = require('node:worker_threads');
import(${JSON.stringify(INDEX_URL)}).then(async ({ attach }) => {
  await attach(workerData);
  setInterval(() => {}, 1000);
  parentPort.postMessage('attached');
});`;

/** Runs a program until it exits or prints `end`, and returns its output. */
async function output(program: string, end: string, first = ''): Promise<string> {
  const args = ['--input-type=module', '-e', `${first}\n${OPEN}\n${program}`];
  const child = spawn(process.execPath, args, { stdio: 'pipe' });
  let text = '';
  const ended = new Promise<void>((resolve) => {
    child.once('close', () => resolve());
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data) => {
        text += data;
        if (text.includes(end)) resolve();
      });
    }
  });
  try {
    await within(DEADLINE_MS, `the end of a program: ${program}`, ended);
    return text;
  } finally {
    child.kill('SIGKILL');
  }
}

const waits = suite('endless waits');

waits('are reported with the call site', async () => {
  const programs = {
    until: 'async function forgotten() { await tango.until(() => undefined); }\nawait forgotten();',
    'a feed':
      'async function forgotten() { for await (const _ of tango.changes()); }\nawait forgotten();',
  };
  const checks = Object.entries(programs).map(async ([name, program]) => {
    const text = await output(program, 'forgotten (', FASTER_CHECKS);
    assert.match(text, /TANGO_ENDLESS_WAIT/, name);
    assert.match(text, /at (async )?forgotten/, name);
  });
  await Promise.all(checks);
});

inLongRun(waits)('are reported if only forgotten workers are waiting', async () => {
  const program = `import { Worker } from 'node:worker_threads';
    const waiting = ${JSON.stringify(WAITING)};
    new Worker(waiting, { eval: true, execArgv: [], workerData: tango.handle });`;
  assert.match(await output(program, 'close the log'), /TANGO_ENDLESS_WAIT/);
});

inLongRun(waits)('keep their thread alive only while they wait', async () => {
  const waiting = `const stop = new AbortController();
    setTimeout(() => { console.log('meanwhile'); stop.abort(); }, 200).unref();
    process.once('beforeExit', () => console.log('nothing left to do'));
    await tango.until(() => undefined, { signal: stop.signal }).catch(() => {});
    console.log('over'); process.on('exit', () => console.log('end'));`;
  assert.is(await output(waiting, 'end\n'), 'meanwhile\nover\nnothing left to do\nend\n');
});

inLongRun(waits)('are not reported if something else may end them', async () => {
  const end = `setTimeout(() => { console.log('quiet'); process.exit(); }, ${QUIET_MS}).unref();
    void tango.until(() => undefined);`;
  const programs = {
    'a server': `import { createServer } from 'node:net'; createServer().listen(0); ${end}`,
    input: `process.stdin.resume(); ${end}`,
    'another thread': `import { Worker } from 'node:worker_threads';
      const attached = ${JSON.stringify(ATTACHED)};
      const worker = new Worker(attached, { eval: true, execArgv: [], workerData: tango.handle });
      await new Promise((resolve) => worker.once('message', resolve));
      worker.unref(); ${end}`,
  };
  const checks = Object.entries(programs).map(async ([name, program]) => {
    assert.is(await output(program, 'quiet'), 'quiet\n', name);
  });
  await Promise.all(checks);
});

waits.run();

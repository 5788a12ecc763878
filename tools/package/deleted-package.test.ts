/** Tests a process whose package is deleted or damaged by a deploy before its log has started a thread. */
import { execFile } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { findRoot } from '../tidy/source-tree.ts';

const root = findRoot(import.meta.dirname);

/**
 * Attaches, which needs the threads, while a path is missing. The pauses between retries are skipped, and the
 * path is restored when they reach one second.
 */
const PROGRAM = `
const { renameSync } = require('node:fs');
const timers = require('node:timers');
const path = process.argv[1];
let isRestored = false;
let threads = 0;
process.on('worker', () => threads++);
const start = timers.setTimeout;
timers.setTimeout = (callback, ms) => {
  if (!new Error().stack.includes('retryLater')) return start(callback, ms);
  if (ms >= 1000 && !isRestored) {
    isRestored = true;
    console.log(JSON.stringify({ hasStarted: threads > 0, isSlow: ms > 1000 }));
    renameSync(path + '.old', path);
  }
  return start(callback, 1);
};
Error.stackTraceLimit = 20;
const { open, attach } = require('./package/bundle/load.js').bundle.index;
const alive = setInterval(() => {}, 1000);
open({ logBytes: 1 << 20, entryBytesMax: 4096, actorThreads: 1 }).then(async (tango) => {
  renameSync(path, path + '.old');
  await (await attach(tango.handle)).close();
  await tango.close();
  clearInterval(alive);
});`;

/** Only the new threads miss the path, because the owner has loaded it for an earlier log. */
const LATER_LOG = `
const { renameSync } = require('node:fs');
const { once } = require('node:events');
const path = process.argv[1];
const { open, attach } = require('./package/bundle/load.js').bundle.index;
const alive = setInterval(() => {}, 1000);
open().then(async (earlier) => {
  await (await attach(earlier.handle)).close();
  await earlier.close();
  renameSync(path, path + '.old');
  const tango = await open();
  const attaching = attach(tango.handle);
  const [{ code }] = await once(process, 'warning');
  const position = await tango.log.append(Buffer.from('entry'));
  console.log(JSON.stringify({ code, position }));
  renameSync(path + '.old', path);
  await (await attaching).close();
  await tango.close();
  clearInterval(alive);
});`;

async function retriesWithout(path: string, program = PROGRAM): Promise<unknown> {
  const cwd = temporaryDirectory();
  const joined = join(root, 'dist', 'joined');
  const comlink = join('node_modules', 'comlink');
  cpSync(join(joined, readdirSync(joined)[0]), join(cwd, 'package'), { recursive: true });
  cpSync(join(root, comlink), join(cwd, comlink), { recursive: true });
  const options = { cwd, timeout: 60_000 };
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program, path], options);
  return JSON.parse(stdout);
}

const deleted = suite('a deleted package');

for (const path of ['package', 'node_modules/comlink/dist']) {
  deleted(`no thread starts until ${path} is restored`, async () => {
    assert.equal(await retriesWithout(path), { hasStarted: false, isSlow: false });
  });
}

deleted('threads that cannot load their code are retried less than once a second', async () => {
  const retries = await retriesWithout('package/bundle/library.js');
  assert.equal(retries, { hasStarted: true, isSlow: true });
});

deleted('a log keeps working while its new threads cannot load comlink', async () => {
  const result = await retriesWithout('node_modules/comlink/dist/umd/node-adapter.js', LATER_LOG);
  assert.equal(result, { code: 'TANGO_THREAD_NOT_STARTED', position: 0 });
});

deleted.run();

/** Tests the kinds of task module that a pool accepts, with piscina as the reference. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Piscina } from 'piscina';
import { open, type Tango } from 'tangolog';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';

const WAIT_MS_MAX = 60_000;
const HOOK = `require.extensions['.ts'] = (module, path) =>
  module._compile('exports.task = () => 7', path);`;

/** Each module has a task that returns 7. `path` is the module's name for the pool, if it is not `file`. */
const MODULES: readonly [file: string, text: string, task: string, path?: string][] = [
  ['literal.cjs', 'module.exports = { first: () => 1, task: () => 7 }', 'task'],
  ['function.cjs', 'module.exports = () => 7', 'default'],
  ['property.cjs', 'module.exports = Object.assign(() => 1, { task: () => 7 })', 'task'],
  ['class.cjs', 'module.exports = class { static task() { return 7; } }', 'task'],
  ['compiled.cjs', 'exports.__esModule = true; exports.default = () => 7', 'default'],
  ['getters.cjs', 'module.exports = { get a() { throw 1; }, get b() { return () => 7; } }', 'b'],
  ['promise.cjs', 'module.exports = Promise.resolve(() => 7)', 'default'],
  ['promise.mjs', 'export const task = Promise.resolve(() => 7)', 'task'],
  ['no-extension.js', 'exports.task = () => 7', 'task', 'no-extension'],
  ['folder/index.js', 'exports.task = () => 7', 'task', 'folder'],
  ['other.extension', 'exports.task = () => 7', 'task'],
  ['hooked.ts', 'export enum NeedsCompiler {}', 'task'],
];

const modules = suite('task modules');

let tango: Tango;
let piscina: Piscina;
let folder = '';
let execArgv: string[] = [];

modules.before(async () => {
  folder = temporaryDirectory();
  execArgv = ['--require', write('hook.cjs', HOOK)];
  tango = await open({ logBytes: 1 << 20, entryBytesMax: 4096 });
  piscina = new Piscina({ minThreads: 1, maxThreads: 1, execArgv });
});

modules.after(async () => {
  await Promise.all([tango.close(), piscina.destroy()]);
});

function write(file: string, text: string): string {
  const path = join(folder, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

/** Returns the result of each task, or the code and message of its error. */
async function run(module: string, ...tasks: string[]): Promise<string[]> {
  const pool = tango.pool({ module, maxThreads: 1, execArgv });
  const results = tasks.map((task) =>
    pool.run(task).then(String, ({ code, message }) => `${code} ${message}`),
  );
  await within(WAIT_MS_MAX, 'the tasks', pool.close());
  return Promise.all(results);
}

for (const [file, text, name, path = file] of MODULES) {
  modules(`runs the same task as piscina: ${file}`, async () => {
    write(file, text);
    const filename = join(folder, path);
    assert.is(await within(WAIT_MS_MAX, 'piscina', piscina.run(0, { filename, name })), 7);
    assert.equal(await run(filename, name), ['7']);
  });
}

modules('a rejected, inherited or missing export fails only its own task', async () => {
  const text = "module.exports = { bad: Promise.reject(new Error('no')), good: () => 7 }";
  const results = await run(write('mixed.cjs', text), 'bad', 'toString', 'goof', 'good');
  assert.match(results[0], /^ERR_INVALID_ARGUMENT the task module failed to load.*Error: no$/);
  assert.match(results[1], /^ERR_INVALID_ARGUMENT task must be a function.*\(bad, good\)/);
  assert.match(results[2], 'did you mean good?');
  assert.is(results[3], '7');
});

modules('reports why a module failed to load, for every task', async () => {
  write('esm/package.json', '{ "type": "module" }');
  write('throws.js', "throw new Error('reason')");
  const broken = [
    join(folder, 'throws'),
    write('esm/import.js', "import './reason.js'"),
    write('esm/name.js', "import { reason } from 'node:fs'"),
  ];
  for (const module of broken)
    for (const result of await run(module, 'task', 'task'))
      assert.match(result, /^ERR_INVALID_ARGUMENT the task module failed to load.*reason/s);
});

modules('a thread that cannot start exits, although a preload handles its errors', async () => {
  const preload = write('handler.cjs', "process.on('uncaughtException', () => {})");
  const module = write('shortage.mjs', "throw Object.assign(new Error(), { code: 'EMFILE' })");
  await using pool = tango.pool({ module, minThreads: 0, execArgv: ['--require', preload] });
  const error = await within(WAIT_MS_MAX, 'the task', pool.run('task').catch(Object));
  assert.is(Object(error).code, 'ERR_ACTOR_EXITED');
});

modules.run();

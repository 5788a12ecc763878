/** How Node's options and working directory affect the log's own threads. */
import { execFile } from 'node:child_process';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';

const DEADLINE_MS = 60_000;
const INDEX_URL = new URL(`../../index${extname(import.meta.url)}`, import.meta.url).href;

/** A preload module that throws in every thread except the main thread. */
const PRELOAD = `data:text/javascript,${encodeURIComponent(
  `import { isMainThread } from 'node:worker_threads';
if (!isMainThread) throw new Error('this is a thread of the application');`,
)}`;

/** Runs a program that opens a log and appends through its actor threads. Returns the program's output. */
async function opened(args: string[], nodeOptions = '', first = ''): Promise<string> {
  const program = `${first}
import(${JSON.stringify(INDEX_URL)})
  .then(({ open }) => open({ logBytes: 1 << 20, link: 'mailbox' }))
  .then((tango) => tango.log.append(new Uint8Array(8)).then(() => tango.close()))
  .then(() => 'works', ({ name, code, message }) => name + ' ' + code + ': ' + message)
  .then((text) => process.stdout.write(text));`;
  const env = { ...process.env, NODE_OPTIONS: nodeOptions };
  const options = { env, timeout: DEADLINE_MS };
  const run = promisify(execFile)(process.execPath, [...args, '-e', program], options);
  return (await run).stdout;
}

const settings = suite('Node settings');

inLongRun(settings)("the application's preloads do not run in the log's threads", async () => {
  // Mix in options that workers accept and options that only a process accepts.
  const beside = ['--no-warnings', '--expose-gc', '--title=x'];
  const runs = [
    opened(['--import', PRELOAD, ...beside, `--import=${PRELOAD}`]),
    opened(beside, `--max-old-space-size=500 --import "${PRELOAD}" --no-deprecation`),
  ];
  assert.equal(await Promise.all(runs), ['works', 'works']);
});

settings('open() explains the failure when Node forbids threads', async () => {
  const denied = await opened(['--no-warnings', '--permission', '--allow-fs-read=*']);
  assert.match(denied, /^TangoError ERR_UNSUPPORTED: .*is not permitted to start them/);
});

const ENTER_DIRECTORY = `const fs = require('node:fs');
const gone = fs.mkdtempSync(require('node:path').join(require('node:os').tmpdir(), 'gone-'));
process.chdir(gone);`;

settings('a log opens after the working directory was deleted or replaced', async () => {
  const deleted = `${ENTER_DIRECTORY} process.cwd(); fs.rmdirSync(gone);`;
  const replaced = `${deleted} fs.mkdirSync(gone); process.on('exit', () => fs.rmdirSync(gone));`;
  const results = await Promise.all([opened([], '', deleted), opened([], '', replaced)]);
  assert.equal(results, ['works', 'works']);
});

settings('threads start and restart if the directory is deleted after open()', async () => {
  const program = `${ENTER_DIRECTORY}
import(${JSON.stringify(INDEX_URL)}).then(async ({ open }) => {
  const tango = await open({ logBytes: 2 ** 26 });
  fs.rmdirSync(gone);
  const register = await tango.register('photo');
  // More than the log holds: only its threads free trimmed memory.
  for (let i = 0; i < 3000; i++) register.setSync(new Uint8Array(30_000));
  await tango.kill('housekeeper');
  while ((await tango.actorStats()).length < 2) await new Promise((go) => setTimeout(go, 10));
  await tango.close();
  process.stdout.write('works');
});`;
  const run = promisify(execFile)(process.execPath, ['-e', program], { timeout: DEADLINE_MS });
  assert.is((await run).stdout, 'works');
});

settings.run();

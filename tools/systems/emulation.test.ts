/** Checks that the emulation rejects what the emulated system rejects. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Project, type System } from './systems.ts';

const emulation = suite('emulation');
const define = process.platform === 'linux' ? emulation : emulation.skip;

/** Every program prints the outcomes of its calls. It runs in a thread that drops the preloaded files. */
const PRELUDE = `
  import fs from 'node:fs';
  import { loadLocks } from './node_modules/tangolog/dist/runtime/store/locks/lock-addon.js';
  const attempt = async (call) => {
    try { await call(); console.log('ok'); } catch ({ code }) { console.log(code ?? 'error'); }
  };`;
const START = `new worker_threads.Worker('./program.mjs', { execArgv: [], env: {} })`;

async function check(platform: System, calls: [string, string][]): Promise<void> {
  using project = new Project(platform);
  const attempts = calls.map(([call]) => `await attempt(async () => { ${call} });`);
  project.write('program.mjs', [PRELUDE, ...attempts].join('\n'));
  const outcomes = (await project.node('--eval', START)).trimEnd().split('\n');
  assert.equal(
    calls.map(([call], i) => [call, outcomes[i]]),
    calls,
  );
}

define('enforces the rules of Windows', () =>
  check('win32', [
    ["fs.mkdirSync('d'); globalThis.fd = fs.openSync('d/a', 'a+')", 'ok'],
    ['fs.ftruncateSync(fd)', 'EPERM'],
    ["globalThis.handle = await fs.promises.open('b', 'a'); await handle.truncate()", 'EPERM'],
    ['await handle.close()', 'ok'],
    ["fs.fsyncSync(fs.openSync('.', 'r'))", 'EPERM'],
    ["if (fs.statSync('b').dev !== 0) throw {}", 'ok'],
    ["fs.renameSync('b', 'd/a')", 'EPERM'],
    ["await fs.promises.rename('d', 'e')", 'EPERM'],
    ['loadLocks().tryLock(fd, 0, 0, true)', 'error'],
    ['loadLocks().unlock(fd, 2 ** 40, 1)', 'UNKNOWN'],
    ['loadLocks().tryLock(fd, 2 ** 40, 1, false)', 'ok'],
    ['loadLocks().tryLock(fd, 2 ** 40, 1, true)', 'EBUSY'],
    ["fs.unlinkSync('d/a')", 'ok'],
    ["fs.openSync('d/a', 'w')", 'EPERM'],
    ["fs.statSync('d/a')", 'EPERM'],
    ["fs.rmdirSync('d')", 'ENOTEMPTY'],
    ["fs.closeSync(fd); fs.renameSync('b', 'd/a')", 'ok'],
    ["fs.readFileSync('/proc/self/limits')", 'ENOENT'],
    ["process.kill(process.pid, 'SIGCONT')", 'ENOSYS'],
  ]),
);

define('enforces the rules of macOS', () =>
  check('darwin', [
    ["loadLocks().tryLock(fs.openSync('a', 'w'), 1, 1, true)", 'EINVAL'],
    ["loadLocks().tryLock((globalThis.fd = fs.openSync('.')), 0, 0, true)", 'ok'],
    ["loadLocks().tryLock(fs.openSync('.'), 0, 0, false)", 'EAGAIN'],
    ["fs.closeSync(fd); loadLocks().tryLock(fs.openSync('.'), 0, 0, true)", 'ok'],
    ["fs.readlinkSync('/proc/self/ns/pid')", 'ENOENT'],
  ]),
);

emulation.run();

/** Runs a service under seccomp filters such as the filters of systemd and Docker. */
import { execFile } from 'node:child_process';
import { chownSync } from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const NUMBERS = {
  x64: { shmget: 29, shmat: 30, shmctl: 31, shmdt: 67, fchown: 93, reboot: 169 },
  arm64: { shmget: 194, shmat: 196, shmctl: 195, shmdt: 197, fchown: 55, reboot: 142 },
};
const OTHER_USER = 65_534;
const urlOf = (name: string): URL => new URL(name + extname(import.meta.url), import.meta.url);
/** It runs with `UMask=0077`, so that its backup copies the ownership of the store. */
const SERVICE = `
  import { readFileSync } from 'node:fs';
  import { open } from '${urlOf('../../tango')}';
  process.umask(0o077);
  const tango = await open({ directory: 'store', processes: true });
  await (await tango.map('map')).set('key', 1);
  await tango.backup('backup');
  process.stdout.write(readFileSync('/proc/self/maps', 'latin1').includes('SYSV') ? 'page' : 'no page');
  await tango.close();`;

const shared = new SharedDirectory();
const suite = shared.suite('a service under a system call filter');
const hasFilters = process.platform === 'linux' && process.arch in NUMBERS;
const test = onlyIf(hasFilters, suite);

async function runService(action: 'kill' | 'deny', ...calls: (keyof typeof NUMBERS.x64)[]) {
  const numbers = calls.map((call) => NUMBERS[process.arch as keyof typeof NUMBERS][call]);
  const filter = [fileURLToPath(urlOf('filter-worker')), action, `${numbers}`];
  const args = [...filter, process.execPath, '--input-type=module', '--eval', SERVICE];
  const options = { cwd: shared.folder, timeout: WAIT_MS_MAX };
  return (await promisify(execFile)(process.execPath, args, options)).stdout;
}

test('works if shared memory and changes of ownership are fatal', async () => {
  assert.is(await runService('kill', 'shmget', 'shmat', 'shmctl', 'shmdt', 'fchown'), 'no page');
});

test('has the lock page if the filter allows it', async () => {
  assert.is(await runService('kill', 'reboot'), 'page');
});

for (const action of ['kill', 'deny'] as const) {
  inLongRun(test)(`joins a process whose page it must not map: ${action}`, async () => {
    const map = await (await shared.open()).map('map');
    assert.is(await runService(action, 'shmat'), 'no page');
    assert.is(map.get('key'), 1);
  });
}

const asRoot = onlyIf(hasFilters && process.getuid?.() === 0, suite);

inLongRun(asRoot)("opens another user's store if changes of ownership are fatal", async () => {
  await (await shared.open()).close();
  chownSync(join(shared.directory, 'log'), OTHER_USER, OTHER_USER);
  assert.is(await runService('kill', 'fchown'), 'page');
});

suite.run();

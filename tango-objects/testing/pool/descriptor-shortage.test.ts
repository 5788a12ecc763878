/** Tests that whatever is loaded at its first use works again after a shortage of file descriptors. */
import { equal } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

const PROGRAM = fileURLToPath(
  new URL(`./descriptor-shortage-worker${extname(import.meta.url)}`, import.meta.url),
);
const test = suite('a shortage of file descriptors');
const onLinux = onlyIf(process.platform === 'linux', test);

for (const call of [
  'cron',
  'pool',
  'store',
  'keyv',
  'attach',
  'attach with one descriptor',
  'cached failure',
  'task module',
]) {
  onLinux(`the error names the cause, and the next call works: ${call}`, async () => {
    const command = ['ulimit -n 256; exec "$0" "$@"', process.execPath, PROGRAM, call];
    const args = ['-c', ...command, temporaryDirectory()];
    const { stdout } = await promisify(execFile)('bash', args, { timeout: 60_000 });
    const code = call === 'task module' ? 'ERR_ACTOR_EXITED' : 'ERR_UNSUPPORTED';
    equal(stdout, `${code} EMFILE, done`);
  });
}

test.run();

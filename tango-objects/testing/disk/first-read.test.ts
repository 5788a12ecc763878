/** The owner listens for threads only from the first read of `handle` (protocol.md#stand-ins). */
import { execFile } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

const PROGRAM = fileURLToPath(
  new URL(`./first-read-worker${extname(import.meta.url)}`, import.meta.url),
);
const WARNING = 'TANGO_THREAD_NOT_STARTED';

const firstRead = suite('the first read of the handle');
const onLinux = onlyIf(process.platform === 'linux', firstRead);
const asRoot = onlyIf(process.platform === 'linux' && process.getuid?.() === 0, firstRead);

/** Rejects unless the program exits by itself. It closes its log only if the situation says so. */
async function outcomeOf(situation: string): Promise<string> {
  const directory = temporaryDirectory();
  chmodSync(directory, 0o755);
  const command = [
    'ulimit -n 256; exec "$0" "$@"',
    process.execPath,
    PROGRAM,
    situation,
    directory,
  ];
  const { stdout } = await promisify(execFile)('bash', ['-c', ...command], { timeout: 45_000 });
  return stdout.trim();
}

asRoot('a thread attaches after the process has dropped its privileges', async () => {
  assert.is(await outcomeOf('dropped privileges'), 'changed');
});

onLinux('a thread attaches in a worker of node:cluster', async () => {
  assert.is(await outcomeOf('cluster'), 'changed');
});

for (const fakes of ['mock timers', 'fake timers', 'fake nextTick']) {
  onLinux(`a thread attaches under ${fakes}`, async () => {
    assert.is(await outcomeOf(fakes), 'changed');
  });
}

for (const when of ['before', 'during', 'after']) {
  onLinux(`a read just ${when} close() gives ERR_CLOSED, and leaves no socket`, async () => {
    assert.is(await outcomeOf(`${when} close`), 'ERR_CLOSED');
  });
}

onLinux('attach() waits for an owner that had no free descriptor', async () => {
  assert.is(await outcomeOf('no descriptors'), `changed ${WARNING}`);
});

onLinux('close() ends that wait', async () => {
  assert.is(await outcomeOf('no descriptors until close'), `ERR_CLOSED ${WARNING}`);
});

inLongRun(onLinux)('that wait has a limit, and the same handle works later', async () => {
  assert.is(await outcomeOf('no descriptors for long'), `ERR_UNSUPPORTED, changed ${WARNING}`);
});

firstRead.run();

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from './amounts.ts';
import { freeze, unfreeze } from './freeze.ts';
import { sleep, until, within } from './within.ts';

/** Two workers append to a file. The process exits if the test dies. */
const WRITERS = `
  const { Worker } = require('node:worker_threads');
  const append = "for (;;) require('node:fs').appendFileSync(process.env.FILE, 'x');";
  for (let i = 0; i < 2; i++) new Worker(append, { eval: true });
  process.stdin.resume().on('end', () => process.exit());`;

const test = onlyIf(process.platform !== 'win32', suite('freeze'));

test('no thread runs between freeze() and unfreeze()', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tangolog-freeze-'));
  const file = join(directory, 'appended');
  writeFileSync(file, '');
  const child = spawn(process.execPath, ['-e', WRITERS], { env: { ...process.env, FILE: file } });
  const exited = once(child, 'exit');
  try {
    for (let round = 0, bytes = 0; round < 20; round++) {
      await until('the workers append', () => statSync(file).size > bytes);
      await freeze(child.pid!);
      bytes = statSync(file).size;
      await sleep(5);
      assert.is(statSync(file).size, bytes);
      unfreeze(child.pid!);
    }
  } finally {
    child.kill('SIGKILL');
    await within(30_000, 'the exit', exited);
    rmSync(directory, { recursive: true });
  }
});

test.run();

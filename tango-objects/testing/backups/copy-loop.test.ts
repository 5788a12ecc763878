/** Runs the manual's loop that copies a backup off the machine, with commands that only print their calls. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

const test = suite('the copy loop');
const ROOT = dirname(createRequire(import.meta.url).resolve('tangolog/package.json'));

onlyIf(process.platform === 'linux', test)(
  'copies each subfolder that has files, however many',
  () => {
    const page = fs.readFileSync(join(ROOT, 'docs/operations/backups.md'), 'utf8');
    const [loop] = /^while sleep.*?^done$/ms.exec(page)!;
    const [cwd, full, empty] = [temporaryDirectory(), 'backups/shop/log-1', 'backups/shop/log-2'];
    for (const folder of [full, empty, 'bin']) fs.mkdirSync(join(cwd, folder), { recursive: true });
    fs.writeFileSync(join(cwd, empty, 'first.tmp'), '');
    // With a stack of 512 KiB, these names exceed the limit on the arguments of a program.
    for (let i = 0; i < 1000; i++)
      fs.writeFileSync(join(cwd, full, `${String(i).padStart(200, '0')}.v1`), '');
    const commands = { rsync: 'echo rsync "$@"', rclone: 'echo rclone "$@"', sleep: 'mkdir slept' };
    for (const [name, code] of Object.entries(commands))
      fs.writeFileSync(join(cwd, 'bin', name), `#!/bin/sh\n${code}\n`, { mode: 0o755 });
    const script = `ulimit -s 512; PATH="$PWD/bin:$PATH"\n${loop}`;
    const { stdout } = spawnSync('sh', ['-c', script], { cwd, encoding: 'utf8' });
    assert.match(
      stdout,
      /^rsync .*--size-only.*log-1 .*\nrclone .*no-check-bucket --size-only.*log-1\n$/,
    );
  },
);

test.run();

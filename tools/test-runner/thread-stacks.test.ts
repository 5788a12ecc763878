/** Checks that the runner saves the stacks of the processes that time out. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { forLongEnough } from '../../shared-memory/testing/within.ts';

const EXTENSION = extname(import.meta.url);
/** Many systems allow only root to attach to a process that is not a descendant of gdb. */
const CAN_ATTACH =
  spawnSync('/bin/sh', ['-c', 'sleep 1000 & trap "kill $!" EXIT; gdb --batch --nx --pid=$!'])
    .status === 0;

interface Run {
  readonly output: string;
  /** The contents of the file that the output names, or an empty string. */
  readonly saved: string;
  readonly temporaryFiles: readonly string[];
}

async function run(fixture: string, own: NodeJS.ProcessEnv, ...flags: string[]): Promise<Run> {
  const paths = ['run-tests', `fixtures/${fixture}.test`];
  const args = paths.map((path) => join(import.meta.dirname, `${path}${EXTENSION}`));
  const env = { ...process.env, TMPDIR: temporaryDirectory(), ...own };
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, [...args, ...flags], { env }, (_error, stdout) => resolve(stdout));
  });
  const path = /^ +thread stacks: (.+)$/m.exec(output)?.[1];
  const saved = path === undefined ? '' : readFileSync(path, 'utf8');
  return { output, saved, temporaryFiles: readdirSync(env.TMPDIR) };
}

/** Returns the arguments of the `sleep` processes whose stack shows that they sleep. */
function sleepersIn(stacks: string): string[] {
  return stacks
    .split(/^(?=process \d+:)/m)
    .filter((text) => /^#\d+ .*nanosleep/m.test(text))
    .flatMap((text) => /^process \d+: \/bin\/sleep (\d+)$/m.exec(text)?.[1] ?? [])
    .sort();
}

const stacks = suite('thread-stacks');
const withGdb = onlyIf(CAN_ATTACH, stacks);

withGdb('saves and prints the stacks of the children that time out', async () => {
  const late = ['1001', '1002', '1003', '1004', '1005'];
  const { output, saved } = await forLongEnough(
    1,
    (seconds) => run('late-children', { SYNC_MS: `${seconds * 1000}` }),
    ({ saved }) => late.every((name) => sleepersIn(saved).includes(name)),
  );
  assert.equal(sleepersIn(saved), late);
  assert.equal(sleepersIn(output), late);
  assert.match(output, /test "blocks on a child" .* ETIMEDOUT/);
});

withGdb('saves the stacks of all threads of a test process that hangs', async () => {
  const { output, saved } = await run('endless-loop', {}, '--deadline-s=1.5');
  assert.match(output, /hung: no progress/);
  assert.match(saved, /^process \d+: .*endless-loop\.test/);
  assert.match(saved, /^Thread 1 .*\n#0 /m);
  assert.match(saved, /^Thread 2 .*\n#0 /m);
});

onlyIf(existsSync('/proc'), stacks)('stops a late test process while gdb runs', async () => {
  // Otherwise the process could recover, and the runner would blame the next file.
  const PATH = temporaryDirectory();
  const script = `#!/bin/sh
for arg; do pid=\${arg#--pid=}; done
until /bin/grep stopped /proc/$pid/status; do /bin/sleep 0.01; done`;
  writeFileSync(join(PATH, 'gdb'), script, { mode: 0o755 });
  const { output, saved } = await run('waits-for-ever', { PATH }, '--deadline-s=0.5');
  assert.match(saved, /^State:\s+T \(stopped\)$/m);
  assert.match(output, /hung: no progress/);
});

stacks('reports the timeouts without stacks if gdb is not installed', async () => {
  const { output, temporaryFiles } = await run('late-children', { PATH: temporaryDirectory() });
  assert.match(output, /not within 1 ms: the exit.*\n1 passed, 4 failed\n$/s);
  assert.not.match(output, 'thread stacks');
  assert.equal(temporaryFiles, []);
});

stacks.run();

/**
 * Runs the runner on fixtures: one for each kind of broken file, and two that pass. Each broken file must
 * fail for its own reason, because a runner that cannot fail proves nothing.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { basename, extname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { findTestFiles, groupFiles } from './choose-files.ts';

const here = import.meta.dirname;
const fixtures = join(here, 'fixtures');
const runner = join(here, `run-tests${extname(import.meta.url)}`);

interface Run {
  readonly code: number | null;
  readonly output: string;
}

function run(...args: string[]): Promise<Run> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [runner, ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
      // In the long run, files would not share a process. Without a PATH, the runner does not start gdb.
      env: { ...process.env, LONG: undefined, PATH: fixtures },
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
    });
    child.once('close', (code) => {
      resolve({ code, output });
    });
  });
}

/**
 * Returns the runner's output for one fixture: its result line and, if it failed, its output and problems.
 */
function sectionOf(output: string, fixture: string): string {
  const name = `\\S*${fixture}\\S*`;
  const line = new RegExp(`^(?:ok {2}|FAIL) {2}${name} .* s$`, 'm').exec(output);
  assert.ok(line, `the runner does not mention ${fixture}`);
  const own = new RegExp(`^--- output of ${name}$.*^--- end of ${name}$`, 'ms').exec(output);
  const problems = new RegExp(`^FAIL {2}${name}\\n(?: {6}.*\\n)+`, 'm').exec(output);
  return [line, own, problems].map((found) => found?.[0] ?? '').join('\n');
}

const runTests = suite<{ all: Run }>('run-tests');

runTests.before(async (context) => {
  // Run more files than there are cores, because some of them only wait.
  context.all = await run('--deadline-s', '1.5', '--concurrency', '4', fixtures);
});

/** Each broken fixture, with the message that its report must contain. */
const reasons: readonly (readonly [fixture: string, says: RegExp])[] = [
  ['throwing-before', /hook "before" of suite "throwing-before" threw: Error: no cluster today/],
  ['throwing-after', /hook "after" of suite "throwing-after" threw: Error: would not close/],
  ['thrown-non-error', /test "throws a string" .*a thrown non-Error: 'just a string'/],
  ['forgotten-run', /suite "forgotten" never ran: its \.run\(\) was forgotten/],
  ['exclusive-test', /1 tests of suite "exclusive" never started/],
  ['failing-property', /test "rejects every number" .*Property failed/],
  ['no-test', /no test: the file defines none/],
  ['live-worker', /hung: all tests ended, but something kept the process alive/],
  [
    'endless-loop',
    /before the loop.*hung: no progress for 1.5 s, test "never returns".*endless loop/s,
  ],
  ['waits-for-ever', /hung: no progress for 1.5 s, test "waits for a timer" .*active: .*Timeout/],
  [
    'exits-in-the-middle',
    /last words.*crashed: the process exited early, with code \d+, test "leaves"/s,
  ],
  ['unhandled-rejection', /crashed: unhandledRejection: Error: no handler/],
  ['never-settles', /crashed: the process exited early, with code \d+, test "waits for a promise/],
  [
    'failing-assertion',
    /1 passed, 1 failed.*test "compares" .*one are three.*\n +again: .*SEED=5 node .*\n +again: .*node /s,
  ],
  ['late-children', /test "blocks on a child" .* ETIMEDOUT/],
  ['fails-to-load', /crashed while loading: Error: no such page/],
  ['exit-code', /crashed: exit code 7 although every test passed/],
];

for (const [fixture, says] of reasons) {
  runTests(`fails ${fixture} and names the reason`, ({ all }) => {
    const section = sectionOf(all.output, `${fixture}.test`);
    assert.match(section, /^FAIL .*, [1-9]\d* failed/);
    assert.match(section, says);
  });
}

runTests('has an expected result for every fixture', () => {
  const names = [...reasons.map(([fixture]) => fixture), 'good', 'long'].sort();
  const found = findTestFiles(fixtures).map((path) => path.replace(/^.*[\\/]|\.test\..s$/g, ''));
  assert.equal(found, names);
});

runTests('names the files that shared a process with a failed file', ({ all }) => {
  assert.match(all.output, /^ +in one process after: .*good\.test/m);
});

runTests('shows the source location of a failure', ({ all }) => {
  const section = sectionOf(all.output, 'failing-assertion.test');
  assert.match(section, /failing-assertion\.test\.ts:9:10/);
});

runTests('passes the good file and hides its output', ({ all }) => {
  assert.match(sectionOf(all.output, 'good.test'), /^ok .* 3 passed, [\d.]+ s, CPU [\d.]+ s\s*$/);
});

runTests('does not treat a slow file that makes progress as stuck', ({ all }) => {
  assert.match(sectionOf(all.output, 'long.test'), /^ok .* 2 passed, [\d.]+ s, CPU [\d.]+ s$/m);
});

runTests('prints the totals last, and exits with code 1 on any failure', ({ all }) => {
  assert.match(all.output, /\n\d+ passed, \d+ failed\n$/);
  assert.is(all.code, 1);
});

runTests('exits with code 0 when the only file passes', async () => {
  const { code, output } = await run('--filter', 'good.test', fixtures);
  assert.match(output, /\n3 passed, 0 failed\n$/);
  assert.is(code, 0);
});

runTests('exits with code 1 when no test file was found', async () => {
  const { code, output } = await run('--filter', 'no such file', fixtures);
  assert.match(output, /no test file found/);
  assert.match(output, /\n0 passed, 0 failed\n$/);
  assert.is(code, 1);
});

runTests('fails a file that uses too much CPU time', async () => {
  const { output } = await run('--cpu-s', '0.001', join(fixtures, 'good.test.js'));
  assert.match(output, /too slow: .*\n3 passed, 1 failed\n$/s);
  assert.match(output, /again: .* --deadline-s=120 --cpu-s=0\.001 /);
});

runTests('prints a command that repeats a failed property with the same values', ({ all }) => {
  const first = sectionOf(all.output, 'failing-property.test');
  const command = /again: (.*FIRST_SEED=.*)/.exec(first)?.[1];
  assert.ok(command, first);
  const { stdout } = spawnSync('/bin/sh', ['-c', command], { env: { PATH: '' }, encoding: 'utf8' });
  const [drawn, drawnAgain] = [first, stdout].map((text) => /drew \d+/.exec(text)?.[0]);
  assert.ok(drawn);
  assert.is(drawnAgain, drawn);
});

runTests('skips the fixtures folder when searching its parent', () => {
  assert.ok(existsSync(fixtures));
  assert.not.ok(findTestFiles(here).some((path) => path.includes('fixtures')));
});

runTests('runs a file that measures its process first, and a file that changes it alone', () => {
  const folder = temporaryDirectory();
  const sources: Record<string, string> = { m: 'heapBytes()', o: 'process.env.A = 1' };
  const files = ['a', 'm1', 'b', 'o', 'c', 'd', 'm2'].map((name) => join(folder, name));
  for (const file of files) writeFileSync(file, sources[basename(file)[0]] ?? '');
  const grouped = (size: number) =>
    groupFiles(files, size).map((group) => group.map((file) => basename(file)).join(' '));
  assert.equal(grouped(2), ['a b', 'm1 c', 'o', 'd', 'm2']);
  assert.equal(grouped(1), ['a', 'm1', 'b', 'o', 'c', 'd', 'm2']);
});

runTests.run();

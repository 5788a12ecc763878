/**
 * Runs the runner over files that are broken on purpose, one of each kind, and one good file.
 * Each broken one must be red for its own reason: a runner that cannot fail proves nothing.
 */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isRepeat, isSlow } from './choose-files.ts';
import { findTestFiles } from './find-test-files.ts';
import { judge } from './verdict.ts';

const here = fileURLToPath(new URL('.', import.meta.url));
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

/** All that the runner printed about one fixture: its line, and for a red one its output and problems. */
function sectionOf(output: string, fixture: string): string {
  const name = `\\S*${fixture}\\S*`;
  const line = new RegExp(`^(?:ok {2}|FAIL) {2}${name} .* s$`, 'm').exec(output);
  assert.ok(line, `the runner says nothing of ${fixture}`);
  const own = new RegExp(`^--- output of ${name}$.*^--- end of ${name}$`, 'ms').exec(output);
  const problems = new RegExp(`^FAIL {2}${name}\\n(?: {6}.*\\n)+`, 'm').exec(output);
  return [line, own, problems].map((found) => found?.[0] ?? '').join('\n');
}

const runTests = suite<{ all: Run }>('run-tests');

runTests.before(async (context) => {
  // More at once than there are cores: some of them only wait.
  context.all = await run(
    '--deadline-s',
    '1.5',
    '--concurrency',
    '4',
    '--files-per-process',
    '4',
    fixtures,
  );
});

/** Each broken fixture, and what its report must say. */
const reasons: readonly (readonly [fixture: string, says: RegExp])[] = [
  ['throwing-before', /hook "before" of suite "throwing-before" threw: Error: no cluster today/],
  ['throwing-after', /hook "after" of suite "throwing-after" threw: Error: would not close/],
  ['thrown-non-error', /test "throws a string" .*a thrown non-Error: 'just a string'/],
  ['forgotten-run', /suite "forgotten" never ran: its \.run\(\) was forgotten/],
  ['no-test', /no test: the file defines none/],
  ['live-worker', /hung: all tests ended, but something kept the process alive/],
  [
    'endless-loop',
    /before the loop.*hung: got no further for 1.5 s, test "never returns".*endless loop/s,
  ],
  [
    'waits-for-ever',
    /hung: got no further for 1.5 s, test "waits for a timer" .*active: .*Timeout/,
  ],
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
  ['fails-to-load', /crashed while loading: Error: no such page/],
  ['exit-code', /crashed: exit code 7 although every test passed/],
];

for (const [fixture, says] of reasons) {
  runTests(`turns ${fixture} red and names the reason`, ({ all }) => {
    const section = sectionOf(all.output, `${fixture}.test`);
    assert.match(section, /^FAIL .*, [1-9]\d* failed/);
    assert.match(section, says);
  });
}

runTests('leaves no fixture without a reason', () => {
  const names = [...reasons.map(([fixture]) => fixture), 'good', 'long'].sort();
  const found = findTestFiles(fixtures).map((path) => path.replace(/^.*[\\/]|\.test\..s$/g, ''));
  assert.equal(found, names);
});

runTests('names the files that a red one has shared its process with', ({ all }) => {
  assert.match(all.output, /^ +in one process after: .*good\.test/m);
});

runTests('shows where in the sources a test has failed', ({ all }) => {
  const section = sectionOf(all.output, 'failing-assertion.test');
  assert.match(section, /failing-assertion\.test\.ts:9:10/);
});

runTests('calls the good file green and shows none of its output', ({ all }) => {
  assert.match(sectionOf(all.output, 'good.test'), /^ok .* 3 passed, [\d.]+ s, CPU [\d.]+ s\s*$/);
});

runTests('takes no file for stuck that is long, and gets on', ({ all }) => {
  assert.match(sectionOf(all.output, 'long.test'), /^ok .* 2 passed, [\d.]+ s, CPU [\d.]+ s$/m);
});

runTests('ends with the sum of tests and exit code 1 on any failure', ({ all }) => {
  assert.match(all.output, /\n\d+ passed, \d+ failed\n$/);
  assert.is(all.code, 1);
});

runTests('exits with code 0 when the only file found is green', async () => {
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

runTests('takes no file for a repeat that is slow, or whose imports have amounts', () => {
  const filesOf = (name: string) => findTestFiles(`${here}/../..`, `${name}.test`);
  assert.equal(filesOf('value-key').map(isRepeat), [true]);
  assert.equal(filesOf('contracts').map(isRepeat), [false]);
  assert.equal(filesOf('').filter(isSlow).filter(isRepeat), []);
});

runTests('does not enter the fixtures from above', () => {
  assert.ok(existsSync(fixtures));
  assert.not.ok(findTestFiles(here).some((path) => path.includes('fixtures')));
});

runTests('reports tests that an .only elsewhere kept from starting', () => {
  const { failed, problems } = judge(
    [
      { type: 'SuiteDefined', suite: 0, title: 's' },
      { type: 'TestDefined', suite: 0 },
      { type: 'TestDefined', suite: 0 },
      { type: 'SuiteRun', suite: 0 },
      { type: 'TestStarted', suite: 0, name: 'one' },
      { type: 'TestPassed', suite: 0, name: 'one', ms: 1 },
      { type: 'Finished' },
    ],
    { code: 0, signal: null, isStuck: false, deadlineS: 1 },
  );
  assert.is(failed, 1);
  assert.match(problems[0], /1 tests of suite "s" never started/);
});

runTests.run();

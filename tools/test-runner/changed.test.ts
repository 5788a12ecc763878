/** Tests `--changed` on temporary repositories whose files have the names of this project's files. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { changedModules } from '../../shared-memory/testing/changed-modules.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { testsOfChanges } from './choose-files.ts';

const RUNNER = fileURLToPath(new URL('run-tests.js', import.meta.url));

const changed = suite('--changed');
let root: string;

changed.before.each(() => {
  root = temporaryDirectory();
  git('init', '--initial-branch=main');
  write('.gitignore', 'dist\n');
  commit('same.ts', 'edited.ts', 'deleted.ts', 'moved.ts');
});

function git(...args: string[]): void {
  const settings = ['user.name=test', 'user.email=test@localhost', 'commit.gpgSign=false'];
  execFileSync('git', [...settings.flatMap((one) => ['-c', one]), ...args], {
    cwd: root,
    stdio: 'pipe',
  });
}

function write(path: string, text = path): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function commit(...paths: string[]): void {
  for (const path of paths) write(path);
  git('add', '.');
  git('commit', '--message=change');
}

/** Runs the runner on this project's tests, with the changes of the temporary repository. */
function run(...args: string[]) {
  const env = { PATH: process.env.PATH, GIT_DIR: join(root, '.git'), GIT_WORK_TREE: root };
  return spawnSync(process.execPath, [RUNNER, ...args], { env, encoding: 'utf8' });
}

changed('finds committed, staged, edited, moved, deleted and new modules', () => {
  git('branch', 'base');
  commit('a/committed.cts');
  git('mv', 'moved.ts', 'a/arrived.ts');
  rmSync(join(root, 'deleted.ts'));
  for (const path of ['edited.ts', 'a/né w.test.ts', 'README.md', 'dist/ignored.js'])
    write(path, 'new');
  assert.equal(changedModules(root, 'base').sort(), [
    'a/arrived.js',
    'a/committed.cjs',
    'a/né w.test.js',
    'deleted.js',
    'edited.js',
    'moved.js',
  ]);
});

changed('ignores what only the base has changed', () => {
  git('branch', 'feature');
  commit('theirs.ts');
  git('switch', 'feature');
  commit('ours.ts');
  assert.equal(changedModules(root, 'main'), ['ours.js']);
});

changed('chooses changed tests, the tests in the folders of modules, and the mutants', () => {
  const names = [
    'a/one',
    'a/two',
    'a/testing/three',
    'a/b/four',
    'a/testing/b/five',
    'ab/six',
    'c/mutants',
  ];
  const tests = names.map((name) => `${name}.test.js`);
  const chosenBy = (...paths: string[]): string =>
    testsOfChanges(paths, tests)
      .map((path) => /(\w+)\.test/.exec(path)?.[1])
      .join(' ');
  assert.is(chosenBy('a/one.test.js', 'a/deleted.test.js'), 'one mutants');
  assert.is(chosenBy('a/module.js'), 'one two three mutants');
  assert.is(chosenBy('a/b/module.js', 'ab/module.js'), 'four five six mutants');
});

changed('chooses the short run and the nearest tests for a folder without tests', () => {
  const tests = ['a/quick.test.js', 'a/leaks.test.js', 'examples/slow.test.js'];
  assert.equal(testsOfChanges(['examples/untested/module.js'], tests), [tests[0], tests[2]]);
  assert.equal(testsOfChanges(['index.js'], tests), [tests[0]]);
});

changed('runs a slow file without sampling', () => {
  // Other runners skip a folder named `fixtures`.
  const name = `tools/fixtures/changed-${process.pid}`;
  const folder = fileURLToPath(new URL(`../../${name}`, import.meta.url));
  mkdirSync(folder, { recursive: true });
  try {
    const text = `import { test } from 'uvu';
      import { someOf } from '../../../shared-memory/testing/amounts.js';
      for (const letter of someOf([...'abcdef'], 1)) test(letter, () => {});
      test.run();`;
    for (const file of ['tangolog', 'unchanged'])
      writeFileSync(join(folder, `${file}.test.js`), text);
    write(`${name}/tangolog.test.ts`);
    assert.match(run('--changed', 'HEAD', folder).stdout, /\n6 passed, 0 failed\n$/);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

changed('runs the mutants of a changed module, and no others', () => {
  const passedAfter = (path: string): number => {
    write(path);
    const { stdout } = run('--changed', 'HEAD', '--filter', 'runtime/testing/mutants');
    return Number(/\n(\d+) passed, 0 failed\n$/.exec(stdout)?.[1]);
  };
  assert.is(passedAfter('edited.cts'), 1, 'the test that every mutant matches');
  assert.ok(passedAfter('runtime/log/append-batch.ts') > 1);
});

changed('passes if no module has changed', () => {
  write('README.md');
  const { status, stdout } = run('--changed', 'HEAD');
  assert.equal([status, stdout], [0, 'no module has changed since HEAD\n0 passed, 0 failed\n']);
});

changed('fails if the base is not a commit', () => {
  for (const base of ['missing', '', '--output=file', 'same.ts']) {
    const { status, stderr } = run(`--changed=${base}`);
    assert.is(status, 1);
    assert.match(stderr, /^git cannot list the changed files: fatal: .*\n$/);
  }
});

changed.run();

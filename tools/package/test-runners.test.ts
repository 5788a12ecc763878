/**
 * Runs a user's tests on the packed package in Jest and Vitest. Run it with RUNNERS=1, after `npm ci --prefix
 * tools/package/test-runners`.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { findRoot } from '../tidy/source-tree.ts';
import { installPacked } from './install-packed.ts';

const FOLDER = join(findRoot(import.meta.dirname), 'tools', 'package', 'test-runners');
const MODULES = join(FOLDER, 'node_modules');
const JEST = [join(MODULES, 'jest/bin/jest.js'), '--json', '--detectOpenHandles', '--transform={}'];
const VITEST = [join(MODULES, 'vitest/vitest.mjs'), 'run', '--reporter=json', '--globals'];
const IS_ENABLED = process.env.RUNNERS === '1';
/** The number of tests in test-runners/project/scenarios.cjs. */
const SCENARIOS = 18;

const runners = suite('test runners');
const test = onlyIf(IS_ENABLED, runners);

let project = '';

runners.before(async () => {
  if (!IS_ENABLED) return;
  project = mkdtempSync(join(tmpdir(), 'tangolog-runners-'));
  const peers = ['abstract-level', 'cache-manager', 'express-session', 'keyv'];
  await installPacked(project, ['koffi', ...peers]);
  symlinkSync(join(MODULES, 'vitest'), join(project, 'node_modules', 'vitest'), 'junction');
  cpSync(join(FOLDER, 'project'), project, { recursive: true });
});

runners.after(() => {
  if (project !== '') rmSync(project, { recursive: true, force: true });
});

/** Asserts that a runner passes this number of tests, reports no open handle, and exits. */
async function passes(args: readonly string[], tests = SCENARIOS): Promise<void> {
  const options = { cwd: project, timeout: 240_000 };
  const report = join(project, 'report.json');
  writeFileSync(report, '');
  const flags = ['--testTimeout=60000', `--outputFile=${report}`];
  const running = promisify(execFile)(process.execPath, [...args, ...flags], options);
  const { stderr } = await running.catch((error) => {
    throw new Error(`${error.message}${error.stdout}${readFileSync(report, 'utf8')}`);
  });
  const { numPassedTests, openHandles = [] } = JSON.parse(readFileSync(report, 'utf8'));
  assert.equal([numPassedTests, openHandles], [tests, []], stderr);
}

test('Jest with require, in the environments node and jsdom of one process', () =>
  passes([...JEST, 'require.spec', 'jsdom.spec'], 2 * SCENARIOS));

test('Jest with fake timers that are installed before the package loads', () =>
  passes([...JEST, '--config={"fakeTimers":{"enableGlobally":true}}', 'require.spec']));

test('Jest can free a test file after close()', () =>
  passes([JEST[0], '--json', '--transform={}', '--detectLeaks', 'leaks.spec'], 1));

test('Jest with import', () => passes(['--experimental-vm-modules', ...JEST, 'import.spec']));

for (const pool of ['forks', 'threads', 'vmForks', 'vmThreads'])
  test(`Vitest in the pool ${pool}`, () => passes([...VITEST, `--pool=${pool}`, 'vitest.spec']));

runners.run();

/**
 * Tests the adapters with older versions of their packages. Run it with SUITES=1, after `npm ci
 * --prefix adapters/testing/suites`.
 */

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';

const ROOT = findRoot(import.meta.dirname);
const SUITES = 'adapters/testing/suites';

/** For each package, its alias in suites/package.json. */
type Aliases = Readonly<Record<string, string>>;

const older = suite('older versions of the packages');
const optionalTest = process.env.SUITES === '1' ? older : older.skip;

/** Runs Node in a copy of the adapters in which the packages in `aliases` resolve to the older versions. */
async function run(aliases: Aliases, args: string[], env: object = {}): Promise<string> {
  const copy = temporaryDirectory();
  const link = (target: string, path: string): void => {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    symlinkSync(join(ROOT, target), join(copy, path));
  };
  const programs = ['older-versions.js', 'abstract-level.js'].map((name) => `${SUITES}/${name}`);
  for (const path of ['package.json', 'dist/adapters', ...programs]) {
    cpSync(join(ROOT, path), join(copy, 'project', path), { recursive: true });
  }
  for (const name of readdirSync(join(ROOT, 'dist'))) {
    if (name !== 'adapters') link(`dist/${name}`, `project/dist/${name}`);
  }
  // Node searches the inner folder first, and finds all other packages in the outer folder.
  link('node_modules', 'node_modules');
  for (const [name, alias] of Object.entries(aliases)) {
    link(`${SUITES}/node_modules/${alias}`, `project/node_modules/${name}`);
  }
  const options = {
    cwd: join(copy, 'project'),
    env: { ...process.env, ...env },
    timeout: 300_000,
  };
  const { stdout } = await promisify(execFile)(process.execPath, args, options).catch((error) => {
    const failures = error.stdout.match(/^not ok .*(?:\n.*){0,8}/gm) ?? [error.stdout.slice(-4000)];
    throw new Error([error.message, ...failures].join('\n'));
  });
  return stdout;
}

/** Defines a test that expects exactly `count` cases to match `pattern` and pass. */
function testCases(aliases: Aliases, pattern: string, count: number): void {
  optionalTest(`${Object.values(aliases)[0]} passes the cases of the current version`, async () => {
    const env = { CASE: pattern, LONG: '', SAMPLE_SEED: '0', NO_COLOR: '1' };
    const output = await run(aliases, ['dist/adapters/testing/adapters.test.js'], env);
    assert.is(Number(/Passed: +(\d+)/.exec(output)?.[1]), count);
  });
}

function testProgram(program: string, aliases: Aliases): void {
  optionalTest(`${Object.values(aliases)[0]}: ${program}`, async () => {
    assert.is(await run(aliases, [`${SUITES}/older-versions.js`, program]), 'passed\n');
  });
}

const FASTIFY_4 = { fastify: 'fastify-4', '@fastify/cookie': '@fastify/cookie' };
/** Returns a pattern that excludes the cases for features that a version lacks. */
const fastifyLimitWithout = (...features: string[]): string =>
  `^(?!.*(${features.join('|')})).*fastify-rate-limit:`;

testCases(
  { '@fastify/rate-limit': 'fastify-rate-limit-9', ...FASTIFY_4 },
  fastifyLimitWithout('refunded', 'exponentialBackoff', 'may be a function'),
  9,
);
testCases(
  { '@fastify/rate-limit': 'fastify-rate-limit-10.0' },
  fastifyLimitWithout('refunded', 'exponentialBackoff'),
  10,
);
testCases({ '@fastify/rate-limit': 'fastify-rate-limit-10' }, fastifyLimitWithout('refunded'), 11);
// Version 7 has no `logger` option, which the case for double counts needs.
testCases({ 'express-rate-limit': 'express-rate-limit-7' }, '^express-rate-limit(?!.*twice)', 11);

testProgram('fastify-session', { '@fastify/session': 'fastify-session-10', ...FASTIFY_4 });
testProgram('fastify-session', { '@fastify/session': 'fastify-session-11.1' });
for (const keyv of ['keyv-4', 'keyv-5.0', 'keyv']) testProgram('keyv', { keyv });
for (const alias of ['cache-manager-6.1', 'cache-manager-6', 'cache-manager-7']) {
  testProgram('cache-manager', { 'cache-manager': alias });
}
testProgram('cache-manager is rejected', { 'cache-manager': 'cache-manager-5' });
testProgram('abstract-level is rejected', { 'abstract-level': 'abstract-level-1' });

optionalTest('abstract-level-2 passes its own suite', async () => {
  const aliases = { 'abstract-level': 'abstract-level-2', tape: 'tape' };
  const output = await run(aliases, [`${SUITES}/abstract-level.js`], { OPEN: '{}' });
  assert.is(/^# pass +(\d+)$/m.exec(output)?.[1], '3900');
});

older.run();

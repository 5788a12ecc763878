/**
 * Runs the packages' own test suites. Run it with SUITES=1, after `npm ci --prefix
 * adapters/testing/suites`.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { PLACES, type Place } from './places.ts';

const FOLDER = join(findRoot(import.meta.dirname), 'adapters', 'testing', 'suites');

const suites = suite('the suites of other packages');
const optionalTest = process.env.SUITES === '1' ? suites : suites.skip;

async function run(place: Place, ...args: string[]): Promise<string> {
  const options = place.options();
  const env = { ...process.env, OPEN: JSON.stringify(options) };
  const ended = promisify(execFile)(process.execPath, args, { cwd: FOLDER, env, timeout: 300_000 });
  const { stdout } = await ended.catch((error) => {
    const failures = error.stdout.match(/^ *not ok .*(?:\n.*){0,20}/gm) ?? [error.stdout];
    throw new Error([error.message, ...failures].join('\n'));
  });
  return stdout;
}

for (const place of PLACES) {
  optionalTest(`abstract-level: ${place.name}`, async () => {
    const output = await run(place, 'abstract-level.js');
    assert.is(/^# pass +(\d+)$/m.exec(output)?.[1], '5162');
  });

  optionalTest(`@fastify/rate-limit: ${place.name}`, async () => {
    // This test expects a backoff that is reported but not enforced, as in the plugin's default store.
    const skip = '--test-skip-pattern=the peek reports the base window';
    const attempt = () => run(place, '--test-reporter=tap', skip, 'fastify-rate-limit.js');
    // Some tests have to make their requests within a real second, which a busy machine may not allow.
    const output = await attempt().catch(attempt).catch(attempt);
    assert.is(/^# pass +(\d+)$/m.exec(output)?.[1], '108');
  });

  optionalTest(`keyv 5: ${place.name}`, async () => {
    // Some of its tests have to read an entry within 100 ms, which a busy disk may not allow.
    const flags = ['--reporter=json', '--retry=5', '--testTimeout=60000'];
    const report = join(temporaryDirectory(), 'report.json');
    await run(place, 'node_modules/vitest/vitest.mjs', 'run', `--outputFile=${report}`, ...flags);
    assert.is(JSON.parse(readFileSync(report, 'utf8')).numPassedTests, 2 * 42);
  });
}

suites.run();

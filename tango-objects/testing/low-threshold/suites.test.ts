/**
 * Runs other test files again with a table threshold of one byte, each in its own process. The files write
 * their own checkpoints. A file fails here if it passes without having read a table.
 */
import { execFile } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { withCaseFilter } from '../support/case-filter.ts';

/** The paths are relative to `testing/`. */
const FILES = [
  'history/history',
  'history/trimmed-feeds',
  'checkpoints/checkpoint',
  'objects/keys-and-values',
  'objects/drop',
  'transactions/call-order',
  '../../cli/store-tools/round-trip',
];
const FILE_MS_MAX = 300_000;

const suites = withCaseFilter(suite('suites with tables'));
const urlOf = (path: string) => new URL(path + extname(import.meta.url), import.meta.url);

for (const file of FILES) {
  inLongRun(suites)(`${file} passes with tables`, async () => {
    const args = [fileURLToPath(urlOf('./suite-worker')), urlOf(`../${file}.test`).href];
    const options = { env: { ...process.env, LONG: '', CASE: undefined }, timeout: FILE_MS_MAX };
    await promisify(execFile)(process.execPath, args, options).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
  });
}

suites.run();

/** Checks that the programs, types and flags of released commits still work (README.md). */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { runExamples } from '../docs/api/run-examples.ts';
import { ROOT, testPages } from '../docs/test-pages.ts';

const FOLDER = 'tools/released';

const released = suite('released');

/** The commits whose types and flags are recorded. */
const COMMITS = ['043dbf7', '51ba2f9', 'd4e95d9'];
const PAGES = [
  '419e9ec',
  '419e9ec-examples',
  ...COMMITS.flatMap((commit) => [commit, `${commit}-types`]),
  '51ba2f9-examples',
];
/** The programs of these pages run only in the long run. */
const SLOW_PAGES = [
  '51ba2f9-adapters',
  '51ba2f9-moving',
  'd4e95d9-adapters',
  'd4e95d9-examples',
  'd4e95d9-moving',
];

/**
 * An error may have a code that is newer than a release. The pages check separately that TangoErrorCode still
 * includes every released code.
 */
const OLD_CODE_FIELD = 'readonly code: TangoErrorCode;';
const CURRENT_CODE_FIELD = "readonly code: import('tangolog').TangoErrorCode;";

/**
 * Unpacks the released declarations for `COMMIT-types.md`, which compares them with the current
 * declarations.
 */
function addTypes(folder: string): void {
  for (const commit of COMMITS) {
    const packed = readFileSync(join(ROOT, FOLDER, `${commit}-types.json.gz`));
    const types: Record<string, string> = JSON.parse(gunzipSync(packed).toString());
    for (const [name, text] of Object.entries(types)) {
      const path = join(folder, FOLDER, `${commit}-types`, 'old', name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text.replaceAll(OLD_CODE_FIELD, CURRENT_CODE_FIELD));
    }
  }
}

testPages(
  released,
  [...PAGES, ...SLOW_PAGES].map((name) => `${FOLDER}/${name}.md`),
  (programs, path) => someOf(programs, SLOW_PAGES.some((name) => path.includes(name)) ? 0 : 1),
  addTypes,
);

inLongRun(released)('the examples of the API reference of d4e95d9 run', async () => {
  const path = `${FOLDER}/d4e95d9-api.md`;
  const fences = readFileSync(join(ROOT, path), 'utf8').match(/^```js\n[\s\S]*?^```$/gm) ?? [];
  assert.ok(fences.length > 0, 'the page has examples');
  const examples = fences.map((text, i) => ({ label: `${path}: example ${i + 1}`, text }));
  assert.equal(await runExamples(examples), []);
});

for (const commit of COMMITS) {
  const flags: Record<string, string[]> = JSON.parse(
    readFileSync(join(ROOT, FOLDER, `${commit}-flags.json`), 'utf8'),
  );
  for (const [command, names] of someOf(Object.entries(flags), 2)) {
    released(`tangolog ${command} has the flags of ${commit}`, async () => {
      const args = [join(ROOT, 'dist/bench/tangolog.js'), ...command.split(' '), '--help'];
      const { stdout } = await promisify(execFile)(process.execPath, args);
      assert.equal(
        names.filter((name) => !stdout.includes(name)),
        [],
      );
    });
  }
}

released.run();

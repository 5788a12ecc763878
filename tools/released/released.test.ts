/** Checks that the programs, types and flags of released commits still work (README.md). */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { runExamples } from '../docs/api/run-examples.ts';
import { RELEASED_PAGES, ROOT, testPages } from '../docs/test-pages.ts';

const FOLDER = 'tools/released';

const released = suite('released');

const FILES = readdirSync(join(ROOT, FOLDER));
/** The commits whose types and flags are recorded. */
const COMMITS = FILES.flatMap((name) => /^(\w+)-flags\.json$/.exec(name)?.[1] ?? []);
const API_PAGES = FILES.filter((name) => name.endsWith('-api.md')).map(
  (name) => `${FOLDER}/${name}`,
);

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

testPages(released, RELEASED_PAGES, { addFiles: addTypes });

for (const path of API_PAGES) {
  released(`the examples of ${path} run`, async () => {
    const fences = readFileSync(join(ROOT, path), 'utf8').match(/^```js\n[\s\S]*?^```$/gm) ?? [];
    assert.ok(fences.length > 0, 'the page has examples');
    const examples = fences.map((text, i) => ({ label: `${path}: example ${i + 1}`, text }));
    assert.equal(await runExamples(examples), []);
  });
}

/** Caches the help of each command, because most commands are in several releases. */
const helpTexts = new Map<string, string>();

function helpOf(command: string): string {
  const args = [join(ROOT, 'dist/bench/tangolog.js'), ...command.split(' '), '--help'];
  const text = helpTexts.get(command) ?? execFileSync(process.execPath, args, { encoding: 'utf8' });
  helpTexts.set(command, text);
  return text;
}

for (const commit of COMMITS) {
  const flags: Record<string, string[]> = JSON.parse(
    readFileSync(join(ROOT, FOLDER, `${commit}-flags.json`), 'utf8'),
  );
  for (const [command, names] of Object.entries(flags)) {
    released(`tangolog ${command} has the flags of ${commit}`, () => {
      // An unknown command prints the general help.
      assert.match(helpOf(command), `tangolog ${command}`);
      const current = new Set(helpOf(command).match(/--[\w-]+/g));
      assert.equal(
        names.filter((name) => !current.has(name)),
        [],
      );
    });
  }
}

released.run();

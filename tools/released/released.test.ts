/** Programs, types and flags of released commits still work (README.md). */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { ROOT, testPages } from '../docs/test-pages.ts';

const FOLDER = 'tools/released';

const released = suite('released');

/** For `043dbf7-types.md`, which compares them with today's. */
function addTypes(folder: string): void {
  const packed = readFileSync(join(ROOT, FOLDER, '043dbf7-types.json.gz'));
  const types: Record<string, string> = JSON.parse(gunzipSync(packed).toString());
  for (const [name, text] of Object.entries(types)) {
    const path = join(folder, FOLDER, '043dbf7-types', 'old', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
}

const pages = ['419e9ec', '419e9ec-examples', '043dbf7', '043dbf7-types'];
testPages(
  released,
  pages.map((name) => `${FOLDER}/${name}.md`),
  (programs) => someOf(programs, 1),
  addTypes,
);

const flags: Record<string, string[]> = JSON.parse(
  readFileSync(join(ROOT, FOLDER, '043dbf7-flags.json'), 'utf8'),
);
for (const [command, names] of someOf(Object.entries(flags), 2)) {
  released(`tangolog ${command} has its flags`, async () => {
    const args = [join(ROOT, 'dist/bench/tangolog.js'), ...command.split(' '), '--help'];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    assert.equal(
      names.filter((name) => !stdout.includes(name)),
      [],
    );
  });
}

released.run();

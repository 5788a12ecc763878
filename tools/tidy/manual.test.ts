/** Enforces the rules of STYLE.md for the pages that users read. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { checkLinks } from './checks.ts';
import { findRoot, readSourceTree } from './source-tree.ts';

const USER_PAGE =
  /^(?:(?:examples\/)?README|CHANGELOG|docs\/(?:start|guides|operations|reference)\/.*)\.md$/;
/** The pages that a user reads through, unlike the reference. */
const MANUAL_PAGE = /^(?:README|CHANGELOG|docs\/(?:start|guides|operations)\/.*)\.md$/;
const MANUAL_WORDS_MAX = 40_000;
/** An abbreviated hash, which has both letters and digits. */
const COMMIT = /\b(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{7,8}\b/;

const manual = suite('manual');
const root = findRoot(import.meta.dirname);
const tree = readSourceTree(root);

/** Returns the matching lines of all user pages, as `path: line`. */
function linesWith(pattern: RegExp): string[] {
  return [...tree]
    .filter(([path]) => USER_PAGE.test(path))
    .flatMap(([path, text]) => text.split('\n').map((line) => `${path}: ${line}`))
    .filter((line) => pattern.test(line));
}

manual('the install commands and the changelog have the version of the package', () => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const command = `npm install ./tangolog-${version}.tgz`;
  assert.equal(linesWith(/tangolog-.*\.tgz/).sort(), [
    `README.md: ${command}`,
    `docs/start/install.md: ${command}`,
  ]);
  assert.is(tree.get('CHANGELOG.md')?.match(/^## (?!.* \(unreleased\)$)(.*)/m)?.[1], version);
});

manual('only the table of formats names commits', () => {
  const lines = linesWith(COMMIT);
  assert.ok(lines.length > 0);
  for (const line of lines) assert.match(line, /^docs\/reference\/format\.md: \| \d+ \|/);
});

manual('the manual is short enough to finish', () => {
  const pages = [...tree].filter(([path]) => MANUAL_PAGE.test(path));
  const words = pages.flatMap(([, text]) => text.match(/\S+/g) ?? []).length;
  assert.ok(words <= MANUAL_WORDS_MAX, `move details to the reference: words=${words}`);
});

manual('every section that a source file cites exists', () => {
  const cited = [...tree]
    .filter(([path]) => path.endsWith('.ts') && !path.startsWith('tools/tidy/'))
    .flatMap(([, text]) => text.match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? []);
  const page = [...new Set(cited)].map((target) => `[](${target})`).join('\n');
  assert.equal([...checkLinks(new Map([...tree, ['cited.md', page]]))], []);
});

manual('no user page refers to the rules of the protocol', () => {
  assert.equal(linesWith(/\bprotocol\.md\b/), []);
});

manual.run();

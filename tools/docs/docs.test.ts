/** Every program in the README and in docs/ does what the page says; `PAGE=pools` tests those of one page. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG, someOf } from '../../shared-memory/testing/amounts.ts';
import { installPages } from './install-lines.ts';
import { ROOT, testPages } from './test-pages.ts';

const { PAGE, SUITES } = process.env;
/** Each program starts a process: `npm test` compiles the typed ones, and runs the README's first. */
const ALL_PAGES = IS_LONG || SUITES === '1' || PAGE !== undefined;

const docs = suite('docs');

docs('install the repository that package.json names', () => {
  for (const { text, right } of installPages()) assert.fixture(text, right);
});

const names = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.md') && (ALL_PAGES || !name.includes('adapters')))
  .map((name) => `docs/${name}`);
testPages(
  docs,
  ['README.md', ...names].filter((path) => path.includes(PAGE ?? '')),
  (programs, path) =>
    PAGE === undefined ? someOf(programs, ALL_PAGES || path === 'README.md' ? 1 : 0) : programs,
);

docs.run();

/** Runs the programs in the README and in docs/. `PAGE=pools` runs only the programs of matching pages. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import { CHANGED, IS_LONG, someOf } from '../../shared-memory/testing/amounts.ts';
import { ROOT, testPages } from './test-pages.ts';

const { PAGE, PAGES } = process.env;
/**
 * Each program needs a process, so `npm test` runs only the README's first program and compiles the
 * TypeScript programs. `PAGES=all` runs them all.
 */
const ALL_PAGES = IS_LONG || (PAGES ?? PAGE ?? CHANGED) !== undefined;

const docs = suite('docs');

const names = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.md') && (ALL_PAGES || !name.includes('adapters')))
  // api/api.test.ts runs the examples of the API reference.
  .filter((name) => !/^reference.api/.test(name))
  .map((name) => `docs/${name}`);
testPages(
  docs,
  ['README.md', ...names].filter((path) => path.includes(PAGE ?? '')),
  (programs, path) => (ALL_PAGES ? programs : someOf(programs, path === 'README.md' ? 1 : 0)),
);

docs.run();

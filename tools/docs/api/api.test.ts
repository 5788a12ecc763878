/** Checks the API reference. `FILES=map/` limits the comments that are checked to matching paths. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ROOT } from '../test-pages.ts';
import { examplesOf } from './markdown.ts';
import { anchorOf, FOLDER, renderPages } from './pages.ts';
import { type Documentable, documentables, readApi } from './read-api.ts';
import { runExamples } from './run-examples.ts';

const FILES = new RegExp(process.env.FILES ?? '');

const api = suite('the API reference');

let pages = new Map<string, string>();
let declarations: Documentable[] = [];

api.before(async () => {
  const modules = await readApi(ROOT);
  pages = renderPages(modules);
  declarations = documentables(modules).filter(({ place }) => FILES.test(place));
});

function assertNone(problems: readonly string[]): void {
  if (problems.length === 0) return;
  console.log(`\n${problems.join('\n')}`);
  throw new Error(`problems=${problems.length}, first: ${problems[0]}`);
}

api('has a doc comment for every export, member and option', () => {
  assert.ok(declarations.length > 0, 'no declaration was found');
  const undocumented = declarations.filter(({ comment }) => !comment?.summary.length);
  assertNone(undocumented.map(({ place, name }) => `${place}: ${name} has no doc comment`).sort());
});

api('has examples that run and print what they claim', async () => {
  const examples = declarations.flatMap(({ place, name, comment }) =>
    examplesOf(comment).map((text) => ({ label: `${place}: example of ${name}`, text })),
  );
  assertNone(await runExamples(examples));
});

api('has a unique anchor for every heading', () => {
  for (const text of pages.values()) {
    const anchors = Array.from(text.matchAll(/^#+ (.+)$/gm), ([, heading]) => anchorOf(heading));
    assertNone(anchors.filter((anchor, index) => anchors.indexOf(anchor) !== index));
  }
});

api('is up to date', () => {
  const stale = [...pages].filter(
    ([path, text]) => readFileSync(join(ROOT, path), 'utf8') !== text,
  );
  assertNone(stale.map(([path]) => `${path} is stale. Run \`npm run docs\`.`));
});

api('has no page without a topic', () => {
  const paths = readdirSync(join(ROOT, FOLDER)).map((name) => `${FOLDER}/${name}`);
  assertNone(paths.filter((path) => !pages.has(path)).map((path) => `Delete ${path}.`));
});

api.run();

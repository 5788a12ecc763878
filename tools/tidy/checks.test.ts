/** Proves that each check of tidy, and each house rule in biome.jsonc, can fail. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { checkAmbientEffects, checkFiles, checkLinks, checkText } from './checks.ts';
import { findRoot, importsOf, type SourceTree } from './source-tree.ts';

const checks = suite('tidy checks');
const ROOT = findRoot(import.meta.dirname);

/** Returns the locations of a check's findings as `path:line`. */
function found(
  check: (tree: SourceTree) => Iterable<string>,
  files: Record<string, string>,
): string[] {
  return Array.from(check(new Map(Object.entries(files))), (finding) => finding.split(': ')[0]);
}

checks('lists imports of every form, and none from strings or comments', () => {
  const text = `import { a } from './a.ts';
    import './b.ts';
    const c = await import('./c.ts');
    // import './d.ts';
    const e = ["import './e.ts'", Buffer.from('./f.ts')];`;
  assert.equal(importsOf(text), ['./a.ts', './b.ts', './c.ts']);
});

checks('finds long lines, markers and vague words', () => {
  const files = {
    'actors/a.ts': `${'a'.repeat(110)}\n${'a'.repeat(111)}`,
    'actors/b.test.ts': "// TODO\nconst size = 'XXXL';\ntest.only('b', f);",
    'actors/c.md': `Not "no${'body'}".\nThose\nwho read.`,
  };
  assert.equal(found(checkText, files), [
    'actors/a.ts:2',
    'actors/b.test.ts:1',
    'actors/b.test.ts:3',
    'actors/c.md:2',
  ]);
});

checks('finds assertions that accept any error', () => {
  const weak = ['', ',', ", 'text'", ', `text`', ', TypeError', ', { code }', ", undefined, 'why'"];
  const strict = [
    ', /text/',
    ', isCorrupt',
    ', PATTERN',
    ', (error) => error instanceof TypeError',
  ];
  const calls = [...weak, ...strict].map((rest) => `assert.throws(() => f([1, 2], '),')${rest});`);
  const files = {
    'a.test.ts': [...calls, "import * as assert from 'uvu/assert';"].join('\n'),
    'b.test.ts': "import assert from 'node:assert';\nassert.throws(f, TypeError);",
  };
  assert.equal(
    found(checkText, files),
    weak.map((_, i) => `a.test.ts:${i + 1}`),
  );
});

checks('finds a trim mark that is raised outside trims.ts', () => {
  const text = 'memory.storeProgress?.raiseTrimMark(1);';
  const files = { 'runtime/log/trims.ts': text, 'runtime/a.ts': text, 'runtime/a.test.ts': text };
  assert.equal(found(checkText, files), ['runtime/a.ts:1']);
});

checks('finds uses of the global Date in the library', () => {
  const text = 'Date.now();\nnew Date(1);\nat.getTime();\nconst at: Date = new RealDate(1);';
  assert.equal(
    found(checkText, { 'adapters/a.ts': text, 'bench/a.ts': text }),
    [1, 2, 3].map((line) => `adapters/a.ts:${line}`),
  );
});

checks('finds ambient effects in the library, and exceptions for missing files', () => {
  const effects = `Date.now();\nnew Date();\nperformance.now();\nsetTimeout(f, 1);\nMath.random();
    import { open } from 'node:fs/promises';`;
  const exempt = ['actors/a.test.ts', 'actors/a-worker.ts', 'actors/allowed.ts', 'bench/a.ts'];
  const files = {
    ...Object.fromEntries(exempt.map((path) => [path, effects])),
    'runtime/a.ts': `${effects}\nnew Date(5); this.#clock.setTimeout(f, 1);`,
  };
  const allowed = new Set(['actors/allowed.ts', 'actors/gone.ts']);
  assert.equal(
    found((tree) => checkAmbientEffects(tree, allowed), files),
    [...[1, 2, 3, 4, 5, 6].map((line) => `runtime/a.ts:${line}`), 'actors/gone.ts:1'],
  );
});

checks('finds links to a missing page or heading, and citations of a missing rule', () => {
  const files = {
    'README.md': '[a](docs/a.md#one-thing) [b](docs/b.md) [c](https://example.org/c.md)\n[d](#d)',
    'docs/a.md': '# `One` thing!\n[up](../README.md)\n[two](#two)',
    'docs/internals/protocol.md': '## token\n\n## read-at-tail\n',
    'actors/a.ts': '// See protocol.md#token, #read-at-tail.\n// See protocol.md#token, #read.',
  };
  const expected = ['README.md:1', 'README.md:2', 'docs/a.md:3', 'actors/a.ts:2'];
  assert.equal(found(checkLinks, files), expected);
});

checks('finds unused files, also if another unused file imports them, and a missing README', () => {
  const files = {
    'index.ts': "export * from './runtime/used.ts';",
    'runtime/used.ts': "import './deep.ts';",
    'runtime/deep.ts': '',
    'runtime/a.ts': "import './b.ts';",
    'runtime/b.ts': '',
  };
  const expected = ['runtime/a.ts:1', 'runtime/b.ts:1', 'runtime/README.md:1'];
  assert.equal(found(checkFiles, files), expected);
});

const IMPORTS = 'noRestrictedImports';
const GLOBALS = 'noRestrictedGlobals';
const from = (path: string): string => `export { a } from '${path}';`;

/** Each file, its text, and the rule that it breaks, if any. */
const LINTED: readonly (readonly [path: string, text: string, rule?: string])[] = [
  ['actors/a.test.ts', from('../runtime/z.ts'), IMPORTS],
  ['actors/b.ts', from('./testing/z.ts'), IMPORTS],
  ['actors/b.test.ts', from('./testing/z.ts')],
  ['tango-objects/map/a.ts', from('../../index.ts'), IMPORTS],
  ['bench/run/a.ts', from('../../cli/z.ts'), IMPORTS],
  ['cli/a.ts', from('../runtime/testing/z.ts'), IMPORTS],
  ['adapters/a.ts', from('../runtime/z.ts'), IMPORTS],
  ['examples/a.ts', from('../runtime/z.ts'), IMPORTS],
  ['runtime/log/a.ts', from('../recovery/z.ts'), IMPORTS],
  ['runtime/log/b.ts', from('../z.ts'), IMPORTS],
  ['runtime/recovery/a.ts', from('../log/z.ts')],
  ['runtime/objects/base/a.ts', from('../playback/z.ts'), IMPORTS],
  ['runtime/objects/base/b.ts', from('../../log/z.ts'), IMPORTS],
  ['runtime/a.ts', from('node:timers/promises'), IMPORTS],
  ['runtime/b.ts', from('uvu'), 'noUndeclaredDependencies'],
  ['runtime/c.ts', 'setTimeout(() => {}, 1);', GLOBALS],
  ['runtime/d.ts', 'process.nextTick(() => {});', 'noJsRestrictedProperties'],
  ['runtime/e.ts', 'Atomics.load(new Int32Array(1), 0);', GLOBALS],
  ['bench/e.ts', 'Atomics.load(new Int32Array(1), 0);', GLOBALS],
  ['shared-memory/e.ts', 'Atomics.load(new Int32Array(1), 0);'],
  ['common/a.ts', "import type { B } from './b.ts';\nexport type A = B[];", 'noImportCycles'],
  ['common/b.ts', "import type { A } from './a.ts';\nexport type B = A[];", 'noImportCycles'],
  ['common/c.ts', 'console.log();\n'.repeat(701), 'noExcessiveLinesPerFile'],
  ['common/d.ts', `export function f() {\n${'f();\n'.repeat(81)}}`, 'noExcessiveLinesPerFunction'],
];

checks('Biome enforces the layers, the sizes, and the use of Atomics and timers', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tangolog-lint-'));
  for (const name of ['biome.jsonc', 'package.json', '.gitignore'])
    copyFileSync(join(ROOT, name), join(folder, name));
  for (const [path, text] of LINTED) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  const biome = join(ROOT, 'node_modules/@biomejs/biome/bin/biome');
  const args = [biome, 'lint', '--reporter=github', '--max-diagnostics=none'];
  const { stdout } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
  rmSync(folder, { recursive: true });
  const errors = stdout.matchAll(/title=lint\/\w+\/(\w+),file=(?:.*tangolog-lint-\w+\/)?([^,]+)/g);
  assert.equal(
    Array.from(errors, ([, rule, path]) => `${path} ${rule}`).sort(),
    LINTED.flatMap(([path, , rule]) => (rule ? [`${path} ${rule}`] : [])).sort(),
  );
});

checks.run();

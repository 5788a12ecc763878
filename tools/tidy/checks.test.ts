/** Runs each check on small trees: it must accept the good tree and find the violation in the bad tree. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  checkCycles,
  checkDeadFiles,
  checkImportDirection,
  checkIndex,
  checkLayers,
  checkNoTestImports,
  checkTestPackages,
} from './import-checks.ts';
import { checkLinks } from './link-checks.ts';
import { blank, type Finding, formatFinding, importsOf, type SourceTree } from './source-tree.ts';
import {
  checkAmbientEffects,
  checkAtomics,
  checkCitedRules,
  checkMarkers,
  checkReadmes,
  checkRealTime,
  checkSizes,
  checkWords,
  checkWorkerEntries,
  FILE_LINES_MAX,
  FUNCTION_LINES_MAX,
  TEST_FILE_LINES_MAX,
} from './text-checks.ts';

function tree(files: Record<string, string>): SourceTree {
  return new Map(Object.entries(files));
}

/** Returns the locations of the findings as `path:line`. */
function locations(findings: Iterable<Finding>): string[] {
  return Array.from(findings, ({ path, line }) => `${path}:${line}`);
}

const checks = suite('tidy checks');

checks('blanks comments and strings, and preserves every line', () => {
  const text = [
    "a(); // it's",
    "b('c // d'); /* e",
    'f */ g(`h $' + '{i} j`);',
    "k / l; m(/'[/']n/);",
  ].join('\n');
  const code = blank(text, 'comments and strings');
  assert.is(code.length, text.length);
  assert.equal(code.match(/\w+/g), ['a', 'b', 'g', 'i', 'k', 'l', 'm']);
  assert.match(blank(text, 'comments'), /'c \/\/ d'/);
});

checks('lists imports of every form and none from strings or comments', () => {
  const text = [
    "import { a } from './a.ts';",
    "import './b.ts';",
    "export * from './c.ts';",
    "const d = await import('./d.ts');",
    "import type {\n  E,\n} from './e.ts';",
    "// import './f.ts';",
    'const g = "import \'./g.ts\'";',
    "const h = Buffer.from('./h.ts');",
  ].join('\n');
  const specifiers = importsOf(text).map(({ specifier }) => specifier);
  assert.equal(specifiers, ['./a.ts', './b.ts', './c.ts', './d.ts', './e.ts']);
  assert.is(importsOf(text)[3].line, 4);
});

checks('formats a finding as file:line: what, use instead', () => {
  const [finding] = checkAtomics(tree({ 'runtime/a.ts': '\nAtomics.load(words, 0);' }));
  assert.is(
    formatFinding(finding),
    'runtime/a.ts:2: Atomics outside shared-memory/, use a method of a shared-memory/ type',
  );
});

checks('finds an import from a higher layer, also in tests', () => {
  const files = {
    'shared-memory/a.ts': "import '../actors/b.ts';",
    'actors/b.ts': "import '../shared-memory/a.ts';",
    'actors/b.test.ts': "import '../runtime/c.ts';",
    'runtime/c.ts': "import './d/e.ts';\nimport '../index.ts';",
    'runtime/d/e.ts': "import '../../bench/f.ts';",
    'bench/f.ts': "import '../index.ts';",
    'index.ts': "export * from './runtime/c.ts';",
    'tools/tidy/tidy.test.ts': "import '../../bench/f.ts';",
  };
  assert.equal(locations(checkImportDirection(tree(files))), [
    'actors/b.test.ts:1',
    'runtime/c.ts:2',
    'runtime/d/e.ts:1',
    'shared-memory/a.ts:1',
  ]);
});

checks('finds a source file outside the known folders, and an import of a missing file', () => {
  const files = { 'util/a.ts': '', 'other.ts': '', 'actors/b.ts': "import './c.ts';" };
  assert.equal(locations(checkImportDirection(tree(files))), [
    'actors/b.ts:1',
    'other.ts:1',
    'util/a.ts:1',
  ]);
});

checks('lets an example import only the public API', () => {
  const files = {
    'index.ts': '',
    'runtime/a.ts': '',
    'examples/b.ts': "import '../index.ts';\nimport '../runtime/a.ts';",
    'bench/c.ts': "import '../examples/b.ts';",
  };
  assert.equal(locations(checkImportDirection(tree(files))), ['bench/c.ts:1', 'examples/b.ts:2']);
});

checks('lets an adapter import the library only through the public API', () => {
  const files = {
    'index.ts': "export * from './adapters/c.ts';",
    'runtime/a.ts': '',
    'adapters/b.ts': "import '../index.ts';\nimport './c.ts';\nimport '../runtime/a.ts';",
    'adapters/c.ts': '',
    'adapters/testing/d.ts': "import '../../runtime/a.ts';",
  };
  assert.equal(locations(checkImportDirection(tree(files))), ['adapters/b.ts:3', 'index.ts:1']);
});

checks('finds test helpers in production code, and allows them in tests and bench/', () => {
  const text = "import './testing/a.ts';";
  const files = {
    'actors/testing/a.ts': "import './b.ts';",
    'actors/testing/b.ts': '',
    'actors/c.ts': text,
    'actors/c.test.ts': text,
    'actors/d.ts': "import type { A } from './testing/a.ts';",
    'bench/e.ts': "import '../actors/testing/a.ts';",
    'index.ts': "export * from './actors/testing/a.ts';",
  };
  assert.equal(locations(checkNoTestImports(tree(files))), [
    'actors/c.ts:1',
    'actors/d.ts:1',
    'index.ts:1',
  ]);
});

checks(
  'finds an import from a later runtime layer, and objects that bypass their log interface',
  () => {
    const all = [
      "import './own.ts';",
      "import '../log/a.ts';",
      "import '../recovery/a.ts';",
      "import '../objects/views.ts';",
      "import '../open.ts';",
      "import '../../actors/a.ts';",
    ].join('\n');
    const objects = [
      "import '../values/a.ts';",
      "import '../history/a.ts';",
      "import '../../log/a.ts';",
    ].join('\n');
    const files = {
      'runtime/log/b.ts': all,
      'runtime/recovery/b.ts': all,
      'runtime/journal/b.ts': all,
      'runtime/journal/b.test.ts': all,
      'runtime/objects/playback/b.ts': objects,
      'runtime/objects/records/log.ts': objects,
      'runtime/open.ts': "import './objects/views.ts';",
      'tango-objects/b.ts': all,
    };
    assert.equal(locations(checkLayers(tree(files))), [
      'runtime/journal/b.ts:5',
      'runtime/log/b.ts:3',
      'runtime/log/b.ts:4',
      'runtime/log/b.ts:5',
      'runtime/objects/playback/b.ts:2',
      'runtime/objects/playback/b.ts:3',
      'runtime/objects/records/log.ts:2',
      'runtime/recovery/b.ts:4',
      'runtime/recovery/b.ts:5',
    ]);
  },
);

checks('finds import cycles, including type-only cycles, and allows diamonds', () => {
  const fork = {
    'actors/a.ts': "import './b.ts';\nimport './c.ts';",
    'actors/b.ts': "import './d.ts';",
    'actors/c.ts': "import './d.ts';",
    'actors/d.ts': "new Worker(new URL('./a.ts', import.meta.url));",
  };
  assert.equal(checkCycles(tree(fork)), []);
  const files = { ...fork, 'actors/d.ts': "\nimport type { A } from './a.ts';" };
  const [finding, ...others] = checkCycles(tree(files));
  assert.equal(others, []);
  assert.is(finding.what, 'an import cycle: actors/a.ts → actors/b.ts → actors/d.ts → actors/a.ts');
  assert.equal(locations([finding]), ['actors/d.ts:2']);
});

checks('finds code in index.ts', () => {
  const good =
    "/** Face. */\nexport { a,\n  b } from './runtime/c.ts';\nexport type { D } from './d.ts';\n";
  assert.equal(checkIndex(tree({ 'index.ts': good })), []);
  assert.equal(locations(checkIndex(tree({ 'index.ts': `${good}export const e = 1;\n` }))), [
    'index.ts:5',
  ]);
});

checks('finds a test package outside tests and bench/', () => {
  const text = "import { suite } from 'uvu';\nimport * as assert from 'uvu/assert';";
  const files = { 'actors/a.ts': text, 'actors/a.test.ts': text, 'bench/b.ts': text };
  assert.equal(locations(checkTestPackages(tree(files))), ['actors/a.ts:1', 'actors/a.ts:2']);
});

checks('finds a dead file and one that only a dead file imports', () => {
  const files = {
    'index.ts': "export * from './runtime/alive.ts';",
    'runtime/alive.ts': "import './deep.ts';",
    'runtime/deep.ts': '',
    'runtime/dead.ts': "import './deader.ts';",
    'runtime/deader.ts': '',
    'actors/a-worker.ts': "import './b.ts';",
    'actors/b.ts': '',
    'actors/c.test.ts': "import './c.ts';",
    'actors/c.ts': '',
  };
  assert.equal(locations(checkDeadFiles(tree(files))), [
    'runtime/dead.ts:1',
    'runtime/deader.ts:1',
  ]);
});

checks('finds Atomics in code outside shared-memory/, and not in comments or strings', () => {
  const files = {
    'shared-memory/a.ts': 'Atomics.store(words, 0, 1);',
    'actors/b.ts': "// Atomics.wait is elsewhere.\nlog('Atomics.load');\nx = Atomics.load(w, 0);",
    'bench/c.test.ts': 'Atomics.notify(w, 0);',
  };
  assert.equal(locations(checkAtomics(tree(files))), ['actors/b.ts:3', 'bench/c.test.ts:1']);
});

const AMBIENT = [
  'Date.now();',
  'new Date();',
  'performance.now();',
  'process.hrtime.bigint();',
  'setTimeout(f, 1);',
  'globalThis.setInterval(f, 1);',
  'await new Promise((resolve) => setImmediate(resolve));',
  'Math.random();',
  "import { readFileSync } from 'node:fs';",
  "import { open } from 'node:fs/promises';",
];

for (const line of AMBIENT) {
  checks(`finds the ambient effect in ${line}`, () => {
    for (const path of ['actors/a.ts', 'runtime/b/a.ts', 'tango-objects/a.ts']) {
      const found = checkAmbientEffects(tree({ [path]: `\n${line}` }), new Set());
      assert.equal(locations(found), [`${path}:2`]);
    }
  });
}

checks('allows a Date constructed from a given time', () => {
  const files = { 'actors/a.ts': 'new Date(5);\nnew Date(time);\nnew Date( );\nnew Date;' };
  const found = locations(checkAmbientEffects(tree(files), new Set()));
  assert.equal(found, ['actors/a.ts:3', 'actors/a.ts:4']);
});

checks(
  'allows ambient effects in tests, workers, listed files and bench/, and injected clocks',
  () => {
    const all = AMBIENT.join('\n');
    const files = {
      'actors/a.test.ts': all,
      'actors/a-worker.ts': all,
      'actors/allowed.ts': all,
      'bench/a.ts': all,
      'runtime/a.ts': 'this.#clock.setTimeout(f, 1); clock.now(); x.performanceNow();',
    };
    assert.equal(locations(checkAmbientEffects(tree(files), new Set(['actors/allowed.ts']))), []);
  },
);

checks('finds clock and timers in shared-memory/ outside the allowed files', () => {
  const files = {
    'shared-memory/a.ts': 'Math.random();\nsetTimeout(f, 1);',
    'shared-memory/idle.ts': 'performance.now();',
  };
  const found = checkAmbientEffects(tree(files), new Set(['shared-memory/idle.ts']));
  assert.equal(locations(found), ['shared-memory/a.ts:2']);
});

checks('finds timers and clocks that a test framework may have replaced', () => {
  const real = "import { performance, setTimeout } from '../shared-memory/real-time.ts';";
  const files = {
    'actors/a.ts': `${real}\nsetTimeout(f, performance.now());\nsetImmediate(f);`,
    'runtime/b.ts': `${real}\nclearTimeout(f);\nprocess.nextTick(f);`,
    'runtime/c.ts': "import { setTimeout } from 'node:timers/promises';\nAbortSignal.timeout(1);",
    'runtime/testing/d.ts': 'setTimeout(f, 1);',
    'runtime/e.test.ts': 'setTimeout(f, 1);',
    'bench/f.ts': 'setTimeout(f, 1);',
  };
  const found = locations(checkRealTime(tree(files)));
  assert.equal([...new Set(found)].sort(), [
    'actors/a.ts:3',
    'runtime/b.ts:2',
    'runtime/b.ts:3',
    'runtime/c.ts:1',
    'runtime/c.ts:2',
  ]);
});

checks('finds a file that is too long, with a higher limit for tests', () => {
  const lines = (count: number): string => 'a();\n'.repeat(count);
  const files = {
    'actors/a.ts': lines(FILE_LINES_MAX),
    'actors/b.ts': lines(FILE_LINES_MAX + 1),
    'actors/api.ts': `/**\n * @throws Never.\n */\n${lines(FILE_LINES_MAX)}`,
    'actors/c.test.ts': lines(TEST_FILE_LINES_MAX),
    'actors/d.test.ts': lines(TEST_FILE_LINES_MAX + 1),
  };
  assert.equal(locations(checkSizes(tree(files))), [
    `actors/b.ts:${FILE_LINES_MAX + 1}`,
    `actors/d.test.ts:${TEST_FILE_LINES_MAX + 1}`,
  ]);
});

checks('finds a line that is too long', () => {
  const text = `${'a'.repeat(110)}\n${'b'.repeat(111)}\n`;
  assert.equal(locations(checkSizes(tree({ 'actors/a.ts': text }))), ['actors/a.ts:2']);
});

const HEADS: Record<string, string> = {
  'a function': 'export async function a(b: number): Promise<void> {',
  'a function with a head of several lines': 'function a(\n  b: number,\n): void {',
  'an arrow function': 'const a = (b: number): void => {',
  'a callback': "test('a', async () => {",
  'a method': '  async a(b: number): Promise<void> {',
  'a private method': '  #a(b: { c: number }): void {',
  'a getter': '  get a(): number {',
};

for (const [name, head] of Object.entries(HEADS)) {
  checks(`finds ${name} that is too long`, () => {
    const last = head.split('\n').length;
    const indent = head.startsWith(' ') ? '  ' : '';
    const body = (count: number): string => `${head}\n${'    b();\n'.repeat(count)}${indent}}\n`;
    const good = locations(checkSizes(tree({ 'actors/a.ts': body(FUNCTION_LINES_MAX - 2) })));
    assert.equal(good, []);
    const bad = checkSizes(tree({ 'actors/a.ts': body(FUNCTION_LINES_MAX - 1) }));
    assert.equal(locations(bad), [`actors/a.ts:${last}`]);
  });
}

checks('does not mistake classes or control statements for functions', () => {
  const long = '    b();\n'.repeat(FUNCTION_LINES_MAX);
  const heads = [
    'export class A extends B {',
    'if (c) {',
    'if (\n  c\n) {',
    'for (const d of e) {',
  ];
  for (const head of heads) {
    assert.equal(locations(checkSizes(tree({ 'actors/a.ts': `${head}\n${long}}\n` }))), [], head);
  }
});

checks('finds top-level await in worker entry points', () => {
  const files = {
    'runtime/one-worker.ts': 'const one = await attach(handle);\nif (port) await run();\n',
    'runtime/two-worker.ts': 'void run();\nasync function run() {\n  await attach(handle);\n}\n',
    'runtime/no-entry.ts': 'await attach(handle);\n',
    'runtime/words-worker.ts': '/** Do not await here. */\nconst text = "await";\n',
    'tools/test-runner/a-worker.ts': 'await run();\n',
  };
  assert.equal(locations(checkWorkerEntries(tree(files))), [
    'runtime/one-worker.ts:1',
    'runtime/one-worker.ts:2',
  ]);
});

checks('finds markers of unfinished work, and skipped or exclusive tests', () => {
  const files = {
    'actors/a.ts': '// TODO: later\n/* FIXME */\n// XXX\nconst s = "XXXL";\nlist.skip(1);',
    'actors/a.test.ts': "test.only('b', f);\ntest.skip('c', f);",
    'tools/tidy/a.ts': '// TODO',
  };
  assert.equal(locations(checkMarkers(tree(files))), [
    'actors/a.test.ts:1',
    'actors/a.test.ts:2',
    'actors/a.ts:1',
    'actors/a.ts:2',
    'actors/a.ts:3',
  ]);
});

checks('finds vague words, and allows quoted mentions', () => {
  const words = ['no', 'any', 'some', 'every'].map((one) => `${one}body`);
  const files = {
    'actors/a.ts': `/** ${words.join('\n')} */`,
    'actors/b.md': `Not "${words[0]}", a body, or who else asks.\nThose\nwho read, W${'hoever'} writes.`,
    'actors/old/c.md': words[0],
  };
  const found = [...checkWords(tree(files), /\/old\//)];
  assert.equal(
    locations(found),
    [1, 2, 3, 4].map((line) => `actors/a.ts:${line}`).concat(['actors/b.md:2', 'actors/b.md:3']),
  );
  assert.match(formatFinding(found[4]), /actors\/b\.md:2: the vague word "Those who", use what/);
});

checks('finds a folder without a README', () => {
  const files = { 'actors/README.md': 'Actors.', 'actors/log.ts': '', 'runtime/a.ts': '' };
  assert.equal(locations(checkReadmes(tree(files))), ['runtime/README.md:1']);
});

checks('finds a citation of a rule that does not exist', () => {
  const files = {
    'docs/internals/protocol.md': '# Rules\n\n## token\n\n## read-at-tail\n',
    'actors/a.ts': '// See protocol.md#token, #read-at-tail.',
    'actors/b.ts': '\n// See protocol.md#token, #read.',
  };
  assert.equal(locations(checkCitedRules(tree(files))), ['actors/b.ts:2']);
});

checks('finds links to a missing page or heading', () => {
  const files = {
    'README.md': '[a](docs/a.md#one-thing) [b](docs/b.md) [c](https://example.org/c.md)\n[d](#d)',
    'docs/a.md': '# `One` thing!\n[up](../README.md)\n[two](#two)',
  };
  assert.equal(locations(checkLinks(tree(files))), ['README.md:1', 'README.md:2', 'docs/a.md:3']);
});

checks.run();

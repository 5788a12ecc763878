/** Consecutive seeds reach every sampled item and test. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';

const here = import.meta.dirname;
const DIST = join(here, '../..');
const SEEDS = ['54', '55', '56'];
const LETTERS = [...'abcdef'];
const TEST_PER_LETTER =
  "for (const one of 'abcdef') test(one + ' SEED=' + SEED, () => record(one));";

const sampling = suite('sampling');
let folder: string;

sampling.before(() => {
  // In `dist`, a file finds the runner's stand-in for uvu. Other runners skip a folder named `fixtures`.
  folder = join(here, '../fixtures', `sampling-${process.pid}`);
  mkdirSync(folder, { recursive: true });
});
sampling.after(() => rmSync(folder, { recursive: true }));

/** Runs a test file with the given name and code, and returns the values that it passed to `record()`. */
function recorded(name: string, code: string, env: NodeJS.ProcessEnv): string[] {
  const [file, output] = [join(folder, `${name}.test.js`), join(folder, 'output')];
  const imports = `import { appendFileSync } from 'node:fs';
    import { suite, test } from 'uvu';
    import { SEED, someOf } from '../../../shared-memory/testing/amounts.js';
    const record = (value) => appendFileSync(${JSON.stringify(output)}, value + ' ');`;
  writeFileSync(file, `${imports} ${code} test.run();`);
  writeFileSync(output, '');
  spawnSync(process.execPath, [join(here, 'run-tests.js'), file], { env });
  return readFileSync(output, 'utf8').split(' ').slice(0, -1);
}

sampling('the seed comes from its file, and the next seed has other simulation seeds', () => {
  const seed = Number(readFileSync(join(DIST, '../.ci/seed'), 'utf8'));
  const firstSeeds = [{}, { TEST_SEED: `${seed + 1}` }].flatMap((env) =>
    recorded('any', 'record(SEED);', env),
  );
  assert.equal(firstSeeds.map(Number), [10_000 * seed + 1, 10_000 * seed + 10_001]);
});

sampling('someOf() reaches every item', () => {
  const code = "someOf([...'abcdef'], 2).forEach(record);";
  assert.equal(SEEDS.flatMap((TEST_SEED) => recorded('any', code, { TEST_SEED })).sort(), LETTERS);
});

sampling('SAMPLE runs each test of a listed file with exactly one of consecutive seeds', () => {
  const run = (TEST_SEED: string) =>
    recorded('tangolog', TEST_PER_LETTER, { SAMPLE: '3', TEST_SEED });
  assert.equal(SEEDS.flatMap(run).sort(), LETTERS);
});

sampling('SAMPLE runs a test of a listed file with every seed, and the hooks of that test', () => {
  const code = `const first = suite('first');
    first.skip('skipped', () => record('skipped'));
    first.run();
    test.before(() => record('before'));
    test('the only test', () => record('test'));
    test.after.each(() => record('after'));`;
  for (const TEST_SEED of SEEDS) {
    assert.equal(recorded('tangolog', code, { SAMPLE: '3', TEST_SEED }), [
      'before',
      'test',
      'after',
    ]);
  }
});

sampling('SAMPLE runs every test of a stored format', () => {
  assert.equal(recorded('formats', TEST_PER_LETTER, { SAMPLE: '3' }), LETTERS);
});

sampling.run();

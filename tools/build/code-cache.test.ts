import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { CachedScript } from './code-cache.ts';

const cache = suite('code cache');

let folder = '';
let script = '';
let file = '';

const caches = (): string[] => readdirSync(folder).filter((name) => name.endsWith('.cache'));
const score = (): number => new CachedScript(script).score;

cache.before.each(() => {
  folder = temporaryDirectory();
  script = join(folder, 'script.js');
  writeFileSync(script, '1 + 1', { mode: 0o644 });
  new CachedScript(script).save(2);
  file = join(folder, caches()[0]);
});

cache('is replaced only by a cache with a higher score', () => {
  new CachedScript(script).save(1);
  assert.is(score(), 2);
  new CachedScript(script).save(3);
  assert.is(score(), 3);
});

cache('is ignored after an edit that does not change the length of the source', () => {
  writeFileSync(script, '1 + 2');
  const edited = new CachedScript(script);
  assert.equal([edited.score, edited.script.runInThisContext()], [0, 3]);
});

cache('is ignored if it is truncated or has a wrong bit, and is then replaced', () => {
  const intact = readFileSync(file);
  for (let at = 0; at < intact.length; at += 7) {
    const flipped = intact.map((byte, i) => (i === at ? byte ^ 1 : byte));
    for (const damaged of [flipped, intact.subarray(0, at)]) {
      writeFileSync(file, damaged);
      assert.is(score(), 0);
    }
  }
  new CachedScript(script).save(1);
  assert.is(score(), 1);
});

onlyIf(process.platform !== 'win32', cache)('is ignored if other users can write it', () => {
  chmodSync(file, 0o666);
  assert.is(score(), 0);
});

onlyIf(process.geteuid?.() === 0, cache)('is neither read nor written for another user', () => {
  chownSync(script, 1, 1);
  assert.is(score(), 0);
  rmSync(file);
  new CachedScript(script).save(1);
  assert.equal(caches(), []);
});

cache('does no harm if it can be neither read nor written', () => {
  rmSync(file);
  mkdirSync(file);
  const uncached = new CachedScript(script);
  uncached.save(1);
  assert.equal([score(), uncached.script.runInThisContext()], [0, 2]);
});

cache('has its own file for other V8 flags', () => {
  const program = `import { CachedScript } from '${import.meta.resolve('./code-cache.js')}';
    new CachedScript(process.argv[1]).save(1);`;
  execFileSync(process.execPath, ['--no-opt', '--input-type=module', '-e', program, script]);
  assert.equal([caches().length, score()], [2, 2]);
});

cache('does not put its old folder into the stack traces of a script that was moved', () => {
  writeFileSync(script, 'new Error().stack');
  new CachedScript(script).save(1);
  const other = temporaryDirectory();
  cpSync(folder, other, { recursive: true });
  const moved = join(other, 'script.js');
  assert.match(new CachedScript(moved).script.runInThisContext(), moved);
  new CachedScript(moved).save(1);
  assert.is(new CachedScript(moved).score, 1);
});

cache('retains eight files', () => {
  for (let i = 0; i < 10; i++) writeFileSync(join(folder, `${i}.cache`), '');
  new CachedScript(script).save(3);
  assert.is(caches().length, 8);
});

cache.run();

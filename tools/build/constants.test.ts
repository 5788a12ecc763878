import { readdirSync, readFileSync } from 'node:fs';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { splitConstants } from './constants.ts';

const constants = suite('constants');

const split = (...lines: string[]) => splitConstants(lines.join('\n'), 'own');

constants('moves numeric constants out, and preserves line numbers', () => {
  const words = 'import { WORD_BYTES } from "./words.js";';
  const found = split(
    words,
    'const BACK = -0x1_0;',
    'export const AT = BACK ** 2 / WORD_BYTES;',
    'const NEVER = Number.POSITIVE_INFINITY;',
  );
  assert.equal(found.constants.trim().split('\n'), [
    'export const BACK = -16;',
    'export const AT = 64;',
    'export const NEVER = Infinity;',
  ]);
  assert.equal(found.rest.split('\n'), [
    words,
    "import { BACK } from 'own';",
    "import { AT } from 'own'; export { AT };",
    "import { NEVER } from 'own';",
  ]);
});

constants('leaves all other declarations unchanged', () => {
  for (const line of [
    'const AT = 8 / WORD_BYTES;',
    'const NOW = Date.now();',
    'const LONG = 2n ** 63n;',
    'const ZERO = -0;',
    'const DIGITS = /1+/;',
    "const TEXT = '1';",
    '    const INNER = 1;',
    'let COUNT = 0;',
  ]) {
    assert.equal(split(line), { rest: line, constants: '' });
  }
});

constants('the bundle has inlined constants, and no string was mistaken for code', () => {
  const folder = new URL('../../joined/', import.meta.url);
  const names = readdirSync(folder).filter((name) => name.endsWith('.js'));
  const code = names.map((name) => readFileSync(new URL(name, folder), 'utf8')).join();
  assert.ok(code.includes('grantNext('));
  assert.not(code.includes('[TAIL_LOW]'));
  assert.not(code.includes('own:constants'));
});

constants.run();

/** Tests the syntax of field indexes, and the values that their paths read. */
import { deepEqual, equal, throws } from 'node:assert/strict';
import { runInThisContext } from 'node:vm';
import { suite } from 'uvu';
import { normalizePaths, readerOf } from './field-paths.ts';
import { resolveIndexes } from './resolved-index.ts';

const test = suite('field paths');
const INVALID = { code: 'ERR_INVALID_ARGUMENT' };

test('a path reads properties and getters, and stops at a missing one', () => {
  const value = { a: { b: 1, none: null }, 'a.b': 2, list: ['x'], text: 'abc', set: new Set([1]) };
  const found = {
    'a.b': 1,
    '"a.b"': 2,
    'a.none': null,
    'list.0': 'x',
    'text.length': 3,
    'set.size': 1,
  };
  for (const [path, expected] of Object.entries(found)) equal(readerOf(path)(value), expected);
  for (const path of ['b.c', 'a.none.c', 'a.b.c', 'constructor', '__proto__', 'set.has'])
    equal(readerOf(path)(value), undefined, path);
  deepEqual(readerOf(['a.b', 'b'])(value), [1, undefined]);
  deepEqual(readerOf(['a'])(null), [undefined]);
});

test('a path that names a field of the elements of an array is reported with a remedy', () => {
  const items = [null, 'text', {}, { 'the sku': [{ code: 7 }, { code: [8] }], 9: 0 }];
  const path = 'order.items.the sku.code';
  for (const value of [{ order: { items } }, { order: { items: new Set(items) } }]) {
    const texts: string[] = [];
    for (const paths of [path, ['order.x', path]])
      throws(
        () => readerOf(paths)(value),
        (thrown) => texts.push(thrown as string) > 0,
      );
    equal(texts[0], texts[1]);
    const { each } = runInThisContext(`(${texts[0].split('such as ')[1]})`);
    deepEqual([each(value), each({})], [[undefined, undefined, undefined, 7, 8], []]);
  }
  for (const other of ['items.9', 'items.missing', 'items.3.missing', 'empty.sku'])
    equal(readerOf(other)({ items, empty: [] }), undefined, other);
});

test('JSON.stringify() names any field, and a path has one normal form', () => {
  for (const name of [
    '',
    '.',
    'a.',
    '"',
    '"a"',
    'a"b',
    '\\',
    '\\.',
    'a\nb',
    ' ',
    '.\u2028',
    '__proto__',
  ]) {
    const path = normalizePaths('path', `${JSON.stringify(name)}.${JSON.stringify(name)}`);
    equal(readerOf(path)({ [name]: { [name]: 7 } }), 7, name);
    equal(normalizePaths('path', path), path);
  }
  equal(normalizePaths('path', '"a"."b c"'), 'a.b c');
});

test('rejects invalid declarations', () => {
  const paths = [
    '',
    '.',
    'a.',
    '.a',
    'a..b',
    '"a',
    '"a"b',
    '"\\x"',
    [],
    ['a', 1],
    [['a']],
    new Array(1),
  ];
  const others = [
    null,
    1,
    { by: 'a', each: 'b' },
    { by: 'a', stored: 0 },
    { by: 'a', unique: true },
  ];
  for (const index of [...paths, ...paths.map((each) => ({ each })), ...others])
    throws(() => resolveIndexes({ index }, false), { ...INVALID, message: /indexes\.index/ });
  for (const indexes of ['city', ['city'], null])
    throws(() => resolveIndexes(indexes, false), INVALID);
  throws(() => resolveIndexes({ index: { by: 'a', stored: true } }, true), INVALID);
});

test.run();

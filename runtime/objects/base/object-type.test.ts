/** Tests which options count as the same when a thread opens an object twice. */
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { sameOptions } from './object-type.ts';

const options = suite('object-type');

/** The source texts of values that all differ from each other. */
const VALUES = [
  '{}',
  'new Map()',
  'new Map([[1, 2]])',
  'new Map([[1, 3]])',
  'new Map([[2, 2]])',
  'new Map([[1, () => 1]])',
  'new Map([[1, () => 2]])',
  'new Set()',
  'new Set([{ id: 1 }])',
  'new Set([{ id: 2 }])',
  'new Date(1)',
  'new Date(2)',
  'new Date(NaN)',
  '/a/',
  '/b/',
  '/a/i',
];

options('compares Maps, Sets, Dates and RegExps of any realm by their contents', () => {
  const create = (value: string): unknown => runInNewContext(`({ rules: [${value}], run() {} })`);
  const others = VALUES.map(create);
  for (const value of VALUES) {
    const created = create(value);
    assert.equal(
      VALUES.filter((_, i) => sameOptions(created, others[i])),
      [value],
    );
  }
});

options('ignores the order of a Map or a Set, and the lastIndex of a RegExp', () => {
  const create = (ids: number[]) => ({
    byId: new Map(ids.map((id) => [id, { id }])),
    all: new Set(ids.map((id) => ({ id }))),
    pattern: Object.assign(/a/g, { lastIndex: ids[0] }),
  });
  assert.ok(sameOptions(create([1, 2]), create([2, 1])));
});

options('compares a Map that contains itself', () => {
  const create = (id: number) => {
    const map = new Map<string, unknown>([['id', id]]);
    return { map: map.set('self', map) };
  };
  assert.ok(sameOptions(create(1), create(1)));
  assert.not.ok(sameOptions(create(1), create(2)));
});

options('ignores the caches and timestamps of an option that has methods', () => {
  class Codec {
    readonly state = { cache: new Map<string, number>(), usedAt: new Date(0) };

    encode(text: string): void {
      this.state.cache.set(text, text.length);
      this.state.usedAt = new Date(1);
    }
  }
  const literal = () => ({ ...new Codec(), encode: Codec.prototype.encode });
  for (const create of [() => new Codec(), literal]) {
    const used = create();
    used.encode('text');
    assert.ok(sameOptions({ codec: used }, { codec: create() }));
  }
});

options('compares the RegExps of an option that has methods', () => {
  const create = (separator: RegExp) => ({ codec: { separator, encode: String } });
  assert.ok(sameOptions(create(/,/), create(/,/)));
  assert.not.ok(sameOptions(create(/,/), create(/;/)));
});

options.run();

/** Tests the search for objects that occur more than once in a value. */
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { partsOf } from './value-parts.ts';

const parts = suite('value-parts');

for (const [realm, builtIns] of [
  ['this realm', { Map, Set }],
  ['another realm', runInNewContext('({ Map, Set })') as Pick<typeof globalThis, 'Map' | 'Set'>],
] as const) {
  parts(`finds repeated objects in the Maps and Sets of ${realm}`, () => {
    const [key, value, member] = [{ id: 'key' }, { id: 'value' }, { id: 'member' }];
    const map = new builtIns.Map([[key, value]]);
    const set = new builtIns.Set([member, { id: 'single' }]);
    assert.equal([...partsOf([map, set, key, value, member]).repeated], [key, value, member]);
  });

  parts(`finds a Set of ${realm} that contains itself`, () => {
    const set = new builtIns.Set<unknown>();
    assert.ok(partsOf(set.add(set)).repeated.has(set));
  });
}

parts.run();

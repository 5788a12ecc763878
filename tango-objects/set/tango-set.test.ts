/** Tests what the shared object contract does not cover for sets. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { feedOf } from '../testing/support/readers.ts';

const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct' });
const sets = suite('set');

sets.after.each(() => logs.close());

sets('iterates over a snapshot', async () => {
  const set = await (await logs.open()).set('set');
  for (const value of [1, 2, 3]) set.addSync(value);
  for (const value of set) set.deleteSync(4 - (value as number));
  assert.is(set.size, 0);
});

sets('has the iteration methods of a Set', async () => {
  const set = await (await logs.open()).set('set');
  await set.add('a');
  const seen: unknown[] = [];
  set.forEach((value, again, of) => void seen.push(value, again, of === set));
  assert.equal(
    [[...set.keys()], [...set.entries()], seen],
    [['a'], [['a', 'a']], ['a', 'a', true]],
  );
});

sets('reports its changes in a feed', async () => {
  const tango = await logs.open();
  const set = await tango.set('set');
  await Promise.all([set.add({ c: 1 }), set.add('b'), set.delete('b'), set.clear()]);
  const changes = [{ add: { c: 1 } }, { add: 'b' }, { delete: 'b' }, { clear: true }];
  assert.equal(await feedOf(tango, 'set', 0), changes);
});

sets.run();

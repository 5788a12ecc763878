/** Tests what the shared object contract does not cover for lists: bad indexes, long lists and feeds. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import type { TangoList } from './tango-list.ts';

const lists = suite('list');
const logs = new OpenedLogs({ logBytes: 2 ** 24, compaction: false, link: 'direct' });
let tango: Tango;
let other: Tango;
let names = 0;

lists.before(async () => {
  tango = await logs.open();
  other = await logs.attach(tango);
});

lists.after(() => logs.close());

/** Opens a new list in both clients. */
async function twoLists<T = number>(...elements: T[]) {
  const name = `l${++names}`;
  const list = await tango.list<T>(name);
  await list.append(...elements);
  return { list, same: await other.list<T>(name) };
}

/** Returns how many times a transaction runs if `meanwhile` is called during its first attempt. */
function runsOf(read: () => unknown, list: TangoList, meanwhile: () => unknown): number {
  let runs = 0;
  tango.transactSync(() => {
    read();
    if (++runs === 1) meanwhile();
    list.appendSync(0);
  });
  return runs;
}

lists('checks an index against the list at the position of the change in the log', async () => {
  const { list, same } = await twoLists(1, 2, 3);
  // Every index is in bounds when the call is made.
  const ends = [
    list.delete(2),
    list.set(2, 30),
    list.insert(3, 40),
    list.insert(2, 50),
    list.set(2, 60),
  ];
  const settled = await Promise.allSettled(ends);
  assert.equal(
    settled.map(({ status }) => status),
    ['fulfilled', 'rejected', 'rejected', 'fulfilled', 'fulfilled'],
  );
  assert.equal([...same], [1, 2, 60]);
  const { reason } = settled[2] as PromiseRejectedResult;
  assert.instance(reason, TangoError);
  assert.equal([reason.code, reason.object], ['ERR_INVALID_ARGUMENT', list.name]);
  assert.match(reason.message, /index=3, length=2/);
  assert.is(await ends[0], 3);
});

lists('rejects an invalid index before anything is appended', async () => {
  const { list } = await twoLists(1, 2);
  const tail = tango.log.tailSync();
  for (const index of [-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, '0', undefined, null]) {
    const no = index as number;
    for (const call of [
      () => list.set(no, 1),
      () => list.setSync(no, 1),
      () => list.insert(no, 1),
      () => list.delete(no),
      () => list.deleteSync(no),
      () => tango.transactSync(() => void list.set(no, 1)),
    ]) {
      assert.is(await codeOf(call), 'ERR_INVALID_ARGUMENT', `${call} of ${index}`);
    }
    if (index === -1) continue;
    assert.is(await codeOf(() => list.at(no)), 'ERR_INVALID_ARGUMENT');
    if (index !== undefined) {
      assert.is(await codeOf(() => list.slice(no)), 'ERR_INVALID_ARGUMENT');
      assert.is(await codeOf(() => list.slice(0, no)), 'ERR_INVALID_ARGUMENT');
    }
  }
  assert.is(tango.log.tailSync(), tail);
  assert.equal([...list], [1, 2]);
});

lists('leaves a rejected change out of its transaction', async () => {
  const { list, same } = await twoLists(1);
  for (const change of [
    () => list.setSync(1, 9),
    () => list.insertSync(2, 9),
    () => list.deleteSync(1),
    () => void list.set(1, 9),
    () => void list.insert(2, 9),
    () => void list.delete(1),
  ]) {
    assert.is(await codeOf(() => tango.transactSync(change)), 'ERR_INVALID_ARGUMENT');
    const tail = tango.log.tailSync();
    assert.is(
      tango.transactSync(() =>
        assert.throws(change, (error: { code?: string }) => error.code === 'ERR_INVALID_ARGUMENT'),
      ),
      undefined,
    );
    assert.is(tango.log.tailSync(), tail, 'there was nothing to append');
  }
  tango.transactSync(() => {
    list.appendSync(2);
    // This index is in bounds only because of the transaction's own append.
    list.setSync(1, 20);
    list.insertSync(2, 30);
    assert.is(list.deleteSync(0), 1);
  });
  assert.equal([...same], [20, 30]);
});

lists('tracks a short slice by element, and a long slice as a read of the whole list', async () => {
  const { list, same } = await twoLists(...Array.from({ length: 300 }, (_, i) => i));
  const set = (): void => same.setSync(200, -1);
  assert.is(
    runsOf(() => list.slice(0, 64), list, set),
    1,
  );
  assert.is(
    runsOf(() => list.slice(0, 65), list, set),
    2,
  );
  assert.is(
    runsOf(() => list.slice(150, 214), list, set),
    2,
  );
  assert.is(
    runsOf(() => list.slice(-64, -1), list, set),
    1,
  );
  assert.is(
    runsOf(() => list.at(199), list, set),
    1,
  );
  assert.is(
    runsOf(() => list.at(200), list, set),
    2,
  );
});

lists('has the read methods of an array', async () => {
  const { list } = await twoLists<unknown>('a', { x: [1] }, undefined, 'a');
  assert.equal([...list.entries()].slice(1, 3), [
    [1, { x: [1] }],
    [2, undefined],
  ]);
  assert.equal([list.indexOf({ x: [1] }), list.indexOf('a'), list.indexOf('b')], [1, 0, -1]);
  assert.equal([list.includes(undefined), list.includes({ x: [2] })], [true, false]);
  const seen: unknown[] = [];
  list.forEach((value, index, all) => {
    seen.push(value, index, all === list);
  });
  assert.equal(seen.slice(0, 6), ['a', 0, true, { x: [1] }, 1, true]);
  assert.equal([list.at(-1), list.at(4), list.at(-5)], ['a', undefined, undefined]);
  // The iterator reads a snapshot, so it does not see the appended elements.
  let rounds = 0;
  for (const _ of list) {
    rounds++;
    list.appendSync('more');
  }
  assert.equal([rounds, list.length], [4, 8]);
});

lists('reports each change in a feed', async () => {
  const { list } = await twoLists<string>();
  const from = tango.log.tailSync();
  await list.push('a', 'b');
  await list.append('c');
  await list.set(0, 'A');
  await list.insert(1, 'x');
  await list.delete(2);
  await list.clear();
  const reported: unknown[] = [];
  const range = { from, to: tango.log.tailSync(), objects: [list.name] };
  for await (const { updates } of tango.changes(range)) {
    reported.push(...updates.map(({ operation, keys }) => [operation, ...keys]));
  }
  assert.equal(reported, [
    [{ append: ['a', 'b'] }, 'end'],
    [{ append: ['c'] }, 'end'],
    [{ set: 0, value: 'A' }, 0],
    [{ insert: 1, value: 'x' }],
    [{ delete: 2 }],
    [{ clear: true }],
  ]);
});

lists('includes the caller in the stack of an out-of-bounds error', async () => {
  const { list } = await twoLists(1);
  const awaitingCaller = async () => void (await list.set(3, 0));
  const blockingCaller = async () => void list.setSync(3, 0);
  for (const caller of [awaitingCaller, blockingCaller]) {
    assert.match(`${await caller().catch(({ stack }: Error) => stack)}`, caller.name);
  }
});

lists.run();

/** Tests `Tango.drop`. */

import * as assert from 'uvu/assert';
import { DIRECTORY_ID, FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import type { ChangesOptions } from '../../../runtime/objects/history/change-feed.ts';
import { nextIdInStream } from '../../../runtime/objects/records/record.ts';
import { updateWith } from '../../../runtime/objects/records/record-writer.ts';
import { amount, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';
import { feedOf } from '../support/readers.ts';
import { attachScripted, commitOf, readOf, updateOf } from '../support/scripted-tango.ts';

const OBJECTS = amount('OBJECTS', { short: 100, long: 1500 });
const TIMEOUT_MS = 20_000;
const logs = new OpenedLogs({ logBytes: 2 ** 20, link: 'direct' });
const drop = logs.suite('drop');

drop('a dropped object ends for every thread, and its name can be reused', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const map = await tango.map<string, number>('name');
  const same = await other.map<string, number>('name');
  const blind = await (await logs.attach(tango)).map<string, number>('name');
  await map.set('k', 1);
  assert.is(same.get('k'), 1);
  assert.is(await tango.drop('name'), true);
  assert.is(await other.drop('name'), false, 'there is none any more');
  // This client only writes, so it has not played the drop.
  assert.is(await codeOf(() => blind.set('k', 2)), 'ERR_DROPPED');
  for (const one of [map, same, blind]) {
    const ways = [
      () => one.get('k'),
      () => one.size,
      () => one.set('k', 2),
      () => one.setSync('k', 2),
      () => one.update('k', () => 2),
    ];
    for (const way of ways) assert.is(await codeOf(way), 'ERR_DROPPED', String(way));
  }
  assert.is(await codeOf(() => other.transact(() => same.setSync('k', 3))), 'ERR_DROPPED');
  const counter = await other.counter('name');
  await counter.add(5);
  assert.is((await tango.counter('name')).value, 5);
  assert.is(await codeOf(() => same.get('k')), 'ERR_DROPPED', 'it is another object');
});

drop('handles invalid names, unknown names and calls inside a transaction', async () => {
  const tango = await logs.open({ compaction: false });
  const map = await tango.map('m');
  for (const name of [5, undefined, 'x'.repeat(1025)]) {
    assert.is(await codeOf(() => tango.drop(name as string)), 'ERR_INVALID_ARGUMENT');
  }
  const tail = tango.log.tailSync();
  assert.is(await tango.drop('nothing'), false);
  assert.is(tango.log.tailSync(), tail, 'nothing is appended for it');
  const hold = await (await tango.lock('m')).acquire();
  assert.is(await codeOf(() => tango.transact(() => void tango.drop('m'))), 'ERR_UNSUPPORTED');
  assert.is(await tango.drop('m'), true);
  assert.ok(hold.isHeld, 'a lock of that name is something else');
  assert.is(await codeOf(() => map.get('k')), 'ERR_DROPPED');
});

inLongRun(drop)('dropped objects have no lasting cost', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const retained = await tango.map<string, string>('kept');
  await retained.set('k', 'v');
  let [objects, streams] = [0, 0];
  for (let i = 0; i < OBJECTS; i++) {
    const map = await (i % 2 === 0 ? tango : other).map<string, string>(`order ${i}`);
    await map.set('k', 'x'.repeat(500));
    assert.is(await tango.drop(`order ${i}`), true);
    if (i === 10) {
      await tango.checkpoint();
      objects = tango.stats().views.objects;
      streams = tango.stats().log.streams;
    }
  }
  assert.is(tango.stats().views.objects, objects);
  assert.is(tango.stats().log.streams, streams);
  assert.is(retained.get('k'), 'v');
  await tango.forget(await tango.checkpoint());
  const late = await logs.attach(tango);
  assert.is((await late.map<string, string>('kept')).get('k'), 'v');
});

inLongRun(drop)(
  'frees space in a full log, even from a thread that has not opened the object',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const fill = async (): Promise<number> => {
      const map = await tango.map<number, string>('m');
      for (let i = 0; ; i++) {
        if ((await codeOf(() => map.set(i, 'x'.repeat(5000)))) === 'ERR_LOG_FULL') return i;
      }
    };
    const most = await fill();
    assert.is(await other.drop('m'), true);
    assert.ok((await fill()) > most / 2);
  },
);

drop('an object can be dropped while a checkpoint is written', async () => {
  const tango = await logs.open({ logBytes: 16 * 2 ** 20, link: LINKS.at(-1) });
  const large = await tango.map<number, string>('large');
  const retained = await tango.map<string, number>('kept');
  await retained.set('k', 1);
  await tango.transact(() => {
    for (let i = 0; i < 5000; i++) large.setSync(i, 'x'.repeat(50));
  });
  const written = tango.checkpoint();
  assert.is(await tango.drop('large'), true);
  await written;
  const late = await logs.attach(tango);
  assert.is((await late.map<string, number>('kept')).get('k'), 1);
  assert.is((await late.map<number, string>('large')).size, 0);
});

drop('history and feeds still show a dropped object', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  await map.set('k', 1);
  const before = await tango.sync();
  await tango.drop('m');
  const counter = await tango.counter('m');
  await counter.add(7);
  const other = await logs.attach(tango);
  assert.is((await (await other.at(before)).map<string, number>('m')).get('k'), 1);
  assert.equal(await feedOf(other, 'm', 0), [{ set: 'k', value: 1 }, { drop: true }, 7]);
});

/** Returns the objects and operations of each change in a feed that reports drops. */
async function withDrops(tango: Tango, options: ChangesOptions): Promise<unknown[]> {
  const changes: unknown[] = [];
  const to = await tango.sync();
  for await (const { updates } of tango.changes({ from: 0, to, ...options }))
    changes.push(updates.map(({ object, operation }) => [object, operation]));
  return changes;
}

drop('a feed omits the changes that follow the drop of their object', async () => {
  const tango = await logs.open();
  await tango.counter('c');
  await tango.counter('sum');
  const client = logs.add(await attachScripted(tango.handle));
  const add = (amount: number) => updateOf(FIRST_OBJECT_ID, amount);
  const removal = [
    updateOf(DIRECTORY_ID, { drop: 'c', trimmed: 0 }, 'c'),
    updateWith(FIRST_OBJECT_ID, [], new Uint8Array(0)),
  ];
  const position = client.write(add(1), commitOf(0, [], ...removal), add(2));
  await tango.sync();
  const next = await tango.counter('c');
  await next.add(3);
  client.write(add(4), commitOf(0, [], add(5), updateOf(FIRST_OBJECT_ID + 1, 6)));
  assert.is(next.value, 3);
  for (const reader of [tango, await logs.attach(tango)]) {
    assert.equal(await feedOf(reader, 'c', 0), [1, { drop: true }, 3]);
    assert.equal(await withDrops(reader, { objects: ['c'], drops: false }), [
      [['c', 1]],
      [['c', 3]],
    ]);
    const all = [[['c', 1]], [['c', { drop: true }]], [['c', 3]], [['sum', 6]]];
    assert.equal(await withDrops(reader, {}), all);
    assert.equal(await withDrops(reader, { from: { position, index: 2 } }), all.slice(2));
    assert.equal(await withDrops(reader, { objects: ['sum'] }), all.slice(3));
  }
  assert.is(await codeOf(() => tango.changes({ drops: 1 as never })), 'ERR_INVALID_ARGUMENT');
});

drop('a copy that follows a feed equals a map that is dropped and created again', async () => {
  const tango = await logs.open({ logBytes: 2 ** 24 });
  const other = await logs.attach(tango);
  const copy = new Map<number, number>();
  const from = await tango.sync();
  for (let round = 0; round < 6; round++) {
    const [own, late] = [await tango.map<number, number>('m'), await other.map('m')];
    await own.set(round, round);
    // The order of the calls decides whether the changes precede the drop, share its entry or follow it.
    const calls = [() => tango.drop('m'), () => own.set(-1, round), () => late.set(-2, round)];
    await Promise.allSettled([0, 1, 2].map(async (i) => calls[(i + round) % 3]()));
  }
  const map = await tango.map<number, number>('m');
  await map.set(9, 9);
  const options = { objects: ['m'], from, to: await tango.sync(), drops: true };
  type Operation = { set: number; value: number } | { drop: true };
  for await (const { updates } of other.changes<Operation>(options)) {
    for (const { operation } of updates)
      if ('drop' in operation) copy.clear();
      else copy.set(operation.set, operation.value);
  }
  assert.equal([...copy], [...map]);
});

drop('a feed that has missed a trimmed drop fails', async () => {
  const tango = await logs.open();
  await tango.map('m');
  const from = await tango.sync();
  await tango.drop('m');
  await tango.forget(await tango.checkpoint());
  assert.is(await codeOf(() => withDrops(tango, { objects: ['m'], from })), 'ERR_TRIMMED');
});

drop('a commit that read a dropped object aborts', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  const sum = await tango.counter('sum');
  await map.set('k', 1);
  const client = logs.add(await attachScripted(tango.handle));
  const snapshot = await tango.sync();
  await tango.drop('m');
  const stale = (object: number) =>
    commitOf(snapshot, readOf(object, 'k'), updateOf(FIRST_OBJECT_ID + 1, 10));
  client.write(stale(FIRST_OBJECT_ID));
  assert.is(sum.value, 0);
  // The new object reuses the stream, so its id has the next generation.
  const next = await tango.map<string, number>('m');
  await next.set('k', 1);
  client.write(stale(nextIdInStream(FIRST_OBJECT_ID) as number));
  assert.is(sum.value, 0, 'the next one in its stream is another object, and was changed as well');
  client.write(updateOf(FIRST_OBJECT_ID, 'no operation of a map'));
  assert.is(next.get('k'), 1, 'late changes belong to no object');
});

drop('a thread that jumps past the drop to a checkpoint learns of the drop', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const far = await other.map<string, number>('m');
  await (await tango.map<string, number>('m')).set('k', 1);
  await tango.drop('m');
  await tango.forget(await tango.checkpoint());
  assert.is(await codeOf(() => far.get('k')), 'ERR_DROPPED');
  assert.is((await other.counter('m')).value, 0);
});

drop('pending waits on a dropped object reject with ERR_DROPPED', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const queue = await other.queue<number>('q');
  const nodes = await other.namespace('n');
  nodes.createSync('/e', 1, { ephemeral: true });
  const waits = [codeOf(() => queue.take()), codeOf(() => nodes.watchOnce('/x', 'exists'))];
  await tango.drop('q');
  await tango.drop('n');
  const codes = await within(TIMEOUT_MS, 'the end', Promise.all(waits));
  assert.equal(codes, ['ERR_DROPPED', 'ERR_DROPPED']);
  assert.equal((await other.namespace('n')).children('/'), []);
});

drop('an open that races with a drop returns the object that the name refers to', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  for (let i = 0; i < 100; i++) {
    const [first] = await Promise.all([
      other.map<string, number>('m'),
      tango.drop('m'),
      tango.map<string, number>('m'),
    ]);
    // The object may have been dropped just after it was opened.
    if ((await codeOf(() => first.set('k', i))) === 'ERR_DROPPED') continue;
    assert.is((await other.map<string, number>('m')).get('k'), i);
    assert.is((await tango.map<string, number>('m')).get('k'), i);
  }
});

drop('the values of a dropped log map can be trimmed', async () => {
  const tango = await logs.open({ compaction: false });
  const map = await tango.map<number, string>('m', { values: 'log' });
  for (let i = 0; i < 10; i++) await map.set(i, 'x'.repeat(100));
  await tango.checkpoint();
  await tango.forget(await tango.sync());
  assert.is(map.get(0), 'x'.repeat(100), 'until then it stays');
  await tango.drop('m');
  const covered = await tango.checkpoint();
  await tango.forget(covered);
  assert.is(await codeOf(() => tango.at(covered - 2)), 'ERR_TRIMMED');
});

drop.run();

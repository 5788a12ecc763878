/** Tests how a change feed reports renames, and how it handles forgotten names (protocol.md#names). */
import { deepEqual, equal, throws } from 'node:assert/strict';
import type { ChangesOptions } from '../../../runtime/objects/history/change-feed.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const TIMEOUT_MS = 20_000;
const logs = new OpenedLogs({ logBytes: 4 << 20, compaction: false });
const test = logs.suite('renamed feeds');

/** Returns each update up to the tail as `OBJECT OPERATION`. */
async function updatesOf(tango: Tango, options: ChangesOptions): Promise<string[]> {
  const found: string[] = [];
  for await (const { updates } of tango.changes({ ...options, to: await tango.sync() }))
    for (const { object, operation } of updates)
      found.push(`${object} ${JSON.stringify(operation)}`);
  return found;
}

async function trim(tango: Tango): Promise<void> {
  await tango.forget(await tango.checkpoint());
}

test('reports the renames of the objects that it follows, unless `renames` is false', async () => {
  const tango = await logs.open();
  const [old, next] = [await tango.counter('name'), await tango.counter('next')];
  await tango.counter('other');
  const from = await tango.sync();
  await tango.rename('name', 'old');
  await tango.rename('other', 'another');
  await tango.rename('next', 'name');
  await old.add(1);
  await next.add(2);
  const all = [
    'old {"renamedFrom":"name"}',
    'another {"renamedFrom":"other"}',
    'name {"renamedFrom":"next"}',
    'old 1',
    'name 2',
  ];
  const objects = ['name'];
  deepEqual(await updatesOf(tango, { from }), all);
  deepEqual(await updatesOf(tango, { from, objects }), all.toSpliced(1, 1));
  deepEqual(await updatesOf(tango, { from, renames: false, objects }), all.slice(3));
  throws(() => tango.changes({ renames: 1 as never }), { code: 'ERR_INVALID_ARGUMENT' });
});

test('a rename wakes a waiting feed', async () => {
  const tango = await logs.open();
  await (await tango.map('next')).set('key', 1);
  const feed = tango.changes({ objects: ['name'] })[Symbol.asyncIterator]();
  const first = feed.next();
  await (await logs.attach(tango)).rename('next', 'name');
  deepEqual((await within(TIMEOUT_MS, 'the rename', first)).value.updates, [
    { object: 'name', operation: { renamedFrom: 'next' }, keys: [] },
  ]);
  await feed.return?.();
});

test('omits rejected renames, and resumes between the renames of one entry', async () => {
  const tango = await logs.open();
  for (const name of ['a', 'taken']) await tango.map(name);
  const from = await tango.sync();
  const pairs = ['a taken', 'a b', 'a c', 'b c'].map((pair) => pair.split(' '));
  await Promise.allSettled(pairs.map(([from, to]) => tango.rename(from, to)));
  const both = ['b {"renamedFrom":"a"}', 'c {"renamedFrom":"b"}'];
  deepEqual(await updatesOf(tango, { from }), both);
  for await (const { position, index } of tango.changes({ from })) {
    const next = { position, index: index + 1 };
    deepEqual(await updatesOf(tango, { from: next }), both.slice(1));
    break;
  }
});

test('fails if a trim removed a rename that it would report, and only then', async () => {
  const tango = await logs.open();
  for (const name of ['next', 'quiet']) await (await tango.map(name)).set('key', 1);
  await tango.rename('quiet', 'renamed earlier');
  const from = await tango.sync();
  await tango.rename('next', 'name');
  await trim(tango);
  for (const filter of [{ objects: ['name'] }, { objects: ['next'] }, {}]) {
    equal(await codeOf(updatesOf(tango, { from, ...filter })), 'ERR_TRIMMED');
    deepEqual(await updatesOf(tango, { from, ...filter, renames: false }), []);
  }
  deepEqual(await updatesOf(tango, { from, objects: ['renamed earlier'] }), []);
});

test('fails if the directory has forgotten a rename in the entry that it is delivering', async () => {
  const tango = await logs.open();
  for (const name of ['a', 'b']) await tango.map(name);
  const feed = tango.changes()[Symbol.asyncIterator]();
  const before = await tango.sync();
  await Promise.all([tango.rename('a', 'c'), tango.rename('b', 'd')]);
  equal(await tango.sync(), before + 1, 'both renames are in one entry');
  await within(TIMEOUT_MS, 'the first rename', feed.next());
  const { position } = await tango.log.read(before);
  await trim(tango);
  await tango.rename('c', 'e');
  const error = await within(TIMEOUT_MS, 'the failure', feed.next()).catch((error) => error);
  deepEqual([error.code, error.position], ['ERR_TRIMMED', position]);
});

/** Makes the directory forget all earlier drops and renames, as a process with a higher trim mark would. */
async function forgetNames(tango: Tango): Promise<void> {
  await tango.map('unrelated');
  const trimmed = await tango.sync();
  await tango.transact(() => viewsOf(tango).directory.drop('unrelated', trimmed));
}

test('fails at the first change of a forgotten object that it follows', async () => {
  for (const objects of [['name'], undefined]) {
    const tango = await logs.open();
    const counter = await tango.counter('name');
    const feed = tango.changes(objects && { objects })[Symbol.asyncIterator]();
    await counter.add(1);
    await within(TIMEOUT_MS, 'the first change', feed.next());
    const position = await tango.sync();
    await counter.add(2);
    await tango.drop('name');
    await forgetNames(tango);
    await (await tango.counter('name')).add(3);
    const error = await within(TIMEOUT_MS, 'the failure', feed.next()).catch((error) => error);
    deepEqual([error.code, error.position], ['ERR_TRIMMED', position]);
  }
});

test('fails if a forgotten drop or rename has ended one of its names, and only then', async () => {
  for (const isDropped of [true, false]) {
    const tango = await logs.open();
    const from = await tango.sync();
    for (const name of ['name', 'quiet']) await (await tango.counter(name)).add(1);
    await (isDropped ? tango.drop('name') : tango.rename('name', 'other'));
    await forgetNames(tango);
    equal(await codeOf(updatesOf(tango, { from, objects: ['name'] })), 'ERR_TRIMMED');
    deepEqual(await updatesOf(tango, { from, objects: ['quiet'], renames: false }), ['quiet 1']);
  }
});

test("a feed that pins a shared store retains its names beside another process's trim", async () => {
  const options = { directory: logs.directory, processes: true, compaction: undefined };
  const reader = await logs.openWithThreads({ ...options, historyBytes: Infinity });
  const writer = await logs.openWithThreads(options);
  const from = await reader.sync();
  const feed = reader.changes({ from });
  for (const name of ['name', 'a', 'b']) await (await writer.counter(name)).add(1);
  await writer.drop('name');
  await trim(writer);
  await writer.drop('a');
  await writer.rename('b', 'c');
  const updates = await updatesOf(reader, { from, objects: ['name'], drops: true });
  deepEqual(updates, ['name 1', 'name {"drop":true}']);
  await feed.return();
});

test.run();

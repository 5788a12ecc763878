/** Tests `tango.rename()` in memory. upgrade-places.test.ts covers the other storage locations, and kills. */

import * as assert from 'uvu/assert';
import { running } from '../../../runtime/objects/base/running.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { BUILT_IN_CLASSES } from '../../built-in-types.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('rename');

async function twoClients(): Promise<[Tango, Tango]> {
  const tango = await logs.open();
  return [tango, await logs.attach(tango)];
}

async function namesOf(tango: Tango): Promise<string[]> {
  await tango.sync();
  return Array.from(viewsOf(tango).directory.list(), ({ name }) => name);
}

/** Returns the changes of counters from a position on, each as the name followed by the number added. */
async function feedOf(tango: Tango, from: number, objects?: string[]): Promise<string[]> {
  const seen: string[] = [];
  for await (const { updates } of tango.changes({
    ...(objects && { objects }),
    from,
    to: await tango.sync(),
    renames: false,
    drops: false,
  })) {
    seen.push(...updates.map(({ object, operation }) => `${object}${operation}`));
  }
  return seen;
}

test('open handles keep working, and show the new name', async () => {
  const [tango, other] = await twoClients();
  const [mine, theirs] = [await tango.map('a'), await other.map('a')];
  await tango.counter('later');
  await Promise.all([theirs.set(1, 'x'), tango.rename('a', 'b'), theirs.set(2, 'y')]);
  await mine.set(3, 'z');
  assert.equal([...theirs.values()], ['x', 'y', 'z']);
  assert.equal([mine.name, theirs.name], ['b', 'b']);
  assert.is(await other.map('b'), theirs);
  assert.match(other.metrics(), 'object="b"');
  assert.equal(await namesOf(other), ['b', 'later']);
  assert.is((await other.queue('a')).peek(), undefined);
  await tango.drop('b');
  assert.is(await codeOf(() => theirs.size), 'ERR_DROPPED');
});

test('renames every type, but neither locks nor internal objects', async () => {
  const [tango, other] = await twoClients();
  for (const type of BUILT_IN_CLASSES.filter(({ keeper }) => keeper === undefined)) {
    const options = type.typeName === 'log-map' ? { values: 'log' } : undefined;
    const object = await other.object(type, 'old', options);
    await tango.rename('old', type.typeName);
    assert.is(await other.object(type, type.typeName, options), object);
  }
  const lock = await tango.lock('map');
  const hold = await lock.acquire();
  await tango.rename('map', 'other');
  assert.equal([lock.name, hold.isHeld], ['map', true]);
  assert.is(await codeOf(() => tango.rename('map', 'x')), 'ERR_NO_OBJECT');
  assert.is(await codeOf(() => tango.rename('\0locks', 'x')), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => tango.rename('other', '\0upgrades')), 'ERR_INVALID_ARGUMENT');
});

test('a running job finishes, and an ephemeral node ends with its session', async () => {
  const [tango, other] = await twoClients();
  const [jobs, nodes] = [await tango.jobs('jobs'), await tango.namespace('nodes')];
  await (await other.namespace('nodes')).create('/leader', 1, { ephemeral: true });
  await tango.rename('nodes', 'tree');
  await other.close();
  await within(
    10_000,
    'the deletion',
    tango.until(() => !nodes.exists('/leader') || undefined),
  );
  await jobs.add(1);
  const stop = new AbortController();
  const working = jobs.work(() => tango.rename('jobs', 'work'), { signal: stop.signal });
  await until('the job has started', () => jobs.name === 'work');
  stop.abort();
  await within(10_000, 'the end of the job', working);
  const { waiting, running, failed } = (await tango.jobs('work')).stats();
  assert.equal([waiting, running, failed], [0, 0, 0]);
});

test('a rejected rename changes nothing', async () => {
  const tango = await logs.open();
  await Promise.all([tango.map('a'), tango.set('b')]);
  const cases: [unknown, unknown, string][] = [
    ['a', 'b', 'ERR_OBJECT_EXISTS'],
    ['a', 'a', 'ERR_OBJECT_EXISTS'],
    ['x', 'b', 'ERR_NO_OBJECT'],
    [1, 'c', 'ERR_INVALID_ARGUMENT'],
    ['a', undefined, 'ERR_INVALID_ARGUMENT'],
    ['a', 'c'.repeat(1025), 'ERR_INVALID_ARGUMENT'],
  ];
  for (const [from, to, code] of cases) {
    assert.is(await codeOf(() => tango.rename(from as string, to as string)), code);
  }
  const inTransaction = () => tango.transact(() => void tango.rename('a', 'c'));
  assert.is(await codeOf(inTransaction), 'ERR_UNSUPPORTED');
  assert.equal(await namesOf(tango), ['a', 'b']);
  await tango.close();
  assert.is(await codeOf(() => tango.rename('a', 'c')), 'ERR_CLOSED');
});

test('one of two concurrent renames wins', async () => {
  const [tango, other] = await twoClients();
  await Promise.all([tango.map('a'), tango.map('b')]);
  const race = async (...calls: (() => unknown)[]) => (await Promise.all(calls.map(codeOf))).sort();
  const toOneName = await race(
    () => tango.rename('a', 'c'),
    () => other.rename('b', 'c'),
  );
  assert.equal(toOneName, ['ERR_OBJECT_EXISTS', 'none']);
  const fromOneName = await race(
    () => tango.rename('c', 'd'),
    () => other.rename('c', 'e'),
  );
  assert.equal(fromOneName, ['ERR_NO_OBJECT', 'none']);
});

test('a drop that races with a rename does not touch the renamed object', async () => {
  const [tango, other] = await twoClients();
  const counter = await tango.counter('a');
  const { directory } = viewsOf(tango);
  let renamed: Promise<void> | undefined;
  // The rename is appended after the drop has looked up the name, and before the drop commits.
  const wasDropped = await tango.transact(() => {
    const existed = directory.drop('a', 0);
    renamed ??= outsideTransaction(() => {
      const call = other.rename('a', 'b');
      viewsOf(other).directory.find('a');
      return call;
    });
    return existed;
  });
  await renamed;
  assert.is(wasDropped, false);
  assert.is(await counter.add(1), 1);
});

/** Runs a call of another client as if it were in another thread, where no transaction is running. */
function outsideTransaction<T>(call: () => T): T {
  const suspended = running.splice(0);
  try {
    return call();
  } finally {
    running.push(...suspended);
  }
}

test('an object that is renamed while it is being opened gets one view', async () => {
  const [tango, other] = await twoClients();
  await (await tango.counter('a')).add(1);
  const views = viewsOf(other);
  const { bind } = views;
  const { promise: second, resolve } = deferred<Promise<unknown>>();
  // The replay binds its view first. Rename at that moment, and open the new name.
  Reflect.set(views, 'bind', (...args: Parameters<typeof bind>) => {
    Reflect.set(views, 'bind', bind);
    void tango.rename('a', 'b');
    viewsOf(tango).directory.find('a');
    resolve(other.counter('b'));
    return bind(...args);
  });
  const first = await other.counter('a');
  assert.is(await second, first);
  assert.equal([first.name, await first.add(1)], ['b', 2]);
});

function deferred<T>(): { promise: Promise<T>; resolve: (value: T) => void } {
  let resolve: (value: T) => void = () => {};
  const promise = new Promise<T>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}

test('a thread that catches up from a checkpoint sees a rename, not a drop', async () => {
  const [tango, other] = await twoClients();
  const [mine, theirs] = [await tango.counter('a'), await other.counter('a')];
  await tango.rename('a', 'b');
  await mine.add(1);
  await tango.forget(await tango.checkpoint());
  assert.equal([theirs.value, theirs.name], [1, 'b']);
  assert.is((await (await logs.attach(tango)).counter('b')).value, 1);
});

test('snapshots and feeds use the name at their position', async () => {
  const tango = await logs.open();
  const [first, second] = [await tango.counter('a'), await tango.counter('x')];
  const start = await tango.sync();
  await second.add(1);
  const before = await tango.sync();
  // These calls can share one entry.
  await Promise.all([first.add(2), tango.rename('a', 'b'), first.add(3)]);
  const between = await tango.sync();
  await tango.rename('x', 'a');
  await second.add(4);
  await first.add(5);
  await tango.checkpoint();
  const reader = await logs.attach(tango);
  assert.equal(await feedOf(reader, start), ['x1', 'a2', 'b3', 'a4', 'b5']);
  assert.equal(await feedOf(reader, start, ['b']), ['a2', 'b3', 'b5']);
  assert.equal(await feedOf(reader, start, ['x']), ['x1', 'a4']);
  assert.equal(await feedOf(reader, between, ['a']), ['a4']);
  const past = await reader.at(before);
  assert.equal([(await past.counter('x')).value, (await past.counter('a')).value], [1, 0]);
});

test('an open feed follows its object, and an object that gets its name', async () => {
  const [tango, other] = await twoClients();
  const [first, second] = [await tango.counter('a'), await tango.counter('x')];
  const feed = other.changes({ objects: ['a'], renames: false })[Symbol.asyncIterator]();
  const next = async () => (await within(10_000, 'a change', feed.next())).value.updates[0];
  const waiting = next();
  await second.add(1);
  await tango.rename('a', 'b');
  await tango.rename('x', 'a');
  await second.add(2);
  await first.add(3);
  assert.equal(await waiting, { object: 'a', operation: 2, keys: [] });
  assert.equal(await next(), { object: 'b', operation: 3, keys: [] });
  await feed.return?.();
});

test('trimmed names are forgotten, and a feed that needs them fails', async () => {
  const tango = await logs.open();
  const counter = await tango.counter('a');
  const start = await tango.sync();
  await counter.add(1);
  await tango.rename('a', 'b');
  await tango.forget(await tango.checkpoint());
  await tango.rename('b', 'c');
  const formerNames = viewsOf(tango).directory.formerNames.all();
  assert.equal(
    Array.from(formerNames, ({ name }) => name),
    ['b'],
  );
  assert.is(await codeOf(() => feedOf(tango, start, ['a'])), 'ERR_TRIMMED');
});

test.run();

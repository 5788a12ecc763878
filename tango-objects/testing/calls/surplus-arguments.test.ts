/** No public method may ignore an argument, and every method must still work as a callback. */

import { EventEmitter, once } from 'node:events';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { TangoLock } from '../../lock/tango-lock.ts';
import { TangoSet } from '../../set/tango-set.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('surplus arguments');

const INVALID = 'ERR_INVALID_ARGUMENT';
const BYTES = Buffer.of(1);
const nothing = (): void => {};

/** Valid values for all the parameters of each method, up to its options. `Sync` variants are implied. */
type Methods = Record<string, readonly unknown[]>;

type Row = [object: object, methods: Methods];

const each = (names: string, ...args: unknown[]): Methods =>
  Object.fromEntries(names.split(' ').map((name) => [name, args]));

const MAP: Methods = {
  ...each('entries values clear'),
  ...each('get has versionOf expiresAt delete', 'a'),
  ...each('range count keys', { index: 'all' }),
  ...each('set setIfAbsent touch', 'a', 1),
  ...{ getMany: [['a']], find: ['all', 1], setIfVersion: ['a', 1, 0], update: ['a', nothing] },
};

/** Resolves to a job whose function runs until the log is closed. */
async function runningJob(tango: Tango): Promise<object> {
  const jobs = await tango.jobs('running');
  await jobs.add(1);
  return new Promise((resolve) => {
    const run = (job: { signal: AbortSignal }): Promise<unknown> => {
      resolve(job);
      return once(job.signal, 'abort');
    };
    jobs.work(run).catch(nothing);
  });
}

async function objectRows(tango: Tango): Promise<Row[]> {
  const indexes = { all: () => 1 };
  const [list, nodes, ledgers] = [
    await tango.list('list'),
    await tango.namespace('nodes'),
    await tango.ledgers('ledgers'),
  ];
  const [set, lock] = [await tango.set('set'), await tango.lock('lock')];
  await Promise.all([list.push(1), set.add('a'), nodes.create('/a'), ledgers.create()]);
  return [
    [await tango.map('map', { indexes }), MAP],
    [await tango.map('log-map', { indexes, values: 'log' }), MAP],
    [
      await tango.sortedMap('sorted', { indexes }),
      { ...MAP, ...each('first last'), ...each('rank floor ceiling', 'a') },
    ],
    [set, { ...each('entries keys values clear'), ...each('has add delete', 'a') }],
    [
      list,
      {
        ...each('toArray values entries clear'),
        ...each('at delete indexOf includes', 0),
        ...each('slice insert set', 0, 1),
      },
    ],
    [await tango.counter('counter'), { next: [], ...each('add increase', 1) }],
    [await tango.register('register'), { get: [], set: [1], compareAndSet: [undefined, 1] }],
    [await tango.queue('queue'), each('peek values shift clear take')],
    [
      await tango.jobs('jobs'),
      {
        ...each('stats pause resume drain'),
        ...each('add get delete runNow result', 'a'),
        ...{ list: ['waiting'], limit: [{}], work: [nothing] },
      },
    ],
    [await tango.jobs('jobs'), { add: ['name', undefined] }],
    [await runningJob(tango), { ...each('finish'), ...each('retryIn fail progress', 1) }],
    [lock, each('acquire tryAcquire')],
    [await lock.acquire(), each('release')],
    [
      nodes,
      {
        ...each('get exists children watch', '/a'),
        ...{ create: ['/b', 1], set: ['/a', 1, -1], delete: ['/a', -1], watchOnce: ['/a', 'data'] },
        ...{ multi: [[{ delete: '/a' }]], move: ['/a', nodes, '/b'] },
      },
    ],
    [
      ledgers,
      {
        ...each('list create'),
        ...each('last isSealed seal delete', 0),
        read: [0, 0, 0],
        append: [0, BYTES],
      },
    ],
  ];
}

function connectionRows(tango: Tango): Row[] {
  return [
    [
      tango.log,
      {
        ...each('tail entries projection'),
        ...each('read fill trim trimPrefix', 0),
        ...{ append: [BYTES], appendMany: [[BYTES]], stream: [1, 0] },
      },
    ],
    [tango.log.stream(1), { ...each('sync readnext'), playSync: [nothing] }],
    [
      tango.pool({ module: 'data:text/javascript,', minThreads: 0, maxThreads: 1 }),
      { ...each('stats drained close'), onceBelow: [1], run: ['task', 1] },
    ],
    [
      tango,
      {
        ...each(
          'sync checkpoint flush stats actorStats objects export metrics changes dashboard close',
        ),
        ...each('map sortedMap set list queue jobs counter register lock ledgers namespace', 'new'),
        ...each('at forget', 0),
        ...each('transact until', nothing),
        ...{
          drop: ['set'],
          rename: ['set', 'new'],
          upgrade: [[nothing]],
          object: [TangoSet, 'new'],
        },
        ...{ backup: [''], kill: ['sequencer'], stall: ['sequencer', 1] },
      },
    ],
  ];
}

test('every method rejects options that it does not have, before it changes anything', async () => {
  const tango = await logs.open();
  const table = [...(await objectRows(tango)), ...connectionRows(tango)];
  const tail = await tango.sync();
  for (const [object, methods] of table) {
    for (const [method, args] of Object.entries(methods)) {
      for (const name of [method, `${method}Sync`].filter(
        (one) => one === method || one in object,
      )) {
        for (const surplus of [{ ttl: 1 }, AbortSignal.abort()]) {
          const call = () => Reflect.get(object, name).call(object, ...args, surplus);
          assert.is(await codeOf(call), INVALID, `${object.constructor.name}.${name}`);
        }
      }
    }
  }
  assert.is(await tango.sync(), tail);
});

test('a query or a removal rejects any other argument', async () => {
  const tango = await logs.open();
  const [set, sorted] = [await tango.set('set'), await tango.sortedMap('sorted')];
  await Promise.all([set.add('a'), sorted.set('a', 1)]);
  for (const surplus of ['a', 1, ['a'], /a/, new Date(), { prefx: 'a' }] as never[]) {
    for (const call of [set.clear.bind(set), sorted.clear.bind(sorted), sorted.keys.bind(sorted)])
      assert.is(await codeOf(() => (call as (surplus: never) => unknown)(surplus)), INVALID);
  }
  assert.equal([set.size, sorted.size], [1, 1]);
  assert.is(await codeOf(() => open(new URL('file:///data') as never)), INVALID);
});

test('a deletion rejects a second key or a count, and a pause rejects a group', async () => {
  const tango = await logs.open();
  const [list, jobs] = [await tango.list('list'), await tango.jobs('jobs')];
  await list.push(1, 2);
  const calls: [object, string, ...unknown[]][] = [
    [await tango.map('map'), 'delete', 'a', 'b'],
    [await tango.set('set'), 'deleteSync', 'a', 'b'],
    [await tango.counter('counter'), 'add', 10, { max: 4 }],
    [jobs, 'delete', 'a', 'b'],
    [jobs, 'pause', { group: 'a' }],
    [list, 'delete', 0, 2],
    [tango, 'drop', 'map', 'set'],
  ];
  for (const [object, name, ...args] of calls)
    assert.is(await codeOf(() => Reflect.get(object, name).apply(object, args)), INVALID, name);
});

test('an async method rejects, but throws in a transaction', async () => {
  const tango = await logs.open();
  const set = await tango.set('set');
  const clear = (): Promise<void> => Reflect.apply(set.clear, set, [{ prefix: 'a' }]);
  const error = await clear().catch(String);
  assert.match(error as string, /clear\(\) accepts no arguments: argument=\{ prefix \}/);
  assert.is(await codeOf(() => tango.transact(() => void [set.addSync('a'), clear()])), INVALID);
  assert.is(set.size, 0);
});

test('methods work as the callbacks of iterations, streams and events', async () => {
  const tango = await logs.open();
  const [set, list] = [await tango.set('set'), await tango.list('list')];
  const [add, has] = [set.addSync.bind(set), set.has.bind(set)];
  const values = ['a', { ttlMs: 1 }, 'b'];
  values.forEach(add);
  new Set(values).forEach(add);
  const found = [
    values.map(has),
    Array.from(values, has),
    await Readable.from(values).map(has).toArray(),
  ];
  assert.equal(found.flat(), Array(9).fill(true));
  list.pushSync('b', 'a');
  assert.equal(values.map(list.indexOf, list), [1, -1, 0]);
  assert.equal(values.map(list.includes, list), [true, false, true]);

  const events = new EventEmitter().on('join', add).on('reset', set.clearSync.bind(set));
  for (const args of [[], [null], ['SIGHUP', 1], [new Event('abort')], [new Error('lost')]]) {
    events.emit('join', 'c', 'lobby', { id: 1 });
    assert.ok(set.has('c'));
    events.emit('reset', ...args);
    assert.is(set.size, 0);
  }
  await Promise.resolve({ total: 3 }).then(tango.close.bind(tango));
  assert.is(await codeOf(() => tango.sync()), 'ERR_CLOSED');
});

test('honours the start of a search, and the options of a lock and of a past object', async () => {
  const tango = await logs.open();
  const list = await tango.list('list');
  await list.push('a', 'b', 'a');
  assert.equal(
    [1, -1, 3, -9].map((from) => list.indexOf('a', from)),
    [2, 2, -1, 0],
  );
  assert.is(list.includes('b', 2), false);

  const lock = await tango.object(TangoLock, 'lock', { permits: 2 });
  assert.ok((await lock.tryAcquire()) && (await lock.tryAcquire()));

  await (await tango.map('map')).set('a', 1);
  const snapshot = await tango.at(await tango.sync());
  const plain = await snapshot.map('map');
  assert.is((await snapshot.map('map', { indexes: { all: () => 1 } })).find('all', 1).length, 1);
  assert.is(await snapshot.map('map'), plain);
  assert.is(await codeOf(() => snapshot.map('map', { index: {} } as never)), INVALID);
});

test.run();

/** The adapters ignore no argument that would widen a call (docs/reference/objects.md#arguments). */
import assert from 'node:assert/strict';
import { suite } from 'uvu';
import { open } from '../../index.ts';
import { TangoLevel } from '../abstract-level.ts';
import { store as cacheStore, createKeyv } from '../cache-manager.ts';
import { store as limitStore } from '../express-rate-limit.ts';
import { store as sessionStore } from '../express-session.ts';
import { store as fastifyLimitStore } from '../fastify-rate-limit.ts';
import { store as fastifySessionStore } from '../fastify-session.ts';
import { store as keyvStore } from '../keyv.ts';

const test = suite('the arguments of adapters');
const INVALID = { code: 'ERR_INVALID_ARGUMENT' };
const missing = undefined as never;

test('a store rejects a missing prefix, an unknown option and a surplus argument', async () => {
  await using tango = await open();
  const map = await tango.sortedMap('map');
  const prefixed = [limitStore, sessionStore, fastifyLimitStore, fastifySessionStore];
  for (const create of [...prefixed, cacheStore, keyvStore, createKeyv]) {
    for (const rest of [
      [{ prefix: missing }],
      [{ namespace: missing }],
      [{ ttlms: 1 }],
      [5],
      [{}, 'a'],
    ])
      assert.throws(() => Reflect.apply(create, null, [map, ...rest]), INVALID);
  }
  for (const create of [limitStore, fastifyLimitStore, cacheStore, keyvStore, createKeyv]) {
    const own = await tango.sortedMap(`map ${Math.random()}`);
    assert.ok(Reflect.apply(create, null, [own, 0, [own]]));
  }
  assert.throws(() => new TangoLevel(map, { errorIfExists: true }), INVALID);
});

test('the methods of a store reject a surplus argument', async () => {
  await using tango = await open();
  const map = await tango.sortedMap('map');
  await map.set(['', 'ann'], 1);
  const [hits, sessions] = [await tango.map('hits'), await tango.map('sessions')];
  await Promise.all([hits.set('bob', 1), sessions.set('bob', '{}')]);
  for (const [store, method] of [
    [limitStore(hits), 'resetAll'],
    [sessionStore(sessions), 'clear'],
    [cacheStore(map), 'clear'],
  ] as const)
    await assert.rejects(async () => Reflect.get(store, method).call(store, 'ann'), INVALID);
  for (const [store, method, ...args] of [
    [limitStore(hits), 'increment', 'ann', 5],
    [sessionStore(sessions), 'all', () => {}, 'prefix'],
    [keyvStore(map), 'delete', 'ann', 'bob'],
    [keyvStore(map), 'set', 'bob', 1, { ttlMs: 5 }],
  ] as const)
    await assert.rejects(async () => Reflect.get(store, method).apply(store, args), INVALID);
  assert.deepEqual([map.size, hits.size, sessions.size], [1, 1, 1]);
});

test('a database or sublevel rejects what it would take for no restriction', async () => {
  await using tango = await open();
  const map = await tango.sortedMap('map');
  const database = new TangoLevel(map);
  const nested = database.sublevel('a').sublevel('b');
  for (const key of ['x', 'y']) await nested.put(key, '1');
  for (const level of [database, nested]) {
    for (const options of [
      ...[
        missing,
        'x',
        { lt: missing },
        { gte: 'x', lte: missing },
        { limit: missing },
        { prefix: 'x' },
      ],
      ...[
        { gt: null },
        { gt: Number.NaN },
        { gt: new Date('') },
        { limit: '1' },
        { limit: Number.NaN },
      ],
    ])
      await assert.rejects(level.clear(options as never), INVALID);
  }
  for (const level of [database, nested] as (typeof database)[]) {
    await assert.rejects(level.clear({ gte: 'x', lessThan: 'y' } as never), INVALID);
    await assert.rejects(level.del('x', 'y' as never), INVALID);
    for (const options of [
      'x*',
      { prefix: 'x' },
      { offset: 1 },
      { gt: Number.NaN },
      { limit: '1' },
    ])
      assert.throws(() => level.keys(options as never), INVALID);
  }
  assert.deepEqual(await nested.keys({ gt: missing }).all(), ['x', 'y']);
  await nested.clear({ lt: 'y', limit: 5 });
  assert.deepEqual(await nested.keys().all(), ['y']);
  await database.close();
});

test.run();

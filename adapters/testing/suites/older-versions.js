/** Tests one adapter with the package version that ../older-versions.test.ts has substituted. */
import assert from 'node:assert/strict';
import { open } from '../../../dist/index.js';

const HOUR_MS = 3_600_000;
const adapter = (name) => import(`../../../dist/adapters/${name}.js`);
const refusal = (message) => ({ name: 'TangoError', code: 'ERR_UNSUPPORTED', message });

function assertExpiresInAnHour(map, key) {
  const leftMs = map.expiresAt(key) - Date.now();
  assert.ok(leftMs > HOUR_MS / 2 && leftMs <= HOUR_MS, `leftMs=${leftMs}`);
}

const PROGRAMS = {
  async keyv(map) {
    const { default: Keyv } = await import('keyv');
    for (const name of ['keyv', 'cache-manager']) {
      const { store } = await adapter(name);
      const shared = store(map);
      const users = new Keyv({ store: shared, namespace: 'users' });
      const orders = new Keyv({ store: store(map), namespace: 'orders' });
      await users.set('a', { city: 'Rome' }, HOUR_MS);
      await orders.set('a', 1);
      assertExpiresInAnHour(map, ['users', 'users:a']);
      assert.deepEqual(await users.get(['a', 'b']), [{ city: 'Rome' }, undefined]);
      assert.deepEqual((await orders.iterator().next()).value, ['a', 1]);
      await orders.clear();
      assert.deepEqual([await users.has('a'), await orders.has('a')], [true, false]);
      assert.equal(await new Keyv({ store: shared, namespace: 'others' }).get('a'), undefined);
      assert.deepEqual([await users.delete(['a']), await users.delete(['a'])], [true, false]);
    }
  },

  async 'cache-manager'(map) {
    const { createCache } = await import('cache-manager');
    const { createKeyv } = await adapter('cache-manager');
    const cache = createCache({ stores: [createKeyv(map)], ttl: HOUR_MS });
    assert.deepEqual([await cache.wrap('a', () => 1), await cache.wrap('a', () => 2)], [1, 1]);
    assertExpiresInAnHour(map, ['keyv', 'keyv:a']);
    await cache.mset([{ key: 'b', value: 2 }]);
    assert.deepEqual(await cache.mget(['a', 'b']), [1, 2]);
    await cache.del('a');
    assert.equal(map.size, 1);
    await cache.clear();
    assert.equal(map.size, 0);
    await tango.drop(map.name);
    // Version 6.1 does not await the writes of mset().
    const writes = [cache.set('a', 1), cache.del('a'), cache.clear()];
    await Promise.all(writes.map((write) => assert.rejects(write, { code: 'ERR_DROPPED' })));
  },

  async 'fastify-session'(map) {
    const { default: fastify } = await import('fastify');
    const { store } = await adapter('fastify-session');
    const cookie = { maxAge: HOUR_MS, secure: false };
    const options = { secret: 's'.repeat(32), saveUninitialized: false, cookie };
    const [one, other] = [0, 1].map(() =>
      fastify()
        .register(import('@fastify/cookie'))
        .register(import('@fastify/session'), { ...options, store: store(map) })
        .get('/visit', async ({ session }) => (session.visits = (session.visits ?? 0) + 1))
        .get('/slow', ({ headers }) => other.inject({ url: '/logout', headers }).then(() => ''))
        .get('/logout', ({ session }) => session.destroy().then(() => '')),
    );
    const headers = { cookie: (await one.inject('/visit')).headers['set-cookie'].split(';')[0] };
    assertExpiresInAnHour(map, [...map.keys()][0]);
    assert.equal((await other.inject({ url: '/visit', headers })).body, '2');
    await one.inject({ url: '/slow', headers });
    assert.equal(map.size, 0, 'a request in progress does not undo the logout');
    assert.equal((await other.inject({ url: '/visit', headers })).body, '1');
  },

  async 'cache-manager is rejected'(map) {
    const { createKeyv, store } = await adapter('cache-manager');
    for (const create of [createKeyv, store])
      assert.throws(() => create(map), refusal(/cache-manager 6 to 8.* version=5/));
  },

  async 'abstract-level is rejected'(map) {
    const { TangoLevel } = await adapter('abstract-level');
    assert.throws(() => new TangoLevel(map), refusal(/abstract-level 2 to 3.* version=1/));
  },
};

const tango = await open();
await PROGRAMS[process.argv[2]](await tango.sortedMap('map')).finally(() => tango.close());
console.log('passed');

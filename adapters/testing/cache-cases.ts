/** Test cases for cache-manager and for keyv 6, whose own test suite is not on npm. */
import assert from 'node:assert/strict';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import { store as cacheManagerStore, createKeyv } from '../cache-manager.ts';
import { store } from '../keyv.ts';
import { type Cases, collect, HOUR_MS, letsEventLoopRun } from './contract.ts';

const SHARED = { code: 'ERR_UNSUPPORTED', message: /once for each Keyv/ };

const newKeyv5 = (options: object): Keyv5 => new Keyv5(options);

export const cacheCases: Cases = {
  async 'keyv: another thread reads every kind of value, serialized or not'({ sortedMaps }) {
    const values = [false, null, 0, '', `"it's"`, { deep: [Buffer.from([0, 255])] }, 2n ** 70n];
    for (const options of [{}, { serialization: false } as const]) {
      const [one, other] = (await sortedMaps()).map((map) => new Keyv(store(map), options));
      for (const value of values) {
        assert.equal(await one.set(`a'b:ü`, value), true);
        assert.deepEqual(await other.get(`a'b:ü`), value);
      }
    }
  },

  async 'keyv: keys of any type behave as they do with a Map as the store'({ sortedMaps }) {
    const [map] = await sortedMaps();
    const id = { toString: () => '65a1' };
    const run = async (keyv: Keyv, keys: unknown[]) => {
      const seen: unknown[] = [];
      for (const key of keys as string[]) {
        await keyv.set(key, 'old');
        seen.push(await keyv.get(String(key)), await keyv.hasMany([key, String(key)]));
        seen.push(await keyv.delete(String(key)), await keyv.getMany(['other', key]));
        await keyv.set(key, 'new');
      }
      for await (const [key] of keyv.iterator()) seen.push(`${typeof key} ${key}`);
      return [seen.slice(0, 4 * keys.length), seen.slice(4 * keys.length).sort()];
    };
    for (const options of [{}, { namespace: 'users' }]) {
      const keys = [42, 1.5, 7n, true, ...(options.namespace ? [id, Buffer.from('ab')] : [])];
      const [usual, own] = [new Map(), store(map)].map((to) => new Keyv({ ...options, store: to }));
      assert.deepEqual(await run(own, keys), await run(usual, keys));
    }
  },

  async 'keyv: an entry that was stored under a number is read, replaced and deleted'({
    sortedMaps,
  }) {
    const [map] = await sortedMaps();
    const users = store(map);
    users.namespace = 'users';
    const stored = [1, 2, 3, 4n, ['a', 5]] as unknown as string[];
    for (const key of stored) await map.set(['users', key], 'old');
    assert.deepEqual(await users.getMany(stored), Array(5).fill('old'));
    assert.equal(await users.get('1'), 'old');
    await users.set('2', 'new');
    assert.deepEqual(await users.deleteMany(['3', '4', stored[4]]), [true, true, true]);
    assert.deepEqual(await users.getMany(stored), ['old', 'new', undefined, undefined, undefined]);
    assert.deepEqual(await collect(users.iterator!()), [
      ['1', 'old'],
      ['2', 'new'],
    ]);
  },

  async 'keyv: has and delete report whether a key existed'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map(store);
    assert.equal(new Keyv(one).store, one, 'used without a bridge');
    await one.set('a', 'value');
    await one.disconnect!();
    assert.deepEqual([await other.has('a'), await other.delete('a')], [true, true]);
    assert.deepEqual([await one.has('a'), await one.delete('a')], [false, false]);
    assert.equal(await one.get('a'), undefined);
  },

  async 'keyv: bulk calls return a result for each key'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map(store);
    assert.deepEqual(await one.setMany(['a', 'c'].map((key) => ({ key, value: key }))), [
      true,
      true,
    ]);
    assert.deepEqual(await other.getMany(['c', 'b', 'a']), ['c', undefined, 'a']);
    assert.deepEqual(await other.deleteMany(['a', 'b']), [true, false]);
    assert.deepEqual(await one.hasMany(['a', 'c']), [false, true]);
    for (const call of ['setMany', 'getMany', 'hasMany', 'deleteMany'] as const) {
      assert.deepEqual(await one[call]([]), []);
    }
    const partlyValid = [1, () => {}].map((value, i) => ({ key: `${i}`, value }));
    await assert.rejects(one.setMany(partlyValid), {
      code: 'ERR_INVALID_ARGUMENT',
      outcome: 'unknown',
    });
  },

  async 'keyv: entries expire in the map, at the date given'({ sortedMaps, pass }) {
    const [one, other] = (await sortedMaps()).map(store);
    const expires = Date.now() + HOUR_MS;
    await one.setMany(['a', 'b', 'c', 'kept', 'past'].map((key) => ({ key, value: 1, expires })));
    await one.set('kept', 2);
    await one.set('past', 2, Date.now());
    await one.set('far', 3, Number.POSITIVE_INFINITY);
    pass(HOUR_MS - 1);
    assert.deepEqual(await other.hasMany(['a', 'past']), [true, false]);
    pass(1);
    assert.deepEqual(Object.fromEntries(await collect(other.iterator!())), { far: 3, kept: 2 });
    assert.deepEqual(await Promise.all([other.get('a'), other.has('b'), other.delete('c')]), [
      undefined,
      false,
      false,
    ]);
  },

  async 'keyv: namespaces are separate, even if one is a prefix of another'({ sortedMaps }) {
    const [map] = await sortedMaps();
    const named = ['a', 'ab', 'a:b'].map((namespace) => new Keyv(store(map), { namespace }));
    const all = [new Keyv(store(map)), ...named];
    for (const [i, keyv] of all.entries()) await keyv.set('key', i);
    for (const [i, keyv] of all.entries()) {
      assert.deepEqual(await collect(keyv.iterator()), [['key', i]]);
      await keyv.clear();
      assert.deepEqual(await collect(keyv.iterator()), []);
    }
  },

  async 'keyv: a failure is reported once'({ tango, sortedMaps }) {
    const [map] = await sortedMaps();
    const keyv = new Keyv(store(map));
    const codes: string[] = [];
    keyv.on('error', ({ code }) => codes.push(code));
    await tango.drop(map.name);
    assert.equal(await keyv.set('a', 1), false);
    assert.deepEqual(codes, ['ERR_DROPPED']);
  },

  async 'keyv, cache-manager: rejects a store that is not wrapped in a Keyv'({ sortedMaps }) {
    const [map] = await sortedMaps();
    const expectedError = { code: 'ERR_UNSUPPORTED', message: /createKeyv/ };
    for (const make of [store, cacheManagerStore]) {
      const cache = (ttl = 0) => createCache({ stores: [make(map) as never], ...(ttl && { ttl }) });
      await assert.rejects(cache(HOUR_MS).set('a', 1), expectedError);
      await assert.rejects(
        cache().wrap('a', () => 1),
        expectedError,
      );
      await assert.rejects(cache().mset([{ key: 'a', value: 1 }]), expectedError);
    }
    const bare = createCache({ stores: [cacheManagerStore(map) as never] });
    await assert.rejects(bare.set('a', 1), expectedError);
    await assert.rejects(cacheManagerStore(map).set('a', 1), expectedError);
    assert.equal(map.size, 0);
  },

  async 'keyv: version 5 can use the store as well, but not together with version 6'({
    sortedMaps,
  }) {
    const [map] = await sortedMaps();
    const [own, taken] = [store(map), store(map)];
    const older = newKeyv5({ store: own });
    await older.setMany([{ key: 'a', value: 1, ttl: HOUR_MS }]);
    assert.equal(map.expiresAt(['keyv', 'keyv:a']), Date.now() + HOUR_MS);
    assert.equal(await newKeyv5({ store: store(map) }).get('a'), 1);
    assert.equal(await older.deleteMany(['a']), true);
    assert.throws(() => new Keyv(own), { code: 'ERR_UNSUPPORTED' });
    new Keyv(taken, { namespace: 'keyv' });
    assert.ok(Reflect.get(taken, 'opts'));
    assert.equal(taken.namespace, 'keyv');
    assert.throws(() => newKeyv5({ store: taken }), { code: 'ERR_UNSUPPORTED' });
  },

  async 'keyv: a second Keyv cannot move a store to another namespace'({ sortedMaps }) {
    for (const options of [{ namespace: 'users' }, {}]) {
      const shared = store((await sortedMaps())[0]);
      const first = new Keyv(shared, options);
      await first.set('1', 'a user');
      assert.throws(() => new Keyv(shared, { namespace: 'orders' }), SHARED);
      assert.equal(await first.get('1'), 'a user');
      assert.equal(await new Keyv(shared, options).get('1'), 'a user');
    }
  },

  async 'keyv: instances of version 5 that share a store keep their keys apart'({ sortedMaps }) {
    for (const make of [store, cacheManagerStore]) {
      const [map] = await sortedMaps();
      const shared = make(map);
      const sharing = (namespace?: string, options = {}) =>
        newKeyv5({ store: shared, namespace, throwOnErrors: true, ...options });
      const users = sharing('users');
      await users.set('1', 'a user');
      const orders = sharing('orders');
      await orders.set('1', 'an order');
      for (const ambiguous of [undefined, 'users:old'])
        assert.throws(() => sharing(ambiguous), SHARED);
      await assert.rejects(users.clear(), SHARED);
      await assert.rejects(sharing('bare', { useKeyPrefix: false }).set('1', 'lost'), SHARED);
      assert.deepEqual([await users.get('1'), await orders.get('1')], ['a user', 'an order']);
      assert.equal(await newKeyv5({ store: make(map), namespace: 'users' }).get('1'), 'a user');
    }
  },

  async 'keyv: the only Keyv of a store may change its namespace'({ sortedMaps }) {
    const newKeyv6 = ((options: object) => new Keyv(options)) as unknown as typeof newKeyv5;
    for (const newKeyv of [newKeyv5, newKeyv6]) {
      const [map] = await sortedMaps();
      const keyv = newKeyv({ store: store(map).on('error', assert.ifError), namespace: 'before' });
      keyv.namespace = 'after';
      await keyv.set('1', 'renamed');
      assert.equal(await newKeyv({ store: store(map), namespace: 'after' }).get('1'), 'renamed');
      await keyv.clear();
      assert.equal(map.size, 0);
    }
  },

  async 'keyv: the event loop runs during a long iteration or a loop of reads'({ sortedMaps }) {
    const [map] = await sortedMaps();
    const one = store(map);
    await one.setMany(Array.from({ length: 50 }, (_, i) => ({ key: `${i}`, value: i })));
    const entries = one.iterator!();
    assert.ok(await letsEventLoopRun(() => entries.next()));
    assert.ok(await letsEventLoopRun(() => one.get('1')));
  },

  async 'cache-manager: a value is stored in the map, through createKeyv or a Keyv'({
    sortedMaps,
  }) {
    const [map] = await sortedMaps();
    const options = { ttl: HOUR_MS, serialization: false } as const;
    for (const keyv of [createKeyv(map, options), new Keyv(cacheManagerStore(map), options)]) {
      keyv.on('error', assert.ifError);
      const cache = createCache({ stores: [keyv] });
      await cache.set('a', 7n);
      const expires = Date.now() + HOUR_MS;
      assert.deepEqual([...map], [[['', 'a'], { value: 7n, expires }]]);
      assert.deepEqual([await cache.get('a'), map.expiresAt(['', 'a'])], [7n, expires]);
      await cache.del('a');
      assert.equal(map.size, 0);
    }
  },

  async 'cache-manager: a failed write rejects, and a failed read is a miss'({
    tango,
    sortedMaps,
  }) {
    const [map] = await sortedMaps();
    const cache = createCache({ stores: [createKeyv(map)] });
    const quiet = createCache({ stores: [createKeyv(map, { throwOnErrors: false })] });
    const codes: string[] = [];
    cache.stores[0].on('error', ({ code }) => codes.push(code));
    await tango.drop(map.name);
    for (const write of [
      () => cache.set('a', 1),
      () => cache.mset([{ key: 'a', value: 1 }]),
      () => cache.del('a'),
      () => cache.mdel(['a']),
      () => cache.clear(),
      () => cache.wrap('a', () => 1),
    ]) {
      await assert.rejects(write, { code: 'ERR_DROPPED' }, String(write));
      assert.equal(codes.splice(0).at(-1), 'ERR_DROPPED', 'the listeners are called too');
    }
    assert.deepEqual([await cache.get('a'), await cache.mget(['a'])], [undefined, [undefined]]);
    assert.equal(await quiet.set('a', 1), 1);
  },

  async 'cache-manager: threads share a computed value until it expires'({ sortedMaps, pass }) {
    const maps = await sortedMaps();
    const [one, other] = maps.map((map) =>
      createCache({ stores: [createKeyv(map)], ttl: HOUR_MS }),
    );
    assert.equal(await one.wrap('a', () => 1), 1);
    assert.equal(await other.wrap('a', () => 2), 1);
    assert.equal(await other.ttl('a'), Date.now() + HOUR_MS);
    pass(HOUR_MS);
    assert.deepEqual([...maps[0]], []);
    assert.equal(await other.wrap('a', () => 3), 3);
  },

  async 'cache-manager: bulk calls, iteration and clear stay within their namespace'({
    sortedMaps,
    pass,
  }) {
    const [one, other] = (await sortedMaps()).map((map, i) =>
      createCache({ stores: [createKeyv(map, { namespace: `cache-${i}` })] }),
    );
    await other.set('a', 'other');
    await one.mset(
      ['a', 'b', 'c'].map((key, i) => ({ key, value: i, ...(i > 0 && { ttl: i * HOUR_MS }) })),
    );
    pass(HOUR_MS);
    assert.deepEqual(await one.mget(['a', 'b', 'c']), [0, undefined, 2]);
    await one.mdel(['a']);
    assert.deepEqual(await collect(one.stores[0].iterator()), [['c', 2]]);
    await one.clear();
    assert.deepEqual([await one.get('c'), await other.get('a')], [undefined, 'other']);
  },
};

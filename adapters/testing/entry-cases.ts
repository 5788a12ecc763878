/** Test cases that apply to all seven adapter entry points. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import { TangoError } from '../../index.ts';
import { TangoLevel } from '../abstract-level.ts';
import * as cacheManager from '../cache-manager.ts';
import * as expressLimit from '../express-rate-limit.ts';
import * as expressSession from '../express-session.ts';
import * as fastifyLimit from '../fastify-rate-limit.ts';
import * as fastifySession from '../fastify-session.ts';
import * as keyv from '../keyv.ts';
import { type Cases, HOUR_MS } from './contract.ts';

const require = createRequire(import.meta.url);
const about = require('tangolog/package.json');
const PEERS = Object.keys(about.peerDependenciesMeta);

type Factory = (map: never, options?: never) => unknown;

const OF_ANY_MAP = [expressLimit, expressSession, fastifyLimit, fastifySession].map(
  ({ store }): Factory => store,
);
const OF_SORTED_MAPS: Factory[] = [
  keyv.store,
  cacheManager.store,
  cacheManager.createKeyv,
  (map, options) => new TangoLevel(map, options),
];

const isInvalidArgument = (error: unknown): boolean =>
  error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';

export const entryCases: Cases = {
  async 'each peer is optional, without a version range, and has a subpath for import and require'() {
    assert.equal(PEERS.length, 7);
    // With a version range, npm would reject other versions even if the adapter is never imported.
    assert.equal(about.peerDependencies, undefined);
    for (const peer of PEERS) {
      assert.deepEqual(about.peerDependenciesMeta[peer], { optional: true });
      const subpath = `tangolog/${peer.replace('@fastify/', 'fastify-')}`;
      const imported = await import(subpath);
      assert.deepEqual({ ...require(subpath) }, { ...imported });
    }
  },

  async 'the main entry loads no adapter and no peer'() {
    const hook = `import { writeSync } from 'node:fs';
      export const load = (url, context, next) => (writeSync(1, url + ' '), next(url, context));`;
    const url = JSON.stringify(`data:text/javascript,${encodeURIComponent(hook)}`);
    const program = `require('node:module').register(${url}); import('tangolog');`;
    const loaded = execFileSync(process.execPath, ['-e', program], {
      cwd: import.meta.dirname,
      encoding: 'utf8',
    });
    assert.match(loaded, /\/dist\/index\.js /);
    const extras = ['/dist/adapters/', ...PEERS.map((peer) => `/node_modules/${peer}/`)];
    assert.deepEqual(
      extras.filter((extra) => loaded.includes(extra)),
      [],
    );
  },

  async 'rejects the wrong kind of map with the TangoError of the main entry'({ tango, maps }) {
    const [map] = await maps();
    for (const wrong of [undefined, 'name', new Map(), tango, await tango.counter('counter')]) {
      for (const make of [...OF_ANY_MAP, ...OF_SORTED_MAPS])
        assert.throws(() => make(wrong as never), isInvalidArgument);
    }
    for (const make of OF_ANY_MAP)
      assert.throws(() => make(Promise.resolve(map) as never), /await tango/);
    for (const make of OF_SORTED_MAPS) assert.throws(() => make(map as never), /sortedMap/);
  },

  async 'entries in the layout of earlier releases are found'({ sortedMaps }) {
    const mapWith = async (key: unknown, value: unknown, options?: { ttlMs: number }) => {
      const [map] = await sortedMaps();
      await map.set(key, value, options);
      return map;
    };
    const session = { cookie: { originalMaxAge: null }, user: 'ann' };
    const map = await mapWith('id', JSON.stringify(session), { ttlMs: HOUR_MS });
    for (const sessions of [expressSession.store(map), fastifySession.store(map)]) {
      assert.deepEqual(await promisify(sessions.get).call(sessions, 'id'), session);
    }
    const counts = expressLimit.store(await mapWith('10.0.0.1', 4, { ttlMs: HOUR_MS }));
    counts.init({ windowMs: HOUR_MS, limit: 9 });
    assert.equal((await counts.increment('10.0.0.1')).totalHits, 5);
    const hits = new (fastifyLimit.store(await mapWith('global|10.0.0.1', 6, { ttlMs: HOUR_MS })))(
      {},
    );
    const cache = await mapWith(['users', 'a'], '{"value":1}');
    await cache.set(['keyv', 'keyv:a'], '{"value":2}');
    const state = await new Promise((done) => {
      hits.incr('10.0.0.1', (_error, result) => done(result), HOUR_MS, 9);
    });
    assert.deepEqual(state, { current: 7, ttl: HOUR_MS });
    assert.equal(await new Keyv(keyv.store(cache), { namespace: 'users' }).get('a'), 1);
    assert.equal(await new Keyv5({ store: cacheManager.store(cache) }).get('a'), 2);
    assert.equal(
      await new TangoLevel(await mapWith('level', Buffer.from('value'))).get('level'),
      'value',
    );
  },

  async 'rejects an invalid prefix or stale option'({ sortedMaps }) {
    const [map] = await sortedMaps();
    const assertRejects = (make: Factory, options: object): void =>
      assert.throws(() => make(map as never, options as never), isInvalidArgument);
    for (const make of [...OF_ANY_MAP, ...OF_SORTED_MAPS]) assertRejects(make, { stale: 'yes' });
    for (const make of OF_ANY_MAP) assertRejects(make, { prefix: 5 });
    for (const make of [...OF_ANY_MAP, keyv.store, cacheManager.store])
      assertRejects(make, { prefx: 'a' });
  },

  async 'rejects invalid session store options'({ maps }) {
    const [map] = await maps();
    for (const wrong of [
      null,
      5,
      { ttl: 5 },
      { ttlMs: 0 },
      { ttlMs: '5' },
      { ttlMs: Number.NaN },
    ]) {
      assert.throws(() => expressSession.store(map, wrong as never), isInvalidArgument);
      assert.throws(() => fastifySession.store(map, wrong as never), isInvalidArgument);
    }
  },
};

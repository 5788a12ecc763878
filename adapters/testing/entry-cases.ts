/** What holds for all seven subpaths. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { TangoError } from '../../index.ts';
import { TangoLevel } from '../abstract-level.ts';
import * as cacheManager from '../cache-manager.ts';
import * as expressLimit from '../express-rate-limit.ts';
import * as expressSession from '../express-session.ts';
import * as fastifyLimit from '../fastify-rate-limit.ts';
import * as fastifySession from '../fastify-session.ts';
import * as keyv from '../keyv.ts';
import type { Cases } from './contract.ts';

const require = createRequire(import.meta.url);
const about = require('tangolog/package.json');
const PEERS = Object.keys(about.peerDependencies);

const OF_ANY_MAP = [expressLimit, expressSession, fastifyLimit, fastifySession].map(
  ({ store }) => store,
);
const OF_SORTED_MAPS = [
  keyv.store,
  cacheManager.store,
  cacheManager.createKeyv,
  (map: never) => new TangoLevel(map),
];

const isRefusal = (error: unknown): boolean =>
  error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';

export const entryCases: Cases = {
  async 'each peer is optional, in any version, and has a subpath for import and require'() {
    assert.equal(PEERS.length, 7);
    for (const peer of PEERS) {
      // npm refuses to install beside a version outside the range, even of an optional peer.
      assert.equal(about.peerDependencies[peer], '*');
      assert.deepEqual(about.peerDependenciesMeta[peer], { optional: true });
      const subpath = `tangolog/${peer.replace('@fastify/', 'fastify-')}`;
      const imported = await import(subpath);
      if ('require_module' in process.features)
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

  async 'what is not the right map is refused, with the TangoError of the main entry'({
    tango,
    maps,
  }) {
    const [map] = await maps();
    for (const wrong of [undefined, 'name', new Map(), tango, await tango.counter('counter')]) {
      for (const make of [...OF_ANY_MAP, ...OF_SORTED_MAPS])
        assert.throws(() => make(wrong as never), isRefusal);
    }
    for (const make of OF_ANY_MAP)
      assert.throws(() => make(Promise.resolve(map) as never), /await tango/);
    for (const make of OF_SORTED_MAPS) assert.throws(() => make(map as never), /sortedMap/);
  },

  async 'bad options of a session store are refused'({ maps }) {
    const [map] = await maps();
    for (const wrong of [
      null,
      5,
      { ttl: 5 },
      { ttlMs: 0 },
      { ttlMs: '5' },
      { ttlMs: Number.NaN },
    ]) {
      assert.throws(() => expressSession.store(map, wrong as never), isRefusal);
      assert.throws(() => fastifySession.store(map, wrong as never), isRefusal);
    }
  },
};

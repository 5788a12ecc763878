/** Test cases for the Express and Fastify rate limiters, each using two views of its map. */
import assert from 'node:assert/strict';
import fastifyLimit, { type RateLimitPluginOptions } from '@fastify/rate-limit';
import express, { type Response } from 'express';
import { rateLimit } from 'express-rate-limit';
import fastify, { type FastifyInstance } from 'fastify';
import type { TangoMap } from '../../index.ts';
import { store } from '../express-rate-limit.ts';
import { store as fastifyStore } from '../fastify-rate-limit.ts';
import { type Cases, HOUR_MS, readsSeeLaterWrites, serve } from './contract.ts';

export const limitCases: Cases = {
  async 'express-rate-limit: a window begins with the first hit, and later ones do not move it'({
    maps,
    pass,
  }) {
    const [one, other] = (await maps()).map(hourly);
    const resetTime = new Date(Date.now() + HOUR_MS);
    assert.deepEqual(await one.increment('a'), { totalHits: 1, resetTime });
    pass(HOUR_MS - 1);
    assert.deepEqual(await other.increment('a'), { totalHits: 2, resetTime });
    assert.deepEqual(await one.get('a'), { totalHits: 2, resetTime });
    await one.increment('b');
    pass(1);
    assert.equal(await one.get('a'), undefined);
    assert.deepEqual(await other.increment('a'), {
      totalHits: 1,
      resetTime: new Date(Date.now() + HOUR_MS),
    });
    assert.equal((await other.increment('b')).totalHits, 2);
  },

  async 'express-rate-limit: concurrent hits get different counts, in every kind of map'({
    tango,
    maps,
    sortedMaps,
  }) {
    const inLog = await tango.map('hits in the log', { values: 'log', durability: 'later' });
    for (const views of [await maps(), await sortedMaps(), [inLog, inLog]]) {
      const stores = views.map(hourly);
      const counts = Array.from({ length: 20 }, (_, i) => i + 1);
      const hits = await Promise.all(counts.map((i) => stores[i % 2].increment('a')));
      assert.deepEqual(new Set(hits.map(({ totalHits }) => totalHits)), new Set(counts));
    }
  },

  async 'express-rate-limit: a call that fails in a transaction fails the transaction'({
    tango,
    maps,
  }) {
    const [map] = await maps();
    const [other] = await maps();
    for (const hits of [store(other), store(map, { prefix: 'p:' })]) {
      await hits.increment('a');
      for (const method of ['increment', 'decrement', 'resetKey', 'resetAll'] as const) {
        const call = (): void =>
          void (method === 'resetAll' ? hits.resetAll() : hits[method]('a')).catch(() => {});
        await assert.rejects(tango.transact(call, { readOnly: true }), /read-only/, method);
      }
      const invalidKey = { code: 'ERR_INVALID_ARGUMENT' };
      for (const method of ['get', 'increment', 'decrement', 'resetKey'] as const) {
        const call = (): Promise<unknown> => hits[method]({} as string);
        await assert.rejects(
          tango.transact(() => void call().catch(() => {})),
          invalidKey,
          method,
        );
        await assert.rejects(call(), invalidKey, method);
      }
      await tango.transact(() => void hits.increment('a'));
      assert.equal((await hits.get('a'))?.totalHits, 2);
    }
  },

  async 'express-rate-limit: a refund stops at zero, and neither opens nor moves a window'({
    maps,
    pass,
  }) {
    const views = await maps();
    const [one, other] = views.map(hourly);
    const { resetTime } = await one.increment('a');
    pass(1);
    for (const key of ['a', 'a', 'absent']) await other.decrement(key);
    assert.deepEqual(await one.get('a'), { totalHits: 0, resetTime });
    assert.deepEqual([...views[0].keys()], ['a']);
  },

  async 'express-rate-limit: calls that are not awaited keep their order, and a bad key fails alone'({
    maps,
  }) {
    const [map] = await maps();
    const one = hourly(map);
    const calls = [one.increment('a'), one.increment('a'), one.resetKey('a'), one.increment('a')];
    const rejected = assert.rejects(one.increment('x'.repeat(2 ** 17)), {
      code: 'ERR_INVALID_ARGUMENT',
    });
    const read = one.get('a');
    if (readsSeeLaterWrites(map)) await read;
    const after = [read, one.increment('a'), one.resetAll(), one.increment('a')];
    const counts = (await Promise.all([...calls, ...after])).map((hits) => hits?.totalHits);
    assert.deepEqual(counts, [1, 2, undefined, 1, 1, 2, undefined, 1]);
    await rejected;
  },

  async 'express-rate-limit: stores with different prefixes share a map'({ maps }) {
    const [map] = await maps();
    const [login, api] = ['login:', 'api:'].map((prefix) => store(map, { prefix }));
    assert.notEqual(login.prefix, api.prefix);
    for (const one of [login, login, api]) await one.increment('ann');
    assert.deepEqual(Object.fromEntries(map), { 'login:ann': 2, 'api:ann': 1 });
    await login.resetAll();
    assert.deepEqual([await login.get('ann'), (await api.get('ann'))?.totalHits], [undefined, 1]);
  },

  async 'express-rate-limit, fastify-rate-limit: different keys never share a count'({ maps }) {
    const [map] = await maps();
    const ofFastify = new (fastifyStore(map, { prefix: 'f:' }))({});
    const hits = [
      (key: unknown) => store(map, { prefix: 'e:' }).increment(key as string),
      (key: unknown) =>
        new Promise((resolve, reject) => {
          ofFastify.incr(
            key as string,
            (error) => (error ? reject(error) : resolve(0)),
            HOUR_MS,
            9,
          );
        }),
    ];
    const usable = [7, undefined, ['a', 1], new URL('a:b'), Buffer.of(200), Buffer.of(201)];
    for (const hit of hits) {
      for (const key of [{ user: 1 }, [{}], new Map(), Object.create(null), Symbol(), () => {}]) {
        await assert.rejects(hit(key), { code: 'ERR_INVALID_ARGUMENT' });
      }
      for (const key of usable) await hit(key);
    }
    const keys = ['7', 'undefined', 'a,1', 'a:b', 'c8', 'c9'];
    assert.deepEqual(
      [...map.keys()],
      ['e:', 'f:global|'].flatMap((start) => keys.map((key) => start + key)),
    );
  },

  async 'express-rate-limit: resets one key or all keys'({ maps }) {
    const [one, other] = (await maps()).map(hourly);
    for (const key of ['a', 'b']) await one.increment(key);
    await other.resetKey('a');
    assert.deepEqual([await one.get('a'), (await one.get('b'))?.totalHits], [undefined, 1]);
    await other.resetAll();
    assert.equal(await one.get('b'), undefined);
  },

  async 'express-rate-limit: two limiters count twice only if they share a map'({ maps }) {
    const [[first], [second], [shared]] = [await maps(), await maps(), await maps()];
    const codes: unknown[] = [];
    const note = (error: unknown) => void codes.push((error as { code: string }).code);
    const limiter = (map: TangoMap) =>
      rateLimit({
        limit: 1,
        windowMs: HOUR_MS,
        store: store(map),
        logger: { error: note, warn: note },
      });
    const app = express();
    app.use('/apart', limiter(first), limiter(second), (_request, response) => response.end());
    app.use('/shared', limiter(shared), limiter(shared));
    using server = await serve(app);
    assert.equal((await fetch(`${server.url}/apart`)).status, 200);
    const { status, headers } = await fetch(`${server.url}/apart`);
    assert.deepEqual([status, headers.get('retry-after'), codes], [429, '3600', []]);
    await fetch(`${server.url}/shared`);
    assert.deepEqual(codes, ['ERR_ERL_DOUBLE_COUNT']);
  },

  async 'express-rate-limit: different limits on one map count separately, in any order'({
    maps,
    pass,
  }) {
    const app = express();
    const limits = Object.entries({
      api: { windowMs: 1000, limit: 100 },
      search: { windowMs: HOUR_MS, limit: () => 100 },
      login: { windowMs: HOUR_MS, limit: () => 3 },
    });
    const errors: unknown[] = [];
    const logger = { error: (error: unknown) => void errors.push(error), warn: () => {} };
    for (const [thread, map] of (await maps()).entries()) {
      const limiters = new Map(
        limits
          .reverse()
          .map(([name, limit]) => [name, rateLimit({ ...limit, logger, store: store(map) })]),
      );
      const chain = ['api', 'search', 'login'].map((name) => limiters.get(name)!);
      app.get(`/${thread}`, chain, (_request: unknown, response: Response) => response.end());
    }
    using server = await serve(app);
    const statuses: number[] = [];
    for (let i = 0; i < 5; i++, pass(1000))
      statuses.push((await fetch(`${server.url}/${i % 2}`)).status);
    assert.deepEqual([statuses, errors], [[200, 200, 200, 429, 429], []]);
  },

  async 'express-rate-limit: a store that two windows use admits no request'({ maps }) {
    const shared = store((await maps())[0]);
    const limiter = rateLimit({ windowMs: HOUR_MS, store: shared });
    // Version 8 of the package would only log the error.
    assert.throws(() => shared.init({ windowMs: 1 }), { code: 'ERR_INVALID_ARGUMENT' });
    using server = await serve(express().set('env', 'test').use(limiter));
    const response = await fetch(server.url);
    assert.equal(response.status, 500);
    assert.match(await response.text(), /call store\(map\) once for each limiter/);
  },

  async 'fastify-rate-limit: a short window does not reset a long window on the same map'({
    maps,
    pass,
  }) {
    const [map] = await maps();
    const app = fastify();
    for (const [name, timeWindow] of Object.entries({ api: 1000, login: HOUR_MS })) {
      await app.register(async (scope) => {
        await scope.register(fastifyLimit, { max: 1, timeWindow, store: fastifyStore(map) });
        scope.get(`/${name}`, async () => '');
        scope.get(`/group/${name}`, { config: { rateLimit: { groupId: 'g' } } }, async () => '');
      });
    }
    for (const start of ['', '/group']) {
      const statuses: number[] = [];
      for (let i = 0; i < 2; i++, pass(1000)) {
        for (const url of ['/api', '/login'])
          statuses.push((await app.inject(start + url)).statusCode);
      }
      assert.deepEqual(statuses, [200, 200, 200, 429], start);
    }
  },

  async 'fastify-rate-limit: threads share a window, and a ban'({ maps, pass }) {
    const ask = await limited(await maps(), { ban: 1 });
    assert.equal(await ask('/'), '200 for 1 h');
    pass(HOUR_MS / 2);
    assert.equal(await ask('/', '/'), '429 for 0.5 h, 403 for 0.5 h');
    pass(HOUR_MS / 2);
    assert.equal(await ask('/'), '200 for 1 h');
  },

  async 'fastify-rate-limit: routes count separately, in whichever order threads add them'({
    maps,
  }) {
    const urls = ['/a', '/b'];
    const ask = await limited(await maps(), {}, (app) => {
      for (const url of urls.reverse()) app.get(url, { config: { rateLimit: {} } }, async () => '');
    });
    assert.match(await ask('/a', '/a', '/b', '/b', '/'), /^200.*429.*200.*429.*200/);
  },

  async 'fastify-rate-limit: the routes of a group count together'({ maps, pass }) {
    const ask = await limited(await maps(), {}, addGroups);
    assert.match(await ask('/a', '/b', '/a', '/b', '/c'), /^200.*200.*200.*429.*200/);
    pass(HOUR_MS);
    assert.equal(await ask('/b'), '200 for 1 h');
  },

  async 'fastify-rate-limit: max and timeWindow apply when they equal other options'({
    maps,
    pass,
  }) {
    for (const max of [2, async () => 2]) {
      const ask = await limited(await maps(), { max, ban: 2, continueExceeding: true });
      await ask('/');
      pass(HOUR_MS / 2);
      assert.equal(await ask('/', '/'), '200 for 0.5 h, 429 for 1 h');
    }
  },

  async 'fastify-rate-limit: timeWindow may be a function'({ maps }) {
    const ask = await limited(await maps(), { ban: 1, timeWindow: async () => 2 * HOUR_MS });
    assert.equal(await ask('/', '/'), '200 for 2 h, 429 for 2 h');
  },

  async 'fastify-rate-limit: a bad window fails alone, and a fraction is rounded up'({ maps }) {
    const [map] = await maps();
    const one = new (fastifyStore(map))({ continueExceeding: true });
    const hit = (key: string, windowMs: number) =>
      new Promise((done) => one.incr(key, (error) => done(error === null), windowMs, 0));
    assert.deepEqual(await Promise.all([hit('a', HOUR_MS - 0.5), hit('b', Number.NaN)]), [
      true,
      false,
    ]);
    assert.equal(map.expiresAt('global|a'), Date.now() + HOUR_MS);
  },

  async 'fastify-rate-limit: continueExceeding restarts the window'({ maps, pass }) {
    const ask = await limited(await maps(), { max: 2, continueExceeding: true });
    await ask('/');
    pass(HOUR_MS / 2);
    assert.equal(await ask('/', '/'), '200 for 0.5 h, 429 for 1 h');
    pass(HOUR_MS - 1);
    assert.equal(await ask('/'), '429 for 1 h');
  },

  async 'fastify-rate-limit: exponentialBackoff doubles the window, up to the largest safe integer'({
    maps,
  }) {
    const ask = await limited(await maps(), { exponentialBackoff: true });
    assert.equal(
      await ask('/', '/', '/', '/'),
      '200 for 1 h, 429 for 1 h, 429 for 2 h, 429 for 4 h',
    );
    assert.match(await ask(...Array(35).fill('/')), /429 for 2501999792\.\d+ h$/);
  },

  async 'fastify-rate-limit: limits without a route count separately, are read and refunded'({
    maps,
  }) {
    const remaining: number[] = [];
    const ask = await limited(await maps(), { global: false }, (app) => {
      const calls = { hit: {}, read: { increment: false }, refund: { refund: true } };
      for (const name of ['a', 'b']) {
        const check = app.createRateLimit({ max: 5 });
        for (const [call, options] of Object.entries(calls)) {
          app.get(`/${name}/${call}`, async (request) => {
            const state = await check(request, options);
            return remaining.push(state.isAllowed ? -1 : state.remaining);
          });
        }
      }
    });
    await ask('/a/read', '/a/refund', '/a/hit', '/a/hit', '/b/hit', '/a/read', '/a/refund');
    assert.deepEqual(remaining, [5, 5, 4, 3, 4, 3, 4]);
  },

  async 'express-rate-limit, fastify-rate-limit: a failure reaches the package'({ tango, maps }) {
    const [[map], [other]] = [await maps(), await maps()];
    for (const { name } of [map, other]) await tango.drop(name);
    await assert.rejects(store(other).increment('a'), { code: 'ERR_DROPPED' });
    assert.match(await (await limited([map], {}))('/'), /^500/);
    assert.match(await (await limited([map], { skipOnError: true }))('/'), /^200/);
  },
};

function addGroups(app: FastifyInstance): void {
  for (const [url, groupId] of Object.entries({ '/a': 'codes', '/b': 'codes', '/c': 'others' })) {
    app.get(url, { config: { rateLimit: { max: 3, groupId } } }, async () => '');
  }
}

function hourly(map: Parameters<typeof store>[0]): ReturnType<typeof store> {
  const made = store(map);
  rateLimit({ windowMs: HOUR_MS, store: made });
  return made;
}

/**
 * Creates a server per view, limited to one request per hour by default. Returns a function that sends
 * requests to the servers round-robin.
 */
async function limited(
  views: readonly TangoMap[],
  options: RateLimitPluginOptions,
  addRoutes: (app: FastifyInstance) => void = () => {},
): Promise<(...urls: string[]) => Promise<string>> {
  const apps = views.map(() => fastify());
  for (const [i, app] of apps.entries()) {
    await app.register(fastifyLimit, {
      max: 1,
      timeWindow: HOUR_MS,
      ...options,
      store: fastifyStore(views[i]),
    });
    app.get('/', async () => '');
    addRoutes(app);
  }
  let asked = 0;
  return async (...urls) => {
    const answers: string[] = [];
    for (const url of urls) {
      const { statusCode, headers } = await apps[asked++ % apps.length].inject(url);
      answers.push(`${statusCode} for ${Number(headers['x-ratelimit-reset']) / 3600} h`);
    }
    return answers.join(', ');
  };
}

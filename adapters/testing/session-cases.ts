/** Test cases for the Express and Fastify session stores. The packages' own tests are not on npm. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { promisify } from 'node:util';
import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import express from 'express';
import expressSession, { type SessionData } from 'express-session';
import fastify from 'fastify';
import type { TangoMap } from '../../index.ts';
import { type SessionStoreOptions, store } from '../express-session.ts';
import { store as fastifyStore } from '../fastify-session.ts';
import { type Cases, HOUR_MS, readsSeeLaterWrites, type Setting, serve } from './contract.ts';

type Action = 'count' | 'look' | 'save' | 'reload' | 'regenerate' | 'destroy';
type Session = { visits?: number } & Record<
  Exclude<Action, 'count' | 'look'>,
  (done: () => void) => unknown
>;

const OPTIONS = {
  secret: 'a secret of thirty-two characters',
  saveUninitialized: false,
  rolling: true,
  cookie: { maxAge: HOUR_MS, secure: false },
};

export const sessionCases: Cases = {
  async 'express-session: threads share a session until it ends'(setting) {
    const views = await setting.maps();
    const app = express();
    for (const [i, map] of views.entries()) {
      const sessions = expressSession({ ...OPTIONS, resave: false, store: store(map) });
      app.get(`/${i}/:action`, sessions, async (request, response) => {
        response.send(await act(request, request.params.action as Action));
      });
    }
    using server = await serve(app);
    await checkLifeCycle(setting, views[0], async (thread, action, cookie) => {
      const response = await fetch(`${server.url}/${thread}/${action}`, { headers: { cookie } });
      return [await response.text(), response.headers.get('set-cookie')];
    });
  },

  async 'fastify-session: threads share a session until it ends'(setting) {
    const views = await setting.maps();
    const apps = views.map((map) =>
      fastify()
        .register(fastifyCookie)
        .register(fastifySession, { ...OPTIONS, store: fastifyStore(map) })
        .get<{ Params: { action: Action } }>('/:action', (request) =>
          act(request, request.params.action),
        ),
    );
    await checkLifeCycle(setting, views[0], async (thread, action, cookie) => {
      const { body, headers } = await apps[thread].inject({
        url: `/${action}`,
        headers: { cookie },
      });
      return [body, headers['set-cookie']];
    });
  },

  async 'fastify-session: a request in progress cannot undo destroy() or regenerate()'({ maps }) {
    const [slow, fast] = (await maps()).map((map) =>
      fastify()
        .register(fastifyCookie)
        .register(fastifySession, { ...OPTIONS, store: fastifyStore(map) }),
    );
    let meanwhile: () => Promise<unknown>;
    slow.get('/', (request) => meanwhile().then(() => act(request, 'count')));
    fast.get<{ Params: { action: Action } }>('/:action', (request) =>
      act(request, request.params.action),
    );
    for (const [action, visits] of Object.entries({ count: '2', destroy: '0', regenerate: '0' })) {
      const [cookie] = String((await fast.inject('/count')).headers['set-cookie']).split(';');
      meanwhile = () => fast.inject({ url: `/${action}`, headers: { cookie } });
      assert.equal((await slow.inject({ url: '/', headers: { cookie } })).body, '2');
      assert.equal((await fast.inject({ url: '/look', headers: { cookie } })).body, visits, action);
    }
  },

  async 'express-session: a request in progress cannot undo destroy() or regenerate()'({ maps }) {
    const app = express();
    let meanwhile: (id: string) => Promise<unknown>;
    const views = await maps();
    for (const [i, map] of views.entries()) {
      const sessions = expressSession({ ...OPTIONS, resave: true, store: store(map) });
      app.get(`/${i}/slow/:first`, sessions, async (request, response) => {
        await act(request, request.params.first as Action);
        await meanwhile(request.sessionID);
        response.send(await act(request, 'count'));
      });
      app.get(`/${i}/:action`, sessions, async (request, response) => {
        response.send(await act(request, request.params.action as Action));
      });
    }
    using server = await serve(app);
    const get = (path: string, cookie = '') => fetch(server.url + path, { headers: { cookie } });
    const textOf = async (path: string, cookie: string) => (await get(path, cookie)).text();
    for (const first of ['look', 'save', 'reload']) {
      for (const [action, visits] of Object.entries({
        count: '2',
        destroy: '0',
        regenerate: '0',
      })) {
        const login = await get('/1/count');
        const [cookie] = String(login.headers.get('set-cookie')).split(';');
        await login.text();
        meanwhile = () => textOf(`/1/${action}`, cookie);
        assert.equal(await textOf(`/0/slow/${first}`, cookie), '2');
        assert.equal(await textOf('/1/look', cookie), visits, `${first}, ${action}`);
      }
    }
    // The request creates the session itself.
    const other = promisifiedStore(views[1]);
    await other.clear();
    meanwhile = (id) => other.destroy(id);
    assert.deepEqual([await textOf('/0/slow/save', ''), await other.length()], ['1', 0]);
  },

  async 'express-session: only an object that was not loaded creates a session'({ maps }) {
    const [one, other] = (await maps()).map((map) => promisifiedStore(map));
    const fresh = sessionOf('ann');
    await one.set('a', fresh);
    const loaded = (await one.get('a'))!;
    const listed = (await one.all())!.a;
    await other.destroy('a');
    for (const session of [loaded, { ...loaded }, listed]) await one.set('a', session);
    await one.set('copy', loaded);
    assert.deepEqual(Object.keys((await other.all())!), ['copy']);
    await one.set('a', fresh);
    assert.equal(await other.length(), 2);
  },

  async 'fastify-session: compareAndSet is atomic, and needs a live session'(setting) {
    const views = await setting.maps();
    const stores = views.map((map) => fastifyStore(map, { prefix: 'p:' }));
    const withGeneration = (generation: string, leftMs = HOUR_MS) =>
      ({ ...sessionOf(generation, leftMs), __fastifySessionMetadata: { generation } }) as never;
    const replace = (view: number, expected: string, next: string, leftMs?: number) =>
      promisify(stores[view].compareAndSet)('a', expected, withGeneration(next, leftMs));
    await assert.rejects(replace(0, 'a', 'b'), { code: 'ENOENT' });
    // A session of version 11.1 has no generation.
    await promisify(stores[0].set)('a', sessionOf('ann') as never);
    const results = await Promise.allSettled([0, 1, 0, 1].map((view) => replace(view, 'a', 'b')));
    const codes = results.map((result) => ('reason' in result ? result.reason.code : 'saved'));
    assert.deepEqual(codes.sort(), ['ENOENT', 'ENOENT', 'ENOENT', 'saved']);
    const stale = () => stores[0].compareAndSet('a', 'a', withGeneration('c'), () => {});
    await assert.rejects(setting.tango.transact(stale), { code: 'ENOENT' });
    await replace(1, 'b', 'c', 2 * HOUR_MS);
    assert.equal(views[1].expiresAt('p:a'), Date.now() + 2 * HOUR_MS);
    setting.pass(2 * HOUR_MS);
    await assert.rejects(replace(0, 'c', 'd'), { code: 'ENOENT' });
    await promisify(stores[0].set)('a', withGeneration('d'));
    await replace(1, 'd', 'e', 0);
    assert.equal(await promisify(stores[0].get)('a'), null);
  },

  async 'express-session: touch neither undoes a save nor revives a session'({ maps }) {
    const [one, other] = (await maps()).map((map) => promisifiedStore(map));
    await one.set('a', sessionOf('new', HOUR_MS));
    await other.touch('a', sessionOf('old', 2 * HOUR_MS));
    assert.equal(JSON.stringify(await one.get('a')), JSON.stringify(sessionOf('new', 2 * HOUR_MS)));
    await one.destroy('a');
    await other.touch('a', sessionOf('old', HOUR_MS));
    assert.equal(await one.get('a'), undefined);
  },

  async 'express-session: a change to only the cookie applies to later requests'({ maps }) {
    const views = await maps();
    const app = express();
    for (const [i, map] of views.entries()) {
      const options = { ...OPTIONS, resave: false, saveUninitialized: true, store: store(map) };
      app.get(`/${i}`, expressSession(options), ({ query, session }, response) => {
        if (query.set) Object.assign(session.cookie, JSON.parse(String(query.set)));
        response.json([session.cookie.originalMaxAge, session.cookie.httpOnly]);
      });
    }
    using server = await serve(app);
    const [cookie] = (await fetch(`${server.url}/0`)).headers.get('set-cookie')!.split(';');
    const ask = async (path: string) =>
      (await fetch(server.url + path, { headers: { cookie } })).json();
    for (const [change, seen, ttlMs] of [
      [{ maxAge: 720 * HOUR_MS }, [720 * HOUR_MS, true], 720 * HOUR_MS],
      [{ httpOnly: false }, [720 * HOUR_MS, false], 720 * HOUR_MS],
      [{ expires: null }, [null, false], 24 * HOUR_MS],
    ] as const) {
      await ask(`/0?set=${JSON.stringify(change)}`);
      assert.deepEqual(await ask('/1'), seen);
      assert.equal(views[1].expiresAt([...views[1].keys()][0]), Date.now() + ttlMs);
    }
  },

  async 'express-session: a touch that changes the cookie keeps the stored data'({ maps }) {
    const [one, other] = (await maps()).map((map) => promisifiedStore(map));
    const cookie = { originalMaxAge: null, expires: null, secure: true };
    await one.set('a', sessionOf('new'));
    await other.touch('a', { ...sessionOf('old'), cookie });
    assert.deepEqual(await one.get('a'), { cookie, user: 'new' });
    await other.touch('absent', { cookie });
    assert.equal(await one.length(), 1);
  },

  async 'express-session, fastify-session: stores with different prefixes share a map'({ maps }) {
    const [map] = await maps();
    const [shop, admin] = ['shop:', 'admin:'].map((prefix) => promisifiedStore(map, { prefix }));
    await shop.set('a', sessionOf('ann'));
    await admin.set('a', sessionOf('bob'));
    await admin.touch('a', sessionOf('bob', HOUR_MS));
    assert.equal(map.expiresAt('admin:a'), Date.now() + HOUR_MS);
    assert.deepEqual([await shop.all(), await shop.length()], [{ a: sessionOf('ann') }, 1]);
    const ofFastify = fastifyStore(map, { prefix: 'shop:' });
    assert.deepEqual(await promisify(ofFastify.get)('a'), sessionOf('ann'));
    await shop.clear();
    assert.deepEqual([...map.keys()], ['admin:a']);
    await admin.destroy('a');
    assert.equal(map.size, 0);
  },

  async 'express-session: calls that are not awaited keep their order'({ maps }) {
    const [map] = await maps();
    const sessions = promisifiedStore(map);
    const ann = sessionOf('ann');
    const calls = [sessions.set('a', ann), sessions.get('a')];
    if (readsSeeLaterWrites(map)) await calls[1];
    calls.push(sessions.set('a', ann), sessions.destroy('a'));
    assert.deepEqual((await Promise.all(calls))[1], ann);
    assert.equal(await sessions.get('a'), undefined);
  },

  async 'express-session: a failed transaction rolls back only its own calls'({ tango, maps }) {
    const [map] = await maps();
    const sessions = promisifiedStore(map);
    const calls = [sessions.set('a', sessionOf('ann'))];
    const body = (): never => {
      calls.push(sessions.destroy('b'), sessions.set('c', sessionOf('cy')));
      throw new RangeError('taken back');
    };
    await assert.rejects(tango.transact(body), RangeError);
    await Promise.all(calls);
    assert.deepEqual([...map.keys()], ['a']);
  },

  async 'session stores: a call that fails in a transaction fails the transaction'({
    tango,
    maps,
  }) {
    const [map] = await maps();
    const [sessions, forFastify] = [
      store(map, { prefix: 'p:' }),
      fastifyStore(map, { prefix: 'p:' }),
    ];
    await promisify(sessions.set.bind(sessions))('a', sessionOf('ann'));
    await map.set('p:damaged', '{');
    let callbacks = 0;
    const done = (): void => void callbacks++;
    for (const call of [
      () => sessions.set('b', sessionOf('bob'), done),
      () => sessions.touch('a', sessionOf('ann', 2 * HOUR_MS), done),
      () => sessions.destroy('a', done),
      () => sessions.clear(done),
      () => forFastify.set('b', sessionOf('bob') as never, done),
      () => forFastify.compareAndSet('a', 'a', sessionOf('bob') as never, done),
      () => forFastify.destroy('damaged', done),
    ]) {
      await assert.rejects(tango.transact(call, { readOnly: true }), /read-only/, String(call));
    }
    for (const reader of [sessions, forFastify]) {
      await assert.rejects(
        tango.transact(() => reader.get('damaged', done)),
        SyntaxError,
      );
    }
    assert.equal(callbacks, 0);
  },

  async 'express-session: a touch within the same second is skipped, unless the session is short'({
    maps,
    pass,
  }) {
    const [map] = await maps();
    const sessions = promisifiedStore(map);
    for (const [ttlMs, laterMs, lagMs] of [
      [HOUR_MS, 999, 999],
      [HOUR_MS, 1000, 0],
      [5000, 1, 0],
    ]) {
      pass(1000 - (Date.now() % 1000));
      await sessions.set('a', sessionOf('ann', ttlMs));
      pass(laterMs);
      await sessions.touch('a', sessionOf('ann', ttlMs));
      assert.equal(map.expiresAt('a'), Date.now() + ttlMs - lagMs);
    }
  },

  async 'express-session: a cookie that has expired ends its session'({ maps }) {
    const sessions = promisifiedStore((await maps())[0]);
    for (const call of [sessions.set, sessions.touch]) {
      await sessions.set('a', sessionOf('ann', HOUR_MS));
      await call('a', sessionOf('ann', 0));
      assert.equal(await sessions.get('a'), undefined);
    }
  },

  async 'express-session: without a cookie expiry, a session lasts a day or ttlMs'({ maps, pass }) {
    const [map] = await maps();
    const sessions = promisifiedStore(map);
    await sessions.set('day', sessionOf('ann'));
    await promisifiedStore(map, { ttlMs: HOUR_MS }).set('hour', sessionOf('bob', Number.NaN));
    assert.equal(map.expiresAt('day'), Date.now() + 24 * HOUR_MS);
    assert.equal(await sessions.length(), 2);
    pass(HOUR_MS);
    assert.equal(await sessions.length(), 1);
    assert.deepEqual(await sessions.all(), { day: sessionOf('ann') });
    await sessions.clear();
    assert.deepEqual(await sessions.all(), {});
  },

  async 'express-session: callbacks run in the async context of their request'({ maps }) {
    const sessions = store((await maps())[0]);
    const context = new AsyncLocalStorage<string>();
    const save = (id: string) =>
      new Promise((resolve) => sessions.set(id, sessionOf(id), () => resolve(context.getStore())));
    assert.deepEqual(await Promise.all(['a', 'b'].map((id) => context.run(id, save, id))), [
      'a',
      'b',
    ]);
    context.disable();
  },

  async 'express-session, fastify-session: a failure goes to the callback, or is a warning'({
    tango,
    maps,
  }) {
    const [map] = await maps();
    await assert.rejects(promisifiedStore(map).set('a', sessionOf(1n)), /BigInt/);
    await tango.drop(map.name);
    await assert.rejects(promisify(fastifyStore(map).get)('a'), { code: 'ERR_DROPPED' });
    store(map).destroy('a');
    assert.equal((await once(process, 'warning'))[0].code, 'ERR_DROPPED');
  },
};

/** Performs the action and resolves to the session's visit count afterwards. */
async function act(request: { readonly session?: Session }, action: Action): Promise<string> {
  const session = request.session!;
  if (action === 'count') session.visits = (session.visits ?? 0) + 1;
  else if (action !== 'look') await new Promise<void>((resolve) => session[action](resolve));
  return String(request.session?.visits ?? 0);
}

/**
 * Checks a session's life cycle with a browser that alternates between two threads and still sends expired
 * cookies.
 */
async function checkLifeCycle(
  { pass }: Setting,
  map: TangoMap,
  request: (thread: number, action: Action, cookie: string) => Promise<[string, unknown]>,
): Promise<void> {
  let cookie = '';
  let requests = 0;
  const visit = async (...actions: Action[]): Promise<string> => {
    const bodies: string[] = [];
    for (const action of actions) {
      const [body, newCookie] = await request(requests++ % 2, action, cookie);
      if (newCookie) [cookie] = String(newCookie).split(';');
      bodies.push(body);
    }
    return bodies.join(' ');
  };
  assert.deepEqual([await visit('look'), map.size], ['0', 0]);
  assert.equal(await visit('count', 'count'), '1 2');
  for (const action of ['look', 'save', 'reload', 'look'] as const) {
    pass(HOUR_MS / 2 - 1);
    assert.equal(await visit(action), '2', 'use keeps it alive');
  }
  pass(HOUR_MS);
  assert.deepEqual([...map], []);
  assert.equal(await visit('look'), '0');
  for (const end of ['regenerate', 'destroy'] as const) {
    assert.equal(await visit('count', 'look'), '1 1');
    const old = cookie;
    await visit(end);
    cookie = old;
    assert.equal(await visit('look'), '0', `the cookie from before ${end}`);
  }
}

export function sessionOf(user: unknown, leftMs?: number): SessionData & { user: unknown } {
  const expires = leftMs === undefined ? null : new Date(Date.now() + leftMs);
  return { cookie: { originalMaxAge: null, expires }, user };
}

export function promisifiedStore(map: Parameters<typeof store>[0], options?: SessionStoreOptions) {
  const made = store(map, options);
  return {
    get: promisify(made.get.bind(made)),
    set: promisify(made.set.bind(made)),
    touch: promisify(made.touch.bind(made)),
    destroy: promisify(made.destroy.bind(made)),
    all: promisify(made.all.bind(made)),
    length: promisify(made.length.bind(made)),
    clear: promisify(made.clear.bind(made)),
  };
}

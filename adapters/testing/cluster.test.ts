/**
 * Tests the adapters over etcd. Two logs represent two processes, and etcd's replies to the second are
 * delayed.
 */

import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import { Keyv } from 'keyv';
import { suite } from 'uvu';
import { attach, open, type Tango, type TangoSortedMap } from '../../index.ts';
import { ETCD_VERSION, EtcdCluster } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { freeze, unfreeze } from '../../shared-memory/testing/freeze.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { Peer } from '../../tango-objects/testing/processes/peer.ts';
import type { PeerScope } from '../../tango-objects/testing/processes/peer-worker.ts';
import { TangoLevel } from '../abstract-level.ts';
import { createKeyv } from '../cache-manager.ts';
import { store as expressLimit } from '../express-rate-limit.ts';
import { store as fastifyLimit } from '../fastify-rate-limit.ts';
import { store as fastifySession } from '../fastify-session.ts';
import { store as keyvStore } from '../keyv.ts';
import type { StoreOptions } from '../options.ts';
import { collect, HOUR_MS } from './contract.ts';
import { defineCases } from './run-cases.ts';
import { promisifiedStore, sessionOf } from './session-cases.ts';

const DELAY_MS = 20;

/** An adapter with one entry. Each read resolves to a truthy value if it finds the entry. */
interface Subject {
  add(): Promise<unknown>;
  remove(): Promise<unknown>;
  readonly reads: Readonly<Record<string, () => Promise<unknown>>>;
}

const SUBJECTS: Record<string, (map: TangoSortedMap, options: StoreOptions) => Subject> = {
  'express-session'(map, options) {
    const sessions = promisifiedStore(map, options);
    return {
      add: () => sessions.set('a', sessionOf('ann')),
      remove: () => sessions.destroy('a'),
      reads: {
        get: () => sessions.get('a'),
        all: async () => (await sessions.all())?.a,
        length: () => sessions.length(),
      },
    };
  },
  'fastify-session'(map, options) {
    const sessions = fastifySession(map, options);
    return {
      add: () => promisify(sessions.set)('a', sessionOf('ann') as never),
      remove: () => promisify(sessions.destroy)('a'),
      reads: { get: () => promisify(sessions.get)('a') },
    };
  },
  'express-rate-limit'(map, options) {
    const hits = expressLimit(map, options);
    return {
      add: () => hits.increment('a'),
      remove: () => hits.resetKey('a'),
      reads: { get: () => hits.get('a') },
    };
  },
  'fastify-rate-limit'(map, options) {
    const hits = new (fastifyLimit(map, options))({});
    const call = (method: string): Promise<{ current: number }> =>
      promisify((done) => Reflect.get(hits, method).call(hits, 'a', done, HOUR_MS, 9))() as never;
    return {
      add: () => call('incr'),
      remove: () => call('decr'),
      reads: { read: async () => (await call('read')).current },
    };
  },
  keyv(map, options) {
    const cache = new Keyv(keyvStore(map, options), { checkExpired: false });
    return {
      add: () => cache.set('a', 1),
      remove: () => cache.delete('a'),
      reads: {
        get: () => cache.get('a'),
        getMany: async () => (await cache.getMany(['a']))[0],
        has: () => cache.has('a'),
        hasMany: async () => (await cache.hasMany(['a']))[0],
        iterator: async () => (await collect(cache.iterator())).length,
      },
    };
  },
  'cache-manager'(map, options) {
    const cache = createKeyv(map, options);
    return {
      add: () => cache.set('a', 1),
      remove: () => cache.clear(),
      reads: { get: () => cache.get('a') },
    };
  },
  level(map, options) {
    const database = new TangoLevel(map, options);
    return {
      add: () => database.put('a', 'value'),
      remove: () => database.del('a'),
      reads: {
        get: () => database.get('a'),
        getMany: async () => (await database.getMany(['a']))[0],
        has: () => database.has('a'),
        hasMany: async () => (await database.hasMany(['a']))[0],
        iterator: () => database.iterator().next(),
        getSync: () => database.open().then(() => database.getSync('a')),
      },
    };
  },
};

const cluster = suite('adapters over etcd');
const define = ETCD_VERSION === undefined ? cluster.skip : cluster;
let etcd: EtcdCluster;
let link: Peer;
let writer: Tango;
let attached: Tango;
let late: Tango;
let objects = 0;

function test(name: string, body: (...maps: TangoSortedMap[]) => Promise<void>): void {
  define(name, async () => {
    const object = `sorted-${objects++}`;
    const maps = [await writer.sortedMap(object), await late.sortedMap(object)];
    await within(30_000, name, body(...maps));
  });
}

/** Starts a proxy that delays etcd's replies, and resolves to its port. It works while the test blocks. */
async function delayReplies({ load }: PeerScope, port: number, delayMs: number): Promise<number> {
  const { connect, createServer } = await load<typeof import('node:net')>('node:net');
  const server = createServer({ noDelay: true }, (client) => {
    const etcd = connect({ port, host: '127.0.0.1', noDelay: true });
    etcd.on('error', () => client.destroy());
    client.on('error', () => etcd.destroy());
    client.pipe(etcd);
    etcd.on('data', (bytes) => setTimeout(() => client.write(bytes), delayMs));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as { port: number }).port;
}

function openAt(endpoint: string, prefix = 'adapters'): Promise<Tango> {
  return open({ actorThreads: 1, etcd: { endpoints: [endpoint], prefix, timeoutMs: 30_000 } });
}

if (ETCD_VERSION !== undefined) {
  cluster.before(async () => {
    etcd = await EtcdCluster.start();
    const port = Number(new URL(etcd.endpoints[0]).port);
    link = Peer.inThread();
    const latePort = await link.run(delayReplies, port, DELAY_MS);
    writer = await openAt(etcd.endpoints[0]);
    attached = await attach(writer.handle);
    late = await openAt(`127.0.0.1:${latePort}`);
  });
  cluster.after(async () => {
    for (const tango of [late, attached, writer]) await tango.close();
    await link.kill();
    await etcd.stop();
  });
}

for (const [name, subjectOf] of Object.entries(SUBJECTS)) {
  test(`${name}: every read sees what another process has completed`, async (here, there) => {
    const [one, other] = [subjectOf(here, {}), subjectOf(there, {})];
    for (const [call, read] of Object.entries(other.reads)) {
      // A read that is already waiting for etcd must not answer for a later read.
      const earlier = read();
      await one.add();
      assert.ok(await read(), `${call} after the entry was added`);
      await one.remove();
      assert.ok(!(await read()), `${call} after the entry was removed`);
      await earlier;
    }
  });

  test(`${name}: with stale, reads do not need etcd`, async (here) => {
    const subject = subjectOf(here, { stale: true });
    await subject.add();
    await freeze(etcd.members[0].pid);
    try {
      for (const [call, read] of Object.entries(subject.reads)) {
        assert.ok(await within(10_000, call, read()), call);
      }
    } finally {
      unfreeze(etcd.members[0].pid);
    }
  });
}

test('sessions: touch and clear act on what another process has just saved', async (here, there) => {
  const [one, other] = [here, there].map((map) =>
    promisifiedStore(map, { prefix: 's:', stale: true }),
  );
  await one.set('a', sessionOf('ann', HOUR_MS));
  await other.touch('a', sessionOf('ann', 3 * HOUR_MS));
  assert.ok(there.expiresAt('s:a')! > Date.now() + 2 * HOUR_MS);
  await one.set('b', sessionOf('bob'));
  await other.clear();
  await writer.sync();
  assert.equal(here.size, 0);
});

test('sessions: a read sees an earlier write that was not awaited', async (_here, there) => {
  const sessions = promisifiedStore(there);
  const saves = ['ann', 'bob', 'cy'].map((user) => sessions.set('a', sessionOf(user)));
  const touched = sessions.touch('a', { cookie: { originalMaxAge: 5 } });
  assert.deepEqual(await sessions.get('a'), { cookie: { originalMaxAge: 5 }, user: 'cy' });
  await Promise.all([...saves, touched]);
});

test('limits: queued hits share an entry, and a bad hit fails alone', async (_here, there) => {
  const [hits, broken] = [expressLimit(there), expressLimit(there)];
  const { appends } = late.stats().thread;
  const all = await Promise.all(Array.from({ length: 50 }, () => hits.increment('a')));
  assert.deepEqual(
    all.map(({ totalHits }) => totalHits),
    Array.from({ length: 50 }, (_, i) => i + 1),
  );
  assert.ok(late.stats().thread.appends - appends < 10);
  // Only a hit that opens a window needs its length.
  broken.init({ windowMs: Number.NaN });
  const outcomes = await Promise.allSettled(
    ['a', 'a', 'b', 'a'].map((key) => broken.increment(key)),
  );
  assert.deepEqual(
    outcomes.map((one) => (one.status === 'fulfilled' ? one.value.totalHits : one.reason.code)),
    [51, 52, 'ERR_INVALID_ARGUMENT', 53],
  );
});

test('level: iterators and snapshots see earlier writes but no later ones', async (here, there) => {
  const [one, other] = [new TangoLevel(here), new TangoLevel(there)];
  await other.open();
  assert.deepEqual([other.supports.permanence, other.supports.implicitSnapshots], [true, false]);
  await one.put('a', 'first');
  const snapshot = other.snapshot();
  const overwritten = other.put('a', 'second');
  assert.equal(other.getSync('a', { snapshot }), 'first');
  await overwritten;
  await one.put('b', 'third');
  const [values, later] = [other.values(), other.snapshot()];
  values.seek('b');
  const cleared = other.clear();
  assert.deepEqual(await other.values({ snapshot: later }).all(), ['second', 'third']);
  await cleared;
  assert.deepEqual(await values.all(), ['third']);
  assert.deepEqual(await other.getMany(['a', 'b'], { snapshot }), ['first', undefined]);
});

test('level: a signal aborts the wait for etcd', async (here) => {
  const database = new TangoLevel(here);
  await database.open();
  await freeze(etcd.members[0].pid);
  try {
    const aborted = database.keys({ signal: AbortSignal.timeout(5) }).all();
    await assert.rejects(within(10_000, 'the abort', aborted), { code: 'LEVEL_ABORTED' });
  } finally {
    unfreeze(etcd.members[0].pid);
  }
});

test('a read-only transaction is current when other reads advance the view', async (here, there) => {
  for (let i = 0; i < 3; i++) {
    await here.set('a', i);
    let isDone = false;
    const read = late.transact(() => there.get('a')).finally(() => (isDone = true));
    // These reads apply the change before the transaction gets its reply from etcd.
    while (!isDone) await new Promise((resolve) => setImmediate(() => resolve(there.size)));
    assert.equal(await read, i);
  }
});

test('close() completes the writes that were called before it', async (here) => {
  const closing = await openAt(etcd.endpoints[0]);
  const map = await closing.sortedMap(here.name);
  const [hits, sessions] = [
    expressLimit(map, { prefix: 'hits:' }),
    promisifiedStore(map, { prefix: 'sessions:' }),
  ];
  const calls = [hits.increment('n'), hits.increment('n'), hits.decrement('n')];
  const saves = [
    sessions.set('s', sessionOf('ann')),
    sessions.touch('s', sessionOf('ann', HOUR_MS)),
  ];
  await Promise.all([...calls, ...saves, closing.close()]);
  await writer.sync();
  assert.equal(here.get('hits:n'), 1);
  assert.ok(here.expiresAt('sessions:s')! <= Date.now() + HOUR_MS);
});

if (IS_LONG) defineCases(define, () => [writer, attached]);

cluster.run();

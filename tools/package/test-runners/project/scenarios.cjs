/** The tests of a sample user project, which run in both Jest and Vitest. */
const { mkdtempSync } = require('node:fs');
const { join } = require('node:path');
const { promisify } = require('node:util');

const HOUR_MS = 3_600_000;
const newDirectory = () => mkdtempSync(join(__dirname, 'store-'));
const PLACES = {
  'in memory': () => ({}),
  'on disk': () => ({ directory: newDirectory() }),
  'in a shared store': () => ({ directory: newDirectory(), processes: true }),
};

/** Retains objects, so that garbage collection cannot hide their open handles. */
const retained = [];
let tango;

/** `clock` is `jest` or `vi`, and `load` resolves to the exports of a package. */
module.exports = (clock, load) => {
  const describeLog = (name, options, defineTests) =>
    describe(name, () => {
      beforeAll(async () => {
        tango = await (await load('tangolog')).open(options());
        retained.push(tango);
      });
      afterEach(() => void clock.useRealTimers());
      afterAll(() => tango.close());
      defineTests(clock, load);
    });
  for (const [name, options] of Object.entries(PLACES)) describeLog(name, options, objectTests);
  describeLog('adapters', PLACES['on disk'], adapterTests);
};

function objectTests(clock) {
  test('entries and jobs follow the fake clock, and locks do not', async () => {
    clock.useFakeTimers({ now: 0 });
    const [map, jobs] = [await tango.map('expiring'), await tango.jobs('jobs')];
    const hold = await (await tango.lock('lock')).acquire();
    retained.push(hold, hold.signal);
    await map.set('key', 1, { ttlMs: HOUR_MS });
    await jobs.add('hourly', { key: 'hourly', cron: '30 * * * *', timeZone: 'UTC' });
    expect(map.get('key')).toBe(1);
    clock.advanceTimersByTime(2 * HOUR_MS);
    expect(map.get('key')).toBe(undefined);
    const stop = new AbortController();
    await jobs.work((job) => stop.abort(job.data), { signal: stop.signal });
    expect(stop.signal.reason).toBe('hourly');
    expect(hold.signal.aborted).toBe(false);
    await hold.release();
  });

  test("values and errors have the test's classes", async () => {
    const map = await tango.map('values');
    const value = { list: [1], at: new Date(7), set: new Set(['ä']), bytes: Buffer.from('a') };
    await Promise.all([1, 2].map((key) => tango.transact(() => map.setSync(key, value))));
    await tango.checkpoint();
    expect(map.get(1)).toStrictEqual(value);
    await expect(tango.map(7)).rejects.toBeInstanceOf(Error);
  });

  test('codecs and backups work', async () => {
    const codec = { encode: (text) => Buffer.from(text), decode: (bytes) => bytes.length };
    const map = await tango.map('encoded', { codec });
    await map.set('key', 'four');
    expect(map.get('key')).toBe(4);
    await tango.backup(newDirectory());
  });

  test('a pool runs and aborts tasks, and reports a crash, under fake timers', async () => {
    clock.useFakeTimers();
    const pool = tango.pool({ module: join(__dirname, 'tasks.cjs'), maxThreads: 1 });
    retained.push(pool);
    expect(await pool.run('add', 2)).toBe(2);
    const stop = new AbortController();
    const hanging = pool.run('hang', 0, { signal: stop.signal }).catch((error) => error.code);
    await (await tango.counter('counter')).add();
    stop.abort();
    expect(await hanging).toBe('ERR_ABORTED');
    const error = await pool.run('crash').catch((thrown) => thrown);
    expect(error.cause).toBeInstanceOf(error.constructor);
    await pool.close();
  });
}

function adapterTests(clock, load) {
  /** Asserts that `read` returns `before` after `write`, and `after` two fake hours later. */
  async function expires(write, read, before, after) {
    clock.useFakeTimers();
    await write();
    expect(await read()).toStrictEqual(before);
    clock.advanceTimersByTime(2 * HOUR_MS);
    expect(await read()).toStrictEqual(after);
  }

  test('keyv and cache-manager', async () => {
    const map = await tango.sortedMap('cache');
    const { Keyv } = await load('keyv');
    const first = new Keyv({ store: (await load('tangolog/keyv')).store(map) });
    const second = (await load('tangolog/cache-manager')).createKeyv(map);
    const write = () => Promise.all([first.set('a', 1, HOUR_MS), second.set('b', 1, HOUR_MS)]);
    await expires(write, () => [...map.keys()].length, 2, 0);
  });

  test('web sessions', async () => {
    for (const name of ['express-session', 'fastify-session']) {
      const { store } = await load(`tangolog/${name}`);
      const sessions = store(await tango.map(name), { ttlMs: HOUR_MS });
      const write = () => promisify(sessions.set).call(sessions, 'id', { user: 'ann' });
      const read = async () => (await promisify(sessions.get).call(sessions, 'id'))?.user;
      await expires(write, read, 'ann', undefined);
    }
  });

  test('express-rate-limit', async () => {
    const hits = (await load('tangolog/express-rate-limit')).store(await tango.map('express'));
    hits.init({ windowMs: HOUR_MS });
    const hit = async () => (await hits.increment('ann')).totalHits;
    await expires(hit, hit, 2, 1);
  });

  test('@fastify/rate-limit', async () => {
    const Store = (await load('tangolog/fastify-rate-limit')).store(await tango.map('fastify'));
    const hits = new Store({});
    const hit = () =>
      new Promise((done) => hits.incr('ann', (_, result) => done(result?.current), HOUR_MS, 9));
    await expires(hit, hit, 2, 1);
  });

  test('stores and adapters work with a stub of Date', async () => {
    const { open } = await load('tangolog');
    const sessions = (await load('tangolog/express-session')).store(await tango.map('stubbed'));
    const hits = (await load('tangolog/express-rate-limit')).store(await tango.map('hits'));
    hits.init({ windowMs: HOUR_MS });
    const [original, fixed, at] = [Date, new Date(1e12), new Date(5)];
    globalThis.Date = function Stub() {
      return fixed;
    };
    try {
      await promisify(sessions.set).call(sessions, 'id', { user: 'ann' });
      expect((await promisify(sessions.get).call(sessions, 'id')).user).toBe('ann');
      expect(+(await hits.increment('ann')).resetTime).toBeGreaterThan(original.now());
      for (const options of Object.values(PLACES)) {
        const other = await open(options());
        const map = await other.map('map');
        await map.set(1, { at }, { ttlMs: HOUR_MS });
        expect(+map.get(1).at).toBe(5);
        await (await other.jobs('jobs')).add(1, { key: 'hourly', cron: '30 * * * *' });
        await other.close();
      }
    } finally {
      globalThis.Date = original;
    }
  });

  test('abstract-level', async () => {
    const { TangoLevel } = await load('tangolog/abstract-level');
    const db = new TangoLevel(await tango.sortedMap('level'), { valueEncoding: 'json' });
    await db.put('key', { n: 1 });
    expect(await db.iterator().all()).toStrictEqual([['key', { n: 1 }]]);
    await db.close();
  });
}

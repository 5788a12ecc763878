/**
 * Runs the scripts of examples/moving/ against the real stores. Checks that ordinary data and some awkward
 * cases survive `tangolog import`. A store that is not installed (`npm ci --prefix bench/peers`) is skipped,
 * unless `PEERS=1` is set, in which case its test fails.
 */

import { deepStrictEqual } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../../index.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { ROOT } from '../../tools/docs/test-pages.ts';
import { isPeerInstalled, loadPeer } from './peer-packages.ts';
import { findRedis, startRedis } from './redis.ts';
import { findZooKeeper, startZooKeeper } from './zookeeper.ts';

const guides = suite('guides');

function testIf(isInstalled: boolean, name: string, body: () => Promise<void>): void {
  const isRequired = process.env.PEERS === '1';
  const test = isInstalled || isRequired ? inLongRun(guides) : guides.skip;
  test(name, isInstalled ? body : () => assert.unreachable('the store is not installed'));
}

let folder = '';

guides.before.each(() => {
  folder = temporaryDirectory();
  symlinkSync(join(ROOT, 'bench/peers/node_modules'), join(folder, 'node_modules'), 'junction');
  cpSync(join(ROOT, 'examples/moving'), folder, { recursive: true });
});

function run(args: readonly string[], env = {}) {
  const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 60_000 };
  return spawnSync(process.execPath, args, { ...options, encoding: 'utf8', maxBuffer: 2 ** 26 });
}

/** Runs a program, asserts that it succeeds, and returns its output. */
function node(args: readonly string[], env = {}): string {
  const { status, stdout, stderr } = run(args, env);
  assert.is(status, 0, stderr);
  return stdout;
}

function evaluate(program: string, env = {}): string {
  writeFileSync(join(folder, 'more.mjs'), program);
  return node(['more.mjs'], env);
}

/**
 * Runs an export script and returns its output. Asserts that it lists exactly `leftOut`, and exits with 1
 * if any.
 */
function exported(args: readonly string[], leftOut: readonly RegExp[] = []): string {
  const { status, stdout, stderr } = run(args);
  const listed = stderr.split('\n').filter((line) => line !== '');
  const isMatch = (line: string, one: RegExp) => line.startsWith('left out: ') && one.test(line);
  const unexpected = listed.filter((line) => !leftOut.some((one) => isMatch(line, one)));
  const missing = leftOut.filter((one) => !listed.some((line) => isMatch(line, one)));
  assert.equal({ unexpected, missing }, { unexpected: [], missing: [] });
  assert.is(status, leftOut.length > 0 ? 1 : 0);
  return stdout;
}

function importLines(lines: string) {
  writeFileSync(join(folder, 'data.jsonl'), lines);
  const directory = mkdtempSync(join(folder, 'data-'));
  const program = join(ROOT, 'dist/bench/tangolog.js');
  return { directory, ...run([program, 'import', directory, 'data.jsonl']) };
}

function imported(lines: string): Promise<Tango> {
  const { directory, status, stderr } = importLines(lines);
  const errors = stderr.replace(/^progress: .*\n/gm, '');
  assert.equal({ status, errors }, { status: 0, errors: '' });
  return open({ directory });
}

async function entriesOf(tango: Tango, name: string): Promise<unknown[]> {
  assert.ok(
    (await tango.objects()).some(({ object }) => object === name),
    `${name} exists`,
  );
  return [...(await tango.sortedMap(name))];
}

/** Also checks that the addon loads, because it is built for one version of Node. */
function hasSqlite(): boolean {
  try {
    const database = loadPeer('better-sqlite3') as (() => { close(): unknown }) | undefined;
    return database?.().close() !== undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_DLOPEN_FAILED') return false;
    throw error;
  }
}

inLongRun(guides)('exports values that JSON loses, and rejects a truncated export', async () => {
  const source = `[undefined, 1n, -Infinity, -0, new Date(7), new Map([[1, new Set([2n])]]), { $Date: 1 },
    /a/g, [1, , 2], Uint8Array.of(1), Float32Array.of(1, 2).subarray(1), new ArrayBuffer(1)]`;
  const program = `import { end, write } from './lines.mjs';
    await write({ object: 'r', class: 'register', value: ${source} });`;
  assert.match(importLines(evaluate(program)).stderr, '--partial');
  await using tango = await imported(evaluate(`${program} await end();`));
  deepStrictEqual((await tango.register('r')).get(), runInThisContext(source));
});

inLongRun(guides)('lists the values that cannot be stored, and exports the others', async () => {
  const program = `import { end, write } from './lines.mjs';
    const cycle = {};
    cycle.self = cycle;
    const values = { error: new Error(), symbol: [Symbol()], cycle, bare: Object.create(null) };
    for (const [key, value] of Object.entries(values)) await write({ object: 'm', class: 'map', key, value });
    await end();`;
  writeFileSync(join(folder, 'more.mjs'), program);
  const leftOut = [/'error' of m: .* Error/, /'symbol' of m/, /'cycle' of m/];
  await using tango = await imported(exported(['more.mjs'], leftOut));
  assert.equal([...(await tango.map('m'))], [['bare', {}]]);
});

const hasLmdb = isPeerInstalled('lmdb');

testIf(hasLmdb, 'lmdb: imports every database and every key', async () => {
  evaluate(`import { open } from 'lmdb';
    const root = open({ path: 'old' });
    await root.put('own', 1);
    await root.openDB('users').put('bob', { city: 'Oslo' });
    root.openDB('empty');
    const odd = root.openDB('odd');
    for (const key of [null, false, -1.5, '', [null, 1]]) await odd.put(key, 0);
    await odd.put(['a', 1], [new Date(7), Buffer.of(255)]);
    const bytes = root.openDB('bytes');
    for (const key of [[0, 1], [16, 1], [255, 254]]) await bytes.put(Buffer.from(key), 0);
    await root.openDB('integers', { keyEncoding: 'uint32' }).put(0, 7);
    const byCity = root.openDB('by-city', { dupSort: true, encoding: 'ordered-binary' });
    for (const name of ['ann', 'cy']) await byCity.put('Rome', name);
    await root.openDB('shared', { sharedStructuresKey: Symbol.for('s') }).put(1, { a: 1 });
    await root.openDB('packed', { compression: true }).put(1, 'x'.repeat(5000));`);
  const undecoded = [/'Rome' of by-city/, /1 of shared/, /1 of packed/, /the keys of shared/];
  exported(['from-lmdb.mjs', 'old'], undecoded);
  const options = `{ 'by-city': { encoding: 'ordered-binary' }, packed: { compression: true },
    shared: { sharedStructuresKey: Symbol.for('s') } }`;
  const script = join(folder, 'from-lmdb.mjs');
  writeFileSync(script, readFileSync(script, 'utf8').replace('{ root: {} }', options));
  await using tango = await imported(exported(['from-lmdb.mjs', 'old']));
  const zeros = (keys: readonly unknown[]) => keys.map((key) => [key, 0]);
  for (const [name, entries] of Object.entries({
    root: [['own', 1]],
    empty: [],
    odd: [
      ...zeros([null, false, -1.5, '', [null, 1]]),
      [
        ['a', 1],
        [new Date(7), Buffer.of(255)],
      ],
    ],
    bytes: zeros([Buffer.of(0, 1), Buffer.of(16, 1), Buffer.of(255, 254)]),
    integers: [[0, 7]],
    'by-city': [['Rome', ['ann', 'cy']]],
    shared: [[1, { a: 1 }]],
    packed: [[1, 'x'.repeat(5000)]],
  })) {
    deepStrictEqual(await entriesOf(tango, name), entries);
  }
  assert.equal((await tango.sortedMap('users')).get('bob'), { city: 'Oslo' });
});

testIf(hasLmdb, 'lmdb: lists what cannot be imported', async () => {
  evaluate(`import { open } from 'lmdb';
    const root = open({ path: 'old' });
    await root.openDB('versions', { useVersions: true }).put('a', 1, 5);
    await root.openDB('other').put('a', 1);
    for (const key of ['a', Buffer.of(255)]) await root.openDB('mixed').put(key, 1);
    await open({ path: 'plain' }).put(null, 2);`);
  const lines = exported(
    ['from-lmdb.mjs', 'old', 'versions', 'mixed', 'typo'],
    [/versions of .* versions/, /database other,/, /keys of mixed/, /no database typo/],
  );
  await using tango = await imported(lines);
  assert.equal(await entriesOf(tango, 'versions'), [['a', 1]]);
  assert.equal([...(await tango.sortedMap('mixed')).keys()], ['a', Buffer.of(255)]);
  assert.match(exported(['from-lmdb.mjs', 'plain']), /"root".*"key":null,"value":2/);
  evaluate(`import { open } from 'lmdb';
    const root = open({ path: 'plain' });
    await root.openDB('root').put('b', 3);`);
  const both = exported(['from-lmdb.mjs', 'plain']);
  assert.match(both, /"_root".*"value":2/);
  assert.match(both, /"root".*"key":"b"/);
  assert.is.not(run(['from-lmdb.mjs', 'mistyped']).status, 0);
});

testIf(hasSqlite(), 'better-sqlite3', async () => {
  const execute = (sql: string) =>
    evaluate(`import Database from 'better-sqlite3';
      new Database('old.db').exec(${JSON.stringify(sql)});`);
  execute(`PRAGMA journal_mode = WAL;
    CREATE TABLE users (name TEXT PRIMARY KEY, city TEXT);
    CREATE INDEX by_city ON users (city);
    INSERT INTO users VALUES ('ann', 'Rome')`);
  execute(`CREATE TABLE "or""der" (a, b, c, PRIMARY KEY (b, a)) WITHOUT ROWID;
    INSERT INTO "or""der" VALUES (1, 'x', 9007199254740993);
    CREATE TABLE keyless (a, b, c, d AS (c || 'x'));
    INSERT INTO keyless VALUES (x'ff', NULL, '');
    CREATE TABLE empty (id INTEGER PRIMARY KEY AUTOINCREMENT);
    INSERT INTO empty VALUES (41);
    DELETE FROM empty;
    CREATE TABLE odd (RowId, __proto__);
    INSERT INTO odd VALUES ('same', CAST(x'e9' AS TEXT)), ('same', 9e999);
    CREATE VIEW names AS SELECT name FROM users`);
  const script = ['from-better-sqlite3.mjs', 'old.db'];
  await using tango = await imported(exported(script));
  const odd = (value: unknown) => ({ RowId: 'same', ['__proto__']: value });
  for (const [name, entries] of Object.entries({
    users: [['ann', { city: 'Rome' }]],
    'or"der': [[['x', 1], { c: 9007199254740993n }]],
    keyless: [[1, { a: Buffer.of(255), b: null, c: '', d: 'x' }]],
    empty: [],
    sqlite_sequence: [[1, { name: 'empty', seq: 41 }]],
    odd: [
      [1, odd(Buffer.of(0xe9))],
      [2, odd(Infinity)],
    ],
  })) {
    deepStrictEqual(await entriesOf(tango, name), entries);
  }
  execute(`CREATE VIRTUAL TABLE texts USING fts5 (body);
    CREATE TABLE hidden (rowid, _rowid_, oid);
    CREATE TABLE nulls (k TEXT PRIMARY KEY, v);
    INSERT INTO nulls VALUES (NULL, 1), (NULL, 2);
    CREATE TABLE page_content (body);
    INSERT INTO page_content VALUES ('text');
    CREATE VIRTUAL TABLE page USING fts5 (body, content = 'page_content');
    CREATE TABLE blobs (k, l, PRIMARY KEY (k, l));
    INSERT INTO blobs VALUES (NULL, zeroblob(60)), (NULL, CAST(zeroblob(59) || x'01' AS BLOB))`);
  const leftOut = [
    /virtual table texts/,
    /virtual table page/,
    /table hidden/,
    /row of nulls .*v: 2/,
  ];
  await using second = await imported(exported(script, leftOut));
  assert.equal(await entriesOf(second, 'nulls'), [[null, { v: 1 }]]);
  assert.equal(await entriesOf(second, 'page_content'), [[1, { body: 'text' }]]);
  assert.is((await entriesOf(second, 'blobs')).length, 2);
  assert.is.not(run([script[0], 'mistyped.db']).status, 0);
});

const redis = findRedis(['ioredis', 'bullmq']);

/** `body` receives the server's socket, and a function that runs statements against the server. */
function testRedis(
  name: string,
  body: (socket: string, execute: (statements: string) => void) => Promise<void>,
): void {
  testIf('program' in redis, name, async () => {
    assert.ok('program' in redis);
    await using server = await startRedis(redis.program, false);
    const start = `import { FlowProducer, Queue, Worker } from 'bullmq';
      import { Redis } from 'ioredis';
      const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
      const mail = new Queue('mail', { connection });`;
    await body(server.socket, (statements) => {
      evaluate(`${start} ${statements}; process.exit();`, { REDIS_URL: server.socket });
    });
  });
}

testRedis('Redis: imports keys of every type, and lists the rest', async (socket, execute) => {
  execute(`await connection.multi().incr('hits:home').sadd('city:Rome', 'ann').exec();
    await mail.add('welcome', { to: 'ann' })`);
  execute(`await connection.multi().set('bytes', Buffer.of(255), 'PXAT', 9e12).set(Buffer.of(254), '')
    .hset('hash', '$a', 'b').hset('binary', Buffer.of(254), 'a', Buffer.of(255), Buffer.of(255))
    .set('bull:market', 'up').hset('page:1:meta', 'a', 'b')
    .rpush('list', 'b', 'a').zadd('scores', '-inf', 'a', 1.5, 'b').exec()`);
  await using tango = await imported(exported(['from-redis.mjs', socket]));
  const keys = await tango.map('redis');
  for (const [key, value] of [
    ['hits:home', '1'],
    ['bytes', Buffer.of(255)],
    [Buffer.of(254), ''],
    ['hash', { $a: 'b' }],
    [
      'binary',
      new Map<Buffer, unknown>([
        [Buffer.of(254), 'a'],
        [Buffer.of(255), Buffer.of(255)],
      ]),
    ],
    ['bull:market', 'up'],
    ['page:1:meta', { a: 'b' }],
    ['list', ['b', 'a']],
    ['city:Rome', new Set(['ann'])],
    ['scores', new Map(Object.entries({ a: -Infinity, b: 1.5 }))],
  ]) {
    deepStrictEqual(keys.get(key), value);
  }
  assert.equal([keys.expiresAt('bytes'), keys.expiresAt('hash')], [9e12, undefined]);
  // Hash fields can expire since Redis 7.4. The key `old` marks a server without that feature.
  execute(`await connection.xadd('stream', '*', 'a', 1);
    await connection.call('HEXPIRE', 'hash', 9999, 'FIELDS', 1, '$a').catch(() => connection.set('old', 1));
    await connection.multi().select(3).set('a', 1).exec()`);
  const isOld = run(['from-redis.mjs', socket]).stdout.includes('"key":"old"');
  const deadlines = isOld ? [] : [/field '\$a' of 'hash'/];
  exported(['from-redis.mjs', socket], [/'stream', a stream/, /database 3/, ...deadlines]);
});

testRedis('BullMQ: imports every queue with its jobs in order', async (socket, execute) => {
  execute(`const worker = new Worker('mail', null, { connection });
    await mail.add('a', 'failed');
    await (await worker.getNextJob('token')).moveToFailed(new Error('no such address'), 'token');
    await mail.add('a', 'completed', { jobId: 'done' });
    await (await worker.getNextJob('token')).moveToCompleted('result', 'token');
    await mail.add('a', 'active', { timestamp: 1 });
    await worker.getNextJob('token');
    await mail.add('a', '9000', { priority: 9000 });
    await mail.add('a', '5000', { priority: 5000 });
    await mail.add('a', '1', { priority: 1 });
    await mail.add('a', 'fifo', { attempts: 4, backoff: { type: 'exponential', delay: 50 } });
    await mail.add('a', 'lifo', { lifo: true });
    await mail.add('welcome', 'delayed', { jobId: 'own', timestamp: 1e12, delay: 3e12 });
    await new Queue('mail', { connection, prefix: '{app}' }).add('a', 'prefixed', { priority: 7 });
    await new Queue('empty', { connection }).waitUntilReady();
    await connection.ping()`);
  const lines = exported(['from-redis.mjs', socket]);
  assert.match(lines, /"data":"fifo".*"retries":3,"backoffMs":50/);
  assert.match(lines, /"object":"\{app\}:mail".*"data":"prefixed".*"priority":-7/);
  assert.match(lines, '{"object":"empty","class":"jobs"}');
  await using tango = await imported(lines);
  const mail = await tango.jobs('mail');
  assert.equal(
    mail.list('failed').map(({ error }) => error),
    ['no such address'],
  );
  const done: unknown[] = [];
  const stop = new AbortController();
  await mail.work(({ data }) => done.push(data) === 6 && stop.abort(), { signal: stop.signal });
  assert.equal(done, ['active', 'lifo', 'fifo', '1', '5000', '9000']);
  assert.equal(
    mail.list('waiting').map(({ key, dueAt }) => [key, dueAt]),
    [['own', 4e12]],
  );
  const details = await tango.map<string, Record<string, unknown>>('mail:bullmq');
  const { state, data, returnvalue } = details.get('done') ?? {};
  assert.equal([state, data, returnvalue], ['completed', 'completed', 'result']);
  assert.is(details.get('own')?.name, 'welcome');
  const leftOut = [/no queue mial/, /queue mail,/, /queue \{app\}:mail,/];
  exported(['from-redis.mjs', socket, 'mial', 'empty'], leftOut);
});

testRedis('BullMQ: imports schedules, limits and a pause', async (socket, execute) => {
  execute(`const [night, template] = [{ pattern: '0 3 * * *', tz: 'Asia/Tokyo' }, { data: 'tidy' }];
    await mail.upsertJobScheduler('nightly', night, { ...template, opts: { attempts: 3, priority: 2 } });
    await mail.upsertJobScheduler('poll', { every: 60_000, startDate: 4e12 });
    await mail.setGlobalConcurrency(2);
    await mail.setGlobalRateLimit(10, 1000);
    await mail.pause()`);
  const lines = exported(['from-redis.mjs', socket]);
  assert.match(lines, '"queue":{"paused":true,"concurrency":2,"max":10,"perMs":1000}');
  assert.match(lines, /"key":"poll".*"dueAt":4000000000000,"everyMs":60000/);
  await using tango = await imported(lines);
  const mail = await tango.jobs('mail');
  const { dueAt } = mail.get('nightly')!;
  assert.equal([mail.stats().waiting, mail.isPaused, new Date(dueAt).getUTCHours()], [2, true, 18]);
  await Promise.all([mail.resume(), mail.runNow('nightly')]);
  const stop = new AbortController();
  await mail.work(({ data }) => stop.abort(data), { signal: stop.signal });
  assert.equal(
    [stop.signal.reason, new Date(mail.get('nightly')!.dueAt).getUTCHours()],
    ['tidy', 18],
  );
});

testRedis('BullMQ: lists unsupported job features', async (socket, execute) => {
  execute(`const add = (jobId, options) => mail.add('a', 0, { jobId, attempts: 3, ...options });
    await add('fixed', { backoff: 500 });
    await add('long', { backoff: { type: 'exponential', delay: 7_200_000 } });
    await add('custom', { backoff: { type: 'mine' } });
    await add('jitter', { backoff: { type: 'exponential', delay: 5, jitter: 0.5 } });
    await add('endless', { attempts: 1e9 });
    await add('stack', { lifo: true });
    await (await add('logged', { deduplication: { id: 'same' } })).log('a line');
    await mail.upsertJobScheduler('nightly', { every: 1e8, limit: 3 });
    const children = [{ name: 'a', queueName: 'mail', opts: { jobId: 'child' } }];
    const parent = { name: 'a', queueName: 'mail', opts: { jobId: 'parent' }, children };
    await new FlowProducer({ connection }).add(parent);
    const priorities = Array.from({ length: 1001 }, (_, i) => ({ name: 'a', opts: { priority: i + 1 } }));
    await new Queue('ranked', { connection }).addBulk(priorities)`);
  const lines = exported(
    ['from-redis.mjs', socket],
    [
      /job custom of mail: its mine backoff/,
      /job endless of mail: its attempts/,
      /job stack of mail: lifo/,
      /scheduler nightly of mail: all of it/,
      /job parent of mail: all of it/,
      /job child of mail: the link/,
      /job 1001 of ranked: its priority 1001/,
      /key bull:mail:logged:logs/,
      /key bull:mail:de:same/,
      /key bull:mail:parent:dependencies/,
    ],
  );
  assert.match(lines, /"key":"long","data".*"backoffMs":7200000/);
  assert.match(lines, /"key":"fixed","data".*"backoffMs":500,"backoffMsMax":500/);
  assert.match(lines, /"key":"jitter","data".*"jitter":0.5/);
  await using tango = await imported(lines);
  assert.is((await tango.jobs('mail')).stats().waiting, 9);
  assert.is((await tango.jobs('ranked')).stats().waiting, 1001);
});

const zooKeeper = findZooKeeper();
testIf('jars' in zooKeeper, 'ZooKeeper', async () => {
  assert.ok('jars' in zooKeeper);
  await using server = await startZooKeeper(zooKeeper.jars, tmpdir(), false);
  const address = `127.0.0.1:${server.port}`;
  // The session is not closed, so its ephemeral nodes are still there during the export.
  const commit = (changes: string) =>
    evaluate(`import zookeeper from 'node-zookeeper-client';
      const { ACL, CreateMode, Id, Permission } = zookeeper;
      const only = (permission) => [new ACL(permission, new Id('world', 'anyone'))];
      const client = zookeeper.createClient('${address}', { sessionTimeout: 40_000 });
      client.connect();
      client.transaction()${changes}.commit((error) => process.exit(error ? 1 : 0));`);
  commit(`.create('/users').create('/users/ann').create('/cities').create('/report').create('/mail')
    .create('/mail/job-', CreateMode.PERSISTENT_SEQUENTIAL).remove('/mail/job-0000000000')`);
  commit(`.setData('/users/ann', Buffer.of(255)).create('/users/zookeeper', Buffer.of(1))`);
  await using tango = await imported(exported(['from-zookeeper.mjs', address]));
  const tree = await tango.namespace('tree');
  assert.equal(tree.children('/'), ['cities', 'mail', 'report', 'users']);
  const { data, stat } = tree.get('/users/ann');
  assert.equal([data, stat.version, stat.ctime > 0], [Buffer.of(255), 1, true]);
  assert.is(await tree.create('/mail/job-', 0, { sequential: true }), '/mail/job-0000000001');
  assert.match(exported(['from-zookeeper.mjs', `${address}/users`]), '"path":"/zookeeper"');
  assert.is.not(run(['from-zookeeper.mjs', `${address}/mistyped`]).status, 0);
  commit(`.create('/gone', CreateMode.EPHEMERAL).create('/zookeeper/quota/users')
    .create('/read-only', only(Permission.READ)).create('/secret', only(Permission.WRITE))`);
  const leftOut = [/\/gone, which/, /quotas for \/users/, /ACL of \/read-only/, /\/secret and its/];
  await using second = await imported(exported(['from-zookeeper.mjs', address], leftOut));
  const children = (await second.namespace('tree')).children('/');
  assert.equal(children, ['cities', 'mail', 'read-only', 'report', 'users']);
});

guides.run();

/**
 * The other side of docs/moving.md, against the real stores: the ten things print what they claim,
 * and what they leave, with some awkward data, comes through `tangolog import`. A store that is not installed
 * (`npm ci --prefix bench/peers`) is skipped.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../../index.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { onThisMachine, programsOf, unmetClaim } from '../../tools/docs/programs.ts';
import { ROOT } from '../../tools/docs/test-pages.ts';
import { isPeerInstalled, loadPeer } from './peer-packages.ts';
import { findRedis, RedisServer } from './redis-server.ts';
import { findZooKeeper, ZooKeeperServer } from './zookeeper-server.ts';

const guides = suite('guides');
const testIf = (isInstalled: boolean) => (isInstalled ? inLongRun(guides) : guides.skip);

let folder = '';

guides.before.each(() => {
  folder = mkdtempSync(join(tmpdir(), 'tangolog-guide-'));
  symlinkSync(join(ROOT, 'bench/peers/node_modules'), join(folder, 'node_modules'), 'junction');
  writePrograms('moving');
});

guides.after.each(() => rmSync(folder, { recursive: true, force: true }));

function writePrograms(page: string) {
  const text = readFileSync(join(ROOT, `docs/${page}.md`), 'utf8');
  const programs = programsOf(text).filter(({ needsPeer }) => needsPeer);
  for (const one of programs) writeFileSync(join(folder, one.name), onThisMachine(one, ''));
  return programs;
}

async function node(args: readonly string[], env = {}): Promise<string> {
  const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 60_000 };
  return (await promisify(execFile)(process.execPath, args, options)).stdout;
}

function evaluate(program: string, env = {}): Promise<string> {
  writeFileSync(join(folder, 'more.mjs'), program);
  return node(['more.mjs'], env);
}

async function imported(lines: string): Promise<Tango> {
  writeFileSync(join(folder, 'data.jsonl'), lines);
  await node([join(ROOT, 'dist/bench/tangolog.js'), 'import', 'data', 'data.jsonl']);
  return open({ directory: join(folder, 'data') });
}

/** Runs the ten things of a page, then `more`, then its export with `args`, and opens the new store. */
async function moved(
  page: string,
  more: string,
  args: readonly string[],
  env = {},
): Promise<Tango> {
  const [things, exporter, ...others] = writePrograms(`moving-${page}`);
  assert.equal(others, []);
  const output = await node([things.name], env);
  assert.is(unmetClaim(things.claims, output), undefined, output);
  await evaluate(more, env);
  return imported(await node([exporter.name, ...args]));
}

/** Its addon is built for one version of Node. */
function hasSqlite(): boolean {
  try {
    const database = loadPeer('better-sqlite3') as (() => { close(): unknown }) | undefined;
    return database?.().close() !== undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_DLOPEN_FAILED') return false;
    throw error;
  }
}

inLongRun(guides)('lines keep what JSON loses, and are refused without their end', async () => {
  const program = `import { end, write } from './lines.mjs';
    const value = [undefined, 1n, -Infinity, new Date(7), new Map([[1, new Set([2n])]]), { $Date: 1 }];
    await write({ object: 'r', class: 'register', value });`;
  assert.match(await imported(await evaluate(program)).then(String, String), '--partial');
  await using tango = await imported(await evaluate(`${program} await end();`));
  const value = [
    undefined,
    1n,
    -Infinity,
    new Date(7),
    new Map([[1, new Set([2n])]]),
    { $Date: 1 },
  ];
  assert.equal((await tango.register('r')).get(), value);
});

testIf(isPeerInstalled('lmdb'))('lmdb', async () => {
  const more = `import { open } from 'lmdb';
    await open({ path: 'old' }).openDB('odd').put(['a', 1], [new Date(7), Buffer.of(255)]);
    await open({ path: 'plain' }).put(1, 2);`;
  await using tango = await moved('lmdb', more, ['old', 'users', 'odd']);
  assert.equal((await tango.sortedMap('users')).get('bob'), { city: 'Oslo' });
  assert.equal((await tango.sortedMap('odd')).get(['a', 1]), [new Date(7), Buffer.of(255)]);
  assert.match(await node(['from-lmdb.mjs', 'plain']), /"root".*"key":1,"value":2/);
  assert.match(await node(['from-lmdb.mjs', 'old', 'typo']).catch(String), 'no database typo');
});

testIf(hasSqlite())('better-sqlite3', async () => {
  const more = `import Database from 'better-sqlite3';
    new Database('old.db').exec(\`
      CREATE TABLE "or""der" (a, b, c, PRIMARY KEY (b, a)) WITHOUT ROWID;
      INSERT INTO "or""der" VALUES (1, 'x', 9007199254740993);
      CREATE TABLE keyless (a, b);
      INSERT INTO keyless VALUES (x'ff', NULL)\`);`;
  await using tango = await moved('better-sqlite3', more, ['old.db']);
  assert.equal([...(await tango.sortedMap('users'))], [['ann', { city: 'Rome' }]]);
  assert.equal((await tango.sortedMap('or"der')).get(['x', 1]), { c: 9007199254740993n });
  assert.equal((await tango.sortedMap('keyless')).get(1), { a: Buffer.of(255), b: null });
});

const MORE_IN_REDIS = `import { Queue, Worker } from 'bullmq';
  import { Redis } from 'ioredis';
  const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
  await connection.multi().set('bytes', Buffer.of(255), 'PXAT', 9e12).hset('hash', '$a', 'b')
    .rpush('list', 'b', 'a').zadd('scores', '-inf', 'a', 1.5, 'b').xadd('stream', '*', 'a', 1).exec();
  const mail = new Queue('mail', { connection });
  const worker = new Worker('mail', null, { connection });
  await mail.add('a', 'failed');
  await (await worker.getNextJob('token')).moveToFailed(new Error('no such address'), 'token');
  await mail.add('a', 'active', { timestamp: 1 });
  await worker.getNextJob('token');
  await mail.add('a', 'last', { priority: 5000 });
  await mail.add('a', 'third', { priority: 1 });
  await mail.add('a', 'second');
  await mail.add('a', 'delayed', { jobId: 'own', timestamp: 1e12, delay: 3e12 });
  await mail.upsertJobScheduler('nightly', { every: 1e8 });
  await mail.pause();
  process.exit();`;

const redis = findRedis(['ioredis', 'bullmq']);
testIf('program' in redis)('Redis and BullMQ', async () => {
  assert.ok('program' in redis);
  await using server = await RedisServer.start(redis.program, false);
  const env = { REDIS_URL: server.socket };
  await using tango = await moved('redis', MORE_IN_REDIS, [server.socket, 'mail'], env);
  const keys = await tango.map('redis');
  assert.equal(
    keys.getMany(['hits:home', 'bytes', 'hash', 'list', 'city:Rome', 'scores', 'stream']),
    [
      '1',
      Buffer.of(255),
      { $a: 'b' },
      ['b', 'a'],
      new Set(['ann']),
      new Map(Object.entries({ a: -Infinity, b: 1.5 })),
      undefined,
    ],
  );
  assert.equal([keys.expiresAt('bytes'), keys.expiresAt('hash')], [9e12, undefined]);
  const mail = await tango.jobs('mail');
  assert.equal(
    mail.list('failed').map(({ error }) => error),
    ['no such address'],
  );
  assert.is(mail.stats().waiting, 5);
  const done: unknown[] = [];
  const stop = new AbortController();
  await mail.work(({ data }) => done.push(data) === 4 && stop.abort(), { signal: stop.signal });
  assert.equal(done, ['active', 'second', 'third', 'last']);
  assert.equal(
    mail.list('waiting').map(({ key, dueAt }) => [key, dueAt]),
    [['own', 4e12]],
  );
});

const zooKeeper = findZooKeeper();
testIf('jars' in zooKeeper)('ZooKeeper', async () => {
  assert.ok('jars' in zooKeeper);
  await using server = await ZooKeeperServer.start(zooKeeper.jars);
  const address = `127.0.0.1:${server.port}`;
  // The session is not closed, so its node is still there during the export.
  const more = `import zookeeper from 'node-zookeeper-client';
    const client = zookeeper.createClient(process.env.ZOOKEEPER, { sessionTimeout: 40_000 });
    client.connect();
    client.transaction().setData('/users/ann', Buffer.of(255)).create('/gone', zookeeper.CreateMode.EPHEMERAL)
      .commit((error) => process.exit(error ? 1 : 0));`;
  await using tango = await moved('zookeeper', more, [address], { ZOOKEEPER: address });
  const tree = await tango.namespace('tree');
  assert.equal(tree.children('/'), ['cities', 'mail', 'report', 'users']);
  const { data, stat } = tree.get('/users/ann');
  assert.equal([data, stat.version, stat.ctime > 0], [Buffer.of(255), 1, true]);
  assert.is(await tree.create('/mail/job-', 0, { sequential: true }), '/mail/job-0000000001');
});

guides.run();

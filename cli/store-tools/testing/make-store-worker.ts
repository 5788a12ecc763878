/**
 * Creates a sample store that uses every feature of the format. Every later version must be able to open it
 * (formats/README.md).
 *
 * Three processes write to the store in turn. The first closes it, the second is killed after a checkpoint,
 * and the third is killed with changes after that checkpoint.
 *
 *   node dist/cli/store-tools/testing/make-store-worker.js DIR
 */

import { spawnSync } from 'node:child_process';
import { TimeSlice } from '../../../runtime/log/time-slices.ts';
import { markDirectoryAsCopy, originOfCopy } from '../../../runtime/store/restored-store.ts';
import { TEMPORALS } from '../../../runtime/testing/temporal-samples.ts';
import { TangoRegister } from '../../../tango-objects/register/tango-register.ts';
import { attach, open, type Tango } from '../../../tango-objects/tango.ts';

const SIZES = { logBytes: 2 ** 18, entryBytesMax: 4096, storageUnits: 1, replicas: 1 };

const VALUES: readonly unknown[] = [
  null,
  true,
  0,
  -1.5,
  2 ** 40,
  Number.NaN,
  -0,
  12n ** 30n,
  'text, Größe, 文字',
  'long '.repeat(500),
  [1, [2, undefined]],
  { a: { b: 1 }, __proto__: null, $: 1 },
  new Date(0),
  new Map<unknown, unknown>([['key', new Set([1])]]),
  /a+/gi,
  new Uint8Array([1, 2, 3]),
  new Float64Array([0.5, -1]),
];

const CENTURY_MS = 100 * 365 * 86_400_000;

/**
 * Uses the features added in format 2. Runs before and after the checkpoint, so that they are stored both
 * as state and as operations.
 */
async function sinceFormat2(tango: Tango, key: string): Promise<void> {
  const expiring = await tango.sortedMap<string, number>('expiring');
  await expiring.set(`${key} lasts`, 1, { ttlMs: CENTURY_MS });
  await expiring.setIfAbsent(`${key} touched`, 2, { ttlMs: 60_000 });
  await expiring.touch(`${key} touched`, CENTURY_MS);
  await expiring.setIfVersion(`${key} expired`, 3, undefined, { ttlMs: 1 });
  await tango.until(() => (expiring.has(`${key} expired`) ? undefined : true));
  await expiring.set(`cleared ${key}`, 4);
  await expiring.clear({ prefix: 'cleared' });
  const jobs = await tango.jobs('jobs');
  await jobs.add(key, { key, delayMs: CENTURY_MS, priority: 3 });
  await jobs.add(key, { key: `${key} repeats`, everyMs: 60_000, delayMs: CENTURY_MS });
  await jobs.add(key, { key: `${key} fails`, retries: 0 });
  await jobs.add(key, { key: `${key} succeeds` });
  const stop = new AbortController();
  const work = jobs.work((job) => {
    if (job.key.endsWith('fails')) throw new Error('failed', { cause: 'on purpose' });
    stop.abort();
  }, stop);
  await work;
  const nodes = await tango.namespace('namespace');
  await nodes.create('/moving');
  await nodes.delete(await nodes.create('/moving/', undefined, { sequential: true }));
  await nodes.move('/moving', nodes, `/${key}`);
  await (await tango.lock('permits', { permits: 2 })).acquire();
  await addScheduledJobs(tango, key);
  await (await tango.counter('to rename')).add(1);
  await tango.rename('to rename', `renamed in the ${key}`);
  await tango.upgrade({ second: () => {}, ...(key === 'third' && { third: () => {} }) });
  await (await tango.object(VersionedRegister, `versioned in the ${key}`)).set(key);
}

class VersionedRegister extends TangoRegister<string> {
  static override readonly typeName = 'versioned register';
  static readonly version = 2;
}

async function addScheduledJobs(tango: Tango, key: string): Promise<void> {
  const jobs = await tango.jobs(`scheduled in the ${key}`);
  await jobs.limit({ concurrency: 2, max: 100, perMs: 1000 });
  await jobs.add(key, { key: 'done', keepMs: CENTURY_MS, timeoutMs: 60_000 });
  const stop = new AbortController();
  const work = jobs.work(async (job) => {
    await job.progress(0.5);
    return 'result';
  }, stop);
  await jobs.result('done');
  stop.abort();
  await work;
  await jobs.pause();
  await jobs.add(key, { key: 'nightly', cron: '0 3 * * *', timeZone: 'Europe/Rome' });
  for (const name of ['b', 'a'])
    await jobs.add(key, { key: name, group: 'group', backoffMsMax: 5000, jitter: 0.5 });
}

/** Uses the features added in format 3. Like sinceFormat2(), it runs before and after the checkpoint. */
async function sinceFormat3(tango: Tango, key: string): Promise<void> {
  const jobs = await tango.jobs(`timed in the ${key}`);
  const stop = new AbortController();
  const work = jobs.work((job) => {
    return job.key === 'postponed' ? job.retryIn(CENTURY_MS) : job.fail('on purpose');
  }, stop);
  // The clock is a day ahead at first, so that the worker moves a job and the rate limit afterwards.
  const { now } = Date;
  Date.now = () => now() + 86_400_000;
  await jobs.limit({ max: 1, perMs: 1 });
  await jobs.add(key, { key: 'moved', delayMs: CENTURY_MS });
  await jobs.add(key, { key: 'postponed' });
  await jobs.add(key, { key: 'kept failure', keepMs: CENTURY_MS });
  await tango.until(() => jobs.stats().failed || undefined);
  Date.now = now;
  await jobs.add(key, { key: 'after the correction' });
  await tango.until(() => jobs.stats().failed === 2 || undefined);
  stop.abort();
  await work;
  await jobs.add(key, { key: 'extra run', everyMs: CENTURY_MS });
  await jobs.runNow('extra run');
}

/**
 * Writes the linked records of format 4: committed, aborted, sent again, and without changes. Like
 * sinceFormat2(), it runs before and after the checkpoint.
 */
async function sinceFormat4(tango: Tango, key: string): Promise<void> {
  const client = await attach(tango.handle, { link: 'mailbox' });
  const name = `linked in the ${key}`;
  const map = await client.map<string, number>(name, { values: 'log' });
  const foreign = await tango.map<string, number>(name, { values: 'log' });
  const increment = (counted: string) => () => map.updateSync(counted, (n = 0) => n + 1);
  const conflictOnce = (): void => {
    if (increment('contended')() === 1) foreign.setSync('contended', 10);
  };
  const count = increment('count');
  const bodies = [count, () => map.get('count'), count, conflictOnce, count, count];
  // The length of the round must not depend on the speed of the machine.
  const { isOver } = TimeSlice.prototype;
  TimeSlice.prototype.isOver = () => false;
  await Promise.all([map.set('count', 0), ...bodies.map((body) => client.transact<unknown>(body))]);
  TimeSlice.prototype.isOver = isOver;
  await client.close();
}

/** Uses the features added in format 5. Like sinceFormat2(), it runs before and after the checkpoint. */
async function sinceFormat5(tango: Tango, key: string): Promise<void> {
  const codec = {
    encode: (text: string) => Buffer.from(text),
    decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
  };
  await (await tango.map<string, string>(`coded in the ${key}`, { codec })).set(key, key);
  const jobs = await tango.jobs(`failed in the ${key}`);
  await jobs.add(key, { key: 'deleted', retries: 0 });
  await jobs.add(key, { key: 'expired', retries: 0, keepMs: 1 });
  await jobs.add(key, { key: 'late error' });
  const stop = new AbortController();
  const work = jobs.work(async (job) => {
    if (job.key === 'late error') await job.finish();
    throw new Error('on purpose');
  }, stop);
  await tango.until(() => jobs.get('late error')?.state === 'failed' && !jobs.get('expired'));
  stop.abort();
  await work;
  await jobs.deleteFailed({ limit: 1 });
  const at = Temporal.Instant.from('2200-01-01T00:00Z');
  await jobs.add(key, { key: 'once', at });
  await jobs.add(key, { key: 'repeated', at, everyMs: 1000 });
  await (await tango.sortedMap(`times in the ${key}`)).set(at, TEMPORALS);
}

async function first(tango: Tango): Promise<void> {
  const map = await tango.map<number, unknown>('map');
  const list = await tango.list('list');
  for (const [key, value] of VALUES.entries()) {
    await map.set(key, value);
    await list.push(value);
  }
  const indexed = await tango.map<string, { by: string }>('values in the log', { values: 'log' });
  await indexed.set('one', { by: 'the first process' });
  await (await tango.register('register')).set({ is: 'set' });
  await (await tango.counter('counter')).add(41);
  await (await tango.set('set')).add('element');
  const sorted = await tango.sortedMap<number, string>('sorted map');
  for (const key of [3, 1, 2]) await sorted.set(key, `${key}`);
  await (await tango.queue('queue')).push(1, 2, 3);
  const nodes = await tango.namespace('namespace');
  await nodes.create('/a', 'data');
  await nodes.create('/a/b', { sequential: true }, { sequential: true });
  const ledgers = await tango.ledgers('ledgers');
  const ledger = await ledgers.create();
  await ledgers.append(ledger, Buffer.from('entry'));
  await (await tango.map('dropped')).set('a', 1);
  await tango.drop('dropped');
  await (await (await tango.lock('released')).acquire()).release();
  await tango.vacuum();
}

async function second(tango: Tango): Promise<void> {
  const map = await tango.map<string, unknown>('map');
  // Write enough to make the store reuse its first segments.
  for (let i = 0; i < 500; i++) await map.set('large', 'x'.repeat(2000) + i);
  const [counter, queue] = [await tango.counter('counter'), await tango.queue('queue')];
  await tango.transact(() => {
    counter.addSync(1);
    queue.shiftSync();
  });
  await sinceFormat2(tango, 'second');
  await sinceFormat3(tango, 'second');
  await sinceFormat4(tango, 'second');
  await sinceFormat5(tango, 'second');
  const crashing = await tango.jobs('crashing');
  await crashing.add('interrupted', { retries: 0 });
  await new Promise((started) => crashing.work(() => new Promise(() => started(true))));
  await tango.forget(await tango.checkpoint());
}

async function third(tango: Tango): Promise<void> {
  const position = await tango.log.append(Buffer.from('trimmed'), { streams: [7] });
  await tango.log.append(Buffer.from('left'), { streams: [7] });
  await tango.log.trim(position);
  await (await tango.lock('lock')).acquire();
  await sinceFormat2(tango, 'third');
  await sinceFormat3(tango, 'third');
  await sinceFormat4(tango, 'third');
  await sinceFormat5(tango, 'third');
  const crashing = await tango.jobs('crashing');
  await tango.until(() => crashing.stats().failed || undefined);
  // This value is larger than an entry.
  await (await tango.map('map')).set('very large', 'y'.repeat(20_000));
}

const RUNS = [first, second, third];

async function runProcess(directory: string, number: number): Promise<void> {
  // Store the larger maps as tables, and the other objects in slices.
  process.env.TANGOLOG_TEST_TABLE_BYTES = '1000';
  const tango = await open({ ...SIZES, directory, historyBytes: 2 ** 16 * (number + 1) });
  await RUNS[number](tango);
  if (number === 0) await tango.close();
  else process.kill(process.pid, 'SIGKILL');
}

const [, , directory, number] = process.argv;
if (number !== undefined) void runProcess(directory, Number(number));
else {
  for (const run of RUNS.keys()) {
    // The last run skips positions, like a restored store.
    if (run === RUNS.length - 1) markDirectoryAsCopy(directory, originOfCopy(0));
    const args = [import.meta.filename, directory, `${run}`];
    spawnSync(process.execPath, args, { stdio: 'inherit' });
  }
}

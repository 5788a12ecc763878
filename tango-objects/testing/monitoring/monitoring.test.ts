/** Tests objects(), export(), metrics(), diagnostics events and the dashboard's object panels. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { EtcdCluster, withEtcd } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { TangoEvents } from '../../../runtime/log/events.ts';
import { lowestHold } from '../../../runtime/log/pins.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { Copies } from '../../../runtime/objects/history/copies.ts';
import type { HistoryContext } from '../../../runtime/objects/history/history.ts';
import { countChanges } from '../../../runtime/stats/object-stats.ts';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { TangoLogMap } from '../../map/tango-log-map.ts';
import type { ExportOptions, Tango } from '../../tango.ts';
import { countJobs, holdJob } from '../jobs/job-peers.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { expireSession, OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 30_000;
const MARKUP = '"><img src=x>&';

const cases = withCaseFilter(suite('monitoring'));
const logs = new OpenedLogs({ logBytes: 2 ** 20, actorThreads: 1 });
const cleanups: (() => unknown)[] = [];
let etcd: EtcdCluster | undefined;
let prefixes = 0;
let placed = 0;

cases.after.each(async () => {
  await logs.close();
  for (const end of cleanups.splice(0)) end();
});
cases.after(() => etcd?.stop());

async function opened(place: string, link: 'direct' | 'mailbox'): Promise<[Tango, Tango]> {
  if (place === 'etcd') {
    etcd ??= await EtcdCluster.start();
    const options = { link, etcd: { endpoints: etcd.endpoints, prefix: `log${++prefixes}` } };
    return [await logs.openWithThreads(options), await logs.openWithThreads(options)];
  }
  const directory = place === 'disk' && temporaryDirectory();
  const tango = await (directory ? logs.openWithThreads({ link, directory }) : logs.open({ link }));
  return [tango, await logs.attach(tango)];
}

/**
 * Registers a test for logs in memory, on disk and over etcd. The short run uses only memory. `other` is a
 * second client with its own views; over etcd it acts as another process.
 */
function testAllBackends(name: string, body: (tango: Tango, other: Tango) => Promise<void>): void {
  // On disk and over etcd, consecutive tests alternate between the two links.
  const durableLink = ++placed % 2 === 0 ? 'direct' : 'mailbox';
  for (const place of ['memory', 'disk', 'etcd']) {
    const test = place === 'etcd' ? withEtcd(cases) : cases;
    for (const link of ['direct', 'mailbox'] as const) {
      if (place !== 'memory' && link !== durableLink) continue;
      test(`${name}: ${place}, ${link}`, async () => {
        await within(TIMEOUT_MS, name, body(...(await opened(place, link))));
      });
      if (!IS_LONG) return;
    }
  }
}

function collectEvents<N extends keyof TangoEvents>(
  name: N,
  also = (): unknown => 0,
): TangoEvents[N][] {
  const messages: TangoEvents[N][] = [];
  const onEvent = (message: unknown): void => {
    messages.push(message as TangoEvents[N]);
    also();
  };
  subscribe(`tangolog:${name}`, onEvent);
  cleanups.push(() => unsubscribe(`tangolog:${name}`, onEvent));
  return messages;
}

async function parsed(lines: AsyncIterable<string>): Promise<Record<string, unknown>[]> {
  const all = [];
  for await (const line of lines) all.push(JSON.parse(line));
  return all;
}

/** Fetches a page, or the first event of a stream. `words` is the text without markup. */
async function fetched(url: string) {
  const [response] = (await once(get(url, { agent: false }), 'response')) as [IncomingMessage];
  let text = '';
  for await (const part of response.setEncoding('utf8')) {
    text += part;
    if (text.startsWith('data: ') && text.endsWith('\n\n')) break;
  }
  return { status: response.statusCode, text, words: text.replace(/(?:<[^>]*>|\s)+/g, ' ') };
}

function waitUntilShown(url: string, words: RegExp): Promise<void> {
  return until(`${words} is shown`, async () => words.test((await fetched(url)).words));
}

/** Leaves the jobs object `mail` with one job that has failed twice and one waiting job. */
async function failJob(tango: Tango, error: Error): Promise<void> {
  const mail = await tango.jobs('mail');
  await mail.add('private data', { key: 'private key', retries: 1, backoffMs: 1 });
  await mail.add(MARKUP, { key: MARKUP, delayMs: 3_600_000 });
  const stop = new AbortController();
  const work = mail.work(() => Promise.reject(error), { signal: stop.signal });
  await tango.until(() => mail.stats().failed || undefined);
  stop.abort();
  await work;
}

testAllBackends(
  'objects() and metrics() reflect the changes of other threads',
  async (tango, other) => {
    const [checkpoints, failures] = [collectEvents('checkpoint'), collectEvents('job-failed')];
    await tango.map('a"\\\n');
    await (await other.map('a"\\\n')).set(1, 'x'.repeat(1000));
    const error = new Error('refused');
    await failJob(other, error);
    const failure = { object: 'mail', key: 'private key', error };
    assert.equal(failures, [
      { ...failure, attempt: 1, retriesLeft: 1 },
      { ...failure, attempt: 2, retriesLeft: 0 },
    ]);
    await (await other.lock('no object')).acquire();
    await other.counter('dropped');
    await other.drop('dropped');
    await until('the sizes', async () => (await tango.objects()).every(({ bytes }) => bytes > 0));
    const [{ bytes }, { bytes: ofJobs }] = await tango.objects();
    assert.equal(await tango.objects(), [
      { object: 'a"\\\n', class: 'map', bytes, elements: 1 },
      { object: 'mail', class: 'jobs', bytes: ofJobs },
    ]);
    assert.ok(bytes > 1000 && bytes < 1100, `bytes=${bytes}`);
    const position = await other.checkpoint();
    await tango.objects();
    const { memory, attached } = tango.stats();
    assert.ok(memory.used > bytes && memory.used < memory.limit);
    assert.equal(checkpoints, [{ position, bytes: memory.used, ms: checkpoints[0].ms }]);
    await tango.jobs('mail');
    const lines = tango.metrics().split('\n');
    for (const line of [
      `memory_used_bytes ${memory.used}`,
      `memory_limit_bytes ${memory.limit}`,
      `threads ${attached}`,
      'jobs{object="mail",state="waiting"} 1',
      'jobs{object="mail",state="running"} 0',
      'jobs{object="mail",state="failed"} 1',
      'jobs_failed_total{object="mail"} 1',
      'jobs_finished_total{object="mail"} 0',
      String.raw`object_elements{object="a\"\\\n",class="map"} 1`,
    ]) {
      assert.ok(lines.includes(`tangolog_${line}`), line);
    }
    assert.match(tango.metrics(), /^tangolog_appends_total [1-9]/m);
    await tango.close();
    for (const call of [
      () => tango.objects(),
      () => tango.metrics(),
      () => parsed(tango.export()),
    ]) {
      assert.is(await codeOf(call), 'ERR_CLOSED');
    }
  },
);

cases('metrics() reports the 100 largest objects', async () => {
  const tango = await logs.open();
  for (let i = 0; i < 100; i++) await tango.set(`empty ${i}`);
  await (await tango.queue('queue')).push(1);
  await (await tango.namespace('nodes')).create('/a', 1);
  const lines = tango.metrics().match(/(?<=^tangolog_object_elements).*/gm) ?? [];
  assert.is(lines.length, 100);
  assert.is(lines[0], '{object="nodes",class="namespace"} 2');
  assert.is(lines[1], '{object="queue",class="queue"} 1');
});

testAllBackends('an export is a snapshot, and does not prevent trimming', async (tango, other) => {
  const plain = await other.map('plain');
  const inLog = await other.map('in log', { values: 'log' });
  await Promise.all([plain.set('k', 1n), inLog.set('k', 'old'), inLog.set('l', 'older')]);
  const lines = tango.export()[Symbol.asyncIterator]();
  assert.match((await lines.next()).value, /^\{"tangolog":2,"logBytes":1048576,.*\}\n$/);
  await Promise.all([plain.clear(), inLog.clear(), other.counter('later')]);
  const covered = await other.checkpoint();
  await other.forget(covered);
  const { sequencer } = new LogMemory(tango.handle.buffers);
  await until('the trim', () => sequencer.trimMark() >= covered);
  assert.equal(await parsed({ [Symbol.asyncIterator]: () => lines }), [
    { object: 'plain', class: 'map', key: 'k', value: { $bigint: '1' } },
    { object: 'in log', class: 'log-map', key: 'k', value: 'old' },
    { object: 'in log', class: 'log-map', key: 'l', value: 'older' },
    { tangolog: 2, end: true, lines: 3 },
  ]);
  assert.is(tango.stats().views.objects, 0);
});

if (IS_LONG) {
  testAllBackends(
    'an export contains only whole transactions while threads are killed',
    async (tango, other) => {
      const jobs = await other.jobs('jobs');
      for (let added = 300; added <= 600; added += 300) {
        const worker = await countJobs(logs, other, 1);
        await Promise.all(Array.from({ length: 300 }, () => jobs.add('x', { backoffMs: 1 })));
        const trim = async (): Promise<void> => other.forget(await other.checkpoint());
        for (const meanwhile of [trim, () => worker.kill()]) {
          const [lines] = await Promise.all([parsed(tango.export()), meanwhile()]);
          // Each key appears once: as a job, or in the map of finished jobs.
          const keys = lines.flatMap(({ key }) => key ?? []);
          assert.equal([keys.length, new Set(keys).size], [added, added]);
        }
      }
    },
  );
}

cases(
  'an export restarts when a trim overtakes it, and eventually places a hold on the log',
  async () => {
    const tango = await logs.open({ logBytes: 2 ** 22 });
    const other = await logs.attach(tango);
    const map = await other.map('map', { values: 'log' });
    await Promise.all(Array.from({ length: 20 }, (_, i) => map.set(i, i)));
    const memory = new LogMemory(tango.handle.buffers);
    const { sequencer } = memory;
    const isHeld = (): boolean => lowestHold(memory) < Infinity;
    const junk = await other.register('junk');
    const { world } = tango as unknown as { world: HistoryContext };
    const holds: boolean[] = [];
    const copies = new Copies(world, { typeOf: () => TangoLogMap, hasValues: true });
    const [{ id }] = await copies.follow((all) => {
      holds.push(isHeld());
      const tail = other.log.tailSync();
      world.client.outsideFlight(() => {
        while (!holds.at(-1) && sequencer.trimMark() <= tail)
          junk.setSync(`${tail}${other.log.tailSync()}`.repeat(4000));
      });
      return all.filter(({ name }) => name === 'map');
    });
    assert.equal([...holds, isHeld()], [false, false, true, false]);
    assert.equal([...(copies.view(id)!.object as TangoLogMap)], [...map]);
  },
);

cases('an export contains the chosen objects, or is rejected before its first line', async () => {
  class Places extends TangoObject {
    apply(): void {}
    checkpoint(): void {}
    restore(): void {}
    override references(): [] {
      return [];
    }
  }
  const tango = await logs.open();
  await tango.object(Places, 'places');
  void (await tango.counter('count')).add(2);
  const lines = await parsed(tango.export({ objects: ['count', 'count'] }));
  assert.equal(lines.slice(1, -1), [{ object: 'count', class: 'counter', value: 2 }]);
  const first = (options: unknown) => () =>
    tango
      .export(options as ExportOptions)
      [Symbol.asyncIterator]()
      .next();
  assert.is(await codeOf(first({})), 'ERR_UNSUPPORTED');
  for (const options of [
    null,
    { object: [] },
    ...['count', [1], ['none']].map((objects) => ({ objects })),
  ]) {
    assert.is(await codeOf(first(options)), 'ERR_INVALID_ARGUMENT');
  }
});

testAllBackends(
  'a conflict is counted and published, and subscribers may use the log',
  async (tango) => {
    const [map, reported] = [await tango.map('map'), await tango.counter('told')];
    const theirs = await (await logs.attach(tango)).map('map');
    const conflicts = collectEvents('conflict', () => reported.addSync(1));
    let attempts = 0;
    await tango.transact(() => {
      map.setSync('to', map.get('from') ?? 0);
      if (++attempts === 1) theirs.setSync('from', 1);
    });
    assert.equal(conflicts, [{ attempt: 1, reads: [{ object: 'map', key: 'from' }] }]);
    assert.is(reported.value, 1);
    assert.match(tango.metrics(), /^tangolog_conflicts_total 1$/m);
  },
);

cases('each call that is rejected by a full log publishes one event', async () => {
  const tango = await logs.open();
  const full = collectEvents('full');
  const map = await tango.map('map');
  const large = 'x'.repeat(2 ** 20);
  const calls = [
    () => map.set(0, large),
    () => map.setSync(0, large),
    () => tango.transact(() => map.setSync(0, large)),
    async () => {
      for (;;) await tango.log.append(new Uint8Array(30_000));
    },
  ];
  for (const call of calls) {
    assert.is(await codeOf(call), 'ERR_LOG_FULL');
    assert.equal(
      full.splice(0).map(({ error }) => error.code),
      ['ERR_LOG_FULL'],
    );
  }
});

cases('an expired session publishes an event, and a closed session does not', async () => {
  const tango = await logs.open();
  const expired = collectEvents('session-expired');
  const lock = await tango.lock('lock');
  const hold = await lock.acquire();
  const writer = lock.holder?.writer;
  expireSession(tango);
  await hold.release();
  await lock.acquire();
  await tango.close();
  assert.equal(expired, [{ writer }]);
});

inLongRun(cases)(
  'a crashed job is published once, and a reconfiguration in each thread',
  async () => {
    const tango = await logs.openWithThreads({ actorThreads: 2 });
    const [failures, epochs] = [collectEvents('job-failed'), collectEvents('reconfigured')];
    const both = [await tango.jobs('jobs'), await (await logs.attach(tango)).jobs('jobs')];
    await both[0].add('x', { key: 'k' });
    const worker = await holdJob(logs, tango);
    for (const jobs of both) assert.is(jobs.stats().running, 1);
    await worker.kill();
    await until('the failure', () => failures.length > 0);
    await tango.kill('sequencer');
    const ofNow = () => epochs.filter(({ epoch }) => epoch === tango.stats().log.epoch);
    await until('the new epoch', () => ofNow().length === 2);
    const reported = failures.map(({ key, error }) => `${key} ${error}`);
    assert.equal(reported, ['k Error: the thread that ran it has ended']);
  },
);

testAllBackends(
  'the dashboard shows objects that its thread has not opened',
  async (tango, other) => {
    const map = await other.map('users');
    await map.set('ann', 1);
    await failJob(other, new Error('refused'));
    const lock = await other.lock('leader');
    const hold = await lock.acquire();
    const next = lock.acquire();
    const { url, dataUrl } = await tango.dashboard();
    const { cluster } = other.stats();
    const thread = tango.handle.buffers.sizes.actorThreads + 1;
    const holder = cluster ? `process ${cluster.process}` : `thread ${thread}`;
    await waitUntilShown(
      url,
      new RegExp(`users map 1 \\d+ B .* mail 1 0 1 .* .hidden. ${holder} token 1 1 `),
    );
    await waitUntilShown(
      dataUrl,
      /private key failed, attempt 2 \S+private data\S+ Error: refused .* due 2.* leader /,
    );
    await hold.release();
    await (await next).release();
    await other.drop('mail');
    await map.set('bob', 2, { ttlMs: 3_600_000 });
    await other.forget(await other.checkpoint());
    await waitUntilShown(url, /users map 2 \d+ B .*There are no jobs.*No lock is held/);
    await waitUntilShown(`${dataUrl}entries?map=users`, /bob\S+ 2 until 2.* UTC 1 to 2 of 2/);
    assert.is(tango.stats().views.objects, 0);
  },
);

cases('changes are counted by object, including transactions and multi-part changes', async () => {
  // The counts are estimated from sampled positions, so they are exact only if no checkpoint is among them.
  const tango = await logs.open({ compaction: false });
  const [a, b] = [await tango.map('a'), await tango.map('b')];
  const { world } = tango as unknown as { world: HistoryContext };
  const countsOf = async (change: () => unknown): Promise<number[]> => {
    const from = tango.log.tailSync();
    await change();
    return [...(await world.run(countChanges(world, from, tango.log.tailSync()))).values()];
  };
  assert.equal(await countsOf(() => Promise.all([a.set(1, 1), a.set(2, 1), b.set(1, 1)])), [2, 1]);
  assert.equal(await countsOf(() => tango.transact(() => [a.clearSync(), b.clearSync()])), [1, 1]);
  assert.equal(await countsOf(() => a.set(1, 'x'.repeat(70_000))), [1]);
  assert.equal(await countsOf(() => Array.from({ length: 512 }, (_, i) => b.setSync(0, i))), [512]);
});

cases('the dashboard shows data only at its secret URL, and escapes markup', async () => {
  const tango = await logs.open();
  await (await tango.map(MARKUP)).set(`private ${MARKUP}`, { [MARKUP]: `\u202e${MARKUP}` });
  await (await tango.lock(`private lock ${MARKUP}`)).acquire();
  await failJob(tango, new Error(`private ${MARKUP}`));
  const dashboard = await tango.dashboard();
  const { url, dataUrl } = dashboard;
  const secret = dataUrl.slice(url.length, -1);
  const entries = `entries?${new URLSearchParams({ map: MARKUP, find: MARKUP })}`;
  await waitUntilShown(dataUrl, /private key.*private lock/);
  for (const path of ['', 'events', entries]) {
    const { text } = await fetched(`${dataUrl}${path}`);
    assert.match(text, 'private &quot;&gt;&lt;img src=x&gt;&amp;');
    assert.not.match(text, /<img|\u202e/);
  }
  const foreign = new URL((await tango.dashboard()).dataUrl).pathname.slice(1);
  for (const path of ['', 'events', 'figures', entries, foreign, `${foreign}${entries}`]) {
    assert.not.match((await fetched(`${url}${path}`)).text, new RegExp(`private|<img|${secret}`));
  }
  assert.not.match(`${inspect(dashboard)}${JSON.stringify(dashboard)}`, secret);
});

cases(
  'the dashboard shows a pause, and the group and progress of a job at its secret URL',
  async () => {
    const tango = await logs.open();
    const jobs = await tango.jobs('jobs');
    await jobs.add(0, { group: `private ${MARKUP}` });
    const stop = new AbortController();
    const { url, dataUrl } = await tango.dashboard();
    let page = '';
    await jobs.work(
      async (job) => {
        stop.abort();
        await Promise.all([job.progress(`private ${MARKUP}`), jobs.pause()]);
        await waitUntilShown(
          dataUrl,
          /paused .*running, group .*private.*attempt 1, progress .*private/,
        );
        page = (await fetched(url)).text + (await fetched(dataUrl)).text.replace(/private/g, '');
      },
      { signal: stop.signal },
    );
    assert.match(page, 'paused');
    assert.not.match(page, /private|<img/);
  },
);

cases('the dashboard paginates the entries of a map, and searches keys', async () => {
  const tango = await logs.open();
  const map = await (await logs.attach(tango)).map('map', { values: 'log' });
  await Promise.all(Array.from({ length: 100 }, (_, i) => map.set(i, -i)));
  await tango.set('set');
  const { dataUrl } = await tango.dashboard();
  const page = (query: string) => fetched(`${dataUrl}entries?${query}`);
  assert.match((await page('map=map')).words, / 49 -49 1 to 50 of 100 next $/);
  assert.match((await page('map=map&from=50')).words, /value 50 .* previous 51 to 100 of 100 $/);
  assert.match((await page('map=map&find=77')).words, /value 77 -77 1 to 1 found among 100 $/);
  for (const query of ['map=set', 'map=none', 'map=%', 'map=map&from=-1', '']) {
    assert.is((await page(query)).status, 404, query);
  }
});

cases.run();

/**
 * Tests that metrics are current whichever thread did the work, and that the metrics of several logs can be
 * merged.
 */

import { inspect } from 'node:util';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { MetricsOptions } from '../../monitoring/metrics.ts';
import { mergeMetrics } from '../../monitoring/metrics-text.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { shortSlices } from '../support/short-slices.ts';

const MEGABYTE = 1_000_000;
const logs = new OpenedLogs({ logBytes: 2 ** 24, actorThreads: 1 });
const metrics = logs.suite('metrics');

function gauge(tango: Tango, name: string): number {
  return Number(new RegExp(`^tangolog_${name} (\\d+)$`, 'm').exec(tango.metrics())?.[1]);
}

async function fill(tango: Tango): Promise<void> {
  const map = await tango.map('map');
  for (let i = 0; i < 100; i++) await map.set(i, 'x'.repeat(MEGABYTE / 100));
}

function waitUntilReported(tango: Tango, megabytes: number): Promise<void> {
  const isShown = () =>
    Math.round((10 * gauge(tango, 'memory_used_bytes')) / MEGABYTE) === 10 * megabytes;
  return until(`${megabytes} MB are shown`, isShown);
}

/** Counts how often its state is encoded. */
class Probe extends TangoObject {
  static readonly typeName: string = 'probe';
  encodings = 0;
  bump(): Promise<unknown> {
    return this.update(0);
  }
  protected apply(): void {}
  protected checkpoint(): void {
    this.encodings++;
  }
  protected restore(): void {}
}

metrics('counters include the work of a thread that blocks and is then killed', async () => {
  const tango = await logs.openWithThreads({ compaction: false });
  await tango.map('map');
  const peer = await logs.attachThread(tango);
  const counted = () => ['appends_total', 'conflicts_total'].map((name) => gauge(tango, name));
  const [tail, [appends]] = [tango.log.tailSync(), counted()];
  peer.start(async ({ tango, library, report }) => {
    const [map, same] = [
      await tango.map('map'),
      await (await library.attach(tango.handle)).map('map'),
    ];
    for (let i = 0; i < 10; i++) map.setSync(i, i);
    let attempts = 0;
    tango.transactSync(() => {
      map.setSync('copy', map.get(0));
      if (++attempts === 1) same.setSync(0, -1);
    });
    report();
    for (;;);
  });
  await peer.reported();
  const expected = [appends + tango.log.tailSync() - tail, 1];
  assert.ok(expected[0] >= appends + 12);
  assert.equal(counted(), expected);
  await peer.kill();
  assert.equal(counted(), expected);
  await until('the thread is gone', () => gauge(tango, 'threads') === 1);
});

for (const compaction of [undefined, false] as const) {
  metrics(
    `sizes reflect another thread's changes without an append: compaction=${compaction}`,
    async () => {
      // In a smaller log, fill() would start a checkpoint, which appends in the background.
      const tango = await logs.open({ compaction, logBytes: 2 ** 27 });
      const other = await logs.attach(tango);
      await fill(other);
      const tail = tango.log.tailSync();
      await waitUntilReported(tango, 1);
      assert.ok((await tango.objects())[0].bytes > MEGABYTE);
      assert.equal([tango.log.tailSync(), tango.stats().all.checkpoints], [tail, 0]);
      await other.checkpoint();
      await (await other.map('map')).clear();
      await waitUntilReported(tango, 0);
      assert.ok((await tango.objects())[0].bytes < 100);
      await fill(other);
      await until('stats() includes the data', () => tango.stats().states.bytes > MEGABYTE);
      await other.drop('map');
      await other.close();
      await until('stats() reflects the drop', () => tango.stats().memory.used < MEGABYTE / 10);
    },
  );
}

metrics(
  'the first scrape after a restart includes the data, with or without a checkpoint',
  async () => {
    const directory = temporaryDirectory();
    const first = await logs.openWithThreads({ directory, durability: 'later' });
    await fill(first);
    await first.close();
    for (let round = 0; round < 2; round++) {
      const tango = await logs.openWithThreads({ directory });
      assert.ok(gauge(tango, 'memory_used_bytes') > MEGABYTE);
      await waitUntilReported(tango, 1);
      await tango.forget(await tango.checkpoint());
      await tango.close();
    }
  },
);

metrics('states are measured once after a change, and only if their size is read', async () => {
  const tango = await logs.open();
  const probe = await tango.object(Probe, 'probe');
  await probe.bump();
  const before = probe.encodings;
  assert.ok(tango.stats().all.appends > 0);
  assert.is(probe.encodings, before);
  tango.metrics();
  await until('the first measurement', () => probe.encodings === before + 1);
  await probe.bump();
  await until('a measurement without a scrape', () => probe.encodings === before + 2);
  for (let i = 0; i < 10; i++) await Promise.all([tango.metrics(), tango.objects()]);
  assert.is(probe.encodings, before + 2);
});

metrics(
  'stats() stays a snapshot, and can be read in a transaction and after close()',
  async () => {
    const tango = await logs.open();
    const early = tango.stats();
    await fill(tango);
    const map = await tango.map('map');
    tango.transactSync(() => {
      map.setSync('in a body', tango.stats().memory.limit);
    });
    await waitUntilReported(tango, 1);
    assert.is(early.memory.used, 0);
    assert.match(inspect(tango.stats()), /memory: \{ used: \d{7}, limit/);
    await tango.close();
    assert.ok(structuredClone(tango.stats()).memory.used > MEGABYTE);
  },
);

metrics('measuring disturbs neither checkpoints nor close()', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const map = await tango.map<number, number>('map');
  const keys = Array.from({ length: 30_000 }, (_, i) => i);
  await Promise.all(keys.map((key) => map.set(key, 0)));
  for (let round = 1; round <= 4; round++) {
    const checkpoint = (round % 2 === 0 ? tango : other).checkpoint();
    await Promise.all([
      tango.objects(),
      checkpoint,
      map.set(round, round),
      map.delete(100 + round),
    ]);
    await tango.forget(await checkpoint);
    const restored = await (await logs.attach(tango)).map('map');
    assert.equal([restored.size, restored.get(round)], [keys.length - round, round]);
  }
  await map.set(0, 1);
  tango.metrics();
  await tango.close();
  assert.is(tango.stats().busy, 0);
});

metrics(
  'the first reading includes the data, even if another thread appends meanwhile',
  async () => {
    const tango = await logs.open();
    await fill(tango);
    const stats = (await logs.attach(tango)).stats();
    tango.log.appendSync(new Uint8Array(1));
    assert.ok(stats.memory.used >= MEGABYTE);
  },
);

metrics('a measurement yields to a checkpoint in its thread', async () => {
  const tango = await logs.open();
  const map = await tango.map('map');
  await tango.transact(() => {
    for (let key = 0; key < 50_000; key++) map.setSync(key, key);
  });
  const { checkpointer, run } = viewsOf(tango);
  using _slices = shortSlices(32);
  const measured = run(checkpointer.measure(() => false));
  await tango.checkpoint();
  assert.is(await measured, undefined);
});

metrics('reports all job states of the 100 queues with the most jobs, and no others', async () => {
  const tango = await logs.open();
  for (let i = 0; i < 102; i++) await tango.jobs(`empty ${i}`);
  await (await tango.jobs('busy')).add('job');
  const lines = tango.metrics().match(/^tangolog_jobs\{.*/gm) ?? [];
  assert.is(lines.length, 3 * 100);
  assert.equal(lines.slice(0, 3), [
    'tangolog_jobs{object="busy",state="waiting"} 1',
    'tangolog_jobs{object="busy",state="running"} 0',
    'tangolog_jobs{object="busy",state="failed"} 0',
  ]);
});

metrics('mergeMetrics groups the samples of two logs by metric', async () => {
  const [one, other] = [await logs.open(), await logs.open()];
  for (const tango of [one, other]) await tango.jobs('a} "b"\n');
  const text = mergeMetrics(
    one.metrics({ labels: { zone: 'z', log: 'one' } }),
    other.metrics({ labels: { log: 'a"\\\n' } }),
  );
  const lines = text.split('\n');
  assert.is(lines.pop(), '');
  const threads = lines.findIndex((line) => line.includes('tangolog_threads'));
  assert.equal(lines.slice(threads, threads + 4), [
    '# HELP tangolog_threads Threads that are attached.',
    '# TYPE tangolog_threads gauge',
    'tangolog_threads{log="one",zone="z"} 1',
    String.raw`tangolog_threads{log="a\"\\\n"} 1`,
  ]);
  assert.match(
    text,
    String.raw`tangolog_jobs{log="one",zone="z",object="a} \"b\"\n",state="failed"} 0`,
  );
  const names = lines.map((line) => /tangolog_\w+/.exec(line)?.[0]);
  const groups = names.filter((name, i) => name !== names[i - 1]);
  assert.equal(groups, [...new Set(names)]);
  assert.is(lines.filter((line) => line.startsWith('#')).length, 2 * groups.length);
  assert.ok(lines.every((line) => line.startsWith('#') || line.includes('{log="')));
});

metrics('rejects invalid labels, and logs with identical labels', async () => {
  const tango = await logs.open();
  const names = ['', '1a', 'a-b', 'a\n', 'é', '__a', 'object', 'class', 'state', 'le', 'quantile'];
  const allLabels = [
    ...names.map((name) => ({ [name]: 'a' })),
    ...['', 1, undefined].map((log) => ({ log })),
    ...[null, 'a', ['a'], new Map([['a', 'b']])],
  ];
  for (const options of [null, { log: 'a' }, ...allLabels.map((labels) => ({ labels }))]) {
    const code = await codeOf(() => tango.metrics(options as MetricsOptions));
    assert.is(code, 'ERR_INVALID_ARGUMENT', inspect(options));
  }
  const [ab, ba] = [
    { a: '1', b: '2' },
    { b: '2', a: '1' },
  ].map((labels) => tango.metrics({ labels }));
  for (const texts of [[ab, ba], [tango.metrics(), tango.metrics()], ['up 1\n'], [[ab]]]) {
    assert.is(await codeOf(() => mergeMetrics(...(texts as string[]))), 'ERR_INVALID_ARGUMENT');
  }
});

metrics.run();

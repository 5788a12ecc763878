/**
 * The size limit is a policy that rejects only growth. Without it, only memory or disk space limits the
 * log.
 */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { Checkpointer } from '../../../runtime/objects/checkpoints/checkpointer.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { Tango } from '../../tango.ts';
import { countCalls } from '../support/call-counts.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const sizeLimit = logs.suite('size limit');

const MIB = 2 ** 20;
const SMALL = { logBytes: MIB / 4, entryBytesMax: 4096, link: 'direct' } as const;
const VALUE = 'x'.repeat(1000);

/** Calls `add` until it fails with ERR_LOG_FULL. */
async function fill(
  add: (i: number) => Promise<unknown>,
): Promise<{ count: number; error: TangoError }> {
  for (let count = 0; count < 10_000; count++) {
    try {
      await add(count);
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_LOG_FULL') throw error;
      return { count, error };
    }
  }
  throw new Error('no change was rejected');
}

/**
 * Fills the map `m` with the keys from `first` on. After fill(), a checkpoint may still be running, and the
 * data may exceed the limit by the estimate's tolerance. So the last values are added again, after a
 * checkpoint.
 */
async function fillExactly(tango: Tango, first: number): ReturnType<typeof fill> {
  const map = await tango.map('m');
  const kept = (await fill((i) => map.set(first + i, VALUE))).count - 3;
  for (let i = 0; i < 3; i++) await map.delete(first + kept + i);
  await tango.checkpoint();
  const { count, error } = await fill((i) => map.set(first + kept + i, VALUE));
  return { count: kept + count, error };
}

async function nextMilliseconds(): Promise<void> {
  const due = Date.now() + 1;
  await until('the entries have expired', () => Date.now() > due);
}

sizeLimit(
  'the error names the option and has consistent sizes, and repeated rejections do not remeasure',
  async () => {
    const tango = await logs.open(SMALL);
    const map = await tango.map('m');
    const { count, error } = await fillExactly(tango, 0);
    const numbers = /needed=(\d+), free=(\d+), used=(\d+), max=(\d+)/.exec(error.message) ?? [];
    const [needed, free, used, max] = numbers.slice(1).map(Number);
    assert.match(error.message, `logBytes=${SMALL.logBytes}`);
    assert.is(max, Math.floor(0.45 * SMALL.logBytes));
    assert.is(used + free, max);
    assert.ok(needed > free && needed < 1100);
    assert.ok(count * 1000 > 0.95 * max && count * 1000 < max, `${count} values`);
    const tail = tango.log.tailSync();
    const measurements = await countCalls(Checkpointer.prototype, 'measure', async () => {
      for (let i = 0; i < 100; i++)
        assert.is(await codeOf(() => map.set(-1, VALUE)), 'ERR_LOG_FULL');
    });
    assert.ok(measurements <= 1, `${measurements} measurements`);
    assert.is(tango.log.tailSync(), tail);
  },
);

sizeLimit(
  'at the limit, values can be replaced, and each deletion frees space for another value',
  async () => {
    const tango = await logs.open(SMALL);
    const map = await tango.map('m');
    const { count } = await fillExactly(tango, 1000);
    const other = await (await logs.attach(tango)).map('m');
    for (let i = 0; i < 300; i++) {
      await map.set(1000 + i, VALUE.toUpperCase());
      assert.is(await other.delete(1000 + i), true);
      await map.set(1000 + count + i, VALUE);
    }
    assert.is(map.size, count);
  },
);

sizeLimit('a deletion succeeds in the same tick as rejected additions', async () => {
  const map = await (await logs.open(SMALL)).map('m');
  await fill((i) => map.set(i, VALUE));
  const changes = [map.set(-1, VALUE.repeat(3)), map.delete(0), map.set(-2, VALUE.repeat(2))];
  const outcomes = await Promise.allSettled(changes);
  assert.equal(
    outcomes.map(({ status }) => status),
    ['rejected', 'fulfilled', 'rejected'],
  );
});

sizeLimit('clearing or dropping an object frees its space immediately', async () => {
  const tango = await logs.open(SMALL);
  const [map, queue] = [await tango.map('m'), await tango.queue('q')];
  const { count } = await fill((i) => map.set(i, VALUE));
  await map.clear();
  assert.ok((await fill(() => queue.push(VALUE))).count >= count - 3);
  await tango.drop('q');
  assert.ok((await fill((i) => map.set(i, VALUE))).count >= count - 3);
});

sizeLimit('a job backlog that fills the log can be processed', async () => {
  const jobs = await (await logs.open(SMALL)).jobs('mail');
  const { count } = await fill(() => jobs.add(VALUE));
  const stop = new AbortController();
  let done = 0;
  const working = jobs.work(() => void done++, { signal: stop.signal });
  await until('all jobs are done', () => done === count);
  stop.abort();
  await working;
  await jobs.add(VALUE);
});

sizeLimit('expired entries do not count, even in a map that no thread has open', async () => {
  const tango = await logs.open(SMALL);
  const map = await tango.map('m');
  for (let batch = 0; batch < 8; batch++) {
    const keys = Array.from({ length: 50 }, (_, i) => 50 * batch + i);
    await Promise.all(keys.map((key) => map.set(key, VALUE, { ttlMs: 1 })));
    await nextMilliseconds();
  }
  await map.clear();
  const other = await logs.attach(tango);
  const cache = await other.map('cache');
  for (let key = 0; key < 90; key++) cache.setSync(key, VALUE, { ttlMs: 1 });
  await other.close();
  await nextMilliseconds();
  assert.ok((await fill((i) => map.set(i, VALUE))).count > 105);
});

sizeLimit('another thread takes over from a blocked checkpoint writer', async () => {
  const tango = await logs.open(SMALL);
  const map = await tango.map('m');
  const { views, threads, sizes } = new LogMemory((await logs.attach(tango)).handle.buffers);
  assert.ok(
    views.tryLock(AdvisoryLock.CHECKPOINT, threads.incarnation(sizes.actorThreads + 1), () => true),
  );
  for (let i = 0; i < 600; i++) await map.set(i % 10, VALUE);
  assert.ok(tango.stats().thread.checkpoints > 0);
});

sizeLimit('a store remembers its limit until Infinity removes it', async () => {
  const limited = await logs.openWithThreads({
    ...SMALL,
    directory: logs.directory,
    durability: 'later',
  });
  const map = await limited.map('m');
  const { count } = await fill((i) => map.set(i, VALUE));
  await limited.close();
  for (const [options, code] of [
    [{}, 'ERR_LOG_FULL'],
    [{ logBytes: Infinity }, 'none'],
    [{}, 'none'],
  ] as const) {
    await using tango = await logs.openWithThreads({ ...options, directory: logs.directory });
    const same = await tango.map('m');
    assert.ok(same.size >= count);
    assert.is(await codeOf(() => same.set(same.size, VALUE.repeat(3))), code);
  }
});

inLongRun(sizeLimit)('without a limit, a log can exceed 256 MiB', async () => {
  const payload = new Uint8Array(60_000);
  for (const options of [{}, { directory: logs.directory, durability: 'later' }] as const) {
    await using tango = await logs.openWithThreads({
      ...options,
      replicas: 1,
      storageUnits: 1,
      logBytes: Infinity,
    });
    for (let i = 0; i < 5000; i++) tango.log.appendSync(payload.fill(i));
    const first = tango.log.readSync(0);
    assert.ok(first.kind === 'data' && first.payload[0] === 0);
    const { chunks, freeChunks } = tango.stats().log.units[0];
    assert.is(
      chunks - freeChunks < 200,
      'directory' in options,
      'on disk, memory holds only a window',
    );
  }
});

sizeLimit('credits each shift in a batch with the size of its own element', async () => {
  const tango = await logs.open(SMALL);
  const queue = await tango.queue<string>('queue');
  for (const length of [3000, 100, 500, 1000]) await queue.push('x'.repeat(length));
  await fill(() => queue.push(VALUE));
  const { usage } = new LogMemory(tango.handle.buffers);
  const before = usage.snapshot().growth;
  await Promise.all([queue.shift(), queue.shift(), queue.shift(), queue.shift()]);
  const credited = before - usage.snapshot().growth;
  assert.ok(Math.abs(credited - 4600) < 50, `credited=${credited}`);
});

sizeLimit.run();

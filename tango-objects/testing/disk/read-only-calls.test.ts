/** Tests the calls of a log that was opened with `readOnly`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import {
  codeAndOutcomeOf,
  codeOf,
  temporaryDirectory,
} from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { TangoRegister } from '../../register/tango-register.ts';
import { open, type Tango } from '../../tango.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const HOUR_MS = 3_600_000;
const BYTES = Buffer.from('bytes');
const realNow = Date.now;
const calls = suite('the calls of a read-only log');

calls.after.each(() => {
  Date.now = realNow;
});

function skipHours(hours: number): void {
  Date.now = () => realNow() + hours * HOUR_MS;
}

/** Calls `read` on a backup of what `write` has written, and checks that the log does not grow. */
async function inBackup(
  write: (tango: Tango) => Promise<unknown>,
  read: (tango: Tango) => Promise<unknown>,
  options: OpenOptions = {},
): Promise<void> {
  const directory = temporaryDirectory();
  await using writer = await open();
  await write(writer);
  const tail = await writer.backup(directory);
  await writer.close();
  await using tango = await open({ ...options, directory, readOnly: true });
  await within(60_000, 'the reads', read(tango));
  await tango.close();
  assert.is(tango.stats().log.tail, tail);
}

async function objectsOf(tango: Tango) {
  return {
    map: await tango.map<string, number>('map'),
    set: await tango.set('set'),
    list: await tango.list('list'),
    queue: await tango.queue('queue'),
    counter: await tango.counter('counter'),
    register: await tango.register('register'),
    ledgers: await tango.ledgers('ledgers'),
    tree: await tango.namespace('tree'),
    jobs: await tango.jobs('jobs'),
    lock: await tango.lock('lock'),
  };
}

async function fillObjects(tango: Tango): Promise<void> {
  const { map, queue, tree, jobs, lock, ledgers } = await objectsOf(tango);
  await map.set('a', 1);
  await queue.push(1);
  await ledgers.append(await ledgers.create(), BYTES);
  await tree.create('/leader', 1, { ephemeral: true });
  await jobs.add(1, { key: 'job', keepMs: HOUR_MS });
  await lock.acquire();
}

/** Returns calls that change the log, or wait for a change. */
async function changesOf(tango: Tango): Promise<(() => unknown)[]> {
  const { map, set, list, queue, counter, register, ledgers, tree, jobs, lock } =
    await objectsOf(tango);
  const { log } = tango;
  return [
    () => map.set('a', 2),
    () => map.setSync('a', 2, { ttlMs: 1 }),
    () => map.delete('missing'),
    () => map.setIfAbsent('a', 2),
    () => map.update('a', () => 2),
    () => map.touch('a', 1),
    () => map.clear(),
    () => set.add(1),
    () => list.push(1),
    () => queue.shift(),
    () => queue.take(),
    () => counter.add(1),
    () => register.compareAndSet(1, 2),
    () => ledgers.create(),
    () => tree.create('/node', 1, { ephemeral: true }),
    () => tree.watch('/').next(),
    () => jobs.add(1),
    () => jobs.work(() => {}),
    () => jobs.drain(),
    () => lock.acquire(),
    () => lock.tryAcquire(),
    () => lock.tryAcquireSync(),
    () => tango.transact(() => void map.set('a', 2)),
    () => tango.transactSync(() => map.setSync('a', 2)),
    () => tango.until(() => map.get('missing')),
    () => tango.drop('map'),
    () => tango.drop('missing'),
    () => tango.rename('map', 'other'),
    () => tango.checkpoint(),
    () => tango.forget(1),
    () => tango.vacuum(),
    () => tango.upgrade({ step1: () => {} }),
    () => tango.migrate({ etcd: { endpoints: [], prefix: 'p' } }),
    () => log.append(BYTES),
    () => log.appendSync(BYTES),
    () => log.appendMany([BYTES]),
    () => log.appendManySync([BYTES]),
    () => log.trim(0),
    () => log.trimSync(0),
    () => log.trimPrefix(1),
    () => log.reconfigure({ add: 2 }),
  ];
}

for (const write of [objectsOf, fillObjects]) {
  calls(`rejects every change and every wait after ${write.name}()`, () =>
    inBackup(write, async (tango) => {
      const changes = await changesOf(tango);
      for (const change of changes)
        assert.is(await codeAndOutcomeOf(change), 'ERR_READ_ONLY not-applied', String(change));
      assert.is((await tango.map('map')).get('a'), write === fillObjects ? 1 : undefined);
      await tango.close();
      assert.is(await codeOf(changes[0]), 'ERR_CLOSED');
    }),
  );
}

calls('reads objects, sessions and history as they are stored', () =>
  inBackup(fillObjects, async (tango) => {
    const { map, queue, tree, jobs, lock, ledgers } = await objectsOf(tango);
    const read = () => [map.get('a'), queue.peek(), tree.children('/'), lock.holder?.token];
    for (const readOnly of [true, false])
      assert.equal(await tango.transact(read, { readOnly }), [1, 1, ['leader'], 1]);
    assert.equal(Buffer.from(ledgers.read(ledgers.list()[0])[0]), BYTES);
    assert.is(await tango.until(() => map.get('a')), 1);
    assert.is(await codeOf(jobs.result('job')), 'ERR_READ_ONLY');
    const positions: number[] = [];
    for await (const { position } of tango.changes({ from: 0, objects: ['map'] }))
      positions.push(position);
    assert.is(positions.length, 1);
    assert.is((await (await tango.at(positions[0])).map('map')).size, 0);
    assert.is((await tango.objects()).length, 9);
    assert.match(tango.metrics(), 'object="map"');
    await tango.flush();
  }),
);

calls('creates no object', () =>
  inBackup(
    async () => {},
    async (tango) => {
      assert.is(await codeOf(tango.map('missing')), 'ERR_NO_OBJECT');
      const lock = await tango.lock('lock');
      assert.is(
        tango.transactSync(() => lock.holder),
        undefined,
      );
      assert.is(await codeOf(lock.acquire()), 'ERR_READ_ONLY');
      assert.equal(await tango.objects(), []);
    },
  ),
);

calls('compares versions and upgrade steps without recording them', async () => {
  const classOf = (version: number) =>
    class extends TangoRegister<string> {
      static override readonly typeName = 'versioned';
      static readonly version = version;
    };
  const step = async (tango: Tango) => (await tango.object(classOf(2), 'name')).set('ann');
  await inBackup(
    (tango) => tango.upgrade({ step1: step }),
    async (tango) => {
      await tango.upgrade({ step1: step });
      assert.is(await codeOf(tango.upgrade({ step1: step, step2: step })), 'ERR_READ_ONLY');
      assert.is(await codeOf(tango.upgrade({})), 'ERR_OLD_VERSION');
      assert.is(await codeOf(tango.object(classOf(1), 'name')), 'ERR_OLD_VERSION');
      assert.is((await tango.object(classOf(3), 'name')).get(), 'ann');
    },
  );
});

calls('serves a pool, also after the sequencer has died', async () => {
  const module = join(temporaryDirectory(), 'tasks.mjs');
  const tasks = ['get', 'delete'].map(
    (name) =>
      `export const ${name}Key = async (tango, key) => (await tango.map('map')).${name}(key);`,
  );
  writeFileSync(module, tasks.join('\n'));
  await inBackup(fillObjects, async (tango) => {
    const pool = tango.pool({ module, maxThreads: 1 });
    await tango.kill('sequencer');
    assert.is(await pool.run('getKey', 'a'), 1);
    assert.is(await codeOf(pool.run('deleteKey', 'a')), 'ERR_READ_ONLY');
  });
});

const indexes = { value: { by: (value: number) => value, version: 1, stored: true } };

async function mapsOf(tango: Tango) {
  return [
    await tango.map<number, number>('map', { indexes }),
    await tango.sortedMap<number, number>('sorted', { indexes }),
    await tango.map<number, number>('log', { indexes: { value: indexes.value.by }, values: 'log' }),
  ];
}

for (const form of ['changes', 'tables', 'cached tables']) {
  calls(`hides the entries that are due, before and after the open: ${form}`, async () => {
    // The keys below 600 live for one hour, the keys below 1,200 for three hours, and key 1,200 forever.
    const keys = Array.from({ length: 1201 }, (_, key) => key);
    const expiryOf = (key: number) => (key < 1200 ? { ttlMs: (key < 600 ? 1 : 3) * HOUR_MS } : {});
    const write = async (tango: Tango): Promise<void> => {
      for (const map of await mapsOf(tango))
        await Promise.all(keys.map((key) => map.set(key, key, expiryOf(key))));
      if (form !== 'changes') await tango.checkpoint();
    };
    const read = async (tango: Tango): Promise<void> => {
      skipHours(2);
      const maps = await mapsOf(tango);
      const expectFrom = (first: number): void => {
        const live = keys.slice(first);
        for (const map of maps) {
          assert.equal([map.size, map.count({ index: 'value' })], [live.length, live.length]);
          assert.equal([map.get(first - 1), map.find('value', first - 1)], [undefined, []]);
          assert.equal([...map.values()], live);
          assert.equal([...map.range({ index: 'value', limit: 1 })], [[first, first]]);
        }
      };
      expectFrom(600);
      await tango.transact(() => {
        skipHours(4);
        expectFrom(600);
      });
      await tango.transact(() => expectFrom(1200));
      expectFrom(1200);
    };
    await inBackup(write, read, form === 'cached tables' ? { cacheBytes: 2 ** 16 } : {});
  });
}

calls('hides the result of a job after its keepMs', async () => {
  const write = async (tango: Tango): Promise<void> => {
    const jobs = await tango.jobs('jobs');
    void jobs.work(() => 'result');
    await jobs.result(await jobs.add(1, { key: 'job', keepMs: HOUR_MS }));
  };
  await inBackup(write, async (tango) => {
    const jobs = await tango.jobs('jobs');
    assert.is(await jobs.result('job'), 'result');
    skipHours(2);
    assert.is(jobs.get('job'), undefined);
  });
});

calls('hides many results of repeating jobs that expire at the same time', async () => {
  const keys = Array.from({ length: 1100 }, (_, n) => `${n}`);
  const write = async (tango: Tango): Promise<void> => {
    const now = realNow();
    Date.now = () => now;
    const jobs = await tango.jobs('jobs');
    await Promise.all(
      keys.map((key) => jobs.add(1, { key, delayMs: 0, everyMs: 9 * HOUR_MS, keepMs: HOUR_MS })),
    );
    void jobs.work(() => 'result', { concurrency: 100 });
    await Promise.all(keys.map((key) => jobs.result(key)));
  };
  await inBackup(write, async (tango) => {
    const jobs = await tango.jobs('jobs');
    assert.is(jobs.get('1099')?.result, 'result');
    skipHours(2);
    assert.is(jobs.get('1099')?.result, undefined);
  });
});

calls.run();

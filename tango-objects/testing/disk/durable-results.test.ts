/** A result from an on-disk log must depend only on durable data (protocol.md#durable). */

import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import {
  codeAndOutcomeOf,
  codeOf,
  temporaryDirectory,
} from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { idlePolls } from '../support/call-counts.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const ROUNDS = 5;
const DEADLINE_MS = 10_000;

const durableResults = withCaseFilter(suite('durable results'));
const logs = new OpenedLogs();
const directory = temporaryDirectory();

durableResults.after(() => logs.close());

durableResults('a lock passes to the next holder only after the release is durable', async () => {
  const tango = await logs.openWithThreads({ directory, logBytes: 2 ** 20, entryBytesMax: 4096 });
  const [first, second] = [await tango.lock('l'), await (await logs.attach(tango)).lock('l')];
  const { sequencer } = new LogMemory(tango.handle.buffers);
  for (let round = 0; round < ROUNDS; round++) {
    const hold = await first.acquire();
    const acquired = second.acquire();
    await until('the next holder waits', () => first.waiting === 1);
    await tango.flush();
    const releasedAt = tango.log.tailSync();
    const released = hold.release();
    const next = await within(DEADLINE_MS, 'the next holder', acquired);
    assert.ok(sequencer.durableMark() > releasedAt, 'the release is on the disk');
    await released;
    await next.release();
  }
});

inLongRun(durableResults)(
  'until() ends its wait only after the data that it found is durable',
  async () => {
    const options = { directory: join(directory, 'until'), logBytes: 2 ** 20, entryBytesMax: 4096 };
    const tango = await logs.openWithThreads(options);
    const other = await logs.attach(tango);
    const [counter, same] = [await tango.counter('c'), await other.counter('c')];
    const { sequencer } = new LogMemory(tango.handle.buffers);
    for (let round = 1; round <= 4 * ROUNDS; round++) {
      const found = other.until(() => same.value === round || undefined);
      await tango.flush();
      const changedAt = tango.log.tailSync();
      const changed = counter.add(1);
      await within(DEADLINE_MS, 'the change', found);
      assert.ok(sequencer.durableMark() > changedAt, 'what was found is on the disk');
      await changed;
    }
  },
);

const LATER = { durability: 'later' } as const;
const COMMIT = { durability: 'commit' } as const;
const SMALL = { logBytes: 2 ** 24, entryBytesMax: 4096 };

/** Holds the write lock while `calls` runs, so that nothing reaches the disk. */
async function withoutDisk<T>(tango: Tango, calls: () => Promise<T>): Promise<T> {
  const { writeLock, threads, sizes } = new LogMemory(tango.handle.buffers);
  const owner = threads.incarnation(sizes.actorThreads);
  await until('the write lock is free', () => writeLock.transfer(WriteLockState.FREE, owner));
  try {
    return await within(DEADLINE_MS, 'calls that need no disk', calls());
  } finally {
    writeLock.transfer(owner, WriteLockState.FREE);
  }
}

for (const link of LINKS) {
  durableResults(`no object opened with 'later' waits for the disk, ${link}`, async () => {
    const tango = await logs.openWithThreads({ ...SMALL, link, directory: join(directory, link) });
    const [map, sorted, inLog, counter, register, set, list, queue, jobs, nodes, ledgers, lock] =
      await Promise.all([
        tango.map<string, number>('map', LATER),
        tango.sortedMap('sorted', LATER),
        tango.map('in log', { ...LATER, values: 'log' }),
        tango.counter('counter', LATER),
        tango.register('register', LATER),
        tango.set('set', LATER),
        tango.list('list', LATER),
        tango.queue('queue', LATER),
        tango.jobs('jobs', LATER),
        tango.namespace('nodes', LATER),
        tango.ledgers('ledgers', LATER),
        tango.lock('lock', LATER),
      ]);
    await withoutDisk(tango, async () => {
      map.setSync('a', 1);
      assert.is(await map.update('a', (n = 0) => n + 1), 2);
      assert.is(map.deleteSync('b'), false);
      assert.is(
        tango.transactSync(() => map.get('a')),
        2,
      );
      await Promise.all([sorted.set(1, 1), inLog.set(1, 1), counter.add(1), register.set(1)]);
      await Promise.all([set.add(1), list.push(1), queue.take(), queue.push(1), jobs.add(1)]);
      await Promise.all([nodes.create('/a', 1), ledgers.create()]);
      const [hold, next] = [await lock.acquire(), lock.acquire()];
      await hold.release();
      (await next).releaseSync();
    });
    await until('the background flush', () => tango.stats().disk?.behind === 0);
  });
}

for (const durability of ['commit', 'later'] as const) {
  durableResults(
    `object and call options determine what waits for the disk in a '${durability}' log`,
    async () => {
      const options = { ...SMALL, durability, directory: join(directory, durability) };
      const tango = await logs.openWithThreads(options);
      const [soon, sure] = [await tango.map('soon', LATER), await tango.map('sure', COMMIT)];
      const plain = await tango.map('plain');
      assert.is(await tango.map('plain', { durability: undefined }), plain);
      const resolved: string[] = [];
      const all = await withoutDisk(tango, async () => {
        soon.setSync('due', 1, { ttlMs: 1 });
        for (const end = Date.now() + 2; Date.now() < end;);
        const calls = Object.entries({
          'waits: a change': sure.set(1, 1),
          'a change': soon.set(1, 1),
          'waits: both': tango.transact(() => [soon.setSync(2, 1), sure.setSync(2, 1)]),
          'one is only read': tango.transact(() => soon.setSync(3, sure.get(1))),
          'waits: only a read': tango.transact(() => sure.get(1)),
          'waits: a read beside an expiry': tango.transact(() => [soon.get('due'), sure.get(1)]),
          'waits: a part against the whole': tango.transact(
            () => tango.transactSync(() => 1, COMMIT),
            LATER,
          ),
          'by its option': tango.transact(() => sure.setSync(4, 1), LATER),
          'waits: by its option': tango.transact(() => soon.setSync(5, 1), COMMIT),
          'waits: by a part': tango.transact(() =>
            tango.transactSync(() => soon.setSync(6, 1), COMMIT),
          ),
          [durability === 'commit' ? 'waits: as the log' : 'as the log']: plain.set(1, 1),
        });
        const ended = calls.map(([name, call]) => call.then(() => resolved.push(name)));
        const early = calls.map(([name]) => name).filter((name) => !name.startsWith('waits'));
        await until('the early results', () => early.every((name) => resolved.includes(name)));
        assert.equal(resolved.sort(), early.sort());
        return ended;
      });
      await within(DEADLINE_MS, 'the other results', Promise.all(all));
    },
  );
}

durableResults(
  "watches, exports and backups wait for the disk, also in a 'later' log",
  async () => {
    const options = { ...SMALL, ...LATER, directory: join(directory, 'leaving') };
    const tango = await logs.openWithThreads(options);
    const nodes = await tango.namespace('nodes');
    const ended: string[] = [];
    const all = await withoutDisk(tango, async () => {
      const [waiting, buffered] = [nodes.watch('/a').next(), nodes.watch('/a')];
      const once = nodes.watchOnce('/a', 'exists');
      await nodes.create('/a');
      const calls = Object.entries({
        waiting,
        buffered: buffered.next(),
        once,
        export: tango.export()[Symbol.asyncIterator]().next(),
        backup: tango.backup(join(directory, 'leaving-copy')),
      }).map(([name, call]) => call.then(() => ended.push(name)));
      await idlePolls(tango, 2);
      assert.equal(ended, [], 'nothing leaves the process before it is on disk');
      return calls;
    });
    await within(DEADLINE_MS, 'the results', Promise.all(all));
  },
);

durableResults(
  'an export and a backup recover changes that a failed disk did not store',
  async () => {
    const tango = await open({ ...SMALL, ...LATER, directory: join(directory, 'failed') });
    const map = await tango.map('map');
    const { writeLock } = new LogMemory(tango.handle.buffers);
    await withoutDisk(tango, async () => {
      map.setSync('last', 'rescued');
      writeLock.transfer(writeLock.holder(), WriteLockState.SYNC_FAILED);
    });
    let lines = '';
    for await (const line of tango.export()) lines += line;
    assert.match(lines, 'rescued');
    const copy = { directory: join(directory, 'failed-copy') };
    await tango.backup(copy.directory);
    assert.is(await codeOf(() => tango.close()), 'ERR_DISK_FAILED');
    assert.is((await (await logs.openWithThreads(copy)).map('map')).get('last'), 'rescued');
  },
);

durableResults('rejects an unknown durability and creates no object', async () => {
  const tango = await logs.open({ logBytes: 2 ** 20 });
  const never = { durability: 'never' } as never;
  for (const kind of ['map', 'sortedMap', 'counter', 'jobs', 'lock'] as const) {
    assert.is(await codeOf(() => tango[kind as 'counter']('x', never)), 'ERR_INVALID_ARGUMENT');
  }
  assert.is(await codeOf(() => tango.transact(() => 1, never)), 'ERR_INVALID_ARGUMENT');
  assert.is(tango.log.tailSync(), 0);
  assert.is(await (await tango.counter('x', COMMIT)).add(1), 1, 'in memory it changes nothing');
});

durableResults(
  'a caller can write the file directly, and the next process finds the change',
  async () => {
    const options = { ...SMALL, directory: join(directory, 'own') };
    const tango = await logs.openWithThreads(options);
    const counter = await tango.counter('c');
    const { writeLock, sequencer, threads } = new LogMemory(tango.handle.buffers);
    await until('a change without a message', () => {
      const { received } = tango.stats().thread;
      const wasOffered = writeLock.isAvailable;
      counter.addSync(1);
      assert.is(sequencer.durableMark(), tango.log.tailSync());
      return wasOffered && tango.stats().thread.received === received;
    });
    await until('the write lock is free', () =>
      writeLock.transfer(WriteLockState.FREE, WriteLockState.DROPPED),
    );
    const sum = counter.addSync(1);
    // Hold the lock until the change is accepted. The journal could otherwise see the failure first.
    const [holder, tail] = [threads.incarnation(0), sequencer.tail()];
    await until('the write lock is free', () => writeLock.transfer(WriteLockState.FREE, holder));
    const outcome = codeAndOutcomeOf(() => counter.add(1));
    await until('the change is accepted', () => sequencer.tail() > tail);
    writeLock.transfer(holder, WriteLockState.SYNC_FAILED);
    assert.is(await outcome, 'ERR_DISK_FAILED unknown');
    await tango.close();
    assert.is((await (await logs.openWithThreads(options)).counter('c')).value, sum);
  },
);

durableResults.run();

/** Tests what the other processes see when a process or one of its threads dies, stops or hangs. */
import { cpSync, existsSync, renameSync, rmSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { LINKS } from '../../../runtime/testing/in-thread-log.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { betweenWrites } from '../support/blocked-writes.ts';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

/** A session timeout that no test reaches, so that only a death can end a session. */
const PATIENT = { sessionTimeoutMs: 3_600_000 };

const shared = new SharedDirectory();
const test = shared.suite('failures of processes that share a store');
const longTest = inLongRun(test);

function set(peer: Peer, key: string, value: unknown): Promise<unknown> {
  return peer.run(
    async ({ tango }, key, value) => (await tango.map('map')).set(key, value),
    key,
    value,
  );
}

function get(peer: Peer, key: string): Promise<unknown> {
  return peer.run(async ({ tango }, key) => (await tango.map('map')).get(key), key);
}

/** Makes the peer hold a lock, an ephemeral node and a job. Resolves to the lock's token. */
function holdEverything(peer: Peer): Promise<number> {
  return peer.run(async ({ tango }) => {
    await tango.map('map');
    await (await tango.namespace('nodes')).create('/node', 0, { ephemeral: true });
    const jobs = await tango.jobs('jobs');
    await jobs.add('data', { backoffMs: 1 });
    await new Promise((started) => {
      jobs.work(() => new Promise(() => started(undefined))).catch(() => {});
    });
    const hold = await (await tango.lock('lock')).acquire();
    Object.assign(globalThis, { hold });
    return hold.token;
  });
}

/** Asserts that what holdEverything() took is held until `fail` is called, and is released afterwards. */
async function assertReleased(
  tango: Tango,
  token: number,
  fail: () => Promise<void>,
): Promise<void> {
  const [lock, nodes] = [await tango.lock('lock'), await tango.namespace('nodes')];
  const jobs = await tango.jobs('jobs');
  assert.equal(
    [lock.holder?.token, nodes.children('/'), jobs.stats().running],
    [token, ['node'], 1],
  );
  await fail();
  const hold = await within(WAIT_MS_MAX, 'the lock', lock.acquire());
  assert.ok(hold.token > token);
  await hold.release();
  await until('the node is deleted', () => !nodes.exists('/node'));
  const started = new Promise((resolve) => void jobs.work(({ data }) => resolve(data)));
  assert.is(await within(WAIT_MS_MAX, 'the job', started), 'data');
  await jobs.drain();
}

test('releases the lock, the node and the job of a killed process', async () => {
  const [tango, peer] = await shared.openBoth(PATIENT);
  await assertReleased(tango, await holdEverything(peer), () => peer.kill());
  assert.equal(
    tango.stats().processes?.map(({ pid }) => pid),
    [process.pid],
  );
});

longTest('releases what a terminated thread of a live process held', async () => {
  const [tango, peer] = await shared.openBoth(PATIENT);
  const thread = shared.add(Peer.inThread());
  await thread.run(async (scope, handle) => {
    scope.tango = await scope.library.attach(handle);
  }, tango.handle);
  const token = await holdEverything(thread);
  const acquired = peer.run(
    async ({ tango }) => (await (await tango.lock('lock')).acquire()).token,
  );
  await until('the other process waits', async () => (await tango.lock('lock')).waiting === 1);
  await thread.kill();
  assert.ok((await acquired) > token);
});

longTest('releases what a stopped process held, and rejects its next change', async () => {
  const tango = await shared.open(PATIENT);
  const peer = await shared.openPeer({ sessionTimeoutMs: 1500 });
  await assertReleased(tango, await holdEverything(peer), () => shared.stopOutsideWrite(peer));
  assert.equal(
    tango.stats().processes?.map(({ isFrozen }) => isFrozen),
    [false, true],
  );
  // The request is already waiting when the process resumes.
  const stale = failureOf(set(peer, 'key', 'stale'));
  peer.resume();
  assert.match(await stale, /^ERR_SESSION_EXPIRED/);
  const [map, lock] = [await tango.map('map'), await tango.lock('lock')];
  assert.not(map.has('key'));
  await peer.run(() =>
    Reflect.get(globalThis, 'hold')
      .release()
      .catch(() => {}),
  );
  const token = await peer.run(
    async ({ tango }) => (await (await tango.lock('lock')).acquire()).token,
  );
  await set(peer, 'key', 'new session');
  assert.equal([map.get('key'), lock.holder?.token], ['new session', token]);
});

for (const isStopped of [false, true]) {
  longTest(
    `a transaction function that ${isStopped ? 'is stopped' : 'hangs'} blocks no writer`,
    async () => {
      const [tango, peer] = await shared.openBoth();
      const map = await tango.map<string, number>('map');
      const gate = join(shared.folder, 'gate');
      const attempts = peer.run(async ({ tango, blockOn }, gate) => {
        const map = await tango.map<string, number>('map');
        let attempt = 0;
        await tango.transact(() => {
          map.setSync('key', (map.get('key') ?? 0) + 100);
          if (++attempt <= 2) blockOn(`${gate} ${attempt}`);
        });
        return attempt;
      }, gate);
      // The second attempt follows a conflict, so it has priority over other writers.
      for (const attempt of [1, 2]) {
        await until('the function runs', () => existsSync(`${gate} ${attempt}`));
        if (isStopped) await shared.stopOutsideWrite(peer);
        await map.update('key', (value = 0) => value + 1);
        unlinkSync(`${gate} ${attempt}`);
        if (isStopped) peer.resume();
      }
      assert.equal([await attempts, map.get('key')], [3, 102]);
    },
  );
}

/** Stops the peer halfway through writing a change. Returns the outcome of that change. */
async function stopInWrite(peer: Peer): Promise<{ readonly outcome: Promise<string> }> {
  const written = peer.run(async ({ tango, interruptNextWrite }) => {
    const map = await tango.map('map');
    interruptNextWrite(0.5, () => process.kill(process.pid, 'SIGSTOP'));
    map.setSync('key', 'interrupted');
  });
  const outcome = failureOf(written);
  await peer.untilStopped();
  return { outcome };
}

longTest('a process that is stopped in a write blocks writers, who learn its pid', async () => {
  const [tango, peer] = await shared.openBoth(PATIENT);
  const [map, reader] = [await tango.map('map'), await shared.openPeer(PATIENT)];
  await map.set('key', 'before');
  const { outcome } = await stopInWrite(peer);
  const expected = new RegExp(`^ERR_TIMEOUT: .*pid=${peer.pid};`);
  const blocked = failureOf(map.set('blocked', 1));
  assert.is(await get(reader, 'key'), 'before');
  // This read waits for the thread's own change, which therefore fails early.
  assert.is(map.get('key'), 'before');
  assert.match(await blocked, expected);
  const second = failureOf(map.set('blocked', 2));
  assert.is(await tango.transact(() => map.get('key'), { readOnly: true }), 'before');
  assert.match(await second, expected);
  // These calls fail together, instead of waiting for one timeout each.
  const updates = Array.from({ length: 64 }, (_, key) => map.update(`${key}`, () => 1));
  const late = [...updates, shared.openPeer(PATIENT)].map(failureOf);
  for (const failure of late) assert.match(await failure, expected);
  peer.resume();
  assert.is(await outcome, 'none');
  await map.set('after', 1);
  assert.equal([...map.keys(), await get(reader, 'key')], ['key', 'after', 'interrupted']);
});

longTest('a waiting writer overwrites the partial write of a killed process', async () => {
  const [tango, peer] = await shared.openBoth();
  const map = await tango.map('map');
  await map.set('key', 'before');
  await stopInWrite(peer);
  const waiting = map.set('after', 1);
  await peer.kill();
  await waiting;
  assert.equal(
    [...map],
    [
      ['key', 'before'],
      ['after', 1],
    ],
  );
  await tango.close();
  await shared.verify();
});

for (const link of LINKS) {
  longTest(
    `a process keeps its lock while its internal threads are killed, ${link} link`,
    async () => {
      const [tango, peer] = await shared.openBoth({ link });
      const [map, hold] = [await tango.map('map'), await (await tango.lock('lock')).acquire()];
      for (const what of ['journal', 'housekeeper', 'sequencer', 'unit'] as const) {
        const victim = what === 'unit' ? tango.stats().log.units[0].unit : what;
        await Promise.all([tango.kill(victim), set(peer, 'theirs', what), map.set('ours', what)]);
        assert.equal([map.get('theirs'), await get(peer, 'ours')], [what, what]);
        await Promise.all([set(peer, 'theirs', 0), map.set('ours', 0)]);
        assert.equal([map.get('theirs'), await get(peer, 'ours')], [0, 0]);
      }
      const token = await peer.run(async ({ tango }) => (await tango.lock('lock')).holder?.token);
      assert.equal([token, hold.isHeld], [hold.token, true]);
      await hold.release();
      await assertReleased(tango, await holdEverything(peer), () => peer.kill());
    },
  );
}

longTest('an owner that is a worker can die before its attached threads', async () => {
  const peer = await shared.openPeer(PATIENT);
  const owner = await shared.add(Peer.inThread()).open(shared.options(PATIENT));
  const thread = shared.add(Peer.inThread());
  await thread.run(
    async (scope, handle) => {
      scope.tango = await scope.library.attach(handle);
      await (await scope.tango.lock('lock')).acquire();
    },
    await owner.run(({ tango }) => tango.handle),
  );
  const ended = thread.run(async ({ tango }) => {
    const counter = await tango.counter('counter');
    let count = 0;
    try {
      for (; ; count++) counter.addSync(1);
    } catch (error) {
      return { count, code: (error as NodeJS.ErrnoException).code };
    }
  });
  const counted = () => peer.run(async ({ tango }) => (await tango.counter('counter')).value);
  await until('the thread writes', async () => (await counted()) > 10);
  await owner.kill();
  const { count, code } = await ended;
  assert.is(code, 'ERR_CLOSED');
  assert.ok([count, count + 1].includes(await counted()), 'only the last change is in doubt');
  // The attached thread is still alive, but its log has ended.
  await peer.run(async ({ tango }) => void (await (await tango.lock('lock')).acquire()));
  await peer.closeLog();
  await shared.verify();
});

const REPLACEMENTS: Record<string, (directory: string, backup: string) => void> = {
  'its file is deleted': (directory) => unlinkSync(join(directory, 'log')),
  'its directory is deleted': (directory) => rmSync(directory, { recursive: true }),
  'a backup takes the place of its directory': (directory, backup) => {
    renameSync(directory, `${directory} before`);
    renameSync(backup, directory);
  },
  'a backup is copied over it': (directory, backup) =>
    cpSync(backup, directory, { recursive: true }),
};

for (const [event, replace] of Object.entries(REPLACEMENTS)) {
  longTest(`every process rejects changes to a store once ${event}`, async () => {
    const [tango, peer] = await shared.openBoth();
    const [map, backup] = [await tango.map('map'), join(shared.folder, 'backup')];
    await map.set('key', 'backup');
    await tango.backup(backup);
    await set(peer, 'key', 'last');
    assert.is(map.get('key'), 'last');
    await betweenWrites(tango, () => replace(shared.directory, backup));
    for (const change of [() => map.set('key', 'lost'), () => set(peer, 'key', 'lost')])
      assert.match(
        await failureOf(change()),
        /^ERR_DISK_FAILED: the store was deleted or replaced/,
      );
    assert.ok(map.has('key'), 'reads still work');
    await Promise.all([tango.close(), peer.closeLog()]);
    await peer.open(shared.options());
    assert.is(await get(peer, 'key'), event.includes('backup') ? 'backup' : undefined);
  });
}

test.run();

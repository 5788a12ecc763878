/**
 * A thread that has lost its session must get an error before any of its changes takes effect. See
 * `LockHold`.
 */

import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, codeOfSync, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until, within } from '../../../shared-memory/testing/within.ts';
import { ViewTable } from '../../../shared-memory/view-table.ts';
import type { Tango } from '../../tango.ts';
import { moduleUrl, Peer } from '../processes/peer.ts';
import { expireSession, heartbeats, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { attachScripted } from '../support/scripted-tango.ts';

const TIMEOUT_MS = 20_000;
const logs = new OpenedLogs({ logBytes: 2 ** 20, link: 'direct', compaction: false });
const expired = logs.suite('expired sessions');

async function opened(options = {}): Promise<{ tango: Tango; expire(): void }> {
  const tango = await logs.open(options);
  return { tango, expire: () => expireSession(tango) };
}

/** Gives the thread something to lose whose loss a single error reports. */
async function createNode(tango: Tango): Promise<void> {
  await (await tango.namespace('members')).create('/', 1, { ephemeral: true, sequential: true });
}

/** Returns one call for each way in which a change reaches the log. */
async function waysToChange(tango: Tango): Promise<(() => unknown)[]> {
  const lock = await tango.lock('l');
  const map = await tango.map<string, number>('map');
  const logMap = await tango.map<string, number>('log map', { values: 'log' });
  const queue = await tango.queue<number>('queue');
  const nodes = await tango.namespace('nodes');
  return [
    () => map.set('k', 1),
    () => map.setSync('k', 1),
    () => map.update('k', () => 1),
    () => logMap.set('k', 1),
    () => queue.push(1),
    () => queue.shiftSync(),
    () => nodes.create('/e', 1, { ephemeral: true, sequential: true }),
    () => tango.transact(() => map.setSync('k', 2)),
    () => tango.transactSync(() => map.setSync('k', (map.get('k') ?? 0) + 1)),
    async () => (await lock.tryAcquire())?.release(),
    () => lock.tryAcquireSync()?.releaseSync(),
    () => tango.counter(`new ${Math.random()}`),
  ];
}

for (const link of ['direct', 'mailbox']) {
  expired(`every change is rejected until the lost holds are released: ${link}`, async () => {
    const { tango, expire } = await opened({ link });
    const payload = Uint8Array.of(1);
    const appends = [() => tango.log.append(payload), () => tango.log.appendManySync([payload])];
    for (const way of [...(await waysToChange(tango)), ...appends]) {
      const first = await (await tango.lock('first')).acquire();
      const second = await (await tango.lock('second')).acquire();
      expire();
      assert.match(
        (await errorOf(way)).message,
        /locks.* are lost.* lostHolds=2; .*release/,
        `${way}`,
      );
      assert.equal(
        [first.isHeld, await first.release(), first.releaseSync()],
        [false, false, false],
      );
      assert.match((await errorOf(way)).message, /locks.* are lost.* lostHolds=1;/, `${way}`);
      assert.is(second.releaseSync(), false);
      assert.is(await codeOf(way), 'none', `${way}`);
    }
  });
}

expired('the loss of ephemeral nodes rejects one change of any kind', async () => {
  const { tango, expire } = await opened();
  for (const way of await waysToChange(tango)) {
    await createNode(tango);
    expire();
    assert.is(await codeOf(way), 'ERR_SESSION_EXPIRED', String(way));
    assert.is(await codeOf(way), 'none', String(way));
  }
});

expired('a lost hold and a lost node must each be dealt with', async () => {
  const { tango, expire } = await opened();
  const counter = await tango.counter('c');
  const add = () => codeOf(() => counter.add());
  for (const errors of [0, 2]) {
    await createNode(tango);
    const hold = await (await tango.lock('l')).acquire();
    expire();
    for (let i = 0; i < errors; i++) assert.is(await add(), 'ERR_SESSION_EXPIRED');
    await hold.release();
    assert.equal([await add(), await add()], [errors ? 'none' : 'ERR_SESSION_EXPIRED', 'none']);
  }
});

for (const link of ['direct', 'mailbox']) {
  expired(`only what a transaction commits counts as a hold: ${link}`, async () => {
    const { tango, expire } = await opened({ link });
    const [lock, counter] = [await tango.lock('l'), await tango.counter('c')];
    const failing = (body: () => unknown) => (): never => {
      body();
      throw new Error('rolled back');
    };
    const rollBack = (body: () => unknown) =>
      assert.throws(() => tango.transactSync(failing(body)), /rolled back/);
    const codeAfterLoss = () => {
      expire();
      return codeOf(() => counter.add());
    };

    rollBack(() => lock.tryAcquireSync());
    await tango.transact(() => [rollBack(() => lock.tryAcquireSync()), counter.addSync()]);
    const released = await lock.acquire();
    await tango.transact(() => released.releaseSync());
    await tango.transact(() => lock.tryAcquireSync()?.releaseSync());
    assert.is(await codeAfterLoss(), 'none');

    const hold = (await tango.transact(() => lock.tryAcquireSync()))!;
    rollBack(() => hold.releaseSync());
    assert.is(await codeAfterLoss(), 'ERR_SESSION_EXPIRED');
    const handOver = () => [counter.addSync(), hold.releaseSync()];
    for (const attempt of ['the first attempt', 'a retry'])
      assert.is(await codeOf(() => tango.transact(handOver)), 'ERR_SESSION_EXPIRED', attempt);
    assert.is(await counter.add(), 3, 'the release of a lost hold needs no commit');
  });
}

expired('a hold that is lost before its transaction commits stops the thread too', async () => {
  const { tango, expire } = await opened();
  const [lock, counter] = [await tango.lock('l'), await tango.counter('c')];
  const hold = await tango.transact(() => {
    const acquired = lock.tryAcquireSync()!;
    expire();
    return acquired;
  });
  assert.equal(
    [await codeOf(() => counter.add()), hold.signal.aborted],
    ['ERR_SESSION_EXPIRED', true],
  );
  await hold.release();
  assert.is(await counter.add(), 1);
});

expired('a thread with a lost hold leaves the jobs, whose changes would fail', async () => {
  const { tango, expire } = await opened({ sessionTimeoutMs: 3_600_000 });
  const [jobs, counter] = [await tango.jobs('jobs'), await tango.counter('c')];
  const key = await jobs.add(1, { keepMs: 60_000 });
  const hold = await (await tango.lock('l')).acquire();
  expire();
  let attempts = 0;
  void jobs.work(() => counter.add(++attempts));
  for (let i = 0; i < 5; i++) await sleep(1);
  assert.is(attempts, 0);
  await hold.release();
  assert.is(await within(TIMEOUT_MS, 'the job', jobs.result(key)), 1);
});

expired('a former holder that waits for a job of its own thread is not stuck', async () => {
  const { tango, expire } = await opened({ sessionTimeoutMs: 200 });
  const jobs = await tango.jobs('jobs');
  const key = await jobs.add(1, { keepMs: 60_000 });
  await using _hold = await (await tango.lock('l')).acquire();
  expire();
  void jobs.work(() => 'done');
  assert.is(await within(TIMEOUT_MS, 'the job', jobs.result(key)), 'done');
});

for (const who of ['another thread', 'the thread itself']) {
  expired(`${who} finds out after a death that prevented the notice`, async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const theirs = await other.lock('l');
    const counter = await tango.counter('c');
    const hold = await (await tango.lock('l')).acquire();
    const { threads } = new LogMemory(tango.handle.buffers);
    // This table does not send notices.
    const views = new ViewTable(tango.handle.buffers.views);
    const own = viewsOf(tango).host.thread;
    for (let i = 0; i < 3; i++) counter.addSync(1);
    assert.ok(views.endSession(own, views.beats(own)));
    const notices = threads.notices();
    if (who === 'another thread') {
      assert.ok((await theirs.acquire()).isHeld);
      assert.ok(threads.notices() > notices, 'a blocked thread is notified');
    } else assert.not(hold.isHeld);
    assert.is(await codeOf(() => counter.addSync(1)), 'ERR_SESSION_EXPIRED');
    hold.releaseSync();
    assert.is(counter.addSync(1), 4);
  });
}

expired('changes made before the thread could know of the loss are rejected too', async () => {
  const { tango, expire } = await opened();
  const map = await tango.map<string, number>('map');
  const hold = await (await tango.lock('l')).acquire();
  const made = [map.set('a', 1), map.set('b', 1)];
  const released = hold.release();
  // Simulate a long computation in the same tick.
  expire();
  const codes = await Promise.all(made.map((one) => codeOf(() => one)));
  assert.equal(codes, ['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED']);
  assert.is(await released, false);
  assert.equal([...map.keys()], []);
  await map.set('c', 1);
});

expired(
  'a transaction called before the loss is rejected, even if its function runs afterwards',
  async () => {
    const { tango, expire } = await opened({ link: 'mailbox' });
    const map = await tango.map<string, number>('map');
    await (await tango.lock('l')).acquire();
    void map.set('a', 1).catch(() => {});
    const late = tango.transact(() => map.setSync('b', 1));
    expire();
    assert.is(await codeOf(() => late), 'ERR_SESSION_EXPIRED');
    assert.is(map.has('b'), false);
  },
);

for (const link of ['direct', 'mailbox']) {
  expired(`transactSync is rejected after it drains a rejected change: ${link}`, async () => {
    const { tango, expire } = await opened({ link });
    const map = await tango.map<string, number>('map');
    await createNode(tango);
    const earlier = codeOf(() => map.set('a', 1));
    expire();
    const blocking = codeOf(() => tango.transactSync(() => map.setSync('b', 1)));
    assert.equal([await earlier, await blocking], ['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED']);
    assert.equal([...map.keys()], []);
    map.setSync('c', 1);
  });
}

for (const link of ['direct', 'mailbox']) {
  for (const call of ['set', 'setSync', 'transactSync'] as const) {
    expired(`${call} is rejected after a read drains a rejected change: ${link}`, async () => {
      const { tango, expire } = await opened({ link });
      const map = await tango.map<string, number>('map');
      await createNode(tango);
      const earlier = codeOf(() => map.set('a', 1));
      expire();
      assert.is(map.get('a'), undefined);
      const later = codeOf(() =>
        call === 'transactSync' ? tango.transactSync(() => map.setSync('b', 1)) : map[call]('b', 1),
      );
      assert.equal([await earlier, await later], ['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED']);
      assert.equal([...map.keys()], []);
      map.setSync('c', 1);
    });
  }
}

expired('a late rejection for one loss does not count as the report of the next loss', async () => {
  const { tango, expire } = await opened();
  const map = await tango.map<string, number>('map');
  await createNode(tango);
  const nodes = await tango.namespace('members');
  const earlier = codeOf(() => map.set('a', 1));
  expire();
  assert.is(
    codeOfSync(() => map.setSync('b', 1)),
    'ERR_SESSION_EXPIRED',
  );
  nodes.createSync('/second', 1, { ephemeral: true });
  const { session } = nodes;
  expire();
  assert.is.not(nodes.session, session);
  assert.is(await earlier, 'ERR_SESSION_EXPIRED');
  assert.is(await codeOf(() => map.setSync('c', 1)), 'ERR_SESSION_EXPIRED');
});

for (const call of ['setSync', 'deleteSync'] as const) {
  expired(`${call} is rejected after it drains a rejected transaction`, async () => {
    const { tango, expire } = await opened({ link: 'mailbox' });
    const map = await tango.map<string, number>('map');
    await createNode(tango);
    // The transaction stays in the call queue while this change is in flight.
    void map.set('a', 1).catch(() => {});
    const earlier = codeOf(() => tango.transact(() => map.setSync('b', 1)));
    expire();
    const blocking = codeOf(() => (call === 'setSync' ? map.setSync('c', 1) : map.deleteSync('c')));
    assert.equal([await earlier, await blocking], ['ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED']);
    assert.equal([map.has('b'), map.has('c')], [false, false]);
  });
}

expired(
  'locks and nodes acquired after the loss belong to the next session and survive',
  async () => {
    const { tango, expire } = await opened({ sessionTimeoutMs: 200 });
    const other = await logs.attach(tango);
    const [one, two] = [await tango.lock('one'), await tango.lock('two')];
    const nodes = await tango.namespace('nodes');
    const seen = await other.lock('one');
    const lost = await one.acquire();
    nodes.createSync('/e', 1, { ephemeral: true });
    expire();
    assert.is(await codeOf(() => two.acquire()), 'ERR_SESSION_EXPIRED');
    await lost.release();
    const hold = await two.acquire();
    nodes.createSync('/f', 1, { ephemeral: true });
    await until('others say in the log what has ended', () => !nodes.exists('/e') && !seen.holder);
    await heartbeats(tango, 2);
    await tango.sync();
    assert.ok(hold.isHeld);
    assert.equal(nodes.children('/'), ['f']);
  },
);

expired('a lock request from a session that has just ended is retried', async () => {
  const tango = await logs.open({ sessionTimeoutMs: 200 });
  await tango.lock('l');
  const client = logs.add(await attachScripted(tango.handle));
  const lock = await client.lock('l');
  const expire = () => expireSession(client);
  for (const way of [() => lock.acquire(), () => lock.tryAcquire()]) {
    // Expire the session AFTER the thread has checked it.
    client.aroundAppend(FIRST_OBJECT_ID, { before: expire });
    let hold = await way();
    // The old request blocks the lock until some thread logs the end of the first session.
    while (hold === undefined) hold = await way();
    await heartbeats(client, 2);
    await client.sync();
    assert.ok(hold.isHeld);
    await hold.release();
  }
});

expired('the signal aborts for a lost lock, but not for a released lock', async () => {
  const { tango, expire } = await opened();
  const names = ['asked', 'released', 'transact', 'late', 'lost'];
  const locks = await Promise.all(names.map((name) => tango.lock(name)));
  const [asked, released, transact, late, lost] = await Promise.all(
    locks.map((lock) => lock.acquire()),
  );
  const signals = [asked, released, transact].map(({ signal }) => signal);
  const heard = once(signals[0], 'abort');
  await released.release();
  tango.transactSync(() => transact.releaseSync());
  expire();
  assert.ok(late.signal.aborted, 'aborted immediately, although no thread had checked yet');
  await within(TIMEOUT_MS, 'the signal', heard);
  assert.equal(
    signals.map(({ aborted }) => aborted),
    [true, false, false],
  );
  const { reason } = signals[0];
  assert.ok(reason instanceof TangoError && reason.code === 'ERR_SESSION_EXPIRED');
  await lost.release();
  assert.ok(lost.signal.aborted, 'still aborted after a release that had no effect');
  assert.is(released.signal.aborted, false);
});

expired(
  'no change is rejected if the thread held nothing or already knows of every loss',
  async () => {
    const { tango, expire } = await opened();
    const other = await logs.attach(tango);
    const map = await tango.map<string, number>('map');
    const lock = await tango.lock('l');
    const others = await (await other.lock('l')).acquire();
    const waits = lock.acquire();
    while (lock.waiting === 0) await tango.sync();
    expire();
    await map.set('a', 1);
    await others.release();
    const hold = await within(TIMEOUT_MS, 'it asks again', waits);
    assert.ok(hold.isHeld);
    expire();
    assert.is(await hold.release(), false);
    await map.set('b', 1);
  },
);

inLongRun(expired)('a process that is suspended as a whole loses no locks', async () => {
  const peer = await logs.addPeer(Peer.inProcess()).open({ sessionTimeoutMs: 1000 });
  await peer.run(async ({ tango, load }, url) => {
    const thread = await (await load<{ Peer: typeof Peer }>(url)).Peer.inThread().attach(
      tango.handle,
    );
    await thread.run(async ({ tango }) => void (await (await tango.lock('l')).acquire()));
    await (await tango.lock('own')).acquire();
  }, moduleUrl('processes/peer'));
  await peer.stop();
  // The suspension must outlast the session timeout. A longer suspension has the same effect.
  await sleep(1500);
  peer.resume();
  const token = await peer.run(async ({ tango, load }, url) => {
    // With each heartbeat, a thread checks the other threads for stalls.
    await (await load<{ heartbeats: typeof heartbeats }>(url)).heartbeats(tango, 3);
    return (await tango.lock('l')).holder?.token;
  }, moduleUrl('support/opened-logs'));
  assert.is(token, 1);
});

expired.run();

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import { FIRST_OBJECT_ID } from '../../runtime/objects/base/checkpoint-index.ts';
import { containerName } from '../../runtime/objects/base/object-type.ts';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { unblock } from '../../shared-memory/testing/block.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import type { Tango } from '../tango.ts';
import type { LockWorkerConfig } from '../testing/sessions/lock-worker.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { attachScripted, updateOf } from '../testing/support/scripted-tango.ts';
import { LockQueues } from './lock-queues.ts';
import { END_SESSION, LockTable, REQUEST } from './lock-table.ts';
import type { TangoLock } from './tango-lock.ts';

const LOCK_WORKER = new URL(
  `../testing/sessions/lock-worker${extname(import.meta.url)}`,
  import.meta.url,
);
const TIMEOUT_MS = 20_000;

const locks = withCaseFilter(suite('lock'));
const logs = new OpenedLogs({ logBytes: 1 << 20 });
const workers: Worker[] = [];

locks.after.each(async () => {
  for (const worker of workers.splice(0)) await worker.terminate();
  await logs.close();
});

/** Starts a worker that performs `what` on the lock, and resolves with its first message. */
async function start(
  tango: Tango,
  what: LockWorkerConfig['what'],
  shared = new SharedArrayBuffer(4),
  permits = 1,
): Promise<{ worker: Worker; first: unknown }> {
  const order: LockWorkerConfig = { handle: tango.handle, lock: 'l', what, shared, permits };
  const worker = new Worker(LOCK_WORKER, { workerData: order });
  workers.push(worker);
  return { worker, first: await messageOf(worker) };
}

async function messageOf(worker: Worker): Promise<unknown> {
  const [message] = await within(TIMEOUT_MS, 'a message', once(worker, 'message'));
  return message;
}

function untilWaiting(lock: TangoLock, count: number): Promise<void> {
  return until('the waiting requests', () => lock.waiting >= count);
}

locks('has one holder at a time, each with a greater token', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const other = await (await logs.attach(tango)).lock('l');
  assert.is(lock.holder, undefined);
  const first = await lock.acquire();
  assert.is(first.token, 1);
  assert.equal(other.holder, { token: 1, writer: lock.holder?.writer });
  assert.is(await other.tryAcquire(), undefined);
  assert.is(other.tryAcquireSync(), undefined);
  assert.ok(first.isHeld);
  assert.is(await first.release(), true);
  assert.is(first.isHeld, false);
  assert.is(await first.release(), false, 'a second release has no effect');
  const second = await other.tryAcquire();
  assert.is(second?.token, 2);
  assert.is(lock.tryAcquireSync(), undefined);
  assert.is(second?.releaseSync(), true);
  assert.is(lock.tryAcquireSync()?.token, 3);
});

locks('is granted in the order of the requests', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const clients = [await tango.lock('l'), await other.lock('l')];
  const first = await clients[0].acquire();
  const order: number[] = [];
  const asked: Promise<unknown>[] = [];
  for (let i = 0; i < 6; i++) {
    const acquired = clients[i % 2].acquire().then((hold) => {
      order.push(i);
      return hold.release();
    });
    asked.push(acquired);
    await untilWaiting(clients[0], i + 1);
  }
  await first.release();
  await within(TIMEOUT_MS, 'all of them', Promise.all(asked));
  assert.equal(order, [0, 1, 2, 3, 4, 5]);
  assert.is(clients[1].holder, undefined);
});

locks('has as many holders as permits, each with a token of its own', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const [lock, otherLock] = [
    await tango.lock('l', { permits: 2 }),
    await other.lock('l', { permits: 2 }),
  ];
  const [first, second] = [await lock.acquire(), await otherLock.acquire()];
  assert.equal([first.token, second.token, lock.waiting], [1, 2, 0]);
  assert.is(await lock.tryAcquire(), undefined);
  const asked = otherLock.acquire();
  await untilWaiting(lock, 1);
  await Promise.race([asked, tango.sync()]);
  assert.is(lock.holders.length, 2);
  const waits = [asked, lock.acquire()];
  await untilWaiting(lock, 2);
  assert.ok(await second.release());
  const third = await within(TIMEOUT_MS, 'the place of the second', waits[0]);
  const tokens = [first, third].map(({ token }) => token);
  assert.equal([lock.holders.map(({ token }) => token), tokens], [[1, 3], tokens]);
  await tango.checkpoint();
  const late = await (await logs.attach(tango)).lock('l', { permits: 2 });
  assert.equal([late.holders, late.waiting], [lock.holders, 1]);
  await other.close();
  const fourth = await within(TIMEOUT_MS, 'the place of a thread that has left', waits[1]);
  assert.equal([fourth.token, first.isHeld, late.holder?.token], [4, true, 1]);
  await first.release();
  assert.equal((await late.tryAcquire())?.token, 5);
});

locks('frees only the permit of a killed thread', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l', { permits: 2 });
  const own = await lock.acquire();
  const { worker } = await start(tango, 'hold', undefined, 2);
  const [next, last] = [lock.acquire(), lock.acquire()];
  await untilWaiting(lock, 2);
  await worker.terminate();
  assert.is((await within(TIMEOUT_MS, 'the permit of the dead thread', next)).token, 3);
  assert.equal([lock.holders.map(({ token }) => token), lock.waiting], [[1, 3], 1]);
  await own.release();
  assert.is((await last).token, 4);
});

locks('rejects a different number of permits while it is in use', async () => {
  const tango = await logs.open();
  for (const permits of [0, 1.5, 65_537, '2']) {
    assert.is(await codeOf(() => tango.lock('l', { permits } as never)), 'ERR_INVALID_ARGUMENT');
  }
  const [one, three] = [await tango.lock('l'), await tango.lock('l', { permits: 3 })];
  const hold = await three.acquire();
  assert.is(await codeOf(() => one.acquire()), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => one.tryAcquire()), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => one.tryAcquireSync()), 'ERR_INVALID_ARGUMENT');
  assert.throws(() => one.tryAcquireSync(), /: lock=l permits=1 permitsInUse=3; pass the same/);
  assert.equal([three.holders.length, three.waiting], [1, 0]);
  await hold.release();
  assert.is((await one.acquire()).token, 2);
});

locks('is released at the end of a block', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  {
    await using hold = await lock.acquire();
    assert.is(lock.holder?.token, hold.token);
  }
  assert.is(lock.holder, undefined);
});

locks('withdraws a waiting request when its signal is aborted', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const first = await lock.acquire();
  const stop = new AbortController();
  const asked = codeOf(() => lock.acquire({ signal: stop.signal }));
  await untilWaiting(lock, 1);
  stop.abort();
  assert.is(await asked, 'ERR_ABORTED');
  assert.is(lock.waiting, 0);
  await first.release();
  assert.is(lock.holder, undefined);
  const late = lock.acquire({ signal: stop.signal });
  assert.is(await codeOf(() => late), 'ERR_ABORTED', 'in the promise');
  assert.is(lock.holder, undefined, 'an aborted request does not hold the lock');
  assert.is(await codeOf(() => lock.acquire({ signal: 5 } as never)), 'ERR_INVALID_ARGUMENT');
});

locks('is acquired atomically with the other changes of a transaction', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const map = await tango.map<string, number>('m');
  const hold = tango.transactSync(() => {
    const one = lock.tryAcquireSync();
    map.setSync('token', one?.token ?? 0);
    return one;
  });
  assert.is(map.get('token'), 1);
  assert.ok(hold?.isHeld);
  await hold?.release();
  assert.throws(
    () =>
      tango.transactSync(() => {
        lock.tryAcquireSync();
        throw new Error('no');
      }),
    /^no$/,
  );
  assert.is(lock.holder, undefined);
  assert.is(await codeOf(() => tango.transact(() => void lock.acquire())), 'ERR_UNSUPPORTED');
});

locks('provides mutual exclusion between threads', async () => {
  const tango = await logs.open();
  const shared = new SharedArrayBuffer(4);
  const rounds = 30;
  const ended = [1, 2, 3].map(() => start(tango, rounds, shared));
  await within(TIMEOUT_MS, 'all of them', Promise.all(ended));
  assert.is(new Int32Array(shared)[0], 3 * rounds);
});

for (const how of ['killed', 'closed'] as const) {
  locks(`is freed when its holder is ${how}, and granted to a waiting thread`, async () => {
    const tango = await logs.open();
    const lock = await tango.lock('l');
    const { worker, first } = await start(tango, how === 'killed' ? 'hold' : 'close');
    assert.is(first, 1);
    if (how === 'killed') assert.is(await lock.tryAcquire(), undefined);
    const waited = lock.acquire();
    if (how === 'killed') await worker.terminate();
    const hold = await within(TIMEOUT_MS, 'the lock', waited);
    assert.is(hold.token, 2);
    await hold.release();
  });
}

locks('skips a waiting request whose thread has died', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const first = await lock.acquire();
  const order: LockWorkerConfig = {
    handle: tango.handle,
    lock: 'l',
    what: 'hold',
    shared: new SharedArrayBuffer(4),
  };
  const worker = new Worker(LOCK_WORKER, { workerData: order });
  workers.push(worker);
  await untilWaiting(lock, 1);
  await worker.terminate();
  const asked = lock.acquire();
  await first.release();
  const hold = await within(TIMEOUT_MS, 'the lock', asked);
  assert.ok(hold.isHeld);
});

locks('is lost by a stalled thread, which learns of it and can acquire it again', async () => {
  const tango = await logs.open({ sessionTimeoutMs: 200 });
  const lock = await tango.lock('l');
  const shared = new SharedArrayBuffer(4);
  const { worker, first } = await start(tango, 'stall', shared);
  assert.is(first, 1);
  const hold = await within(TIMEOUT_MS, 'the lock', lock.acquire());
  assert.is(hold.token, 2);
  unblock(shared);
  assert.equal(await messageOf(worker), { isHeld: false, wasHeld: false });
  const asked = messageOf(worker);
  await hold.release();
  assert.is(await asked, 3, 'with another session');
  let ends = 0;
  for await (const { updates } of tango.changes({ from: 0, to: await tango.sync() })) {
    for (const { operation } of updates)
      if (Object.hasOwn(operation as object, 'endSession')) ends++;
  }
  // The session ends once during the stall, and again when the thread exits if that was already noticed.
  assert.ok(ends === 1 || ends === 2, `${ends} ends`);
});

locks('has the right holder in a snapshot and after a restore from a checkpoint', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const hold = await lock.acquire();
  const held = await tango.sync();
  const waits = lock.acquire();
  await untilWaiting(lock, 1);
  await tango.checkpoint();
  await hold.release();
  await waits;
  const late = await (await logs.attach(tango)).lock('l');
  assert.equal(late.holder, lock.holder);
  assert.is(late.holder?.token, 2);
  const before = await (await tango.at(held)).lock('l');
  assert.is(before.holder?.token, 1);
  assert.is(await codeOf(() => before.acquire()), 'ERR_UNSUPPORTED');
});

locks('uses no object or stream per lock, and its tokens still increase', async () => {
  const tango = await logs.open({ link: 'direct' });
  const other = await logs.attach(tango);
  const first = await tango.lock('first');
  assert.is(await tango.lock('first'), first, 'the same one each time');
  await (await first.acquire()).release();
  assert.is((await (await other.lock('another')).acquire()).token, 1);
  // Checkpoints have a stream of their own.
  await tango.checkpoint();
  const { objects } = tango.stats().views;
  const { streams } = tango.stats().log;
  for (let i = 0; i < (IS_LONG ? 1000 : 200); i++) {
    const hold = await (await (i % 2 === 0 ? tango : other).lock(`order ${i}`)).acquire();
    await hold.release();
  }
  assert.equal([tango.stats().views.objects, objects], [1, 1]);
  assert.is(tango.stats().log.streams, streams);
  await tango.checkpoint();
  const late = await logs.attach(tango);
  const next = await (await late.lock('first')).acquire();
  assert.ok(next.token > 1);
  assert.ok(((await (await late.lock('order 1')).tryAcquire())?.token ?? 0) > 1);
  assert.is((await late.lock('another')).holder?.token, 1, 'what is held stays as it is');
});

locks('has its own feed, and can share its name with another object', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('l');
  const [lock, other] = [await tango.lock('l'), await tango.lock('m')];
  const holds = [await lock.acquire(), await other.acquire()];
  await holds[0].release();
  const to = await tango.sync();
  const reported: unknown[] = [];
  for await (const { updates } of tango.changes({ from: 0, to, objects: ['l'] })) {
    reported.push(...updates.map(({ object, operation }) => [object, operation]));
  }
  const writer = other.holder?.writer;
  assert.equal(reported, [
    ['l', { request: writer }],
    ['l', { giveUp: writer }],
  ]);
  assert.is(map.size, 0);
});

const L = FIRST_OBJECT_ID;
const UNKNOWN = new TangoError('ERR_TIMEOUT', 'the outcome is unknown');

/** Opens one lock in two clients. A test can make the appends of the second client fail. */
async function scripted() {
  const tango = await logs.open();
  const lock = await tango.lock('l');
  const client = logs.add(await attachScripted(tango.handle));
  return { tango, lock, client, same: await client.lock('l') };
}

function untilFree(lock: TangoLock): Promise<void> {
  return until('the lock is free', () => lock.holder === undefined);
}

locks('is not held by a request whose outcome is unknown', async () => {
  const { lock, client, same } = await scripted();
  const calls = [() => same.tryAcquire(), () => same.tryAcquireSync(), () => same.acquire()];
  for (const [i, call] of calls.entries()) {
    client.loseAppendReply(L, () => UNKNOWN);
    assert.is(await codeOf(call), 'ERR_TIMEOUT', String(call));
    await untilFree(lock);
    const hold = await lock.acquire();
    assert.is(hold.token, 2 * i + 2, 'it was held');
    await hold.release();
  }
});

/** Returns the object that stores all locks of a client. */
function tableOf(tango: Tango): Promise<LockTable> {
  return tango.hiddenObject(LockTable, containerName(LockTable));
}

async function sessionOf(tango: Tango, lock: TangoLock): Promise<number> {
  assert.ok(lock.holder);
  return [...(await tableOf(tango)).sessions()][0];
}

locks('retries a failed withdrawal or release in the background', async () => {
  const { lock, client, same } = await scripted();
  const hold = await lock.acquire();
  const stop = new AbortController();
  const asked = codeOf(() => same.acquire({ signal: stop.signal }));
  await untilWaiting(lock, 1);
  client.failAppend(L, UNKNOWN);
  stop.abort();
  assert.is(await asked, 'ERR_ABORTED');
  assert.is(lock.waiting, 1, 'the withdrawal has failed');
  await hold.release();
  await untilFree(lock);
  for (const how of ['release', 'releaseSync'] as const) {
    const own = await same.acquire();
    client.failAppend(L, UNKNOWN);
    assert.is(await codeOf(() => own[how]()), 'ERR_TIMEOUT');
    assert.ok(own.isHeld);
    await untilFree(lock);
  }
});

locks('loses all locks of a session in one change', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const names = ['l', 'm', 'n'];
  const [one, ...others] = await Promise.all(names.map((name) => tango.lock(name)));
  const holds = await Promise.all(names.map(async (name) => (await other.lock(name)).acquire()));
  const from = tango.log.tailSync();
  await (await tableOf(tango)).endSession(await sessionOf(tango, one), false);
  assert.is(holds[0].isHeld, false);
  await within(TIMEOUT_MS, 'the others are free', Promise.all(others.map(untilFree)));
  assert.equal(
    holds.map((hold) => hold.isHeld),
    [false, false, false],
  );
  const ends: number[] = [];
  for await (const { position } of tango.changes({ from, to: await tango.sync() })) {
    ends.push(position);
  }
  assert.is(ends.length, 1);
});

locks('repeats a request whose session ended while it was in flight', async () => {
  const { tango, client, same } = await scripted();
  const script = logs.add(await attachScripted(tango.handle));
  for (const call of [() => same.tryAcquire(), () => same.tryAcquireSync(), () => same.acquire()]) {
    const held = await same.acquire();
    const session = await sessionOf(client, same);
    await held.release();
    const before = (): void => void script.write(updateOf(L, [END_SESSION, session, false, ['l']]));
    client.aroundAppend(L, { before });
    const hold = await call();
    assert.ok(hold?.isHeld, String(call));
    await hold?.release();
  }
});

locks('takes over from a dead holder within the commit of a transaction', async () => {
  const { tango, lock, client, same } = await scripted();
  const map = await tango.map<string, number>('m');
  const dead = 999 * 2 ** 20;
  client.write(updateOf(L, [REQUEST, dead, 1, 'l']));
  assert.equal(same.holder, { token: 1, writer: 999 });
  const tail = tango.log.tailSync();
  const taken = tango.transactSync(() => {
    map.setSync('k', 1);
    return { hold: lock.tryAcquire() };
  });
  assert.is(tango.log.tailSync(), tail + 1);
  assert.is(same.holder?.token, 2);
  assert.ok((await taken.hold)?.isHeld);
});

locks('rejects waiting requests when the view fails', async () => {
  const { lock, client, same } = await scripted();
  await same.acquire();
  const asked = codeOf(() => lock.acquire());
  await untilWaiting(same, 1);
  client.write(updateOf(L, null));
  assert.is(await within(TIMEOUT_MS, 'the end', asked), 'ERR_UNSUPPORTED');
});

locks(
  'can be disposed of after the log is closed, while release() rejects with ERR_CLOSED',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const [lock, same] = [await tango.lock('l'), await other.lock('l')];
    {
      await using hold = await same.acquire();
      await other.close();
      assert.is(await codeOf(() => hold.release()), 'ERR_CLOSED');
    }
    const next = await lock.acquire();
    assert.is(next.token, 2);
  },
);

locks('wakes one waiter per release, and none for other changes', async () => {
  const WAITING = 200;
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  const lock = await tango.lock('l');
  const { tokenOf } = LockQueues.prototype;
  let checks = 0;
  LockQueues.prototype.tokenOf = function (request) {
    checks++;
    return tokenOf.call(this, request);
  };
  try {
    const hold = await lock.acquire();
    const all = Array.from({ length: WAITING }, async () => (await lock.acquire()).release());
    while (lock.waiting < WAITING) await tango.sync();
    for (let i = 0; i < 20; i++) await map.set('other', i);
    await hold.release();
    await within(TIMEOUT_MS, 'all had it', Promise.all(all));
  } finally {
    LockQueues.prototype.tokenOf = tokenOf;
  }
  assert.ok(checks < 10 * WAITING, `checks=${checks}`);
});

locks.run();

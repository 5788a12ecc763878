/**
 * When a thread exits or stalls in a live process, other processes must learn of it, even if no other
 * thread in that process has the lock open.
 */

import type { LockHold, TangoMap } from 'tangolog';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { Random } from '../../../actors/simulation/random.ts';
import type { ClusterLog } from '../../../runtime/cluster/cluster-log.ts';
import { ETCD_VERSION } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { MemoryCluster } from '../../../runtime/cluster/testing/memory-cluster.ts';
import { openInThread } from '../../../runtime/testing/in-thread-log.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { block, unblock } from '../../../shared-memory/testing/block.ts';
import { sleep, until, within } from '../../../shared-memory/testing/within.ts';
import { Tango } from '../../tango.ts';
import { LogLocations } from '../contract/places.ts';
import { Peer } from '../processes/peer.ts';
import type { PeerScope } from '../processes/peer-worker.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 30_000;
/** Several times the time needed to detect a thread's death. */
const SLOW_MS = 500;
const SHAPE = { logBytes: 2 ** 22, entryBytesMax: 4096, backpointers: 4 };
const OVER_ETCD = { logBytes: SHAPE.logBytes, actorThreads: 1 };

const logs = new OpenedLogs();
const lostLocks = logs.suite('locks of threads in other processes');
const places = new LogLocations();

lostLocks.after(() => places.close());

/** Opens two owners of one log. `around` can instrument the first owner's `ClusterLog`. */
async function openTwo(
  sessionTimeoutMs: number,
  around = (_log: ClusterLog): void => {},
): Promise<readonly Tango[]> {
  const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE });
  const opened: Tango[] = [];
  for (let i = 0; i < 2; i++) {
    const log = await cluster.open();
    if (i === 0) around(log);
    const options = { ...SHAPE, spareUnits: 0, sessionTimeoutMs };
    opened.push(logs.add(await openInThread(Tango, options, log)));
  }
  return opened;
}

/** Starts a thread that holds a lock. `first` is its token. */
async function startHolder(owner: Pick<Tango, 'handle'>, name: string) {
  const peer = await logs.attachThread(owner);
  const first = await peer.run(async ({ tango, saved }, name) => {
    saved.map = await tango.map('changes');
    const hold = await (await tango.lock(name)).acquire();
    saved.hold = hold;
    return hold.token;
  }, name);
  return { peer, first };
}

function change({ saved }: PeerScope): Promise<void> {
  return (saved.map as TangoMap).set('relies on the lock', 'holder');
}

async function checkDeadHolder([one, other]: readonly Tango[]): Promise<void> {
  const { peer, first } = await startHolder(one, 'l');
  const lock = await other.lock('l');
  assert.is(await lock.tryAcquire(), undefined);
  const next = lock.acquire();
  await peer.kill();
  const { token } = await within(TIMEOUT_MS, 'the lock of a dead thread', next);
  assert.ok(token > first);
}

async function checkStalledHolder([one, other]: readonly Tango[]): Promise<void> {
  const unblockSignal = new SharedArrayBuffer(4);
  const { peer, first } = await startHolder(one, 's');
  const after = peer.run(async ({ saved, codeOf, blockUntilNotified }, signal) => {
    const map = saved.map as TangoMap;
    blockUntilNotified(signal);
    const rejected = codeOf(() => map.set('relies on the lock', 'stalled'));
    return [
      (saved.hold as LockHold).isHeld,
      await rejected,
      await codeOf(() => map.set('may rely on it', 'stalled')),
      await (saved.hold as LockHold).release(),
      await codeOf(() => map.set('does not', 'stalled')),
    ];
  }, unblockSignal);
  const lock = await other.lock('s');
  const hold = await within(TIMEOUT_MS, 'the lock of a stalled thread', lock.acquire());
  assert.ok(hold.token > first);
  unblock(unblockSignal);
  assert.equal(await after, [false, 'ERR_SESSION_EXPIRED', 'ERR_SESSION_EXPIRED', false, 'none']);
  const map = await other.map('changes');
  await other.sync();
  assert.equal([...map.keys()], ['does not']);
  assert.ok(hold.isHeld, 'it belongs to the next one');
}

lostLocks('releases the lock of a dead thread', async () => checkDeadHolder(await openTwo(300)));

lostLocks('releases the lock of a stalled thread and rejects its changes', async () => {
  await checkStalledHolder(await openTwo(300));
});

async function checkDeathWithChangeInFlight(isElsewhere: boolean): Promise<void> {
  let isSlow = false;
  const [one, other] = await openTwo(300, (log) => {
    const append = log.append.bind(log);
    log.append = async (...batch) => {
      if (isSlow) {
        isSlow = false;
        await sleep(SLOW_MS);
      }
      return append(...batch);
    };
  });
  const next = isElsewhere ? other : one;
  const { peer } = await startHolder(one, 'l');
  const lock = await next.lock('l');
  const hold = lock.acquire();
  await until('the request is queued', () => lock.waiting === 1);
  isSlow = true;
  peer.start(change);
  await until('the change is in flight', () => !isSlow);
  await peer.kill();
  await within(TIMEOUT_MS, 'the lock of a dead thread', hold);
  assert.is((await next.map('changes')).get('relies on the lock'), 'holder');
}

for (const where of ['in another process', 'in the same process']) {
  lostLocks(
    `no thread ${where} acquires a lock before the changes of its dead holder are in the log`,
    () => checkDeathWithChangeInFlight(where === 'in another process'),
  );
}

inLongRun(lostLocks)('appends nothing from a thread after its death was announced', async () => {
  const [one, other] = await openTwo(300);
  const { peer, first } = await startHolder(one, 'l');
  const { token, writer = 0 } = (await other.lock('l')).holder ?? {};
  assert.is(token, first);
  peer.start(change);
  // This also blocks the gateway, so the thread's change stays queued.
  block(SLOW_MS);
  const { threads } = new LogMemory(one.handle.buffers);
  const places = Array.from({ length: threads.count }, (_, thread) => thread);
  const place = places.find((thread) => threads.tenant(thread) === writer);
  assert.ok(place !== undefined && threads.markExited(place, writer));
  await peer.kill();
  await until('the thread slot is free', () => threads.incarnation(place) === 0);
  await startHolder(one, 'next');
  assert.ok(threads.tenant(place) > writer, 'the next thread has its place');
  await within(TIMEOUT_MS, 'the lock of a dead thread', (await other.lock('l')).acquire());
  assert.equal([...(await other.map('changes')).keys()], []);
});

inLongRun(lostLocks)(
  'a live thread keeps its lock while other threads in its process start and exit',
  async () => {
    const sessionTimeoutMs = 1000;
    const [one, other] = await openTwo(sessionTimeoutMs);
    const { peer: survivor, first } = await startHolder(one, 'kept');
    const retained = await other.lock('kept');
    const next = retained.acquire();
    const map = await other.map<number, number>('load');
    let isOver = false;
    const loading = (async () => {
      for (let i = 0; !isOver; i++) await map.set(i % 100, i);
    })();
    const endMs = monotonicMs() + 2 * sessionTimeoutMs;
    for (let i = 0; monotonicMs() < endMs; i++) {
      const { peer } = await startHolder(one, `${i}`);
      await peer.kill();
      await within(TIMEOUT_MS, 'the lock of a dead thread', (await other.lock(`${i}`)).acquire());
    }
    isOver = true;
    await loading;
    await other.sync();
    assert.is(retained.holder?.token, first);
    await survivor.kill();
    await within(TIMEOUT_MS, 'the lock that was retained', next);
  },
);

const inEtcd = ETCD_VERSION === undefined ? lostLocks.skip : lostLocks;

inLongRun(inEtcd)('releases the locks of dead and stalled threads over real etcd', async () => {
  const options = { ...(await places.newLog('over etcd')), ...OVER_ETCD, sessionTimeoutMs: 1000 };
  const opened = [await logs.openWithThreads(options), await logs.openWithThreads(options)];
  await checkDeadHolder(opened);
  await checkStalledHolder(opened);
});

inLongRun(inEtcd)(
  'every thread learns of the loss of a lock while its process had no gateway',
  async () => {
    const options = { ...(await places.newLog('over etcd')), ...OVER_ETCD, sessionTimeoutMs: 2000 };
    const [taken, served] = [new SharedArrayBuffer(4), new SharedArrayBuffer(4)];
    const owner = await logs.addPeer(Peer.inThread()).open(options);
    const { peer } = await startHolder(
      { handle: await owner.run(({ tango }) => tango.handle) },
      'l',
    );
    const tango = await logs.openWithThreads(options);
    const isHeld = peer.run(({ saved, blockUntilNotified }, served) => {
      blockUntilNotified(served);
      return (saved.hold as LockHold).isHeld;
    }, served);
    // The owner cannot start the next gateway while it is blocked.
    owner.start(async ({ tango, blockUntilNotified }, taken) => {
      await tango.kill('gateway');
      blockUntilNotified(taken);
    }, taken);
    await within(TIMEOUT_MS, 'the lock', (await tango.lock('l')).acquire());
    // Write a backlog, so that the next gateway needs some time to catch up.
    const map = await tango.map<number, string>('m');
    await Promise.all(Array.from({ length: 2000 }, (_, i) => map.set(i, 'x'.repeat(500))));
    unblock(taken);
    await until('the next gateway', () =>
      owner.run(({ tango }) => tango.stats().cluster?.isCutOff === false),
    );
    unblock(served);
    assert.is(await isHeld, false);
  },
);

lostLocks.run();

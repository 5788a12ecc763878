/**
 * When a thread exits or stalls in a live process, other processes must learn of it, even if no other
 * thread in that process has the lock open.
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { Random } from '../../../actors/simulation/random.ts';
import type { ClusterLog } from '../../../runtime/cluster/cluster-log.ts';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { MemoryCluster } from '../../../runtime/cluster/testing/memory-cluster.ts';
import { openInThread } from '../../../runtime/testing/in-thread-log.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { block, unblock } from '../../../shared-memory/testing/block.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, Tango } from '../../tango.ts';
import type { LockWorkerConfig } from '../sessions/lock-worker.ts';
import type { AfterStall, LockWriterData } from './lock-writer-worker.ts';

const TIMEOUT_MS = 30_000;
/** Several times the time needed to detect a thread's death. */
const SLOW_MS = 500;
const SHAPE = { logBytes: 2 ** 22, entryBytesMax: 4096, backpointers: 4 };
const FILES = { lock: '../sessions/lock-worker', writer: './lock-writer-worker' } as const;

const lostLocks = suite('locks of threads in other processes');

const opened: Tango[] = [];
const workers: Worker[] = [];

lostLocks.after.each(async () => {
  await Promise.all(workers.splice(0).map((worker) => worker.terminate()));
  await Promise.all(opened.splice(0).map((tango) => tango.close()));
});

/** Opens two owners of one log. `around` can instrument the first owner's `ClusterLog`. */
async function openTwo(
  sessionTimeoutMs: number,
  around = (_log: ClusterLog): void => {},
): Promise<readonly Tango[]> {
  const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE });
  for (let i = 0; i < 2; i++) {
    const log = await cluster.open();
    if (i === 0) around(log);
    const options = { ...SHAPE, spareUnits: 0, sessionTimeoutMs };
    opened.push(await openInThread(Tango, options, log));
  }
  return opened;
}

/** Starts a worker and resolves with its first message. */
async function start(
  file: keyof typeof FILES,
  workerData: LockWorkerConfig | LockWriterData,
): Promise<{ readonly worker: Worker; readonly first: unknown }> {
  const url = new URL(`${FILES[file]}${extname(import.meta.url)}`, import.meta.url);
  const worker = new Worker(url, { workerData });
  workers.push(worker);
  return { worker, first: await messageOf(worker) };
}

async function messageOf(worker: Worker): Promise<unknown> {
  const [message] = await within(TIMEOUT_MS, 'a message', once(worker, 'message'));
  return message;
}

const nothing = (): SharedArrayBuffer => new SharedArrayBuffer(4);

async function checkDeadHolder([one, other]: readonly Tango[]): Promise<void> {
  const order: LockWorkerConfig = {
    handle: one.handle,
    lock: 'l',
    what: 'hold',
    shared: nothing(),
  };
  const { worker, first } = await start('lock', order);
  const lock = await other.lock('l');
  assert.is(await lock.tryAcquire(), undefined);
  const next = lock.acquire();
  await worker.terminate();
  const { token } = await within(TIMEOUT_MS, 'the lock of a dead thread', next);
  assert.ok(token > Number(first));
}

async function checkStalledHolder([one, other]: readonly Tango[]): Promise<void> {
  const unblockSignal = nothing();
  const { worker, first } = await start('writer', {
    handle: one.handle,
    lock: 's',
    unblockSignal,
  });
  const lock = await other.lock('s');
  const hold = await within(TIMEOUT_MS, 'the lock of a stalled thread', lock.acquire());
  assert.ok(hold.token > Number(first));
  const after = messageOf(worker);
  unblock(unblockSignal);
  const { isHeld, codes } = (await after) as AfterStall;
  assert.equal([isHeld, ...codes], [false, 'ERR_SESSION_EXPIRED', 'none']);
  const map = await other.map('changes');
  await other.sync();
  assert.equal([...map.keys()], ['does not']);
  assert.ok(hold.isHeld, 'it belongs to the next one');
}

lostLocks('releases the lock of a dead thread', async () => checkDeadHolder(await openTwo(300)));

lostLocks('releases the lock of a stalled thread and rejects its next change', async () => {
  await checkStalledHolder(await openTwo(300));
});

async function checkDeathWithChangeInFlight(isElsewhere: boolean): Promise<void> {
  let isSlow = false;
  let sent = (): void => {};
  const isSent = new Promise<void>((resolve) => {
    sent = resolve;
  });
  const [one, other] = await openTwo(300, (log) => {
    const append = log.append.bind(log);
    log.append = async (...batch) => {
      if (isSlow) {
        isSlow = false;
        sent();
        await new Promise((resolve) => setTimeout(resolve, SLOW_MS));
      }
      return append(...batch);
    };
  });
  const next = isElsewhere ? other : one;
  const { worker } = await start('writer', { handle: one.handle, lock: 'l' });
  const lock = await next.lock('l');
  const hold = lock.acquire();
  await until('the request is queued', () => lock.waiting === 1);
  isSlow = true;
  worker.postMessage('change it');
  await within(TIMEOUT_MS, 'the change', isSent);
  await worker.terminate();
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
  const { worker, first } = await start('writer', { handle: one.handle, lock: 'l' });
  const { token, writer = 0 } = (await other.lock('l')).holder ?? {};
  assert.is(token, first);
  worker.postMessage('change it');
  // This also blocks the gateway, so the thread's change stays queued.
  block(SLOW_MS);
  const { threads } = new LogMemory(one.handle.buffers);
  const places = Array.from({ length: threads.count }, (_, thread) => thread);
  const place = places.find((thread) => threads.tenant(thread) === writer);
  assert.ok(place !== undefined && threads.markExited(place, writer));
  await worker.terminate();
  await until('the thread slot is free', () => threads.incarnation(place) === 0);
  await start('lock', { handle: one.handle, lock: 'next', what: 'hold', shared: nothing() });
  assert.ok(threads.tenant(place) > writer, 'the next thread has its place');
  await within(TIMEOUT_MS, 'the lock of a dead thread', (await other.lock('l')).acquire());
  assert.equal([...(await other.map('changes')).keys()], []);
});

inLongRun(lostLocks)(
  'a live thread keeps its lock while other threads in its process start and exit',
  async () => {
    const sessionTimeoutMs = 1000;
    const [one, other] = await openTwo(sessionTimeoutMs);
    const order = { handle: one.handle, shared: nothing() };
    const { first } = await start('lock', { ...order, lock: 'kept', what: 'hold' });
    const retained = await other.lock('kept');
    const next = retained.acquire();
    const map = await other.map<number, number>('load');
    let isOver = false;
    const loading = (async () => {
      for (let i = 0; !isOver; i++) await map.set(i % 100, i);
    })();
    const endMs = monotonicMs() + 2 * sessionTimeoutMs;
    for (let i = 0; monotonicMs() < endMs; i++) {
      const { worker } = await start('lock', { ...order, lock: `${i}`, what: 'hold' });
      await worker.terminate();
      await within(TIMEOUT_MS, 'the lock of a dead thread', (await other.lock(`${i}`)).acquire());
    }
    isOver = true;
    await loading;
    await other.sync();
    assert.is(retained.holder?.token, first);
    await workers[0].terminate();
    await within(TIMEOUT_MS, 'the lock that was retained', next);
  },
);

const inEtcd = ETCD_VERSION === undefined ? lostLocks.skip : lostLocks;

inLongRun(inEtcd)('releases the locks of dead and stalled threads over real etcd', async () => {
  const etcd = await EtcdCluster.start();
  const options = {
    ...{ logBytes: SHAPE.logBytes, actorThreads: 1, sessionTimeoutMs: 1000 },
    etcd: { endpoints: etcd.endpoints, prefix: 'p' },
  };
  for (let i = 0; i < 2; i++) opened.push(await open(options));
  await checkDeadHolder(opened);
  await checkStalledHolder(opened);
  await Promise.all(workers.splice(0).map((worker) => worker.terminate()));
  await Promise.all(opened.splice(0).map((tango) => tango.close()));
  await etcd.stop();
});

lostLocks.run();

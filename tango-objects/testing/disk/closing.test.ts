/** `close()` on an on-disk log must make every acknowledged change durable, or reject. */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { journalThread } from '../../../actors/placement.ts';
import { JOURNAL_ENDED } from '../../../actors/sequencer.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { codeAndOutcomeOf, codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { blockWrites } from '../support/blocked-writes.ts';
import { idlePolls } from '../support/call-counts.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const CHANGES = 100;
/** Longer than the time that the other actor threads get to stop. */
const SLOW_SYNC_MS = 2500;

const logs = new OpenedLogs();
const closing = logs.suite('closing a log on disk');

function openLater(): Promise<Tango> {
  return open({
    directory: logs.directory,
    durability: 'later',
    logBytes: 2 ** 22,
    entryBytesMax: 4096,
  });
}

async function write(tango: Tango): Promise<void> {
  const map = await tango.map('orders');
  for (let key = 0; key < CHANGES; key++) map.setSync(key, key);
}

async function storedChanges(): Promise<number> {
  await using tango = await open({ directory: logs.directory });
  return (await tango.map('orders')).size;
}

closing('close() waits for a disk that takes seconds', async () => {
  const tango = await openLater();
  const release = await blockWrites(tango);
  await write(tango);
  // The journal's thread handles these requests in order, so the long stall begins when the short one ends.
  const shortStall = tango.stall('journal', 1);
  void tango.stall('journal', SLOW_SYNC_MS);
  await shortStall;
  release();
  await tango.close();
  assert.is(await storedChanges(), CHANGES);
});

for (const timeoutMs of [0, undefined]) {
  closing(`jobs.drain() waits for the disk: timeoutMs=${timeoutMs}`, async () => {
    await using tango = await openLater();
    const jobs = await tango.jobs('jobs');
    await jobs.add('x');
    let finish: (() => void) | undefined;
    const work = jobs.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await until('the job has started', () => finish !== undefined);
    const release = await blockWrites(tango);
    const drained = jobs.drain({ timeoutMs }).then(() => 'drained');
    if (timeoutMs === undefined) finish?.();
    const first = await Promise.race([drained, idlePolls(tango, 2).then(() => 'waiting')]);
    release();
    await drained;
    finish?.();
    await Promise.all([tango.close(), work]);
    assert.is(first, 'waiting');
  });
}

closing('close() waits for the replacement of a journal that has just died', async () => {
  const tango = await openLater();
  await tango.kill('journal');
  await write(tango);
  await tango.close();
  assert.is(await storedChanges(), CHANGES);
});

closing('close() flushes everything or rejects if the journal dies meanwhile', async () => {
  const tango = await openLater();
  const release = await blockWrites(tango);
  await write(tango);
  const killed = tango.kill('journal');
  const closed = codeOf(() => tango.close());
  release();
  await killed;
  const code = await closed;
  // close() waits for a replacement only if the death was noticed in time.
  if (code === 'none') assert.is(await storedChanges(), CHANGES);
  else assert.is(code, 'ERR_DISK_FAILED');
});

/** Leaves a hole below an acknowledged entry. Call assertFilled() after close(). */
async function leaveHole(tango: Tango) {
  await write(tango);
  const memory = new LogMemory(tango.handle.buffers);
  const { sequencer } = memory;
  const { incarnation, map } = viewsOf(tango).client;
  await until('the sequencer is free', () => sequencer.tryLock(incarnation));
  const hole = sequencer.grantNext([], 0, new Int32Array(0));
  sequencer.unlock();
  tango.log.appendSync(new Uint8Array(1));
  const { slots } = memory.unit(map.chainOf(hole)[0]);
  const assertFilled = (): void => {
    assert.is(slots.stateOf(map.addressOf(hole)), SlotOutcome.JUNK, 'the hole is filled');
    assert.is(sequencer.durableMark(), sequencer.tail());
  };
  return { sealHead: () => slots.seal(map.epoch), assertFilled };
}

closing(
  'close() fills an unfinished append, so that its writer cannot succeed afterwards',
  async () => {
    const tango = await openLater();
    const { assertFilled } = await leaveHole(tango);
    await tango.close();
    assertFilled();
  },
);

closing('close() fills an unfinished append during a reconfiguration', async () => {
  const tango = await openLater();
  const { sealHead, assertFilled } = await leaveHole(tango);
  sealHead();
  await tango.close();
  assertFilled();
});

closing(
  'close() stops the journal first, because any other exit makes the monitor seal the log',
  async () => {
    const tango = await openLater();
    const { threads, sizes, sequencer } = new LogMemory(tango.handle.buffers);
    const others = [...Array(sizes.actorThreads).keys()].filter(
      (one) => one !== journalThread(sizes),
    );
    void tango.stall('journal', 500);
    const closed = tango.close();
    await until('a thread has exited', () =>
      others.some((thread) => threads.state(thread) !== ThreadState.ALIVE),
    );
    const rejectReason = sequencer.rejectReason();
    await closed;
    assert.is(rejectReason, JOURNAL_ENDED);
  },
);

closing('close() of an attached thread waits until its changes are durable', async () => {
  await using tango = await openLater();
  const other = await attach(tango.handle);
  const release = await blockWrites(tango);
  await write(other);
  const tail = other.log.tailSync();
  const { sequencer } = new LogMemory(tango.handle.buffers);
  const markAtClose = other.close().then(() => sequencer.durableMark());
  await tango.map('orders');
  await idlePolls(tango, 1);
  release();
  assert.ok((await markAtClose) >= tail, 'the changes are durable');
});

closing('close() of an attached thread rejects if the disk fails, but still detaches', async () => {
  const tango = await openLater();
  const [writer, reader] = [await attach(tango.handle), await attach(tango.handle)];
  const release = await blockWrites(tango);
  await write(writer);
  release(WriteLockState.SYNC_FAILED);
  assert.is(await codeAndOutcomeOf(() => writer.close()), 'ERR_DISK_FAILED unknown');
  assert.is(await codeOf(() => reader.close()), 'none', 'it has changed nothing');
  await until('both threads have detached', () => tango.stats().attached === 1);
  assert.is(await codeAndOutcomeOf(() => tango.close()), 'ERR_DISK_FAILED unknown');
});

closing('concurrent close() calls in all threads succeed', async () => {
  const tango = await openLater();
  const other = await attach(tango.handle);
  await write(other);
  await Promise.all([other.close(), tango.close()]);
  assert.is(await storedChanges(), CHANGES);
});

closing.run();

/** Tests the rule for a store's disk space, with a journal that only grows the file up to a quota. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../common/tango-error.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { AdvisoryLock } from '../../shared-memory/view-table.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { EntryAppends } from './append-entry.ts';
import { Deferred } from './deferred.ts';
import { retainedHeadroom } from './deferred-space.ts';
import type { SpaceUse } from './file-space.ts';
import { clientOn, type LogClient } from './log-client.ts';
import type { Procedure } from './procedure.ts';

const test = suite('file space');
const MIB = 2 ** 20;

function run<T>(procedure: Procedure<T>): T {
  for (let step = procedure.next(); ; step = procedure.next()) if (step.done) return step.value;
}

/** Returns two threads of a store whose reserve is 1 MiB. */
function store(quota: number, checkpointBytes = 0, logBytes = Infinity) {
  const first = clientOfLog(0, {
    directory: 'none',
    logBytes,
    storageUnits: 4,
    replicas: 2,
  });
  const { memory, times } = first;
  const { fileUsage, usage, threads } = memory;
  const thread = threads.claim(1, 2);
  const second = clientOn({ memory, thread, times, flight: new Flight(threads, thread) });
  memory.sharedFile.open(-1, 1, 2 * MIB);
  fileUsage.setCheckpointBytes(checkpointBytes);
  first.allocateInFile = second.allocateInFile = function* (bytes) {
    yield* [];
    const end = Math.max(fileUsage.allocatedEnd(), usage.total() + first.space.pending + bytes);
    fileUsage.setAllocatedEnd(Math.min(quota, end));
    if (end > quota) fileUsage.setGrowthBytes(0);
  };
  threads.state = () => ThreadState.ALIVE;
  return { first, second, memory };
}

function claim({ fileSpace }: LogClient, bytes: number, use: SpaceUse = 'change'): boolean {
  return run(fileSpace.claim(bytes, use));
}

test('a change needs allocated space for itself, the next checkpoint and the reserve', () => {
  const { first } = store(10 * MIB, 4 * MIB);
  assert.equal([claim(first, 5 * MIB + 1), claim(first, 5 * MIB)], [false, true]);
  assert.is(first.space.allocated(), 10 * MIB);
});

test('two threads cannot claim the same bytes', () => {
  const { first, second } = store(10 * MIB);
  assert.equal([claim(first, 5 * MIB), claim(second, 5 * MIB)], [true, false]);
  first.fileSpace.release(5 * MIB);
  assert.ok(claim(second, 5 * MIB));
});

test('the claim of a dead thread ends, also if another thread takes its index', () => {
  const { first, second, memory } = store(10 * MIB);
  const { flight, times } = second;
  assert.ok(claim(second, 5 * MIB));
  memory.threads.state = () => ThreadState.FREE;
  assert.is(first.fileSpace.claimedBytes(), 0);
  memory.threads.state = () => ThreadState.ALIVE;
  clientOn({ memory, flight, times, thread: flight.thread });
  assert.is(first.fileSpace.claimedBytes(), 0);
});

test('each use of the space leaves some for the next, down to the checkpoint after a clear()', () => {
  const { first, memory } = store(4 * MIB, MIB);
  const fill = (fits: () => boolean, bytes: number): void => {
    assert.ok(fits());
    do memory.usage.add(bytes, 0);
    while (fits());
  };
  const fitsAs = (use: SpaceUse) => (): boolean => {
    const isClaimed = claim(first, 1000, use);
    if (isClaimed) first.fileSpace.release(1000);
    return isClaimed;
  };
  fill(fitsAs('change'), 1000);
  fill(fitsAs('deletion'), 1000);
  fill(() => run(first.fileSpace.tryAllocateInternal(40_000)), 40_000);
  fill(fitsAs('bulkRemoval'), 1000);
  fill(() => run(first.fileSpace.tryAllocateInternal(1000)), 1000);
  const internal = new EntryAppends(first).add(new Uint8Array(1000), [], 0, () => {});
  assert.throws(() => run(internal), /too full/);
});

test('the fast paths get a notice once the space is no longer ample', () => {
  const { first, memory } = store(Infinity);
  run(first.fileSpace.allocate(MIB));
  const notices = memory.threads.notices();
  first.space.add(MIB / 2, 0);
  assert.is(memory.threads.notices(), notices);
  first.space.add(MIB / 2, 0);
  assert.is.not(memory.threads.notices(), notices);
});

test('a checkpoint replenishes only space that was allocated for it, and stops at a quota', () => {
  const { first, memory } = store(24 * MIB, 8 * MIB);
  const { fileSpace, space } = first;
  run(fileSpace.replenish(8 * MIB));
  assert.is(space.allocated(), 0);
  run(fileSpace.allocate(0));
  run(fileSpace.replenish(8 * MIB));
  memory.usage.add(8 * MIB, 0);
  assert.ok(fileSpace.isAmple());
  run(fileSpace.replenish(8 * MIB));
  assert.is(space.allocated(), 16 * MIB);
});

test('a checkpoint does not grow a file of the maximum size, although the log has been trimmed', () => {
  const { first, memory } = store(Infinity, 8 * MIB, 64 * MIB);
  memory.fileUsage.setAllocatedEnd(9 * MIB);
  memory.journalStats[JournalStat.FILE_BYTES] = 1.5 * first.space.limit;
  run(first.fileSpace.replenish(8 * MIB));
  assert.is(first.space.allocated(), 9 * MIB);
});

test('log.append leaves the space of the next checkpoint', () => {
  const { first } = store(3 * MIB, MIB);
  first.run = (procedure, completion) => completion?.done(run(procedure));
  const outcomes = Array.from({ length: 30 }, () => new Deferred<number>());
  for (const outcome of outcomes) first.append(new Uint8Array(50_000), [], false, outcome);
  assert.equal(
    outcomes.map((outcome) => (outcome.error as TangoError | undefined)?.code ?? outcome.take()),
    outcomes.map((_, i) => (i < 20 ? i : 'ERR_DISK_FULL')),
  );
});

/** Returns a store that has returned the space of its next checkpoint, with half of its segment left. */
function deferredStore(checkpointBytes: number, headroomSegments = 0) {
  const { first, memory } = store(Infinity, checkpointBytes);
  memory.fileUsage.beginDeferral({ total: 0, left: MIB, headroomSegments });
  const allocatedAfter = (written: number): number => {
    memory.usage.add(written - memory.usage.total(), 0);
    assert.ok(claim(first, 100));
    return first.space.allocated();
  };
  return { first, memory, allocatedAfter };
}

for (const [checkpointMib, headroom, budget] of [
  [1000, 0, MIB / 2],
  [4, 0, MIB / 4],
  [256, 4, 8 * MIB],
  [256, 100, 8 * MIB],
]) {
  test(`a checkpoint of ${checkpointMib} MiB is deferred within a budget: headroom=${headroom}`, () => {
    const { allocatedAfter } = deferredStore(checkpointMib * MIB, headroom);
    assert.ok(allocatedAfter((7 / 16) * budget) < 2 * MIB);
    assert.ok(allocatedAfter(budget) > checkpointMib * MIB);
  });
}

test('nothing is deferred if the disk lacks the space', () => {
  const { first, memory } = deferredStore(256 * MIB, 4);
  memory.fileUsage.setGrowthBytes(200 * MIB);
  assert.equal([claim(first, 100), retainedHeadroom(memory)], [false, 0]);
});

test('the journal regains deferred space, unless the changes are few', () => {
  const { first, allocatedAfter } = deferredStore(256 * MIB, 4);
  const { fileSpace, space } = first;
  allocatedAfter(MIB / 8);
  assert.equal(
    [fileSpace.unrequestedBytes(), fileSpace.isFarBehind()],
    [space.reserveBytes, false],
  );
  allocatedAfter(MIB / 4);
  assert.ok(fileSpace.unrequestedBytes() > 256 * MIB && fileSpace.isFarBehind());
});

test('the margins cover the headroom, and the budgets before and after it, twice', () => {
  const { first } = store(Infinity, 256 * MIB);
  assert.ok(first.fileSpace.ampleBytes() >= (256 + 2 * (2 + 8 + 2)) * MIB);
});

test('a run that uses its headroom leaves none, unless it has regained the space', () => {
  const { memory, allocatedAfter } = deferredStore(256 * MIB, 3);
  allocatedAfter(1000);
  assert.is(retainedHeadroom(memory), 3);
  allocatedAfter(MIB / 2);
  assert.is(retainedHeadroom(memory), 0);
  memory.fileUsage.endDeferral();
  assert.is(retainedHeadroom(memory), 4);
});

test('a checkpoint regains deferred space before it uses any', () => {
  const { fileSpace, space } = deferredStore(8 * MIB).first;
  run(fileSpace.replenish(8 * MIB));
  assert.ok(space.allocated() > 16 * MIB);
});

/** Returns a store with ample space, to which `written` bytes have been added. */
function writtenStore(written: number, logBytes = Infinity) {
  const { first, memory } = store(Infinity, MIB, logBytes);
  const { fileSpace, space } = first;
  memory.usage.add(written, 0);
  run(fileSpace.allocate(0));
  const lead = (): number => {
    const bytes = fileSpace.unrequestedBytes();
    return bytes === space.reserveBytes ? 0 : bytes - fileSpace.ampleBytes();
  };
  return { first, memory, lead };
}

test('the lead of the file is what has been written, up to a segment', () => {
  assert.equal([writtenStore(1000).lead(), writtenStore(10 * MIB).lead()], [1000, 2 * MIB]);
  const { memory, lead } = writtenStore(10 * MIB);
  for (const thread of [0, 1]) memory.fileUsage.removeClaim(thread);
  assert.is(lead(), 0, 'a process that only reads has no lead');
});

test('the lead does not regain the space that a close or a vacuum uses or returns', () => {
  const { memory, lead } = writtenStore(10 * MIB);
  memory.views.tryLock(AdvisoryLock.CHECKPOINT, 1, () => true);
  assert.is(lead(), 0);
  memory.views.unlock(AdvisoryLock.CHECKPOINT, 1);
  memory.usage.add(MIB, 0);
  assert.is(lead(), 0);
});

test("the lead stays within the free disk space and the file's maximum size", () => {
  const onFullDisk = writtenStore(10 * MIB);
  onFullDisk.memory.fileUsage.setGrowthBytes(MIB);
  const atLimit = writtenStore(10 * MIB, 64 * MIB);
  atLimit.memory.journalStats[JournalStat.FILE_BYTES] = 3 * 64 * MIB;
  assert.equal([onFullDisk.lead(), atLimit.lead()], [0, 0]);
});

test('a checkpoint keeps the lead', () => {
  const { fileSpace, space } = writtenStore(10 * MIB).first;
  run(fileSpace.replenish(MIB));
  assert.is(space.allocated(), fileSpace.ampleBytes() + 3 * MIB);
});

test.run();

/** Scripted runs of simulated processes, for situations that few seeds reach. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { DISK_FAILED } from '../../../../../actors/sequencer.ts';
import { Random } from '../../../../../actors/simulation/random.ts';
import { EntryKind } from '../../../../../shared-memory/entry-layout.ts';
import { StreamReader } from '../../../../log/stream-reader.ts';
import { STORE_NAME } from '../../../files/file-system.ts';
import { HeaderMarks, Mark } from '../../../format/header-marks.ts';
import { openStore } from '../../../format/store-file.ts';
import { StoreScanner } from '../../../format/store-scanner.ts';
import { appendIn, newSetup, opened } from './scripted-processes.ts';
import { type ProcessSetup, SimulatedProcess } from './simulated-process.ts';
import { TRIMMED } from './store-history.ts';
import { contentAt } from './store-operations.ts';

const regressions = suite('regressions of a shared store');

const STREAM = 11;

for (const way of ['joins', 'recovers']) {
  regressions(`a process that ${way} after a failed sync makes the earlier batches durable`, () => {
    const setup = newSetup(4096);
    const { machine, shape } = setup;
    const first = opened(setup);
    const { file } = first.threads[1];
    for (let i = 0; i < 6; i++)
      file.tryAppend(new Uint8Array(128).fill(1), [], EntryKind.APPLICATION);
    machine.faults.failedSync = 1;
    file.tryWrite();
    machine.faults.failedSync = 0;
    if (way === 'recovers') first.kill();
    const durable = opened(setup).memory.sequencer.durableMark();
    assert.ok(durable >= 6);
    for (let seed = 1; seed <= 10; seed++) {
      const store = openStore(machine.disk.crashed(new Random(seed)));
      assert.ok(store);
      assert.is(new StoreScanner(store.file, STORE_NAME, shape).scan().end.mark, durable);
    }
  });
}

regressions("a new thread's sync does not hide a sync that has failed in another process", () => {
  const setup = newSetup(4096);
  const [failing, other] = [opened(setup), opened(setup)];
  const position = other.threads[1].file.tryAppend(new Uint8Array(8), [], EntryKind.APPLICATION);
  failing.threads[1].file.trySync();
  setup.machine.faults.failedSync = 1;
  failing.threads[1].file.tryWrite();
  setup.machine.faults.failedSync = 0;
  other.replaceThread(other.threads[1]);
  other.threads[1].file.tryWrite();
  assert.ok(other.memory.sequencer.durableMark() <= position, 'the lost entry is not durable');
  assert.is(other.memory.sequencer.rejectReason(), DISK_FAILED);
});

for (const failing of ['the trimming process', 'a reading process']) {
  regressions(`every process applies a trim whose sync fails in ${failing}`, () => {
    const setup = newSetup(4096);
    const [trimming, reading] = [opened(setup).threads[1], opened(setup).threads[1]];
    const position = trimming.file.tryAppend(new Uint8Array(8), [], EntryKind.APPLICATION);
    const failsInTrim = failing === 'the trimming process';
    let outcome = 'pending';
    setup.machine.faults.failedSync = failsInTrim ? 1 : 0;
    trimming.client.run(trimming.file.trimOne(position), {
      done: () => (outcome = 'done'),
      failed: (error) => (outcome = `${error}`),
    });
    assert.match(outcome, failsInTrim ? 'the trim may be lost' : 'done');
    setup.machine.faults.failedSync = 1;
    for (const { client, file } of [trimming, reading]) {
      assert.ok(file.trySync());
      assert.is(contentAt(client, position)[0], TRIMMED);
    }
    assert.is(reading.client.memory.sequencer.rejectReason(), DISK_FAILED);
  });
}

regressions(
  'a trim survives if a process that has not read it shrinks the file at its close',
  () => {
    const setup = newSetup(4096);
    const [trimming, behind] = [opened(setup), opened(setup)];
    const { file } = trimming.threads[1];
    const position = appendIn(trimming);
    for (let i = 0; i < 5; i++) assert.ok(file.allocate(Infinity).next().done);
    assert.ok(file.trimOne(position).next().done);
    for (const process of [trimming, behind]) {
      process.close();
      process.kill();
    }
    assert.is(contentAt(opened(setup).threads[1].client, position)[0], TRIMMED);
  },
);

for (const finder of ['has read it', 'has not read it']) {
  regressions(`no process joins over a damaged batch if the maintainer ${finder}`, () => {
    const setup = newSetup(4096);
    const [maintainer, { file }] = opened(setup).threads;
    file.tryAppend(new Uint8Array(8), [], EntryKind.APPLICATION);
    file.tryWrite();
    if (finder === 'has read it') maintainer.file.trySync();
    const { offset, last } = file.cursor;
    setup.machine.disk.open(STORE_NAME)?.write(new Uint8Array(last.bytes), offset);
    assert.not(opened(setup).isOpen, 'a process waits while there is no end mark');
    maintainer.thread.runEvents();
    assert.throws(() => opened(setup), /the store is damaged/, 'a missing batch is reported');
  });
}

regressions('the maintainer marks only durable batches', () => {
  const setup = newSetup(4096);
  const { file } = opened(setup).threads[1];
  const marks = new HeaderMarks(
    setup.machine.fileOf(setup.machine.newThread('test')),
    setup.shape.id,
  );
  file.tryAppend(new Uint8Array(8), [], EntryKind.APPLICATION);
  file.markDurable();
  assert.is(marks.load().get(Mark.DURABLE), file.cursor.last.number - 1);
  file.tryWrite();
  file.markDurable();
  assert.is(marks.load().get(Mark.DURABLE), file.cursor.last.number);
});

regressions('a frozen process learns of the trim that has let the file shrink', () => {
  const setup = newSetup(512);
  const [active, frozen] = [opened(setup), opened(setup)];
  const [{ file }, reader] = [active.threads[1], frozen.threads[1]];
  const { cursor, writer } = file;
  const appendUntilSegment = (index: number): void => {
    while (cursor.segmentIndex !== index)
      assert.ok(file.tryAppend(new Uint8Array(64), [], EntryKind.APPLICATION) >= 0);
  };
  const trim = (trimMark: number): void => {
    assert.ok(file.tryWithLock(() => writer.writeEmpty({ trimMark })));
    active.memory.sequencer.raiseTrimMark(trimMark);
    active.watch();
  };
  appendUntilSegment(1);
  const firstTrim = cursor.mark;
  appendUntilSegment(6);
  reader.file.trySync();
  reader.client.memory.sequencer.raiseWindowMark(cursor.mark);
  const position = cursor.mark - 1;
  frozen.isFrozen = true;
  setup.machine.leases.passTime();
  appendUntilSegment(9);
  trim(firstTrim);
  // The second trim is then recorded only in the middle of the lowest segment.
  appendUntilSegment(0);
  trim(cursor.mark);
  for (let isDone = false; !isDone;) assert.ok(file.tryWithLock(() => (isDone = writer.shrink())));
  assert.is(cursor.last.segments, 3);
  assert.is(contentAt(reader.client, position)[0], TRIMMED);
  assert.ok(reader.file.trySync());
  assert.is(reader.client.tail(), cursor.mark);
});

regressions('a frozen process does not read an entry whose trim it can no longer find', () => {
  const setup = newSetup(512);
  const [active, frozen] = [opened(setup), opened(setup)];
  const [{ client, file }, reader] = [active.threads[1], frozen.threads[1]];
  const position = appendIn(active);
  reader.file.trySync();
  reader.client.memory.sequencer.raiseWindowMark(position + 1);
  assert.is.not(contentAt(reader.client, position)[0], TRIMMED);
  client.run(file.trimOne(position), { done: () => {}, failed: () => assert.unreachable() });
  reader.file.trySync();
  frozen.isFrozen = true;
  setup.machine.leases.passTime();
  while (file.cursor.segmentIndex === 0) appendIn(active);
  const trimMark = file.cursor.mark;
  file.tryWithLock(() => file.writer.writeEmpty({ trimMark }));
  active.memory.sequencer.raiseTrimMark(trimMark);
  active.watch();
  while (file.cursor.segmentIndex !== 0) appendIn(active);
  while (file.cursor.segmentIndex === 0) appendIn(active);
  assert.is(contentAt(reader.client, position)[0], TRIMMED);
});

/** Trims the whole store, and writes batches without positions until the current segment has been reused. */
function trimAndReuseSegment(active: SimulatedProcess, isTrimForced = false): number {
  const { file } = active.threads[1];
  const { cursor, writer } = file;
  assert.ok(file.tryWithLock(() => writer.writeEmpty({ trimMark: cursor.mark, isTrimForced })));
  const { mark, segmentIndex } = cursor;
  active.memory.sequencer.raiseTrimMark(mark);
  active.watch();
  for (
    let [batches, hasLeft] = [0, false];
    !hasLeft || cursor.segmentIndex !== segmentIndex;
    batches++
  ) {
    assert.ok(batches < 1000, 'the segment is reused');
    assert.ok(file.tryWithLock(() => writer.writeEmpty({ trimMark: mark })));
    hasLeft ||= cursor.segmentIndex !== segmentIndex;
  }
  return mark;
}

regressions('a frozen process applies a forced trim whose batch was overwritten', () => {
  const setup = newSetup(512);
  const [active, frozen] = [opened(setup), opened(setup)];
  const reader = frozen.threads[1];
  const position = appendIn(active);
  reader.file.trySync();
  frozen.isFrozen = true;
  setup.machine.leases.passTime();
  trimAndReuseSegment(active, true);
  trimAndReuseSegment(active);
  assert.ok(reader.file.trySync());
  assert.is(frozen.memory.sequencer.trimMark(), position + 1);
  assert.is(contentAt(reader.client, position)[0], TRIMMED);
});

regressions('a process opens a trimmed store whose segments are all reused while it joins', () => {
  const setup = newSetup(512);
  const active = opened(setup);
  appendIn(active);
  const tail = trimAndReuseSegment(active);
  const joining = new SimulatedProcess(setup, 'joining');
  let isReused = false;
  setup.machine.onPoint = (thread, point) => {
    if (isReused || thread !== joining.owner || point !== 'the return of a sync') return;
    isReused = true;
    trimAndReuseSegment(active);
  };
  joining.open(1);
  assert.ok(isReused);
  assert.is(appendIn(joining), tail);
});

regressions('a stream has the retained entries that a later process has never seen', () => {
  const setup = newSetup(4096);
  const append = ({ threads }: SimulatedProcess, ...streams: number[]): number =>
    threads[1].file.tryAppend(new Uint8Array(8), streams, EntryKind.APPLICATION);
  const [retaining, trimming] = [opened(setup), opened(setup)];
  const positions = [append(retaining, STREAM), append(retaining, STREAM)];
  const trimMark = append(trimming) + 1;
  trimming.threads[1].file.tryWithLock(() =>
    trimming.threads[1].file.writer.writeEmpty({ trimMark }),
  );
  const later = opened(setup);
  for (let i = 0; i < later.memory.sizes.backpointers; i++) positions.push(append(later, STREAM));
  const { client, file } = retaining.threads[1];
  const reader = new StreamReader(client, STREAM, 0);
  file.trySync();
  client.run(reader.sync(), { done: () => {}, failed: (error) => assert.unreachable(`${error}`) });
  const found = reader.takeKnown(Number.POSITIVE_INFINITY);
  assert.equal(found, positions, 'a stream matches a scan');
});

/** Opens the store in `count` processes on a disk that rejects overwrites, and then frees space. */
function openedOnFullDisk(setup: ProcessSetup, count: number): SimulatedProcess[] {
  setup.machine.rejectsOverwrites = true;
  const processes = Array.from({ length: count }, () => opened(setup));
  assert.ok(processes.every(({ isOpen, isUnrecorded }) => isOpen && isUnrecorded));
  assert.ok(appendIn(processes[0]) < 0, 'a change fails on the full disk');
  setup.machine.rejectsOverwrites = false;
  return processes;
}

for (const writer of ['the first', 'a later', 'a new']) {
  regressions(`${writer} process completes a recovery that a full disk has prevented`, () => {
    const setup = newSetup(4096);
    opened(setup).kill();
    const [first, later] = openedOnFullDisk(setup, 2);
    const tail = first.memory.sequencer.tail();
    assert.ok(tail > 0);
    const process = { 'the first': first, 'a later': later }[writer] ?? opened(setup);
    assert.is(appendIn(process), tail, 'the grant window is skipped');
    assert.equal([appendIn(first), appendIn(later)], [tail + 1, tail + 2]);
  });
}

for (const closing of ['the first', 'a later']) {
  regressions(
    `${closing} process leaves the grant window if it closes without having written`,
    () => {
      const setup = newSetup(4096);
      opened(setup).kill();
      const readers = openedOnFullDisk(setup, 2);
      const tail = readers[0].memory.sequencer.tail();
      // Only the first process has the window in its memory, as junk.
      const [last, other] = closing === 'the first' ? readers : readers.reverse();
      other.kill();
      last.close();
      last.kill();
      assert.is(appendIn(opened(setup)), tail, 'the grant window is skipped');
    },
  );
}

regressions('a power loss may tear an unsynced batch and spare a later one', () => {
  const small = newSetup(4096);
  // The grant window, an eighth of the slots, must not force a sync.
  const setup = { ...small, sizes: { ...small.sizes, slots: 128 } };
  const { file } = opened(setup).threads[1];
  for (let i = 0; i < 8; i++)
    file.tryAppend(new Uint8Array(128).fill(1), [], EntryKind.APPLICATION);
  const ends = new Set<number>();
  for (let seed = 1; seed <= 50; seed++) {
    const store = openStore(setup.machine.disk.crashed(new Random(seed)));
    assert.ok(store);
    ends.add(new StoreScanner(store.file, STORE_NAME, setup.shape).scan().end.mark);
  }
  assert.ok(
    ends.has(0) && ends.has(8) && ends.size > 2,
    'none, some or all of the batches survive',
  );
});

regressions('a process that is recorded late does not lower the next process number', () => {
  const setup = newSetup(4096);
  opened(setup);
  const [older, newer] = openedOnFullDisk(setup, 2);
  assert.equal([appendIn(newer), appendIn(older)], [0, 1]);
  newer.kill();
  assert.is(opened(setup).number, newer.number + 1, 'no number is issued twice');
});

regressions('junk is durable before a running process appends after it', () => {
  const setup = newSetup(4096);
  const running = opened(setup);
  running.owner.isDead = true;
  setup.machine.onPoint = (thread, point) => {
    thread.isDead ||= point === 'sync';
  };
  const joining = new SimulatedProcess(setup, 'joining');
  joining.owner.act(() => joining.open(1));
  setup.machine.onPoint = () => {};
  const position = appendIn(running);
  assert.ok(position > 0);
  assert.is(running.memory.sequencer.durableMark(), position, 'the junk is durable');
});

regressions.run();

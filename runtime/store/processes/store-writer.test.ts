/** Tests when simulated processes list the segments of their store. Their maintainers never run. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { suite } from 'uvu';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { STORE_NAME } from '../files/file-system.ts';
import { openStore } from '../format/store-file.ts';
import { StoreScanner } from '../format/store-scanner.ts';
import { newSetup, opened } from './testing/simulation/scripted-processes.ts';
import type { ClientThread, ProcessSetup } from './testing/simulation/simulated-process.ts';

const test = suite('listings of a shared store');

const SEGMENT_BYTES = 2048;

function twoProcesses(): [ProcessSetup, ClientThread, ClientThread] {
  const setup = newSetup(SEGMENT_BYTES);
  return [setup, opened(setup).threads[1], opened(setup).threads[1]];
}

/** Appends entries until `count` more segments have been begun. */
function begin({ file }: ClientThread, count: number): void {
  while (!file.trySync());
  for (let begun = 0; begun < count;) {
    const { segmentIndex } = file.cursor;
    ok(file.tryAppend(new Uint8Array(128), [], EntryKind.APPLICATION) >= 0);
    if (file.cursor.segmentIndex !== segmentIndex) begun++;
  }
}

/** Trims the log, and lets both processes reuse their segments. */
function trim(one: ClientThread, other: ClientThread, trimMark = one.file.cursor.mark): void {
  ok(one.file.tryWithLock(() => one.file.writer.writeEmpty({ trimMark })));
  for (const { client } of [one, other]) client.memory.storeProgress!.setRetainedFrom(trimMark);
}

/** Returns a store whose used segments are at its end, and whose writer has begun the first segment. */
function beforeShrink(): ReturnType<typeof twoProcesses> {
  const [setup, writer, other] = twoProcesses();
  begin(writer, 20);
  const { mark } = writer.file.cursor;
  begin(writer, 3);
  trim(writer, other, mark);
  begin(writer, 1);
  equal(writer.file.cursor.segmentIndex, 0);
  while (!other.file.trySync());
  return [setup, writer, other];
}

function shrinkStep({ file }: ClientThread): boolean {
  let isLast = false;
  ok(file.tryWithLock(() => void (isLast = file.writer.shrink())));
  return isLast;
}

function checkIsComplete({ machine, shape }: ProcessSetup, { file }: ClientThread): void {
  const positions = new Set<number>();
  const entry = (position: number): void => void positions.add(position);
  const visitor = { begin() {}, entry, absent() {}, trimmed() {} };
  new StoreScanner(openStore(machine.disk.restarted())!.file, STORE_NAME, shape).scan(visitor);
  for (let at = file.cursor.last.trimMark; at < file.cursor.mark; at++) ok(positions.has(at));
}

test('the reads for a new segment do not grow with the file, in the writer or in a follower', () => {
  const [{ machine }, writer, follower] = twoProcesses();
  const readsFor = (count: number): number => {
    const before = machine.disk.calls.counts.read;
    for (let i = 0; i < count; i++) {
      begin(writer, 1);
      while (!follower.file.trySync());
    }
    return machine.disk.calls.counts.read - before;
  };
  const inSmallFile = readsFor(10);
  readsFor(100);
  const inLargeFile = readsFor(10);
  ok(inLargeFile < 1.2 * inSmallFile, `reads=${inSmallFile},${inLargeFile}`);
  equal(follower.client.tail(), writer.client.tail());
});

test('a writer does not overwrite a segment that was moved after its last listing', () => {
  const [setup, writer, other] = beforeShrink();
  for (let step = 0; step < 2; step++) ok(!shrinkStep(other));
  // The shrink goes on without the writer, which must find both copies by itself.
  begin(writer, 1);
  equal(writer.file.cursor.segmentIndex, 3);
  while (!other.file.trySync());
  while (!shrinkStep(other));
  checkIsComplete(setup, other);
});

test('a writer that retains trimmed segments begins the lowest free one, which may be an original', () => {
  const [setup, writer, other] = twoProcesses();
  begin(writer, 20);
  const { mark } = writer.file.cursor;
  begin(writer, 3);
  trim(writer, other, mark);
  writer.client.memory.storeProgress!.setRetainedFrom(0);
  while (!other.file.trySync());
  const move = (): void => void other.file.writer.rearrange((one) => one.moveBelow(20));
  // The first segment that records the trim must precede the move.
  begin(writer, 1);
  ok(other.file.tryWithLock(move));
  begin(writer, 1);
  equal(writer.file.cursor.segmentIndex, 20);
  checkIsComplete(setup, writer);
});

test('a listing is not reused once the file has lost one of its segments', () => {
  const [, writer, other] = beforeShrink();
  while (!shrinkStep(other));
  while (!writer.file.trySync());
  equal(writer.file.cursor.segmentIndex, 0);
  const { highest, count } = writer.file.writer.listSegments(true).segments;
  ok(highest < count, `highest=${highest}, count=${count}`);
});

test('a listing is not reused for a later segment at the same index', () => {
  const [, writer, other] = twoProcesses();
  begin(writer, 2);
  begin(other, 1);
  trim(other, writer);
  begin(other, 3);
  while (!writer.file.trySync());
  equal(writer.file.cursor.segmentIndex, 2);
  const usedWith = (mayMissMoves: boolean) =>
    writer.file.writer.listSegments(mayMissMoves).segments.used;
  deepEqual(usedWith(true), usedWith(false));
});

test.run();

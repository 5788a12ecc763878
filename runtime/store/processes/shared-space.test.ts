/** Tests how simulated processes learn of a quota. Their maintainers never run. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { FileUpkeep } from '../file-upkeep.ts';
import { segmentOffset } from '../format/segments.ts';
import { newSetup, opened } from './testing/simulation/scripted-processes.ts';
import type { SimulatedProcess } from './testing/simulation/simulated-process.ts';

const test = suite('shared space');

const SEGMENT_BYTES = 4096;
/** The quota allows this many segments. One of them is the spare. */
const SEGMENTS = 6;
const QUOTA = segmentOffset(SEGMENTS, SEGMENT_BYTES);
const LAST_SEGMENT = SEGMENTS - 2;

type Thread = SimulatedProcess['threads'][number];

function underQuota() {
  const setup = newSetup(SEGMENT_BYTES);
  setup.machine.fileBytesMax = QUOTA;
  const thread = opened(setup).threads[1];
  change(thread);
  return { setup, thread };
}

function change({ file, client }: Thread): void {
  assert.ok(file.allocate(SEGMENT_BYTES).next().done);
  assert.ok(file.tryAppend(new Uint8Array(128), [11], EntryKind.APPLICATION) >= 0);
  client.space.flush();
}

/** Makes changes until one of them has begun the segment, and then one more. */
function fillTo(thread: Thread, segment: number): void {
  while (thread.file.cursor.segmentIndex < segment) change(thread);
  change(thread);
}

function checkQuotaIsKnown({ client }: Thread): void {
  assert.is(client.memory.fileUsage.quotaSize(), QUOTA);
  assert.ok(client.space.free() < QUOTA);
}

test('every process learns of the quota while most of a segment is left', () => {
  const { setup, thread } = underQuota();
  const other = opened(setup).threads[1];
  fillTo(thread, LAST_SEGMENT);
  change(other);
  for (const one of [thread, other]) {
    checkQuotaIsKnown(one);
    assert.ok(one.client.space.free() > SEGMENT_BYTES / 2);
  }
});

test('a late estimate respects the quota that a writer has found', () => {
  const { thread } = underQuota();
  const early = thread.file.writer.listSegments();
  fillTo(thread, LAST_SEGMENT);
  for (const listed of [thread.file.writer.listSegments(), early]) {
    new FileUpkeep(thread.client).publish(listed, 0);
    checkQuotaIsKnown(thread);
  }
});

test('an estimate respects a quota that is found during its measurement', () => {
  const { thread } = underQuota();
  const listed = thread.file.writer.listSegments();
  const freeBytes = listed.freeBytes.bind(listed);
  listed.freeBytes = (growthBytes) => {
    // Only the call with the possible growth comes after the quota has been read.
    if (growthBytes > 0) fillTo(thread, LAST_SEGMENT);
    return freeBytes(growthBytes);
  };
  new FileUpkeep(thread.client).publish(listed, 0);
  checkQuotaIsKnown(thread);
});

test('an estimate counts the entries that follow its listing', () => {
  const { thread } = underQuota();
  const { client, file } = thread;
  const { usage } = client.memory;
  fillTo(thread, LAST_SEGMENT);
  const listed = file.writer.listSegments();
  change(thread);
  usage.add(usage.step + SEGMENT_BYTES, listed.mark);
  new FileUpkeep(client).publish(listed, 0);
  assert.is(client.space.free(), 0);
});

test('a raised quota is forgotten once the file has grown', () => {
  const { setup, thread } = underQuota();
  fillTo(thread, LAST_SEGMENT);
  setup.machine.fileBytesMax = Infinity;
  const [upkeep, listed] = [new FileUpkeep(thread.client), thread.file.writer.listSegments()];
  assert.ok(upkeep.tryGrow(listed, 0));
  upkeep.publish(listed, 0);
  assert.equal([upkeep.isAtQuota, thread.client.space.free()], [false, Infinity]);
});

test('a writer notices that another process has shrunk the file', () => {
  const { setup, thread } = underQuota();
  const { file } = opened(setup).threads[1];
  const append = () => thread.file.tryAppend(new Uint8Array(128), [11], EntryKind.APPLICATION);
  setup.machine.fileBytesMax = Infinity;
  for (let i = 0; i < 10; i++) thread.file.allocate(Infinity).next();
  fillTo(thread, 1);
  assert.ok(thread.client.space.allocated() > 5 * SEGMENT_BYTES);
  assert.ok(file.tryWithLock(() => assert.ok(file.writer.shrink())));
  assert.ok(append() >= 0);
  assert.ok(thread.client.space.allocated() < 2 * SEGMENT_BYTES);
});

test.run();

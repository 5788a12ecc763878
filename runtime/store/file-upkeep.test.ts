/** Tests that shrinking leaves the space that a writer has allocated and is about to use. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { AdvisoryLock } from '../../shared-memory/view-table.ts';
import { appendIn, newSetup, opened } from './processes/testing/simulation/scripted-processes.ts';

const test = suite('file upkeep');

const SEGMENT_BYTES = 4096;
const CHECKPOINT_BYTES = 20 * SEGMENT_BYTES;
const ROUND_MS = 50;

/** Opens a nearly empty store. Its maintainer runs only during `pass()`. */
function newStore() {
  const setup = newSetup(SEGMENT_BYTES);
  const process = opened(setup);
  const [maintainer, writer] = process.threads;
  const { client, file } = writer;
  const { views, fileUsage } = client.memory;
  const pass = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += ROUND_MS) {
      setup.machine.nowMs += ROUND_MS;
      process.watch();
      process.runEvents(maintainer);
    }
  };
  const addSegment = (): void => assert.ok(file.allocate(Infinity).next().done);
  /** Allocates as FileSpace.replenish() does, and `surplus` more bytes. */
  const beginCheckpoint = (surplus = 0): void => {
    fileUsage.setCheckpointBytes(CHECKPOINT_BYTES);
    assert.ok(views.tryLock(AdvisoryLock.CHECKPOINT, client.incarnation, () => true));
    while (client.space.allocated() < neededBytes() + surplus) addSegment();
  };
  const neededBytes = (): number => CHECKPOINT_BYTES + client.fileSpace.ampleBytes();
  const segments = (): number => maintainer.file.writer.listSegments().segments.count;
  assert.ok(appendIn(process) >= 0);
  pass(ROUND_MS);
  return { process, writer, pass, addSegment, beginCheckpoint, neededBytes, segments };
}

for (const end of ['ends', 'loses its thread']) {
  test(`a slow checkpoint retains its space until it ${end}`, () => {
    const { process, writer, pass, beginCheckpoint, segments } = newStore();
    beginCheckpoint();
    const allocated = segments();
    pass(5000);
    assert.is(segments(), allocated);
    if (end === 'ends')
      process.memory.views.unlock(AdvisoryLock.CHECKPOINT, writer.client.incarnation);
    else process.replaceThread(writer);
    pass(5000);
    assert.ok(segments() < allocated);
  });
}

test('the file returns what a running checkpoint does not need', () => {
  const { writer, pass, beginCheckpoint, neededBytes, segments } = newStore();
  beginCheckpoint(CHECKPOINT_BYTES);
  const allocated = segments();
  pass(5000);
  assert.ok(segments() < allocated);
  assert.ok(writer.client.space.allocated() >= neededBytes());
});

test('the file does not shrink while it grows slowly', () => {
  const { writer, pass, addSegment, segments } = newStore();
  while (!writer.client.fileSpace.isAmple()) addSegment();
  for (let i = 0; i < 40; i++) {
    addSegment();
    const allocated = segments();
    pass(500);
    assert.ok(segments() >= allocated, `after ${i} segments`);
  }
  const grown = segments();
  pass(5000);
  assert.ok(segments() < grown);
});

test.run();

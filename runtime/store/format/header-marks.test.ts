import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateSequencer } from '../../../shared-memory/sequencer-memory.ts';
import { SharedFile } from '../../../shared-memory/shared-file.ts';
import { STORE_NAME, writeFully } from '../files/file-system.ts';
import { SimulatedDisk } from '../testing/simulated-disk.ts';
import { createStore, entryWith, smallShape } from '../testing/store-entries.ts';
import { BatchWriter } from './batch-writer.ts';
import { HeaderMarks, Mark, writeMark } from './header-marks.ts';
import { EMPTY, SegmentWriter } from './segment-writer.ts';
import { StoreScanner } from './store-scanner.ts';
import { readHeader, SHAPE_BYTES, upgradeFormat } from './store-shape.ts';

const SHAPE = smallShape(2048);
const [SECTOR_BYTES, MARK_BYTES] = [512, 12];

const headerMarks = suite('header marks');

function newStore() {
  const disk = new SimulatedDisk();
  const { file } = createStore(disk, SHAPE);
  const writer = new SegmentWriter(file, SHAPE, EMPTY);
  const write = (trimMark = 0, beginsSegment = false): void => {
    const batch = new BatchWriter(SHAPE.segmentBytes);
    const entry = entryWith(writer.mark, new Uint8Array(SECTOR_BYTES).fill(1));
    batch.begin(SHAPE.segmentBytes);
    batch.addEntry(entry, 0, entry.length);
    writer.write(batch, { trimMark, threads: 0, window: 1 }, beginsSegment);
  };
  const scan = () => new StoreScanner(file, STORE_NAME, SHAPE).scan();
  const shared = new SharedFile(allocateSequencer({ backpointers: 4, streamsMax: 1 }));
  return { disk, file, shared, writer, write, scan, marks: new HeaderMarks(file, SHAPE.id) };
}

headerMarks(
  "a mark leaves the block's checksum valid, so earlier versions see a later format",
  () => {
    const { disk, file, marks } = newStore();
    const checksum = (): number => crc32(disk.contents(STORE_NAME).subarray(0, SHAPE_BYTES));
    const before = checksum();
    for (const mark of Object.values(Mark)) {
      assert.is(marks.load().get(mark), 0);
      for (const number of [1, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER]) {
        writeMark(file, mark, number);
        assert.is(marks.load().get(mark), number);
        assert.is(checksum(), before);
      }
    }
  },
);

headerMarks('a mark that is torn at any byte proves nothing, and the store opens', () => {
  for (let bytes = 1; bytes < MARK_BYTES; bytes++) {
    const { disk, file, shared, marks } = newStore();
    const before = disk.contents(STORE_NAME).subarray(Mark.DURABLE + bytes, SECTOR_BYTES);
    writeMark(file, Mark.DURABLE, 7);
    writeFully(file, before, Mark.DURABLE + bytes);
    assert.is(marks.load().get(Mark.DURABLE), 0);
    upgradeFormat(file);
    assert.equal(readHeader(file, STORE_NAME).shape, SHAPE);
    // Another process may have seen a higher number than this one knows to be durable.
    marks.load().raiseDurable(file, shared, 6, 7);
    assert.is(marks.load().get(Mark.DURABLE), 0);
    marks.raiseDurable(file, shared, 7, 7);
    assert.is(marks.load().get(Mark.DURABLE), 7);
  }
});

headerMarks('the loss of a marked batch is damage, and the loss of a later batch is not', () => {
  const { file, writer, write, scan } = newStore();
  write();
  write();
  writeFully(file, new Uint8Array(SECTOR_BYTES), writer.end.last);
  writeMark(file, Mark.DURABLE, 1);
  assert.is(scan().end.number, 1);
  writeMark(file, Mark.DURABLE, 2);
  assert.throws(scan, /the store is damaged/);
});

headerMarks('without a mark, later batches reveal the stale start of a reused segment', () => {
  const { disk, file, writer, write, scan } = newStore();
  const entry = new BatchWriter(SECTOR_BYTES);
  entry.begin(SECTOR_BYTES);
  writer.write(entry, { trimMark: 0, threads: 0, window: 1 });
  write(0, true);
  const stale = disk.contents(STORE_NAME).subarray(SHAPE_BYTES, SHAPE_BYTES + SECTOR_BYTES);
  write(1, true);
  write(1);
  assert.is(writer.segments.index, 0, 'the first segment has been reused');
  writeFully(file, stale, SHAPE_BYTES);
  assert.throws(scan, /the store is damaged/);
});

headerMarks('a new writer notices a mark below what another writer has written or read', () => {
  const { file, shared, marks } = newStore();
  const isIntactWith = (number: number): boolean => {
    writeMark(file, Mark.DURABLE, number);
    return new HeaderMarks(file, SHAPE.id).isIntact(shared);
  };
  marks.load().raiseDurable(file, shared, 5);
  assert.equal([4, 5, 7, 6].map(isIntactWith), [false, true, true, false]);
});

headerMarks('a mark that another thread raises during the check is not an older copy', () => {
  const { file, shared, marks } = newStore();
  const overtaken = new HeaderMarks(file, SHAPE.id);
  const load = overtaken.load.bind(overtaken);
  overtaken.load = () => {
    load();
    marks.load().raiseDurable(file, shared, 5);
    return overtaken;
  };
  assert.ok(overtaken.isIntact(shared));
});

headerMarks.run();

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { STORE_NAME, writeFully } from '../files/file-system.ts';
import { copyStore } from '../store-copy.ts';
import { SimulatedDisk } from '../testing/simulated-disk.ts';
import { createStore, entryWith, smallShape } from '../testing/store-entries.ts';
import { BATCH_HEADER_BYTES, END_MARK_BYTES } from './batch.ts';
import { BatchCursor, type BatchVisitor, NO_VISITOR } from './batch-cursor.ts';
import { BatchWriter, endMarkOf } from './batch-writer.ts';
import { EMPTY, SegmentWriter, StoreReplaced } from './segment-writer.ts';
import { segmentOffset } from './segments.ts';

const batchCursor = suite('batch cursor');

const SEGMENT_BYTES = 2048;

interface BatchOptions {
  readonly beginsSegment?: boolean;
  readonly unsynced?: number;
  /** The size of the entry's payload, or 0 for a batch without positions. */
  readonly bytes?: number;
}

/** A store that is written as a shared store is. */
class Store {
  readonly disk = new SimulatedDisk();
  readonly shape = smallShape(SEGMENT_BYTES);
  readonly file = createStore(this.disk, this.shape).file;
  readonly writer = new SegmentWriter(this.file, this.shape, EMPTY);
  trimMark = 0;

  /** The file offset after the last batch. */
  get endOffset(): number {
    return segmentOffset(this.writer.segments.index ?? 0, SEGMENT_BYTES) + this.writer.end.offset;
  }

  /** Writes a batch, and returns its file offset. */
  write({ beginsSegment = false, unsynced = 0, bytes = 8 }: BatchOptions = {}): number {
    const batch = new BatchWriter(SEGMENT_BYTES);
    const entry = entryWith(this.writer.mark, new Uint8Array(bytes).fill(7));
    batch.begin(SEGMENT_BYTES);
    if (bytes > 0) batch.addEntry(entry, 0, entry.length);
    if (beginsSegment) writeFully(this.file, new Uint8Array(END_MARK_BYTES), this.endOffset);
    const head = { trimMark: this.trimMark, threads: 0, window: 1, unsynced };
    this.writer.write(batch, head, beginsSegment);
    const endMark = endMarkOf(this.writer.end.checksum, 0);
    if (this.writer.unwritten > 0) writeFully(this.file, endMark, this.endOffset);
    return this.writer.end.last;
  }

  /** Writes `count` segments with one position each. */
  writeSegments(count: number): void {
    for (let i = 0; i < count; i++) this.write({ beginsSegment: true });
  }

  /** Frees the segments below `position`. The next batch records the trim. */
  trim(position: number): void {
    this.trimMark = position;
    this.writer.segments.trimmedTo(position);
  }
}

class Follower implements BatchVisitor {
  readonly cursor: BatchCursor;
  /** The positions that the follower has received, and `skip to N` for each skip. */
  readonly seen: (number | string)[] = [];
  isBlocked = false;
  #tail = 0;

  /** Writes the store's first batch, with position 0, and follows it. */
  constructor(store: Store) {
    store.write();
    this.cursor = new BatchCursor(store.file, store.shape);
    this.cursor.enter(this.cursor.segments.read()[0]);
    this.follow();
  }

  /** Follows the file to its end, and returns what is new. */
  follow(): (number | string)[] {
    assert.ok(this.cursor.advance(this), 'the cursor reaches the end');
    return this.seen.splice(0);
  }

  tail(): number {
    return this.#tail;
  }

  visit({ first, positions }: { first: number; positions: number }): boolean {
    if (this.isBlocked) return false;
    assert.ok(first <= this.#tail, 'there is no gap');
    while (this.#tail < first + positions) this.seen.push(this.#tail++);
    return true;
  }

  skipTo(trimMark: number): boolean {
    if (this.isBlocked) return false;
    this.seen.push(`skip to ${trimMark}`);
    this.#tail = trimMark;
    return true;
  }
}

function followed(): [Store, Follower] {
  const store = new Store();
  return [store, new Follower(store)];
}

const isCorrupt = (error: { code?: string }): boolean => error.code === 'ERR_CORRUPT';

batchCursor('passes new batches of any size in order, across segments', () => {
  const [store, follower] = followed();
  for (const bytes of [8, 1200, 0, 8]) store.write({ bytes });
  store.writeSegments(2);
  assert.equal(follower.follow(), [1, 2, 3, 4, 5]);
  assert.equal([follower.cursor.mark, follower.cursor.endOffset], [6, store.endOffset]);
});

batchCursor('needs one read to find that nothing is new, and reports the reservation', () => {
  const [store, follower] = followed();
  writeFully(store.file, endMarkOf(store.writer.end.checksum, 25), store.endOffset);
  const { counts } = store.disk.calls;
  const expected = { ...counts, read: counts.read + 1 };
  assert.equal([follower.follow(), follower.cursor.reservedMs, counts], [[], 25, expected]);
});

batchCursor('stops before a partly written batch, and passes it once it is whole', () => {
  const [store, follower] = followed();
  const offset = store.write();
  const whole = store.disk.contents(STORE_NAME).slice(offset, store.endOffset);
  for (let length = END_MARK_BYTES; length < whole.length; length++) {
    writeFully(store.file, whole.slice().fill(0xee, length), offset);
    assert.equal([follower.follow(), follower.cursor.reservedMs], [[], undefined]);
  }
  writeFully(store.file, whole, offset);
  assert.equal(follower.follow(), [1]);
});

batchCursor('passes a batch again if the visitor has declined it', () => {
  const [store, follower] = followed();
  store.write();
  follower.isBlocked = true;
  assert.is(follower.cursor.advance(follower), false);
  follower.isBlocked = false;
  assert.equal(follower.follow(), [1]);
});

batchCursor('reports an invalid batch as damage only if a later header proves it durable', () => {
  for (const at of [0, BATCH_HEADER_BYTES]) {
    for (const later of [{ unsynced: 1 }, { unsynced: 0 }, { beginsSegment: true }]) {
      const [store, follower] = followed();
      const offset = store.write();
      store.write(later);
      store.disk.flip(STORE_NAME, offset + at, 0);
      if (later.unsynced === 1) assert.equal(follower.follow(), []);
      else assert.throws(() => follower.follow(), isCorrupt);
    }
  }
});

batchCursor('skips to the trim mark if its segment has been reused', () => {
  const [store, follower] = followed();
  store.write();
  store.writeSegments(2);
  store.trim(3);
  store.writeSegments(1);
  follower.isBlocked = true;
  assert.is(follower.cursor.advance(follower), false);
  follower.isBlocked = false;
  assert.equal(follower.follow(), ['skip to 3', 3, 4]);
});

batchCursor('continues after a freed segment that had no positions', () => {
  const [store, follower] = followed();
  store.write({ beginsSegment: true, bytes: 0 });
  store.trim(1);
  store.writeSegments(1);
  store.disk.flip(STORE_NAME, segmentOffset(1, SEGMENT_BYTES), 0);
  assert.equal(follower.follow(), [1]);
});

/** Leaves the follower in the middle of a segment, which is then moved and cut off the file. */
function behindMove(laterTrimMark: number): Follower {
  const [store, follower] = followed();
  store.writeSegments(3);
  follower.follow();
  store.write();
  store.trim(3);
  store.writeSegments(1);
  store.writer.moveBelow(store.writer.segments.highest);
  store.file.truncate(segmentOffset(3, SEGMENT_BYTES));
  // The follower's process still retains the moved segment, so this trim frees nothing.
  store.trimMark = laterTrimMark;
  store.writeSegments(1);
  return follower;
}

batchCursor('continues in the copy of a segment that has been moved', () => {
  assert.equal(behindMove(3).follow(), [4, 5, 6]);
});

batchCursor('prefers the copy to an original that a power loss has half overwritten', () => {
  const store = new Store();
  store.writeSegments(4);
  const overwritten = store.write();
  store.writeSegments(1);
  store.trim(2);
  store.writer.moveBelow(3);
  writeFully(store.file, new Uint8Array(BATCH_HEADER_BYTES), overwritten);
  const cursor = new BatchCursor(store.file, store.shape);
  cursor.enter(cursor.segments.read().find(({ index }) => index === 2)!);
  const seen: number[] = [];
  const visit: BatchVisitor['visit'] = ({ first }) => seen.push(first) > 0;
  assert.ok(cursor.advance({ ...NO_VISITOR, tail: () => cursor.mark, visit }));
  assert.equal(seen, [2, 3, 4, 5]);
});

batchCursor('skips no trimmed position that a moved segment still has', () => {
  assert.equal(behindMove(6).follow(), [4, 5, 6]);
});

batchCursor('jumps only forward, to a valid batch that ends by the given tail', () => {
  const [store, { cursor }] = followed();
  const [second, third] = [store.write(), store.write()];
  const marks = [
    [third, 2],
    [third + 8, 3],
    [third, 3],
    [second, 3],
  ].map(([offset, tail]) => {
    cursor.tryJump(offset, tail);
    return cursor.mark;
  });
  assert.equal(marks, [1, 1, 3, 3]);
});

batchCursor('passes an end mark that has stayed in front of a later segment', () => {
  const store = new Store();
  store.write();
  const [{ checksum }, offset] = [store.writer.end, store.endOffset];
  store.writeSegments(1);
  writeFully(store.file, endMarkOf(checksum, 0), offset);
  const cursor = new BatchCursor(store.file, store.shape);
  while (!cursor.advance(NO_VISITOR));
  assert.is(cursor.mark, 2);
  assert.is(copyStore(store, new SimulatedDisk().create('copy')).source.end.mark, 2);
});

batchCursor('reports that an older copy has overwritten its last batch', () => {
  const store = new Store();
  const follower = new Follower(store);
  const older = store.disk.contents(STORE_NAME);
  store.write();
  follower.follow();
  writeFully(store.file, older, 0);
  assert.throws(
    () => follower.follow(),
    (error: unknown) => error instanceof StoreReplaced,
  );
});

for (const segments of [0, 1]) {
  batchCursor(`reports another batch in the place of its last: later segments=${segments}`, () => {
    const [store, other] = [new Store(), new Store()];
    const follower = new Follower(store);
    store.write();
    follower.follow();
    other.write();
    other.write({ bytes: 64 });
    other.writeSegments(segments);
    writeFully(store.file, other.disk.contents(STORE_NAME), 0);
    assert.throws(() => follower.follow(), /the store is damaged/);
  });
}

batchCursor.run();

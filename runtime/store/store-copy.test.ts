/** Tests copyStore() with a file that changes at each of its reads in turn. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { OpenFile } from './files/file-system.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { EMPTY, SegmentWriter } from './format/segment-writer.ts';
import type { StoreFile } from './format/store-file.ts';
import { StoreScanner } from './format/store-scanner.ts';
import { encodeShape, SHAPE_BYTES, type StoreShape } from './format/store-shape.ts';
import { shrinkStep } from './shrinking.ts';
import { copyStore } from './store-copy.ts';

const SIZES = { entryBytesMax: 1024, logBytes: 2 ** 16, storageUnits: 1, replicas: 1 };
const SHAPE: StoreShape = { ...SIZES, id: 7, segmentBytes: 4096, backpointers: 4 };
const NO_HEADERS = new Int32Array(0);
const HEADER = {
  writerThread: 1,
  writerSequence: 1,
  payloadBytes: 1024,
  streamCount: 0,
  epoch: 0,
  kind: EntryKind.APPLICATION,
};

function memoryFile(): OpenFile {
  const bytes = Buffer.alloc(2 ** 18);
  let size = 0;
  return {
    size: () => size,
    read: (into, at) => (at >= size ? 0 : bytes.copy(into, 0, at, size)),
    write: (from, at) => {
      bytes.set(from, at);
      size = Math.max(size, at + from.length);
      return from.length;
    },
    truncate: (to) => {
      bytes.fill(0, to);
      size = to;
    },
    sync: () => {},
    close: () => {},
  };
}

/** A store with three entries per segment. Each entry ends with its position, modulo 256. */
class Source {
  readonly file = memoryFile();
  readonly writer: SegmentWriter;
  readonly #batch = new BatchWriter(SHAPE.segmentBytes);

  constructor() {
    this.file.write(encodeShape(SHAPE), 0);
    this.writer = new SegmentWriter(this.file, SHAPE, EMPTY);
  }

  /** Appends `count` entries, and trims all but the last `retained`. */
  append(count: number, retained = Number.POSITIVE_INFINITY): void {
    for (let i = 0; i < count; i++) {
      const { mark, trimMark } = this.writer;
      const header = { ...HEADER, position: mark };
      this.#batch.begin(SHAPE.segmentBytes);
      this.#batch.addNewEntry(header, NO_HEADERS, 0, new Uint8Array(1024).fill(mark));
      this.#write(Math.max(trimMark, mark + 1 - retained), false);
    }
  }

  shrink(): void {
    const writeEmpty = (beginsSegment: boolean): void => {
      this.#batch.begin(SHAPE.segmentBytes);
      this.#write(this.writer.trimMark, beginsSegment);
    };
    while (!shrinkStep(this.writer, { writeEmpty, blocking: (call) => call() }));
  }

  /** Copies the store, and calls `onRead` with the number of each read before it is made. */
  copy(onRead: (read: number) => void): StoreFile {
    let reads = 0;
    const read: OpenFile['read'] = (bytes, at) => {
      onRead(reads++);
      return this.file.read(bytes, at);
    };
    return copyStore({ file: { ...this.file, read }, shape: SHAPE }, memoryFile());
  }

  #write(trimMark: number, beginsSegment: boolean): void {
    this.writer.write(this.#batch, { trimMark, threads: 1, window: 10 }, beginsSegment);
  }
}

/** Returns a store whose segments in use lie above many free segments. */
function trimmedSource(): Source {
  const source = new Source();
  source.append(40);
  source.append(1, 10);
  return source;
}

/** Checks that the copy is a closed store with the right entries, and returns its end. */
function checkedEnd({ file, shape }: StoreFile): number {
  const positions: number[] = [];
  const { end, window } = new StoreScanner(file, 'copy', shape).scan({
    begin: () => {},
    entry: (position, from, offset, bytes) => {
      assert.is(from[offset + bytes - 1], position % 256);
      positions.push(position);
    },
    absent: () => assert.unreachable(),
    trimmed: () => assert.unreachable(),
  });
  assert.is(window, 0);
  assert.is(
    positions.filter((position) => position >= end.trimMark).length,
    end.mark - end.trimMark,
  );
  return end.mark;
}

const CHANGES: Record<string, (source: Source) => void> = {
  grows: (source) => source.append(60),
  'reuses every segment': (source) => {
    source.append(1, 1);
    source.append(50);
  },
  shrinks: (source) => source.shrink(),
  'shrinks and grows again': (source) => {
    source.shrink();
    source.append(50);
  },
};

const storeCopy = suite('store copy');

for (const [name, change] of Object.entries(CHANGES)) {
  storeCopy(`is complete if the source ${name} before any one read`, () => {
    let reads = 0;
    trimmedSource().copy(() => reads++);
    assert.ok(reads > 20);
    for (let changeAt = 0; changeAt < reads; changeAt++) {
      const source = trimmedSource();
      const { mark } = source.writer;
      const copy = source.copy((read) => read === changeAt && change(source));
      assert.ok(checkedEnd(copy) >= mark, `changeAt=${changeAt}`);
    }
  });
}

storeCopy('fails with ERR_TRIMMED if the writer overtakes every attempt', () => {
  const source = trimmedSource();
  assert.throws(
    () => source.copy(() => source.append(7, 2)),
    ({ code }: { code: string }) => code === 'ERR_TRIMMED',
  );
});

storeCopy('reports damage in any entry that is in use, while the source is written', () => {
  const { mark, trimMark } = trimmedSource().writer;
  for (let position = trimMark; position < mark; position++) {
    const source = trimmedSource();
    source.append(1);
    const bytes = Buffer.alloc(source.file.size());
    source.file.read(bytes, 0);
    source.file.write(
      Uint8Array.of(0),
      bytes.indexOf(Buffer.alloc(1000, position), SHAPE_BYTES) + 8,
    );
    assert.throws(
      () => source.copy((read) => read % 50 === 49 && source.append(1)),
      ({ code }: { code: string }) => code === 'ERR_CORRUPT',
      `position=${position}`,
    );
  }
});

storeCopy.run();

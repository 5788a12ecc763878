/** Tests the encoding of keys and records, and the conflict check of read sets. */
import { inspect, isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { codeOfSync } from '../../../shared-memory/testing/fixtures.ts';
import { decodeBatch } from '../../testing/decode-batch.ts';
import { NONE_ABORTED, RecentEntries, retainedBytes } from '../playback/recent-entries.ts';
import { decodeFlat } from '../values/flat-value.ts';
import { decodeKey, encodeKey } from '../values/object-key.ts';
import type { EntryLoader } from './entry-loader.ts';
import { readParts } from './large-record.ts';
import { INDEX_SPACING_BYTES, indexEntry } from './offset-index.ts';
import { ReadSet } from './read-set.ts';
import {
  BATCH_HEADER_BYTES,
  type BatchRecord,
  type RecordBatch,
  RecordKind,
  readBatch,
  recordBytes,
  type Update,
} from './record.ts';
import { RecordReader } from './record-bytes.ts';
import { changeAt, recordsIn } from './record-scan.ts';
import { encodeBatch, updateOf, updateWith } from './record-writer.ts';

const records = suite('records');

records('reports the parts of a large record whose total size is wrong', () => {
  const batch = { records: [{ kind: RecordKind.PART, bytes: new Uint8Array(4) }] };
  const load = () => ({
    [Symbol.iterator]: () => ({ next: () => ({ done: true, value: batch }) }),
  });
  const loader = { load } as unknown as EntryLoader;
  for (const bytes of [3, 5]) {
    assert.throws(() => readParts(loader, [7], bytes).next(), /wrong size: position=7/);
  }
});

records('keys are equal as in a Map, and round-trip', async () => {
  const key = fc.oneof(fc.string({ unit: 'binary' }), fc.double(), fc.integer(), fc.bigInt());
  await fc.assert(
    fc.property(key, key, (one, other) => {
      const isEqual = new Set([one]).has(other);
      assert.is(encodeKey(one) === encodeKey(other), isEqual);
      assert.ok(new Set([one]).has(decodeKey(encodeKey(one)) as never));
    }),
  );
  assert.is(encodeKey(-0), encodeKey(0));
  assert.is.not(encodeKey('1'), encodeKey(1));
  assert.is(encodeKey(new Date(7)), encodeKey(new Date(7)));
  assert.is(decodeKey(encodeKey('\ud800')), '\ud800');
});

const PLAIN = { noNullPrototype: true };
const anyKey = fc.string({ unit: 'binary', maxLength: 20 });
const anyUpdate = fc
  .record(
    {
      object: fc.nat(2 ** 31 - 1),
      keys: fc.array(anyKey, { maxLength: 4 }),
      bytes: fc.uint8Array({ maxLength: 40 }),
    },
    PLAIN,
  )
  .map(({ object, keys, bytes }) => updateWith(object, keys, bytes));
const anyRead = fc.record(
  { object: fc.nat(2 ** 31 - 1), key: fc.option(anyKey, { nil: undefined }) },
  PLAIN,
);
const anyCommit = fc.record(
  {
    kind: fc.constant(RecordKind.COMMIT),
    isLinked: fc.boolean(),
    snapshot: fc.maxSafeNat(),
    reads: fc.array(anyRead, { maxLength: 4 }),
    updates: fc.array(anyUpdate, { maxLength: 3 }),
  },
  PLAIN,
);
const anyBytes = fc.uint8Array({ maxLength: 40 });
const anyPart = fc.record({ kind: fc.constant(RecordKind.PART), bytes: anyBytes }, PLAIN);
const anyLarge = fc.record(
  {
    kind: fc.constant(RecordKind.LARGE),
    snapshot: fc.maxSafeNat(),
    bytes: fc.nat(),
    parts: fc.array(fc.maxSafeNat(), { minLength: 1, maxLength: 4 }),
  },
  PLAIN,
);
const anyMark = fc.record({ kind: fc.constant(RecordKind.MARK), number: fc.maxSafeNat() }, PLAIN);
const anyCheckpoint = fc.record(
  { kind: fc.constant(RecordKind.CHECKPOINT), index: anyBytes },
  PLAIN,
);
const anyRecord: fc.Arbitrary<BatchRecord> = fc.oneof(
  anyUpdate,
  anyCommit,
  anyPart,
  anyLarge,
  anyMark,
  anyCheckpoint,
);
const anyBatch = fc.record(
  {
    writer: fc.nat(),
    number: fc.maxSafeNat(),
    records: fc.array(anyRecord, { maxLength: 6 }),
  },
  PLAIN,
);

/** Finds a change in the same way that a view does in a short entry. */
function changeIn(payload: Uint8Array, index: number, update: number): Update | undefined {
  return changeAt(recordsIn(payload, 3), index, update);
}

function encoded({ writer, number, records: all }: Omit<RecordBatch, 'bytes'>): Uint8Array {
  return Uint8Array.from(encodeBatch(writer, number, all));
}

/** Normalizes a record for comparison, by copying its bytes out of their buffer. */
function plain(record: BatchRecord): unknown {
  if (record.kind === RecordKind.UPDATE) {
    const { bytes, head: _, start, end, ...rest } = record;
    return { ...rest, bytes: Uint8Array.from(bytes.subarray(start, end)) };
  }
  if (record.kind === RecordKind.COMMIT) return { ...record, updates: record.updates.map(plain) };
  if (record.kind === RecordKind.PART) return { ...record, bytes: Uint8Array.from(record.bytes) };
  if (record.kind !== RecordKind.CHECKPOINT) return record;
  return { ...record, index: Uint8Array.from(record.index) };
}

records('an entry round-trips, and has the size that recordBytes() predicts', async () => {
  await fc.assert(
    fc.property(anyBatch, (batch) => {
      const bytes = encoded(batch);
      const inside = batch.records.reduce((sum, one) => sum + recordBytes(one), 0);
      assert.is(bytes.length, encoded({ ...batch, records: [] }).length + inside);
      const back = decodeBatch(bytes, 3);
      const actual = { ...back, records: back.records.map(plain) };
      const expected = { ...batch, bytes: bytes.length, records: batch.records.map(plain) };
      assert.ok(isDeepStrictEqual(actual, expected), inspect(back));
    }),
  );
});

records(
  'records read in place do not refer to the log, and are copied only if necessary',
  async () => {
    const operation = [0, 'key', 1.5];
    const flat = updateOf(7, ['k'], operation, () => 1);
    const contentOf = (record: BatchRecord): unknown => {
      if (record.kind === RecordKind.COMMIT) return record.updates.map(contentOf);
      if (record.kind !== RecordKind.UPDATE) return plain(record);
      const { keys, bytes, start, end } = record;
      const value = record.operation ?? decodeFlat(Buffer.from(bytes), start, end);
      return [keys, recordBytes(record), value ?? plain(record)];
    };
    const anyRecords = fc.array(fc.oneof(fc.constant(flat), anyRecord), { maxLength: 5 });
    await fc.assert(
      fc.property(anyRecords, (all) => {
        const payload = encoded({ writer: 1, number: 2, records: all });
        const placed = (start: number) => {
          const bytes = Buffer.alloc(start + payload.length);
          bytes.set(payload, start);
          return { bytes, fields: new DataView(bytes.buffer), start, end: bytes.length };
        };
        const inLog = placed(64);
        let copies = 0;
        const back = readBatch(new RecordReader(inLog, 3, () => placed(8 * ++copies)));
        inLog.bytes.fill(0xff);
        assert.ok(isDeepStrictEqual(back.records.map(contentOf), all.map(contentOf)));
        assert.is(back.bytes, payload.length);
        assert.ok(copies <= (all.every((one) => one === flat) ? 0 : 1));
      }),
    );
  },
);

/** Batches that include records longer than the distance between two index points. */
const anyLongBatch = fc
  .record({ records: fc.array(anyRecord, { maxLength: 12 }), sizes: fc.array(fc.nat(3000)) }, PLAIN)
  .map(({ records: all, sizes }) => {
    let i = 0;
    const long = (update: Update): Update => {
      const bytes = new Uint8Array(sizes.length === 0 ? 9 : sizes[i++ % sizes.length]).fill(i);
      return updateWith(update.object, update.keys, bytes);
    };
    return all.map((record): BatchRecord => {
      if (record.kind === RecordKind.UPDATE) return long(record);
      if (record.kind !== RecordKind.COMMIT) return record;
      const updates = [...record.updates, ...record.updates, ...record.updates].map(long);
      return { ...record, updates };
    });
  });

records('reading one change loads only the bytes between two index points', async () => {
  let stretches = 0;
  await fc.assert(
    fc.property(anyLongBatch, (all) => {
      const payload = encoded({ writer: 1, number: 2, records: all });
      const offsets = indexEntry(payload, 3);
      let loaded = 0;
      const tryLoadBytes = (_position: number, start: number, end: number): Uint8Array => {
        if (start > BATCH_HEADER_BYTES) stretches++;
        loaded = end - start;
        return payload.subarray(start, end);
      };
      const loader = { tryLoadBytes } as unknown as EntryLoader;
      for (const [index, record] of all.entries()) {
        const isCommit = record.kind === RecordKind.COMMIT;
        const updates = isCommit
          ? record.updates
          : record.kind === RecordKind.UPDATE
            ? [record]
            : [];
        for (const [update, one] of updates.entries()) {
          const found = offsets.tryRead(loader, index, update);
          assert.ok(typeof found === 'object' && isDeepStrictEqual(plain(found), plain(one)));
          assert.ok(
            loaded <= Math.max(INDEX_SPACING_BYTES, recordBytes(one)),
            'no more bytes are loaded than necessary',
          );
          assert.ok(isDeepStrictEqual(changeIn(payload, index, update), found));
        }
        const { length } = updates;
        assert.is(changeIn(payload, index, length), undefined);
        const code = codeOfSync(() => assert.is(offsets.tryRead(loader, index, length), undefined));
        assert.ok(['none', 'ERR_CORRUPT'].includes(code));
      }
    }),
  );
  assert.ok(stretches > 0);
});

records('the buffer of a long entry is not retained for short entries', () => {
  const memoryOf = (length: number): number => {
    const part = { kind: RecordKind.PART, bytes: new Uint8Array(length) } as const;
    return encodeBatch(1, 1, [part]).buffer.byteLength;
  };
  assert.ok(memoryOf(2 ** 20) >= 2 ** 20);
  assert.ok(memoryOf(100) < 2 ** 18);
});

records('the cache of recent entries is bounded by size, and retains one long entry', () => {
  const recent = new RecentEntries();
  const bytes = new Uint8Array(2 ** 20);
  const large = {
    kind: RecordKind.UPDATE,
    object: 1,
    keys: ['a'],
    bytes,
    head: 0,
    start: 0,
    end: 9,
  } as const;
  for (let position = 0; position < 300; position++) {
    // A reassembled record is much longer than the entry that lists its parts.
    const record: Update = {
      ...large,
      operation: undefined,
      ...(position % 3 === 0 && { from: 0 }),
    };
    const bytesInAll = retainedBytes([record], 80);
    recent.put(position, { records: [record], aborted: NONE_ABORTED, bytes: bytesInAll });
  }
  const retained = Array.from({ length: 300 }, (_, i) => i).filter(
    (i) => recent.get(i) !== undefined,
  );
  assert.equal(retained, [297, 298, 299]);
  for (let position = 300; position < 900; position++) {
    recent.put(position, { records: [], aborted: NONE_ABORTED, bytes: 1024 });
  }
  assert.equal([recent.get(867)?.bytes, recent.get(868)?.bytes], [undefined, 1024]);
});

records('a damaged entry is rejected, whatever it contains', async () => {
  await fc.assert(
    fc.property(anyBatch, fc.nat(), fc.nat(255), fc.boolean(), (batch, at, byte, isCut) => {
      const bytes = encoded(batch);
      const place = at % bytes.length;
      if (isCut) {
        const code = codeOfSync(() => decodeBatch(bytes.slice(0, place), 3));
        assert.is(code, 'ERR_CORRUPT');
        return;
      }
      bytes[place] = byte;
      // The byte may now name a version or a kind of record that is unknown.
      const allowed = ['none', 'ERR_CORRUPT', 'ERR_UNSUPPORTED'];
      assert.ok(allowed.includes(codeOfSync(() => decodeBatch(bytes, 3))));
      for (const index of batch.records.keys()) {
        const code = codeOfSync(() => changeIn(bytes, index, 0));
        assert.ok(allowed.includes(code));
      }
    }),
  );
});

for (const [title, reads, changed, isTouched] of [
  ['its own change', ['a'], ['a'], true],
  ["another key's change", ['a'], ['b'], false],
  ['one of several keys', ['a', 'b'], ['c', 'b'], true],
  ['a change of the whole object', ['a'], [], true],
  ['any change, read as a whole', [undefined], ['z'], true],
  ['a change of the whole, read as a whole', [undefined], [], true],
] as const) {
  records(`a read conflicts with ${title}: ${isTouched}`, () => {
    const set = new ReadSet(reads.map((key) => ({ object: 1, key })));
    const update = updateWith(1, changed, new Uint8Array(0));
    assert.is(set.conflictsWith(update), isTouched);
    const kind = RecordKind.COMMIT;
    assert.is(set.conflictsWith({ kind, snapshot: 0, reads: [], updates: [update] }), isTouched);
    assert.not(set.conflictsWith({ ...update, object: 2 }), 'of another object');
  });
}

records.run();

import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type CheckpointPart,
  decodeCheckpoint,
  encodeCheckpoint,
  type StreamRecord,
} from './stream-checkpoint.ts';

const checkpoint = suite('stream checkpoint');

function recordsOf(count: number, k: number): StreamRecord[] {
  return Array.from({ length: count }, (_, i) => ({
    stream: i === 0 ? 0x7fff_ffff : i,
    positions: Array.from({ length: k }, (_, j) => (j > i % (k + 1) ? -1 : 2 ** 40 * i + k - j)),
  }));
}

function decoded(payload: Uint8Array, k: number): CheckpointPart {
  const part = decodeCheckpoint(payload, k);
  if (part === undefined) throw new Error('the payload is a part of a checkpoint');
  return part;
}

for (const k of [4, 8, 16]) {
  checkpoint(`round-trips in parts that fit the size limit: K = ${k}`, () => {
    for (const count of [0, 1, 2, 7, 100]) {
      for (const bytesMax of [24 + 8 * (1 + k), 1000, 65_536]) {
        const records = recordsOf(count, k);
        const payloads = encodeCheckpoint(2 ** 45 + 3, records, k, bytesMax);
        const parts = payloads.map((payload) => decoded(payload, k));
        for (const payload of payloads) assert.ok(payload.length <= bytesMax);
        assert.equal(
          parts.map(({ part }) => part),
          [...parts.keys()],
        );
        for (const { base, parts: total } of parts) {
          assert.equal([base, total], [2 ** 45 + 3, payloads.length]);
        }
        assert.equal(
          parts.flatMap((part) => part.records),
          records,
        );
      }
    }
  });
}

checkpoint('encodes an empty state as one empty part', () => {
  const payloads = encodeCheckpoint(17, [], 4, 1000);
  assert.is(payloads.length, 1);
  assert.equal(decoded(payloads[0], 4), { base: 17, part: 0, parts: 1, records: [] });
});

checkpoint('produces parts even if no record fits, and leaves the size error to the append', () => {
  assert.is(encodeCheckpoint(0, recordsOf(3, 4), 4, 1).length, 3);
});

checkpoint('decodes from any offset within a buffer', () => {
  const [payload] = encodeCheckpoint(5, recordsOf(3, 4), 4, 1000);
  for (const offset of [1, 3, 8]) {
    const larger = new Uint8Array(payload.length + 20).fill(0xff);
    larger.set(payload, offset);
    const view = larger.subarray(offset, offset + payload.length);
    assert.equal(decoded(view, 4), decoded(payload, 4));
  }
});

checkpoint('rejects a part that has another K, is truncated or is too long', () => {
  const [payload] = encodeCheckpoint(5, recordsOf(3, 4), 4, 1000);
  assert.is(decodeCheckpoint(payload, 8), undefined);
  for (let length = 0; length < payload.length; length++) {
    assert.is(decodeCheckpoint(payload.subarray(0, length), 4), undefined, `${length} bytes`);
  }
  const longer = new Uint8Array(payload.length + 8);
  longer.set(payload);
  assert.is(decodeCheckpoint(longer, 4), undefined);
});

checkpoint('rejects a wrong magic number, or a part number out of range', () => {
  const [payload] = encodeCheckpoint(5, recordsOf(3, 4), 4, 1000);
  for (let at = 0; at < 4; at++) {
    const wrong = payload.slice();
    wrong[at] ^= 1;
    assert.is(decodeCheckpoint(wrong, 4), undefined, `byte ${at}`);
  }
  const beyond = payload.slice();
  beyond[4] = 1;
  assert.is(decodeCheckpoint(beyond, 4), undefined);
  const counted = payload.slice();
  counted[15] = 0xff;
  assert.is(decodeCheckpoint(counted, 4), undefined);
});

checkpoint('rejects garbage without throwing', async () => {
  const garbage = fc.uint8Array({ maxLength: 400 });
  await fc.assert(fc.property(garbage, (bytes) => decodeCheckpoint(bytes, 4) === undefined));
});

checkpoint.run();

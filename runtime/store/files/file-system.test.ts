import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { bytesBeforeZeros, type ReadableFile } from './file-system.ts';

const test = suite('file-system');
const [START, BYTES] = [4104, 300_000];

function fileOf(contents: Uint8Array): ReadableFile {
  return {
    size: () => contents.length,
    read: (bytes, at) => {
      const part = contents.subarray(at, at + bytes.length);
      bytes.set(part);
      return part.length;
    },
  };
}

test('bytesBeforeZeros() includes the last nonzero byte, and at most one page more', () => {
  const boundary = BYTES - 128 * 1024;
  for (const last of [0, 4095, 4096, boundary - 1, boundary, BYTES - 1]) {
    const contents = new Uint8Array(START + BYTES);
    contents[START + last] = 1;
    const bytes = bytesBeforeZeros(fileOf(contents), START, BYTES);
    assert.ok(
      bytes > last && bytes <= Math.min(BYTES, last + 4096),
      `last=${last}, bytes=${bytes}`,
    );
  }
});

test('bytesBeforeZeros() ignores the bytes around its range', () => {
  const contents = new Uint8Array(2 * START + BYTES).fill(1).fill(0, START, START + BYTES);
  assert.is(bytesBeforeZeros(fileOf(contents), START, BYTES), 0);
});

test('bytesBeforeZeros() stops at the end of a short file', () => {
  assert.is(bytesBeforeZeros(fileOf(new Uint8Array(START + 100).fill(1)), START, BYTES), 100);
});

test.run();

/** Tests the limit on a line of an export. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { CHANGE_BYTES_MAX } from '../../runtime/objects/values/value-limits.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { errorOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { formatLine } from '../../tango-objects/export/json-lines.ts';
import { importStore } from './import-store.ts';
import { DATA_LENGTH_MAX, LineLimit } from './line-limit.ts';

const test = suite('the limit on a line');
const MIB = 2 ** 20;
const FIRST = '{"object":"m","class":"map","key":1,"value":1}\n';

/** Resolves to the number of bytes of an endless line that an import reads before it fails. */
async function bytesUntilRefusal(start: string, repeated: string): Promise<number> {
  let bytes = 0;
  const piece = Buffer.from(repeated.repeat(MIB / repeated.length));
  async function* source(): AsyncGenerator<Uint8Array> {
    for (yield Buffer.from(FIRST + start); bytes < 1000 * MIB; bytes += piece.length) yield piece;
  }
  const { code, message } = await errorOf(importStore(temporaryDirectory(), source()));
  assert.match(`${code} ${message}`, /^ERR_INVALID_ARGUMENT line 2: the line is too long/);
  return bytes;
}

test('an import stops at the limit within a string', async () => {
  assert.ok((await bytesUntilRefusal('{"value":"', 'x')) <= DATA_LENGTH_MAX);
});

inLongRun(test)('an import stops within any other endless line', async () => {
  for (const repeated of ['1,', ' '])
    assert.ok((await bytesUntilRefusal('{"value":[', repeated)) <= DATA_LENGTH_MAX);
  assert.ok((await bytesUntilRefusal('{"value":[', `{"${'n'.repeat(57)}":1},`)) <= 512 * MIB);
});

inLongRun(test)('accepts the longest lines of the values that fit a change', () => {
  // Each element is stored in `bytes`. A job has up to three values, but no line exceeds a string.
  for (const [element, bytes, values] of [
    [127, 1, 3],
    [false, 1, 3],
    ['\0'.repeat(63), 64, 3],
    [undefined, 1, 1],
    [{ ['name'.repeat(20)]: 1 }, 3, 1],
  ] as const) {
    const line = formatLine({
      value: Array.from({ length: 1024 }, () => structuredClone(element)),
    });
    const piece = Buffer.from(line.slice('{"value":['.length, -']}\n'.length).concat(','));
    const pieces = Array(Math.floor((values * CHANGE_BYTES_MAX) / bytes / 1024)).fill(piece);
    assert.not.throws(() => new LineLimit().check(pieces), line.slice(0, 40));
  }
});

test.run();

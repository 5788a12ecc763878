/** Tests the input of an import: plain, compressed or truncated. */
import { gzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { unzipped } from './export-source.ts';

const source = suite('export-source');

const TEXT = Array.from({ length: 300 }, (_, i) => `{"value":${i}}\n`).join('');

async function read(bytes: Uint8Array, size: number, isPartial = false): Promise<string> {
  const pieces = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  };
  let text = '';
  for await (const piece of unzipped(pieces(), isPartial)) text += Buffer.from(piece).toString();
  return text;
}

source('detects compression from the first bytes, for any chunk size', async () => {
  const half = TEXT.length / 2;
  const parts = [TEXT.slice(0, half), TEXT.slice(half)];
  for (const size of [1, 3, TEXT.length]) {
    assert.is(await read(Buffer.from(TEXT), size), TEXT);
    assert.is(await read(gzipSync(TEXT), size), TEXT);
    assert.is(await read(Buffer.concat(parts.map((part) => gzipSync(part))), size), TEXT);
  }
  assert.is(await read(Buffer.alloc(0), 1), '');
  assert.is(await read(Buffer.from('1'), 1), '1');
});

source('reads truncated compressed input only with --partial', async () => {
  const cut = gzipSync(TEXT).subarray(0, -200);
  const error = await read(cut, 1000).then(
    () => new Error('it was read'),
    (one: Error) => one,
  );
  const text = 'the compressed input is damaged or truncated: unexpected end of file; --partial';
  assert.ok(error.message.startsWith(text), error.message);
  const begin = await read(cut, 1000, true);
  assert.ok(begin.length > 500 && TEXT.startsWith(begin), `length=${begin.length}`);
});

source.run();

/** Tests splitting lines with common encodings and line endings, for any chunk size. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type TextLine, textLines } from './text-lines.ts';

const lines = suite('text-lines');

async function* pieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function read(bytes: Uint8Array, size = bytes.length): Promise<TextLine[]> {
  const found: TextLine[] = [];
  const wrong = (line: number, cause: Error): Error => new Error(`line ${line}: ${cause.message}`);
  for await (const chunk of textLines(pieces(bytes, size), wrong)) found.push(...chunk);
  return found;
}

const ENCODED: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16': (text) => Buffer.from(text, 'utf16le'),
  'UTF-16 with a mark': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16, high bytes first': (text) => Buffer.from(text, 'utf16le').swap16(),
  'UTF-16, high bytes first, with a mark': (text) => {
    return Buffer.from(`\ufeff${text}`, 'utf16le').swap16();
  },
};

// In UTF-16, Ċ and ਊ contain the byte value of a line feed.
const TEXT = ['{"a":"Ċਊ 😀"}', '', '  {"b":1} \t', '{"c":"é"}'];
const EXPECTED = [
  { number: 1, text: '{"a":"Ċਊ 😀"}' },
  { number: 3, text: '{"b":1}' },
  { number: 4, text: '{"c":"é"}' },
];

for (const [name, encode] of Object.entries(ENCODED)) {
  lines(`reads ${name} with any chunk size and any line ending`, async () => {
    for (const end of ['\n', '\r\n', '\r']) {
      for (const last of ['', end, end + end]) {
        const bytes = encode(TEXT.join(end) + last);
        for (const size of [1, 2, 3, 7, bytes.length]) {
          assert.equal(await read(bytes, size), EXPECTED, `${JSON.stringify(end)} ${size}`);
        }
      }
    }
  });
}

lines('a blank file has no lines', async () => {
  for (const text of ['', '\n', ' ', '\ufeff', '\r\n \r\n']) {
    assert.equal(await read(Buffer.from(text), 1), []);
  }
});

lines('the error names the line that cannot be decoded', async () => {
  const bytes = Buffer.concat([
    Buffer.from('{}\n{}\n{"a":"'),
    Buffer.of(0xe9),
    Buffer.from('"}\n'),
  ]);
  const error = await read(bytes).then(
    () => new Error('it was read'),
    (one: Error) => one,
  );
  assert.is(error.message, 'line 3: the line is not valid UTF-8: save the file as UTF-8');
});

lines('a line may span many chunks', async () => {
  const text = 'x'.repeat(3_000_000);
  const found = await read(Buffer.from(`${text}\n1`), 65_536);
  assert.is(found[0].text, text);
  assert.equal(found[1], { number: 2, text: '1' });
});

lines.run();

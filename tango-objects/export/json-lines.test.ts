/** Tests formatting and parsing single export lines. */
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LineError } from './class-lines.ts';
import { formatLine, parseLine } from './json-lines.ts';

const jsonLines = suite('json-lines');

jsonLines('a line preserves the order of its properties and ends with a line break', () => {
  const fields = { object: 'a "b"', value: [undefined], key: 1n };
  const text = formatLine(fields);
  assert.is(text, '{"object":"a \\"b\\"","value":[{"$undefined":true}],"key":{"$bigint":"1"}}\n');
  assert.equal(parseLine(text), fields);
});

jsonLines('accepts large integers that are written with all their digits', () => {
  // The first two are the same double, as JavaScript prints it and as other languages print it.
  for (const digits of ['11438005034136277000', '11438005034136276992', '-9007199254740992']) {
    assert.equal(parseLine(`{"n":${digits}}`), { n: Number(digits) });
  }
  const others = '{"a":"12345678901234567891","12345678901234567891":1}';
  assert.is(parseLine(others).a, '12345678901234567891');
});

jsonLines('accepts decimals whose digits match a double', () => {
  for (const digits of [
    '0.10000000000000001',
    '1.3333333333333333',
    '1.50000000000000000000',
    '1E+21',
    '5e-324',
    '0e400',
  ]) {
    assert.equal(parseLine(`{"n":${digits}}`), { n: Number(digits) });
  }
});

jsonLines('every double survives a round trip', async () => {
  const isSame = (n: number): boolean => Object.is(parseLine(formatLine({ n })).n, n);
  await fc.assert(fc.property(fc.double(), isSame), { seed: 1, numRuns: 2000 });
});

jsonLines('accepts long strings, and strings that look like JSON', () => {
  const texts = ['x'.repeat(10_000_000), '"\\'.repeat(2_000_000), '\\', '{"a":1,"a":1e400}'];
  const fields = { ratio: 4 / 3, texts, same: [{ a: { a: 1 } }, { b: { a: 1 }, a: 2 }] };
  assert.equal(parseLine(formatLine(fields)), fields);
});

jsonLines('accepts the deepest allowed value, and rejects deeper JSON', () => {
  let value = new Map<unknown, unknown>();
  for (let depth = 1; depth < 100; depth++) value = new Map([[value, value]]);
  const text = formatLine({ value, again: value });
  assert.is(formatLine(parseLine(text)), text);
  assert.throws(() => parseLine(`{"a":${'['.repeat(5000)}${']'.repeat(5000)}}`), /deeper than 100/);
});

for (const [text, message] of [
  ['{"key":1,"key":2}', 'the property "key" occurs twice'],
  ['{"value":[{"a":{},"\\u0061":2}]}', 'the property "a" occurs twice'],
  [
    '{"n":0.12345678901234567891}',
    'a JavaScript number cannot represent 0.12345678901234567891: write it as a string',
  ],
  ['{"n":9007199254740993.0}', 'a JavaScript number cannot represent 9007199254740993.0'],
  ['{"n":9.007199254740993e15}', 'a JavaScript number cannot represent 9.007199254740993e15'],
  ['{"n":-1e400}', 'a JavaScript number cannot represent -1e400'],
  ['{"n":1e-400}', 'a JavaScript number cannot represent 1e-400'],
  ['{"object":', 'invalid JSON: '],
  ['[1]', 'a line must be a JSON object, such as {"object":…}: "[1]"'],
  ['null', 'a line must be a JSON object'],
  ['// a comment', 'a line must be a JSON object, such as {"object":…}: "// a comment"'],
  ['{"value":{"$oid":"1"}}', '"value" is invalid: unknown tag $oid'],
  [
    '{"value":["\\"",12345678901234567891]}',
    'a JavaScript number cannot represent 12345678901234567891: write {"$bigint":"12345678901234567891"}',
  ],
] as const) {
  jsonLines(`rejects ${text}`, () => {
    try {
      parseLine(text);
    } catch (error) {
      assert.instance(error, LineError);
      return assert.ok((error as Error).message.startsWith(message), (error as Error).message);
    }
    assert.unreachable();
  });
}

jsonLines.run();

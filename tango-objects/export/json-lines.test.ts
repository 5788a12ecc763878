/** Lines of an export, one by one. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LineError } from './class-lines.ts';
import { fieldsOf, lineOf } from './json-lines.ts';

const jsonLines = suite('json-lines');

jsonLines('a line has its properties in their order, and ends', () => {
  const fields = { object: 'a "b"', value: [undefined], key: 1n };
  const text = lineOf(fields);
  assert.is(text, '{"object":"a \\"b\\"","value":[{"$undefined":true}],"key":{"$bigint":"1"}}\n');
  assert.equal(fieldsOf(text), fields);
});

jsonLines('numbers that are written with all their digits are read', () => {
  // The first is written so by JavaScript, and the second, which is the same, by others.
  for (const digits of ['11438005034136277000', '11438005034136276992', '-9007199254740992']) {
    assert.equal(fieldsOf(`{"n":${digits}}`), { n: Number(digits) });
  }
  const others = '{"a":"12345678901234567891","12345678901234567891":0.12345678901234567891}';
  assert.is(fieldsOf(others).a, '12345678901234567891');
});

for (const [text, message] of [
  ['{"object":', 'this is not JSON: '],
  ['[1]', 'a line must be an object, such as {"object":…}: "[1]"'],
  ['null', 'a line must be an object'],
  ['// a comment', 'a line must be an object, such as {"object":…}: "// a comment"'],
  ['{"value":{"$oid":"1"}}', '"value" cannot be read: $oid has no meaning'],
  [
    '{"value":["\\"",12345678901234567891]}',
    'a number cannot hold 12345678901234567891: write {"$bigint":"12345678901234567891"}',
  ],
] as const) {
  jsonLines(`${text} is refused`, () => {
    try {
      fieldsOf(text);
    } catch (error) {
      assert.instance(error, LineError);
      return assert.ok((error as Error).message.startsWith(message), (error as Error).message);
    }
    assert.unreachable();
  });
}

jsonLines.run();

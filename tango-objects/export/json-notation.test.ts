/** Tests the JSON notation of values: round trips, the exact text, and invalid input. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { anyValue, checkRandom } from '../testing/support/any-store.ts';
import { fromJson, type Json, NotationError, toJson } from './json-notation.ts';

const notation = suite('json-notation');

function textOf(value: unknown): string {
  return JSON.stringify(toJson(value));
}

function valueOfText(text: string): unknown {
  return fromJson(JSON.parse(text) as Json);
}

/** Compares the encoded bytes, which also covers shared objects and cycles. */
function expectSame(value: unknown, expected: unknown): void {
  const bytes = (one: unknown): string => Buffer.from(encodeValue(one, 'it')).toString('hex');
  assert.is(bytes(value), bytes(expected));
}

for (const [value, text] of [
  [{ name: 'Zoë', tags: ['a', 1.5, true, null] }, '{"name":"Zoë","tags":["a",1.5,true,null]}'],
  [undefined, '{"$undefined":true}'],
  [
    [-0, Number.NaN, Number.NEGATIVE_INFINITY],
    '[{"$number":"-0"},{"$number":"NaN"},{"$number":"-Infinity"}]',
  ],
  [-(2n ** 70n), '{"$bigint":"-1180591620717411303424"}'],
  [new Date(5), '{"$Date":"1970-01-01T00:00:00.005Z"}'],
  [new Date(Number.NaN), '{"$Date":null}'],
  [new Date(8.64e15), '{"$Date":"+275760-09-13T00:00:00.000Z"}'],
  [new Map([[{ a: 1 }, new Set([1])]]), '{"$Map":[[{"a":1},{"$Set":[1]}]]}'],
  [/a\/b/gi, '{"$RegExp":["a\\\\/b","gi"]}'],
  [Uint8Array.of(1, 2), '{"$Uint8Array":"AQI="}'],
  [Buffer.from('ab'), '{"$Buffer":"YWI="}'],
  [Uint8Array.of(1).buffer, '{"$ArrayBuffer":"AQ=="}'],
  [Float64Array.of(1), '{"$Float64Array":"AAAAAAAA8D8="}'],
  // biome-ignore lint/suspicious/noSparseArray: holes are stored, too.
  [[1, , , 2, undefined, ,], '[1,{"$hole":2},2,{"$undefined":true},{"$hole":1}]'],
  [{ $a: 1, $$b: 2, a$: 3 }, '{"$$a":1,"$$$b":2,"a$":3}'],
  [
    JSON.parse('{"__proto__":{"__keys__":1},"toJSON":1}'),
    '{"__proto__":{"__keys__":1},"toJSON":1}',
  ],
  ['half a pair: \ud800', '"half a pair: \\ud800"'],
] as [unknown, string][]) {
  notation(`${text} survives a round trip`, () => {
    assert.is(textOf(value), text);
    expectSame(valueOfText(text), value);
  });
}

notation('preserves shared and cyclic references', () => {
  const both = { a: 1 };
  const value: Record<string, unknown> = { one: both, other: both, map: new Map() };
  value.self = value;
  (value.map as Map<unknown, unknown>).set(value.map, both);
  const back = valueOfText(textOf(value)) as typeof value;
  expectSame(back, value);
  assert.is(back.self, back);
  assert.is(back.one, back.other);
  assert.is((back.map as Map<unknown, unknown>).get(back.map), back.one);
  assert.match(textOf([both, both]), '[{"$shared":[1,{"a":1}]},{"$same":1}]');
});

notation('accepts a time with an offset', () => {
  const noon = new Date('2026-01-31T12:00:00.000Z');
  for (const text of [
    '2026-01-31T12:00:00+00:00',
    '2026-01-31T17:30:00.000+05:30',
    '2026-01-31 11:30-00:30',
    '2026-01-31T13:00:00+0100',
    '2026-01-31 13:00:00+01',
    '2026-01-31T12:00:00.000000Z',
  ]) {
    assert.equal(valueOfText(`{"$Date":"${text}"}`), noon);
  }
});

notation('a __proto__ property does not change the prototype', () => {
  const back = valueOfText('{"__proto__":{"isAdmin":true}}') as { isAdmin?: boolean };
  assert.is(back.isAdmin, undefined);
  assert.is(Object.getPrototypeOf(back), Object.prototype);
});

for (const [text, message] of [
  ['{"$oid":"5f"}', 'unknown tag $oid: a leading $ in a property name must be written as $$'],
  ['{"$Date":"now","a":1}', 'a leading $ in a property name must be written as $$: "$Date"'],
  ['{"$Date":"2026-01-31T12:00:00"}', '$Date must be a time such as 2026-01-31T12:00:00.000Z'],
  ['{"$Date":"01/02/2024"}', '$Date must be a time such as 2026-01-31T12:00:00.000Z'],
  ['{"$Date":"01/02/2024 12:00Z"}', '$Date must be a time such as'],
  ['{"$Date":"2026-01-31T12:00:00+24:00"}', '$Date must be a time such as'],
  ['{"$Date":"2026-02-30T12:00:00Z"}', '$Date must be a valid date and time: "2026-02-30T'],
  ['{"$Date":"2100-02-29T00:00:00+01:00"}', '$Date must be a valid date and time'],
  ['{"$Date":"2026-01-31T24:00:00Z"}', '$Date must be a valid date and time'],
  ['{"$Date":"2026-06-30T23:59:60Z"}', '$Date must be a valid date and time'],
  ['{"$Date":"2026-01-31T12:00:00.123456Z"}', '$Date must be in whole milliseconds'],
  ['{"$undefined":false}', '$undefined must be true'],
  ['{"$Map":[[1,"a"],[1,"b"]]}', '$Map has the key 1 twice'],
  ['{"$Set":["a","a"]}', '$Set has the value "a" twice'],
  ['{"$RegExp":[{},""]}', '$RegExp must be two strings'],
  ['{"$RegExp":["a","g","i"]}', '$RegExp must be two strings'],
  ['{"$shared":[1,{},{}]}', '$shared must be an array of an unused number and an object'],
  ['[{"$hole":1,"a":1}]', '$hole must be the only property'],
  ['{"$Buffer":"AQ!I="}', '$Buffer must be base64'],
  ['{"$bigint":12}', '$bigint must be a string of digits'],
  ['{"$number":"1"}', '$number must be NaN, Infinity, -Infinity or -0'],
  ['{"$Uint8Array":"AQI"}', '$Uint8Array must be base64'],
  ['{"$Int16Array":"AQ=="}', '$Int16Array must be a whole number of elements: bytes=1'],
  ['{"$Map":[[1]]}', '$Map must be an array of [key, value] pairs'],
  ['{"$RegExp":["(",""]}', '$RegExp must be a valid source and flags'],
  ['{"$same":1}', '$same must be the number of an earlier $shared'],
  ['[{"$hole":1e9}]', '$hole must be an integer from 1 to '],
] as const) {
  notation(`rejects ${text}`, () => {
    try {
      valueOfText(text);
    } catch (error) {
      assert.instance(error, NotationError);
      return assert.ok((error as Error).message.startsWith(message), (error as Error).message);
    }
    assert.unreachable();
  });
}

notation('any value survives a round trip', async () => {
  await checkRandom(
    'tango-objects/export/json-notation',
    anyValue,
    { short: 500, long: 20_000 },
    (value) => {
      expectSame(valueOfText(textOf(value)), value);
    },
  );
});

notation.run();

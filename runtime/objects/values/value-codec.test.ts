/** Tests which values round-trip and which are rejected, and that no call affects the next. */
import { parse } from 'node:querystring';
import { inspect, isDeepStrictEqual, parseArgs } from 'node:util';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { decodeKey, encodeKey } from './object-key.ts';
import { decodeValue, encodeValue } from './value-codec.ts';
import { Role } from './value-encoder.ts';
import { CHANGE_BYTES_MAX, KEY_BYTES_MAX } from './value-limits.ts';

const codec = suite('value-codec');

function copyOf(value: unknown): unknown {
  return decodeValue(Uint8Array.from(encodeValue(value, 'it')));
}

function expectSame(value: unknown, expected: unknown, what = inspect(expected)): void {
  assert.ok(isDeepStrictEqual(value, expected), `${what}: ${inspect(value)}`);
}

function errorOf(value: unknown, role: Role = Role.VALUE, frames = 0): TangoError {
  try {
    encodeValue(value, 'it', role, frames);
  } catch (error) {
    assert.instance(error, TangoError);
    assert.is((error as TangoError).code, 'ERR_INVALID_ARGUMENT');
    return error as TangoError;
  }
  throw new Error(`encoded: ${inspect(value)}`);
}

/** Creates an object with an own property, even for names such as `__proto__`. */
function withProperty(name: string, value: unknown): object {
  return Object.fromEntries([[name, value]]);
}

const NAMES = [
  '__proto__',
  '__keys__',
  '__defineSetter__',
  'constructor',
  'prototype',
  'hasOwnProperty',
  'toString',
  'valueOf',
  'toJSON',
  'then',
  'length',
  'size',
  '',
  '0',
  '-1',
  '007',
  '4294967295',
  'a b',
  'ž',
  '\ud800',
  '\0',
  'x'.repeat(100),
];

for (const [name, value] of Object.entries({
  undefined: undefined,
  null: null,
  'not a number': Number.NaN,
  'a zero with a sign': [-0, 0],
  integers: [127, 128, -1, 32767, -32768, 32768, -32769, 2 ** 31 - 1, -(2 ** 31), 2 ** 31, 2 ** 53],
  'numbers with fractions': [0.1, -1e-300, Number.MAX_VALUE, 2 ** 200, Number.NEGATIVE_INFINITY],
  bigints: [0n, -1n, 2n ** 63n - 1n, -(2n ** 63n), 2n ** 63n, -(2n ** 100n), 10n ** 400n],
  dates: [new Date(5), new Date(-1), new Date(8.64e15)],
  'a map': new Map<unknown, unknown>([
    [1, { a: undefined }],
    ['__proto__', new Set([1n])],
  ]),
  'a regular expression': /a\/[b"]\u{1F600}/giu,
  bytes: [Uint8Array.of(1, 2, 3), Buffer.from('abc'), new Uint8Array(300).buffer],
  'typed arrays': [
    Float64Array.of(1.5, Number.NaN),
    Int16Array.of(-1, 300),
    BigInt64Array.of(-1n),
    new Uint8ClampedArray(2),
    new Float32Array(0),
  ],
  texts: [
    '',
    'x'.repeat(64),
    'x'.repeat(5000),
    'žluťoučký 🐎',
    'é'.repeat(200),
    'a\ud800',
    '\udc00\ud800',
  ],
  nested: [{ a: [[], {}] }, new Map()],
  'many elements': Array.from({ length: 1000 }, (_, i) => ({ i, [`n${i % 200}`]: String(i) })),
})) {
  codec(`a value round-trips: ${name}`, () => expectSame(copyOf(value), value));
}

codec('properties may have any name, at any depth and in any combination', () => {
  for (const name of NAMES) {
    const value = withProperty(name, [withProperty(name, 1), { [`${name}.`]: 1, b: 2 }]);
    const back = copyOf(value) as object;
    expectSame(back, value);
    assert.equal(Object.getOwnPropertyNames(back), [name]);
    assert.is(Object.getPrototypeOf(back), Object.prototype);
    expectSame(copyOf(new Map([[name, name]])), new Map([[name, name]]));
  }
  const all = Object.fromEntries(NAMES.map((name, i) => [name, i]));
  expectSame(copyOf([all, all, structuredClone(all)]), [all, all, all]);
});

codec('an invalid date stays invalid', () => {
  const back = copyOf(new Date(Number.NaN));
  assert.instance(back, Date);
  assert.ok(Number.isNaN((back as Date).getTime()));
});

codec('half-precision numbers round-trip', () => {
  expectSame(copyOf(new Float16Array([1.5, -2])), new Float16Array([1.5, -2]));
});

codec('a sparse array keeps its holes', () => {
  const holes: unknown[] = [undefined, 1];
  holes[5] = 2;
  holes.length = 20;
  const back = copyOf(holes) as unknown[];
  assert.equal(Object.keys(back), ['0', '1', '5']);
  assert.is(back.length, 20);
});

codec('cycles and shared objects are preserved', () => {
  const shared = { date: new Date(1) };
  const value: Record<string, unknown> = { one: shared, other: [shared], map: new Map() };
  value.self = value;
  (value.map as Map<unknown, unknown>).set(value, new Set([value]));
  const back = copyOf(value) as typeof value;
  assert.is(back.self, back);
  assert.is((back.other as unknown[])[0], back.one);
  assert.is([...((back.map as Map<unknown, Set<unknown>>).get(back) ?? [])][0], back);
  const many = Array.from({ length: 100 }, (_, i) => ({ i }));
  const [ones, others] = copyOf([many, many.toReversed()]) as object[][];
  for (const [i, one] of ones.entries()) assert.is(others[99 - i], one);
});

codec('plain data from another realm is accepted', () => {
  expectSame(copyOf(parse('a=1&__proto__=2')), { a: '1', ['__proto__']: '2' });
  const { values } = parseArgs({ args: ['--a'], options: { a: { type: 'boolean' } } });
  expectSame(copyOf(values), { a: true });
  expectSame(copyOf(/(?<a>.)/.exec('1')?.groups), { a: '1' });
  expectSame(copyOf(structuredClone({ a: [1] })), { a: [1] });
  const foreign = runInNewContext(`({
    a: [1, 2], map: new Map([[1, new Set([2])]]), date: new Date(3), expression: /a/g,
    bytes: Uint8Array.of(1), floats: Float32Array.of(1), buffer: new ArrayBuffer(2),
    none: Object.create(null),
  })`);
  expectSame(copyOf(foreign), {
    a: [1, 2],
    map: new Map([[1, new Set([2])]]),
    date: new Date(3),
    expression: /a/g,
    bytes: Uint8Array.of(1),
    floats: Float32Array.of(1),
    buffer: new ArrayBuffer(2),
    none: {},
  });
});

codec('a date from fake timers is accepted, but another subclass of Date is rejected', () => {
  class Fake extends Date {
    constructor(time: number) {
      super(time);
      Object.defineProperty(this, 'constructor', { value: Date, enumerable: false });
    }
  }
  expectSame(copyOf(new Fake(7)), new Date(7));
  assert.match(errorOf(new (class Own extends Date {})()).message, 'is an instance of Own');
});

codec('a read-only property of Object.prototype does not affect decoding', () => {
  const name = 'tangolog-test';
  Object.defineProperty(Object.prototype, name, { value: 1, writable: false, configurable: true });
  try {
    const value = withProperty(name, 2);
    expectSame(copyOf([value, value, { a: value }]), [value, value, { a: value }]);
  } finally {
    Reflect.deleteProperty(Object.prototype, name);
  }
});

codec('a getter is read once, and may itself encode values', () => {
  let reads = 0;
  const value = {
    a: [1, 2],
    get b() {
      reads++;
      return [copyOf({ a: { c: 1 }, d: [{}] }), encodeKey([reads])].length;
    },
    c: { a: [3] },
  };
  expectSame(copyOf(value), { a: [1, 2], b: 2, c: { a: [3] } });
  assert.is(reads, 1);
  expectSame(copyOf(new Proxy({ a: [1] }, {})), { a: [1] });
});

codec('binary values do not retain larger buffers', () => {
  const pool = Buffer.alloc(100_000, 1);
  const back = copyOf([pool.subarray(10, 12), new Uint16Array(pool.buffer, 0, 1)]);
  for (const one of back as Uint8Array[]) assert.is(one.buffer.byteLength, 2);
  assert.ok(Buffer.isBuffer((back as unknown[])[0]));
  const long = encodeValue(pool, 'it');
  assert.ok(encodeValue(1, 'it').buffer !== long.buffer);
});

class Point {
  x = 1;
}

const throwing = {
  get a(): number {
    throw new RangeError('not now');
  },
};

const REJECTED: readonly (readonly [value: unknown, message: string])[] = [
  [() => {}, 'it is a function'],
  [Symbol('s'), 'it is a symbol'],
  [new Point(), 'it is an instance of Point'],
  [Promise.resolve(1), 'it is an instance of Promise'],
  [new WeakMap(), 'it is an instance of WeakMap'],
  [Object(1), 'it is an instance of Number'],
  [new Error('e'), 'it is an instance of Error'],
  [new SharedArrayBuffer(1), 'it is an instance of SharedArrayBuffer'],
  [Object.create(Map.prototype), 'it cannot be read'],
  [{ a: { b: [0, 1, 2, () => {}] } }, '.a.b[3] is a function'],
  [{ 'a b': { ž: Symbol('s') } }, '["a b"].ž is a symbol'],
  [new Map([['a', { b: new Point() }]]), '.values()[0].b is an instance of Point'],
  [new Map([[new Point(), 1]]), '.keys()[0] is an instance of Point'],
  [new Set([1, new Point()]), '.values()[1] is an instance of Point'],
  [[throwing], '[0].a cannot be read'],
  [Object.assign([], { [2 ** 31]: 1 }), 'is one of too many missing elements'],
];

codec('an unsupported value is rejected with its path, and does not affect later calls', () => {
  const before = encodeValue([{ a: 1 }, { a: 2 }], 'it');
  for (const [value, message] of REJECTED) {
    const actual = errorOf(value).message;
    assert.ok(actual.startsWith('it cannot be encoded: ') && actual.endsWith(message), actual);
    assert.equal(encodeValue([{ a: 1 }, { a: 2 }], 'it'), before);
  }
  assert.instance(errorOf([throwing]).cause, RangeError);
  assert.match(
    errorOf([0, 'key', { a: Symbol('s') }], Role.OPERATION, 1).message,
    ': .a is a symbol',
  );
});

const CONTAINERS: Readonly<Record<string, (inner: unknown) => unknown>> = {
  array: (inner) => [inner],
  object: (inner) => ({ inner }),
  'key of a map': (inner) => new Map([[inner, 1]]),
  'value of a map': (inner) => new Map([[1, inner]]),
  set: (inner) => new Set([inner]),
};

function nested(levels: number, around: (inner: unknown) => unknown): unknown {
  let value: unknown = 1;
  for (let i = 0; i < levels; i++) value = around(value);
  return value;
}

codec('an application value may be nested 100 levels deep, also within a state', () => {
  for (const [name, around] of Object.entries(CONTAINERS)) {
    const [deepest, deeper] = [nested(100, around), nested(101, around)];
    encodeValue(deepest, name, Role.KEY);
    assert.match(errorOf(deeper, Role.KEY).message, /is nested deeper than 100$/);
    encodeValue(['set', deepest], name, Role.OPERATION, 1);
    assert.match(errorOf(['set', deeper], Role.OPERATION, 1).message, /is nested deeper than 100$/);
    for (const role of [Role.VALUE, Role.SLICE]) {
      expectSame(decodeValue(encodeValue([[1, deepest]], name, role)), [[1, deepest]]);
      assert.match(errorOf(nested(201, around), role).message, /is nested deeper than 200$/);
    }
  }
});

codec('encoding an oversized change stops near the size limit', () => {
  const text = 'x'.repeat(2 ** 20);
  let reads = 0;
  const part = {
    get text() {
      reads++;
      return text;
    },
  };
  // Each element is a distinct object, so its text is encoded again.
  const tooLarge: readonly unknown[] = [
    Array.from({ length: 5000 }, () => ({
      get text() {
        return part.text;
      },
    })),
    Buffer.alloc(CHANGE_BYTES_MAX),
    text.repeat(40),
    new Set(Array.from({ length: 3 }, (_, i) => i + text.repeat(8))),
  ];
  for (const value of tooLarge) {
    try {
      encodeValue(['set', value], 'the change', Role.OPERATION);
    } catch (error) {
      assert.is((error as TangoError).code, 'ERR_ENTRY_TOO_LARGE');
      assert.match(
        (error as TangoError).message,
        /exceeds the limit of 16777216 bytes for a change/,
      );
      continue;
    }
    assert.unreachable();
  }
  // The encoder reads at most twice the limit, because it checks only when its buffer grows.
  assert.ok(reads >= 15 && reads <= 33, `reads=${reads}`);
  assert.is(encodeValue(['set', part], 'the change', Role.OPERATION).length > 2 ** 20, true);
});

codec('keys with equal content are equal', () => {
  const point = { x: 0 };
  assert.is(encodeKey({ from: point, to: point }), encodeKey({ from: { x: -0 }, to: { x: 0 } }));
  assert.is(encodeKey(runInNewContext('[1, { a: 1 }]')), encodeKey([1, { a: 1 }]));
  const longest = 'x'.repeat(KEY_BYTES_MAX);
  assert.is(decodeKey(encodeKey(longest)), longest);
  assert.throws(() => encodeKey(`${longest}x`), /at most 65536 characters/);
  const cycle: unknown[] = [];
  cycle.push(cycle);
  assert.is(encodeKey(cycle), encodeKey(cycle));
  let many: unknown = {};
  for (let i = 0; i < 60; i++) many = [many, many];
  assert.throws(() => encodeKey(many), /exceeds the limit of \d+ bytes for a key/);
});

codec('an element of a slice has the same bytes whatever it shares with others', () => {
  const shared = { a: [1] };
  const one = encodeValue(
    [
      [1, shared],
      [2, shared],
    ],
    'it',
    Role.SLICE,
  );
  const other = encodeValue(
    [
      [1, { a: [1] }],
      [2, { a: [1] }],
    ],
    'it',
    Role.SLICE,
  );
  assert.equal(one, other);
  const within = [[shared, shared]];
  const [[first, second]] = decodeValue(encodeValue(within, 'it', Role.SLICE)) as object[][];
  assert.is(first, second);
});

codec('a change shares objects within each value, but not between values', () => {
  const text = 'x'.repeat(100);
  const shared = { text };
  for (const [frames, frame] of [
    [1, (...values: unknown[]) => [0, ...values]],
    [3, (...values: unknown[]) => [0, values.map((value) => [1, value])]],
  ] as const) {
    const encoded = (...values: unknown[]): Uint8Array =>
      encodeValue(frame(...values), 'it', Role.OPERATION, frames);
    assert.equal(encoded(shared, shared), encoded({ text }, { text }));
    assert.ok(encoded([shared, shared]).length < 2 * text.length);
  }
});

const anyName = fc.oneof(
  fc.constantFrom(...NAMES),
  fc.string({ unit: 'binary', maxLength: 8 }),
  fc.constantFrom(...Object.getOwnPropertyNames(Object.prototype)),
);

const anyValue = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.constantFrom<unknown>(undefined, null, true, false, -0, Number.NaN),
    fc.integer(),
    fc.double(),
    fc.bigInt(),
    anyName,
    fc.string({ unit: 'binary', size: 'medium' }),
    fc.date({ noInvalidDate: true }),
    fc.uint8Array(),
    fc.float64Array({ maxLength: 4 }),
    fc.array(tie('value'), { maxLength: 20 }),
    fc.sparseArray(tie('value'), { maxLength: 20 }),
    fc.array(fc.tuple(anyName, tie('value')), { maxLength: 8 }).map(Object.fromEntries),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 4 }).map((all) => new Map(all)),
    fc.array(tie('value'), { maxLength: 4 }).map((all) => new Set(all)),
  ),
})).value;

codec('any value round-trips, and its bytes do not depend on earlier calls', async () => {
  await fc.assert(
    fc.property(anyValue, anyValue, (value, other) => {
      const bytes = Uint8Array.from(encodeValue(value, 'it'));
      const back = decodeValue(bytes);
      expectSame(back, value);
      expectSame(copyOf(other), other);
      assert.throws(
        () => encodeValue([other, value, () => {}], 'it'),
        (error: { code?: string }) => error.code === 'ERR_INVALID_ARGUMENT',
      );
      assert.equal(Uint8Array.from(encodeValue(value, 'it')), bytes);
      assert.equal(Uint8Array.from(encodeValue(back, 'it')), bytes);
    }),
  );
});

codec('damaged bytes are rejected, and do not affect later calls', async () => {
  const good = Uint8Array.from(encodeValue([{ a: 1 }, { a: 2 }], 'it'));
  await fc.assert(
    fc.property(anyValue, fc.nat(), fc.nat(255), fc.boolean(), (value, at, byte, isCut) => {
      const bytes = Uint8Array.from(encodeValue(value, 'it'));
      const place = at % bytes.length;
      if (!isCut) bytes[place] = byte;
      try {
        decodeValue(bytes, 0, isCut ? place : bytes.length);
        assert.not(isCut);
      } catch (error) {
        // A changed byte may be a tag that is unknown.
        const isUnknown = !isCut && (error as TangoError).message.startsWith('unknown value');
        const expected = isUnknown ? 'ERR_UNSUPPORTED' : 'ERR_CORRUPT';
        assert.is((error as TangoError).code, expected, inspect(error));
      }
      expectSame(decodeValue(good), [{ a: 1 }, { a: 2 }]);
    }),
  );
});

codec.run();

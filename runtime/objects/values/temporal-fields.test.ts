/** Tests the encoding of Temporal objects. */
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { SEED } from '../../../shared-memory/testing/amounts.ts';
import { codeOfSync } from '../../../shared-memory/testing/fixtures.ts';
import { assertSame, TEMPORALS } from '../../testing/temporal-samples.ts';
import { encodeKey } from './object-key.ts';
import { decodeFrozen, decodeValue, encodeValue } from './value-codec.ts';
import { endOfValue } from './value-end.ts';

const test = suite('Temporal fields');
const encode = (value: unknown): Buffer => Buffer.from(encodeValue(value, 'the value'));

test('restores each object exactly, and gives different objects different keys', () => {
  for (const value of TEMPORALS) {
    const bytes = encode(value);
    assertSame(decodeValue(bytes), value);
    assert.is(endOfValue(Buffer.concat([bytes, bytes]), 0, 2 * bytes.length, false), bytes.length);
    for (let end = 1; end < bytes.length; end++)
      assert.is(
        codeOfSync(() => decodeValue(bytes, 0, end)),
        'ERR_CORRUPT',
      );
  }
  assert.is(new Set(TEMPORALS.map(encodeKey)).size, TEMPORALS.length);
});

test(`restores random times: SEED=${SEED} node ${import.meta.filename}`, () => {
  const random = new Random(SEED);
  for (let i = 0; i < 1000; i++) {
    const ms = Math.round((2 * random.next() - 1) * 10 ** (15.9 * random.next()));
    const nanoseconds = BigInt(ms) * 1_000_000n + BigInt(Math.floor(1e6 * random.next()));
    const zoned = new Temporal.ZonedDateTime(nanoseconds, 'Australia/Lord_Howe');
    const value = [zoned, zoned.toPlainDateTime(), zoned.toPlainDate(), zoned.toPlainTime()];
    assertSame(decodeValue(encode(value)), value);
  }
});

test('writes the bytes of format 5', () => {
  const zoned = Temporal.ZonedDateTime.from('1970-01-02T00:00:00.000000003[UTC]');
  const values = [zoned.toInstant(), zoned.toPlainDate(), zoned.toPlainTime()];
  const all = [...values, zoned.toPlainDateTime(), zoned, Temporal.Duration.from('P1DT2H')];
  assert.equal(
    all.map((value) => encode(value).toString('hex')),
    [
      '190803004f91944e0000',
      '1a0686992c0102',
      '1b83',
      '1c830686992c0102',
      '1d0803004f91944e00004355544302',
      '1e80808081828080808080',
    ],
  );
});

test('a repeated object needs no reference, and its record is frozen', () => {
  const [at, shared] = [TEMPORALS[4], { id: 1 }];
  const bytes = encode({ created: at, changed: at });
  const value = decodeFrozen(bytes, 0, bytes.length, undefined, () => assert.unreachable());
  assert.ok([value, ...Object.values(value as object)].every(Object.isFrozen));
  const decoded = decodeValue(encode([at, shared, at, shared])) as unknown[];
  assertSame(decoded, [at, shared, at, shared]);
  assert.is(decoded[1], decoded[3]);
});

test('accepts the objects of another realm', () => {
  const foreign = runInNewContext(
    '[new Temporal.Instant(5n), new Temporal.PlainDate(2026, 1, 31)]',
  );
  const decoded = decodeValue(encode(foreign)) as unknown[];
  assertSame(decoded, foreign);
  assert.instance(decoded[0], Temporal.Instant);
});

test('rejects a subclass, a polyfill, a copy without slots, and the other Temporal classes', () => {
  class Later extends Temporal.Instant {}
  class Instant {
    readonly [Symbol.toStringTag] = 'Temporal.Instant';
  }
  const cases: [unknown, RegExp][] = [
    [new Later(1n), /instance of Later, which is not Node's own Temporal class/],
    [new Instant(), /instance of Instant, which is not Node's own Temporal class/],
    [Object.create(Temporal.Instant.prototype), /\.at cannot be read/],
    [new Temporal.PlainYearMonth(2026, 1), /instance of PlainYearMonth$/],
  ];
  for (const [at, message] of cases) assert.throws(() => encode({ at }), message);
});

test('reports a time zone that this version of Node does not know', () => {
  const bytes = encode(new Temporal.ZonedDateTime(0n, 'Europe/Oslo'));
  bytes.write('Atom', bytes.indexOf('Oslo'));
  assert.throws(() => decodeValue(bytes), /unknown time zone or calendar: names=Europe\/Atom/);
  assert.is(
    codeOfSync(() => decodeValue(bytes)),
    'ERR_UNSUPPORTED',
  );
});

test.run();

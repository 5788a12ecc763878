/** Temporal objects for tests, and a comparison that can distinguish them. Node's assertions cannot. */
import { deepStrictEqual } from 'node:assert';

const { Instant, PlainDate, PlainTime, PlainDateTime, ZonedDateTime, Duration } = Temporal;
const NS_MAX = 864n * 10n ** 19n;

/** In ascending order. The four outer instants need more than 64 bits. */
export const INSTANTS = [
  ...[-NS_MAX, -(2n ** 63n) - 1n, -1_000_001n, -1n, 0n, 1n, 1_769_860_800_123_456_789n],
  ...[2n ** 63n, NS_MAX],
].map((nanoseconds) => new Instant(nanoseconds));

/** In ascending order. */
export const PLAIN_DATES = [
  ...['-271821-04-19', '-000001-12-31', '0000-01-01', '2026-01-31', '2026-01-31[u-ca=hebrew]'],
  ...['2026-01-31[u-ca=japanese]', '2026-02-01', '+275760-09-13'],
].map((text) => PlainDate.from(text));

/** All of these differ. */
export const TEMPORALS: readonly object[] = [
  ...INSTANTS,
  ...PLAIN_DATES,
  ...['00:00', '01:02:03.004005006', '23:59:59.999999999'].map((text) => PlainTime.from(text)),
  ...[
    '-271821-04-19T00:00:00.000000001',
    '2026-01-31T12:00[u-ca=chinese]',
    '+275760-09-13T23:59:59.999999999',
  ].map((text) => PlainDateTime.from(text)),
  ...[
    '2026-10-25T02:30+02:00[Europe/Oslo]',
    '2026-10-25T02:30+01:00[Europe/Oslo]',
    '2026-10-25T02:30+01:00[+01:00]',
    '1880-01-01T00:00+05:21:10[Asia/Calcutta][u-ca=hebrew]',
    '1880-01-01T00:00+05:21:10[Asia/Kolkata][u-ca=hebrew]',
  ].map((text) => ZonedDateTime.from(text)),
  new ZonedDateTime(-NS_MAX, 'America/New_York'),
  new ZonedDateTime(NS_MAX, 'Asia/Tokyo'),
  new Duration(),
  new Duration(-1, -2, -3, -4, -5, -6, -7, -8, -9, -10),
  Duration.from({ milliseconds: 1500 }),
  Duration.from({ seconds: 1, milliseconds: 500 }),
  Duration.from({ nanoseconds: 9e24 }),
];

/** Like deepStrictEqual(), but also compares the Temporal objects in arrays, plain objects, Maps and Sets. */
export function assertSame(actual: unknown, expected: unknown): void {
  deepStrictEqual(spelledOut(actual), spelledOut(expected));
}

function spelledOut(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const tag = Object.prototype.toString.call(value);
  if (Symbol.iterator in value) return [tag, ...Array.from(value as unknown[], spelledOut)];
  if (tag === '[object Object]') return [tag, spelledOut(Object.entries(value))];
  if (!tag.includes('Temporal')) return value;
  const { epochNanoseconds, milliseconds, microseconds } = value as Record<string, unknown>;
  return [tag, String(value), epochNanoseconds, milliseconds, microseconds];
}

/** Writes and reads Temporal objects as ISO 8601 text. */
import {
  builtInTemporal,
  type TemporalName,
} from '../../runtime/objects/values/temporal-fields.ts';
import { classOf } from '../../runtime/objects/values/value-class.ts';

const DAY = /(?:\d{4}|[+-]\d{6})-\d\d-\d\d/.source;
const TIME = /\d\d:\d\d(?::[0-5]\d(?:[.,]\d+)?)?/.source;
const OFFSET = /(?:Z|[+-][\d:]+)/.source;
const ZONE = /\[[^\]=]+\]/.source;
const CALENDAR = /(?:\[u-ca=[\w-]+\])?/.source;

/**
 * The text of each class, and an example. Temporal accepts more, and silently drops the rest: the time of a
 * PlainDate, the offset of a PlainDateTime, or a leap second.
 */
const FORMS: Record<TemporalName, readonly [pattern: RegExp, example: string]> = {
  Instant: [whole(`${DAY}[T ]${TIME}${OFFSET}`), '2026-01-31T12:00:00Z'],
  PlainDate: [whole(DAY + CALENDAR), '2026-01-31'],
  PlainTime: [whole(TIME), '12:00:00'],
  PlainDateTime: [whole(`${DAY}[T ]${TIME}${CALENDAR}`), '2026-01-31T12:00:00'],
  ZonedDateTime: [
    whole(`${DAY}[T ]${TIME}${OFFSET}?${ZONE}${CALENDAR}`),
    '2026-01-31T12:00:00+01:00[Europe/Oslo]',
  ],
  Duration: [whole('[+-]?P.*'), 'P1DT2H30M'],
};

/** The text of a Duration adds up the units below a minute. The text of any other object is exact. */
export function temporalText(value: object): string {
  const text = String(value);
  if (classOf(value) !== 'ZonedDateTime') return text;
  // toString() rounds the offset to minutes.
  return text.replace(/[+-]\d\d:\d\d(?=\[)/, (value as Temporal.ZonedDateTime).offset);
}

/**
 * Returns the object, or for invalid text a phrase that completes the error message "… must be". Throws
 * ERR_UNSUPPORTED if Node lacks Temporal.
 *
 * @param offset What to do if the offset of a ZonedDateTime contradicts the rules of its zone.
 */
export function parseTemporal(
  name: TemporalName,
  text: string,
  offset: 'use' | 'reject',
): object | string {
  const temporal = builtInTemporal();
  const [pattern, example] = FORMS[name];
  const expected = `a valid ${name} in ISO 8601, such as ${example}`;
  if (!pattern.test(text)) return expected;
  try {
    return temporal[name].from(text, { offset, disambiguation: 'reject' });
  } catch (error) {
    return `${expected} (${(error as Error).message.replace('Temporal error: ', '')})`;
  }
}

function whole(pattern: string): RegExp {
  return new RegExp(`^${pattern}$`, 'i');
}

/** Formats names, keys and values for the dashboard. They are untrusted, and may contain anything. */

import { inspect } from 'node:util';
import { isoTime } from '../../common/dates.ts';
import { printTemporalText } from '../../runtime/objects/values/temporal-inspection.ts';

const NAME_LENGTH_MAX = 200;
const VALUE_LENGTH_MAX = 1000;

/**
 * Truncates a text, and escapes control characters, lone surrogates and bidirectional controls. It does not
 * escape markup, because the `html` template tag does.
 */
export function formatText(text: string, maxLength = NAME_LENGTH_MAX): string {
  if (text === '') return '""';
  const cut = text.length > maxLength ? `${text.slice(0, maxLength)}…` : text;
  const escaped = (one: string): string => `\\u{${one.codePointAt(0)?.toString(16)}}`;
  return cut.replace(/[\p{Cc}\p{Cs}\p{Bidi_Control}]/gu, escaped);
}

export function formatValue(value: unknown): string {
  using _ = printTemporalText();
  const limits = { depth: 3, maxArrayLength: 20, maxStringLength: VALUE_LENGTH_MAX };
  const text = inspect(value, { ...limits, breakLength: Number.POSITIVE_INFINITY, compact: true });
  return formatText(text, VALUE_LENGTH_MAX);
}

/** Formats a time in milliseconds since 1970. Returns 'never' if the time is beyond the range of a Date. */
export function formatTime(time: number): string {
  const text = isoTime(time);
  return text?.replace(/T(.{8}).*/, ' $1 UTC') ?? 'never';
}

/** Names, keys and values on a page. They come from the application's users, and may be anything. */
import { inspect } from 'node:util';

const NAME_LENGTH_MAX = 200;
const VALUE_LENGTH_MAX = 1000;

/** Cut, and without characters that are invisible or turn the text around them. `html` escapes the rest. */
export function shownText(text: string, most = NAME_LENGTH_MAX): string {
  if (text === '') return '""';
  const cut = text.length > most ? `${text.slice(0, most)}…` : text;
  const escaped = (one: string): string => `\\u{${one.codePointAt(0)?.toString(16)}}`;
  return cut.replace(/[\p{Cc}\p{Cs}\p{Bidi_Control}]/gu, escaped);
}

export function shownValue(value: unknown): string {
  const limits = { depth: 3, maxArrayLength: 20, maxStringLength: VALUE_LENGTH_MAX };
  const text = inspect(value, { ...limits, breakLength: Number.POSITIVE_INFINITY, compact: true });
  return shownText(text, VALUE_LENGTH_MAX);
}

/** `time`: as of Date.now(), which may be beyond what a Date holds. */
export function shownTime(time: number): string {
  const text: string | null = new Date(time).toJSON();
  return text?.replace(/T(.{8}).*/, ' $1 UTC') ?? 'never';
}

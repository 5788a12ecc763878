/**
 * Formats and parses export lines. A line is a JSON object whose values use the notation of
 * json-notation.ts.
 */
import { show } from '../../common/arguments.ts';
import { DEPTH_MAX } from '../../runtime/objects/values/value-limits.ts';
import { type Fields, LineError } from './class-lines.ts';
import { fromJson, type Json, NotationError, toJson } from './json-notation.ts';

/** Thrown for a line that is not valid JSON, which is typical of a truncated file. */
export class InvalidJsonError extends LineError {}

export function formatLine(fields: Fields): string {
  const texts = Object.entries(fields).map(([name, value]) => {
    return `${JSON.stringify(name)}:${JSON.stringify(toJson(value))}`;
  });
  return `{${texts.join(',')}}\n`;
}

/** Parses a line. Throws LineError. */
export function parseLine(text: string): Fields {
  // Do not parse a line that does not start with a brace, so that it gets the clearer error below.
  let json: Json | undefined;
  try {
    json = text.startsWith('{') ? JSON.parse(text) : undefined;
  } catch (error) {
    throw new InvalidJsonError(`invalid JSON: ${(error as Error).message}`);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new LineError(`a line must be a JSON object, such as {"object":…}: ${show(text)}`);
  }
  if (!isExact(json, text)) checkLossless(text);
  // Without a tag, the notation is plain JSON. A `$` may also be written as an escape.
  if (!text.includes('"$') && !text.includes('\\u0024')) return json;
  return Object.fromEntries(
    Object.entries(json).map(([name, value]) => [name, decodeField(name, value)]),
  );
}

/**
 * Whether `json` gives exactly `text` again, as for the lines of an export. Then parsing has lost nothing.
 */
function isExact(json: Json, text: string): boolean {
  const isShort = text.length < 2 * JSON_DEPTH_MAX;
  return (isShort || isShallow(json, JSON_DEPTH_MAX)) && JSON.stringify(json) === text;
}

function isShallow(json: Json, levels: number): boolean {
  if (typeof json !== 'object' || json === null) return true;
  const items = Array.isArray(json) ? json : Object.values(json);
  return (
    levels > 0 && items.every((item) => typeof item !== 'object' || isShallow(item, levels - 1))
  );
}

function decodeField(name: string, json: Json): unknown {
  try {
    return fromJson(json);
  } catch (error) {
    if (!(error instanceof NotationError)) throw error;
    throw new LineError(`${JSON.stringify(name)} is invalid: ${error.message}`);
  }
}

/**
 * The nesting limit of a line. One level of a value needs up to five levels of JSON:
 * `{"$shared":[1,{"$Map":[[…`.
 */
const JSON_DEPTH_MAX = 5 * DEPTH_MAX + 10;
/** A decimal number with at most this many significant digits survives conversion to a double and back. */
const SAFE_DIGITS = 15;
/** The most significant digits that `toExponential` can produce. */
const DIGITS_MAX = 101;

/**
 * Finds what `JSON.parse` drops without an error: repeated property names, and digits of numbers.
 *
 * Throws LineError if parsing `text`, which must be valid JSON, would lose information, or if `text` is
 * nested too deeply. Strings are skipped with `indexOf`, because a regular expression overflows the stack on
 * a string of a few megabytes.
 */
function checkLossless(text: string): void {
  const tokens = /["{}[\]:]|-?\d[\d.eE+-]*/g;
  /** The property names of each open object. An array, or an object without names so far, has no set. */
  const open: (Set<string> | undefined)[] = [];
  let lastString = '';
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const [token] = match;
    if (token === '"') {
      tokens.lastIndex = endOfString(text, match.index);
      lastString = text.slice(match.index, tokens.lastIndex);
    } else if (token === ':') {
      addName((open[open.length - 1] ??= new Set()), lastString);
    } else if (token === '{' || token === '[') {
      if (open.push(undefined) > JSON_DEPTH_MAX) {
        throw new LineError(`a value is nested deeper than ${DEPTH_MAX} levels`);
      }
    } else if (token === '}' || token === ']') open.pop();
    else checkNumber(token);
  }
}

/** Returns the index after the closing quote. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); ; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text[quote - 1 - backslashes] === '\\') backslashes++;
    if (backslashes % 2 === 0) return quote + 1;
  }
}

function addName(names: Set<string>, quoted: string): void {
  const name: string = quoted.includes('\\') ? JSON.parse(quoted) : quoted.slice(1, -1);
  if (names.has(name)) throw new LineError(`the property ${show(name)} occurs twice`);
  names.add(name);
}

function checkNumber(token: string): void {
  if (token.length <= SAFE_DIGITS && !/e/i.test(token)) return;
  const number = Number(token);
  const isInteger = !/[.e]/i.test(token);
  if (Number.isFinite(number) && isLosslessNumber(token, number, isInteger)) return;
  const shown = token.length > 60 ? `${token.slice(0, 60)}…` : token;
  const remedy = isInteger ? `{"$bigint":"${shown}"}` : `it as a string, or round it to ${number}`;
  throw new LineError(`a JavaScript number cannot represent ${shown}: write ${remedy}`);
}

/**
 * Returns true if parsing `token` as `number` loses nothing. That is so if the token has the digits that
 * JavaScript prints for the number, or is the double's exact value rounded to the token's length. Other
 * languages print such longer forms, for example 0.10000000000000001 for 0.1. An integer token in a longer
 * form must equal the number exactly.
 */
export function isLosslessNumber(token: string, number: number, isInteger: boolean): boolean {
  const digits = significantDigits(token);
  if (digits === significantDigits(String(number))) return true;
  if (isInteger) return BigInt(token) === BigInt(number);
  if (digits.length > DIGITS_MAX) return false;
  return digits === significantDigits(number.toExponential(digits.length - 1));
}

function significantDigits(token: string): string {
  const digits = token.replace(/e.*|[-.]/gi, '').replace(/^0+/, '');
  let end = digits.length;
  while (digits[end - 1] === '0') end--;
  return digits.slice(0, end);
}

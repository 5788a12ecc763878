/** Lines of an export: objects of JSON, whose properties are values as json-notation.ts writes them. */
import { show } from '../../runtime/log/arguments.ts';
import { type Fields, LineError } from './class-lines.ts';
import { fromJson, type Json, NotationError, toJson } from './json-notation.ts';

/** What a line is after its end was cut. */
export class NoJson extends LineError {}

export function lineOf(fields: Fields): string {
  const texts = Object.entries(fields).map(([name, value]) => {
    return `${JSON.stringify(name)}:${JSON.stringify(toJson(value))}`;
  });
  return `{${texts.join(',')}}\n`;
}

/** Throws LineError. */
export function fieldsOf(text: string): Fields {
  // What people put around lines is told as such: a bracket, a comment.
  let json: Json | undefined;
  try {
    json = text.startsWith('{') ? JSON.parse(text) : undefined;
  } catch (error) {
    throw new NoJson(`this is not JSON: ${(error as Error).message}`);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new LineError(`a line must be an object, such as {"object":…}: ${show(text)}`);
  }
  checkNumbers(text);
  return Object.fromEntries(Object.entries(json).map(([name, one]) => [name, valueIn(name, one)]));
}

function valueIn(name: string, json: Json): unknown {
  try {
    return fromJson(json);
  } catch (error) {
    if (!(error instanceof NotationError)) throw error;
    throw new LineError(`${JSON.stringify(name)} cannot be read: ${error.message}`);
  }
}

const LONG_NUMBER = /\d{16}/;
const TEXT_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

/** Other programs write integers that a number cannot hold, and JSON.parse rounds them silently. */
function checkNumbers(text: string): void {
  if (!LONG_NUMBER.test(text)) return;
  for (const [token] of text.matchAll(TEXT_OR_NUMBER)) {
    // A number is written with as few digits as tell it from others, and zeros after them.
    const number = Number(token);
    if (!/^-?\d{16,}$/.test(token) || String(number) === token) continue;
    if (BigInt(token) === BigInt(number)) continue;
    throw new LineError(`a number cannot hold ${token}: write {"$bigint":"${token}"}`);
  }
}

/**
 * Formats and parses export lines. A line is a JSON object whose values use the notation of
 * json-notation.ts.
 */
import { show } from '../../common/arguments.ts';
import { type Fields, LineError } from './class-lines.ts';
import { checkLossless } from './json-losses.ts';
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
  checkLossless(text);
  return Object.fromEntries(
    Object.entries(json).map(([name, value]) => [name, decodeField(name, value)]),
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

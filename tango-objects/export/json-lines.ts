/** Lines of an export: objects of JSON, whose properties are values as json-notation.ts writes them. */
import { show } from '../../common/arguments.ts';
import { type Fields, LineError } from './class-lines.ts';
import { checkLossless } from './json-losses.ts';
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
  checkLossless(text);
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

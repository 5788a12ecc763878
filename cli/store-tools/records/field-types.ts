/** Converts the fields that `--type` names. Text that could have several meanings is rejected. */
import { show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { parseIsoTime } from '../../../tango-objects/export/json-notation.ts';
import { exactNumber, isInteger, parseJson } from './json-values.ts';
import { type FieldType, inputError, type RecordOptions } from './record.ts';

type Parse = (text: string, options: RecordOptions) => unknown;

const PARSERS: Record<Exclude<FieldType, 'string'>, Parse> = {
  number: parseNumber,
  bigint: parseBigInt,
  boolean: parseBoolean,
  date: parseDate,
  json: parseJson,
};
const NUMBERS = {
  '.': /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i,
  ',': /^[+-]?(?:\d+(?:,\d*)?|,\d+)(?:e[+-]?\d+)?$/i,
};

/** Replaces the values of the typed fields. */
export function convertFields(fields: Record<string, unknown>, options: RecordOptions): void {
  for (const [name, type] of options.type ?? []) {
    if (!Object.hasOwn(fields, name)) continue;
    try {
      fields[name] = convert(fields[name], type, options);
    } catch (error) {
      if (!(error instanceof TangoError)) throw error;
      const text = `the field ${show(name)} cannot be read as ${type}: value=${show(fields[name])}`;
      throw inputError(`${text}; ${error.message}`);
    }
  }
}

/** Only a JSON input has values other than strings. */
function convert(value: unknown, type: FieldType, options: RecordOptions): unknown {
  if (value === null || typeof value === type) return value;
  if (type === 'json' && typeof value !== 'string') return value;
  if (typeof value === 'object') throw inputError('an object or array cannot be converted');
  const text = String(value).trim();
  if (type === 'string') return text;
  return text === '' ? null : PARSERS[type](text, options);
}

function parseNumber(text: string, { decimal, delimiter }: RecordOptions): number {
  // Spreadsheets use semicolons in the countries where a point separates thousands.
  if (decimal === undefined && delimiter === ';' && /^[+-]?[1-9]\d{0,2}\.\d{3}$/.test(text))
    throw inputError('the point may separate thousands: remove it, or confirm it with --decimal .');
  const mark = decimal ?? '.';
  if (!NUMBERS[mark].test(text)) {
    const hint = NUMBERS[','].test(text) ? '; only if this is a fraction, use --decimal ,' : '';
    throw inputError(`write it like 1234${mark}5, without units or thousands separators${hint}`);
  }
  const number = exactNumber(text.replace(',', '.'));
  if (number !== undefined) return number;
  throw inputError('a JavaScript number cannot represent it, so use the type bigint or string');
}

function parseBigInt(text: string): bigint {
  if (isInteger(text)) return BigInt(text);
  throw inputError('write only digits, with an optional sign');
}

function parseBoolean(text: string): boolean {
  if (/^(?:true|t|yes|y|1)$/i.test(text)) return true;
  if (/^(?:false|f|no|n|0)$/i.test(text)) return false;
  throw inputError('write true or false, yes or no, or 1 or 0');
}

function parseDate(text: string): Date {
  const date = parseIsoTime(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}Z` : text);
  if (typeof date !== 'string') return date;
  const time = 'a time in whole milliseconds with Z or an offset, such as 2026-01-31T12:00:00Z';
  throw inputError(`write a valid day such as 2026-01-31, or ${time}`);
}

/** Applies `--null` and `--type` to records. Text that could have several meanings is rejected. */

import { show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import type { TemporalName } from '../../../runtime/objects/values/temporal-fields.ts';
import { parseTemporal } from '../../../tango-objects/export/temporal-text.ts';
import { DateReader } from './date-text.ts';
import { decodeEscapes } from './dump-escapes.ts';
import { parseJson } from './json-values.ts';
import { NumberReader } from './number-text.ts';
import {
  type Fields,
  type FieldType,
  inputError,
  listFields,
  type Note,
  type RecordOptions,
  showFlag,
} from './record.ts';
import { pathRemedy, placeOf } from './record-fields.ts';

/** What programs and people commonly write for a missing value. */
export const NULL_LIKE =
  /^(?:[#(<[]?(?:n[/.]?a\.?|na[nt]|null|nil|none|missing|unknown)[!)>\]]?|\\N|[-–—.?:*]{1,3}|0000-00.*)$/i;
const NOT_FINITE = /^(?:NaN|-?Infinity)$/;

/** Converts the records of one input. */
export class FieldConverter {
  readonly #types: readonly (readonly [string, FieldType])[];
  /** The fields of `--type` that no record has had so far. */
  readonly #unseen: Set<string>;
  #firstNames: readonly string[] | undefined;
  readonly #nulls: ReadonlySet<string>;
  readonly #isDump: boolean;
  readonly #parsers: Record<Exclude<FieldType, 'string'>, (text: string) => unknown>;

  constructor(options: RecordOptions, note: Note) {
    const [numbers, dates] = [new NumberReader(options), new DateReader(options, note)];
    this.#types = [...(options.type ?? [])];
    this.#unseen = new Set(options.type?.keys());
    this.#nulls = new Set(options.null);
    this.#isDump = options.unescape === true;
    this.#parsers = {
      number: (text) =>
        options.exported && NOT_FINITE.test(text) ? Number(text) : numbers.readNumber(text),
      bigint: (text) => numbers.readBigInt(text),
      boolean: parseBoolean,
      date: (text) => dates.read(text),
      json: (text) => parseJson(text, options),
      instant: temporalParser('Instant'),
      'plain-date': temporalParser('PlainDate'),
      'plain-time': temporalParser('PlainTime'),
      'plain-date-time': temporalParser('PlainDateTime'),
      'zoned-date-time': temporalParser('ZonedDateTime'),
      duration: temporalParser('Duration'),
    };
  }

  /** Replaces the values in place. */
  convert(fields: Fields): void {
    this.#firstNames ??= Object.keys(fields);
    if (this.#nulls.size > 0)
      for (const name of Object.keys(fields)) if (this.#isNull(fields[name])) fields[name] = null;
    // Decode AFTER matching --null, because `\\N` is the text `\N`.
    if (this.#isDump)
      for (const [name, cell] of Object.entries(fields))
        if (typeof cell === 'string') fields[name] = decodeEscapes(cell);
    for (const [name, type] of this.#types) {
      const [holder, property = name] = placeOf(fields, name) ?? [];
      if (holder === undefined) continue;
      this.#unseen.delete(name);
      const value = holder[property];
      try {
        holder[property] =
          holder !== fields && this.#isNull(value) ? null : this.#valueOf(value, type);
      } catch (error) {
        if (!(error instanceof TangoError) || error.code === 'ERR_UNSUPPORTED') throw error;
        const text = `the field ${show(name)} cannot be read as ${type}: value=${show(value)}`;
        const remedy = nullRemedy(value) ?? error.message + pathRemedy(name, value, type);
        throw inputError(`${text}; ${remedy}`);
      }
    }
  }

  /** Call after the last record. Throws if `--type` names a field that does not exist. */
  end(): void {
    const [name] = this.#unseen;
    if (name === undefined || this.#firstNames === undefined) return;
    const fields = `in the first record, ${listFields(name, this.#firstNames)}`;
    throw inputError(`no record has the field ${show(name)} for --type: ${fields}`);
  }

  #isNull(value: unknown): boolean {
    return typeof value !== 'object' && this.#nulls.has(String(value));
  }

  /** Only a JSON input has values other than strings. */
  #valueOf(value: unknown, type: FieldType): unknown {
    if (value === null || typeof value === type) return value;
    if (type === 'json' && typeof value !== 'string') return value;
    if (typeof value === 'object') throw inputError('an object or array cannot be converted');
    const text = String(value).trim();
    if (type === 'string') return text;
    return text === '' || this.#nulls.has(text) ? null : this.#parsers[type](text);
  }
}

function nullRemedy(value: unknown): string | undefined {
  if (typeof value !== 'string' || !NULL_LIKE.test(value.trim())) return undefined;
  return `if it stands for a missing value, use ${showFlag('--null', value.trim())}`;
}

function temporalParser(name: TemporalName): (text: string) => object {
  return (text) => {
    const value = parseTemporal(name, text, 'reject');
    if (typeof value === 'string') throw inputError(`write ${value}`);
    return value;
  };
}

function parseBoolean(text: string): boolean {
  if (/^(?:true|t|yes|y|1)$/i.test(text)) return true;
  if (/^(?:false|f|no|n|0)$/i.test(text)) return false;
  throw inputError('write true or false, yes or no, or 1 or 0');
}

/** Derives the key of a record from `--key`: one field, several fields, or the record's name or number. */

import { show } from '../../../common/arguments.ts';
import { temporalClassOf } from '../../../runtime/objects/values/value-class.ts';
import { firstRow } from './csv-rows.ts';
import {
  type Fields,
  type InputRecord,
  inputError,
  listFields,
  showFlag,
  withTotalsRemedy,
} from './record.ts';
import { pathRemedy, placeOf } from './record-fields.ts';

const OMIT_KEY = 'omit --key to number the records';

/** Splits `--key a,b` like a row of CSV. Text that is not a list of names is a single name. */
export function splitKey(key: string): string[] {
  const names = firstRow(key, { delimiter: ',', quotes: true })?.map((name) => name.trim()) ?? [];
  return names.length > 1 && !names.includes('') ? names : [key];
}

export class RecordKeys {
  /** Empty without `--key`. */
  readonly #names: readonly string[];
  /** The field `key` of an exported map may hold any key, even an empty string. */
  readonly #isExported: boolean;

  /** @param first The first record, which decides whether `key` names one field or several. */
  constructor(key: string | undefined, first: Fields, isExported = false) {
    this.#isExported = isExported;
    if (key === undefined) this.#names = [];
    else this.#names = placeOf(first, key) ? [key] : splitKey(key);
    if (new Set(this.#names).size < this.#names.length)
      throw inputError(`--key names a field twice: --key=${key}`);
  }

  areIn(fields: Fields): boolean {
    return this.#names.every((name) => placeOf(fields, name));
  }

  /** Throws ERR_INVALID_ARGUMENT if a field of the key is missing, empty or of another type. */
  of({ fields, property }: InputRecord, number: number): unknown {
    const names = this.#names;
    if (this.#isExported && Object.hasOwn(fields, 'key')) return fields.key;
    if (names.length === 0) return property?.name ?? number;
    if (names.length === 1) return keyField(fields, names[0]);
    return names.map((name) => keyField(fields, name, true));
  }

  /** @param first Where the key was first used, such as `on line 9`. */
  repeatedError({ fields, property }: InputRecord, first: string): Error {
    if (this.#names.length === 0)
      return inputError(`the property ${show(property?.name)} is repeated, first used ${first}`);
    const values = this.#names.map((name) => {
      const value = keyField(fields, name, true);
      if (temporalClassOf(value)) return `${name}=${value}`;
      return `${name}=${value instanceof Date ? value.toISOString() : show(value)}`;
    });
    const other = Object.keys(fields).find((name) => !this.#names.includes(name)) ?? 'FIELD';
    const list = [...this.#names, other].map((name) =>
      /[,"]/.test(name) ? `"${name.replaceAll('"', '""')}"` : name,
    );
    const remedy = `combine several fields, as in ${showFlag('--key', list.join())}, or ${OMIT_KEY}`;
    return inputError(`the key is repeated: ${values.join(', ')}, first used ${first}; ${remedy}`);
  }
}

function keyField(fields: Fields, name: string, mayBeBoolean = false): unknown {
  const place = placeOf(fields, name);
  if (place === undefined)
    throw inputError(`the key ${show(name)} is missing: ${listFields(name, Object.keys(fields))}`);
  const key = place[0][place[1]];
  if (key === null || (typeof key === 'string' && key.trim() === '')) {
    const text = `the key is missing: the field ${show(name)} is empty${key === null ? ' or null' : ''}`;
    throw withTotalsRemedy(
      inputError(`${text}; fill it in, or ${OMIT_KEY}`),
      Object.values(fields),
    );
  }
  if (typeof key === 'string' || typeof key === 'number' || typeof key === 'bigint') return key;
  if (key instanceof Date || temporalClassOf(key) || (mayBeBoolean && typeof key === 'boolean'))
    return key;
  const text = 'the key must be a string, a number, a bigint, a date or a Temporal object';
  throw inputError(`${text}: ${name}=${show(key)}${pathRemedy(name, key)}`);
}

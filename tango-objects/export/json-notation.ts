/**
 * Converts values to JSON and back (docs/reference/format.md). Plain data is written unchanged. A
 * value that JSON cannot express becomes an object with a single `$` tag, such as `{"$bigint":"1"}`. A
 * property name that begins with `$` is escaped with a second `$`. Three tags describe structure:
 *
 *   {"$shared":[n, object]}   the first occurrence of an object that the value refers to more than once
 *   {"$same":n}               a later reference to that object
 *   {"$hole":n}               n consecutive holes in a sparse array
 */

import { isPlain, show } from '../../common/arguments.ts';
import { isoTime, RealDate, timeOf } from '../../common/dates.ts';
import { TangoError } from '../../common/tango-error.ts';
import {
  createTemporal,
  DURATION_UNITS,
  type TemporalName,
  temporalClassNamed,
} from '../../runtime/objects/values/temporal-fields.ts';
import { classOf } from '../../runtime/objects/values/value-class.ts';
import { BYTE_CLASSES } from '../../runtime/objects/values/value-format.ts';
import { partsOf } from '../../runtime/objects/values/value-parts.ts';
import { parseTemporal, temporalText } from './temporal-text.ts';

export type Json = string | number | boolean | null | Json[] | { [name: string]: Json };

/** Thrown for invalid notation. The caller prefixes the message with the location. */
export class NotationError extends Error {}

const TAG_PREFIX = '$';
const HOLE = '$hole';
const SHARED = '$shared';
const SAME = '$same';
const ESCAPE_HINT = 'a leading $ in a property name must be written as $$';
const BYTES: ReadonlySet<string> = new Set(BYTE_CLASSES);

export function toJson(value: unknown): Json {
  return new Writer(value).write(value);
}

/** Converts parsed JSON to the value that it denotes. Throws NotationError. */
export function fromJson(json: Json): unknown {
  return new Reader().read(json);
}

/** Called with each new object before its contents are read, so that cyclic references can be resolved. */
type OnCreated = <T extends object>(object: T) => T;

/** Writes and reads the payload of one `$` tag. */
interface Notation {
  write(value: never, writer: Writer): Json;
  read(json: Json, reader: Reader, onCreated: OnCreated): unknown;
}

const NOTATIONS: Readonly<Partial<Record<string, Notation>>> = {
  undefined: {
    write: () => true,
    read(json) {
      if (json !== true) throw invalidPayload('undefined', 'true');
    },
  },
  number: {
    write: (value: number) => (Object.is(value, -0) ? '-0' : String(value)),
    read(json) {
      if (['NaN', 'Infinity', '-Infinity', '-0'].includes(json as string)) return Number(json);
      throw invalidPayload('number', 'NaN, Infinity, -Infinity or -0, as a string');
    },
  },
  bigint: {
    write: (value: bigint) => String(value),
    read(json) {
      if (typeof json === 'string' && /^-?\d+$/.test(json)) return BigInt(json);
      throw invalidPayload('bigint', 'a string of digits');
    },
  },
  Map: {
    write: (value: Map<unknown, unknown>, writer) =>
      Array.from(value, ([key, item]) => [writer.write(key), writer.write(item)]),
    read(json, reader, onCreated) {
      const map = onCreated(new Map<unknown, unknown>());
      for (const pair of arrayOf(json, 'Map')) {
        if (!Array.isArray(pair) || pair.length !== 2)
          throw invalidPayload('Map', 'an array of [key, value] pairs');
        const key = reader.read(pair[0]);
        if (map.has(key)) throw new NotationError(`$Map has the key ${show(key)} twice`);
        map.set(key, reader.read(pair[1]));
      }
      return map;
    },
  },
  Set: {
    write: (value: Set<unknown>, writer) => Array.from(value, (item) => writer.write(item)),
    read(json, reader, onCreated) {
      const set = onCreated(new Set());
      for (const item of arrayOf(json, 'Set')) {
        const value = reader.read(item);
        if (set.has(value)) throw new NotationError(`$Set has the value ${show(value)} twice`);
        set.add(value);
      }
      return set;
    },
  },
  Date: {
    write: (value: Date) => isoTime(timeOf(value)) ?? null,
    read: (json, _reader, onCreated) => onCreated(dateOf(json)),
  },
  RegExp: {
    write: ({ source, flags }: RegExp) => [source, flags],
    read(json, _reader, onCreated) {
      const [source, flags = '', ...surplus] = arrayOf(json, 'RegExp');
      if (typeof source !== 'string' || typeof flags !== 'string' || surplus.length > 0) {
        throw invalidPayload('RegExp', 'two strings, the source and the flags');
      }
      try {
        return onCreated(new RegExp(source, flags));
      } catch (error) {
        throw invalidPayload('RegExp', `a valid source and flags: ${(error as Error).message}`);
      }
    },
  },
  Instant: temporalNotation('Instant'),
  PlainDate: temporalNotation('PlainDate'),
  PlainTime: temporalNotation('PlainTime'),
  PlainDateTime: temporalNotation('PlainDateTime'),
  ZonedDateTime: temporalNotation('ZonedDateTime'),
  // ISO 8601 cannot distinguish 1,500 milliseconds from 1 second and 500 milliseconds.
  Duration: {
    write: (value: Temporal.Duration) =>
      Object.fromEntries(
        DURATION_UNITS.filter((unit) => value[unit] !== 0).map((unit) => [unit, value[unit]]),
      ),
    read: (json, _reader, onCreated) => onCreated(durationOf(json)),
  },
};

function temporalNotation(name: TemporalName): Notation {
  return {
    write: temporalText,
    read(json, _reader, onCreated) {
      // The offset retains the instant even if the rules of the zone have changed since the export.
      const value = parseTemporal(name, typeof json === 'string' ? json : '', 'use');
      if (typeof value === 'string') throw invalidPayload(name, `${value}: ${show(json)}`);
      return onCreated(value);
    },
  };
}

class Writer {
  readonly #repeated: ReadonlySet<object>;
  /** The reference numbers of the repeated objects that have been written so far. */
  readonly #numbers = new Map<object, number>();

  constructor(value: unknown) {
    this.#repeated = partsOf(value).repeated;
  }

  write(value: unknown): Json {
    if (typeof value === 'object') return value === null ? null : this.#object(value);
    const isJson = typeof value === 'number' && Number.isFinite(value) && !Object.is(value, -0);
    return isJson ? value : this.#tagged(typeof value, value);
  }

  /** Writes a value with its `$` tag. Strings and booleans have no tag and are returned unchanged. */
  #tagged(name: string, value: unknown): Json {
    const notation = NOTATIONS[name];
    if (notation === undefined) return value as Json;
    return { [TAG_PREFIX + name]: notation.write(value as never, this) };
  }

  #object(value: object): Json {
    if (!this.#repeated.has(value)) return this.#content(value);
    const known = this.#numbers.get(value);
    if (known !== undefined) return { [SAME]: known };
    const number = this.#numbers.size + 1;
    // Registered BEFORE the content is written, because the content may refer to the object itself.
    this.#numbers.set(value, number);
    return { [SHARED]: [number, this.#content(value)] };
  }

  #content(value: object): Json {
    const className = classOf(value) as string;
    if (className === 'Array') return this.#array(value as unknown[]);
    if (className === 'Object') return this.#plain(value);
    if (!BYTES.has(className)) return this.#tagged(className, value);
    const bytes = ArrayBuffer.isView(value)
      ? Buffer.from(value.buffer, value.byteOffset, value.byteLength)
      : Buffer.from(value as ArrayBuffer);
    return { [TAG_PREFIX + className]: bytes.toString('base64') };
  }

  #plain(value: object): Json {
    // Without a prototype, `__proto__` is an ordinary property name.
    const json: { [name: string]: Json } = Object.create(null);
    for (const [name, item] of Object.entries(value)) {
      json[name.startsWith(TAG_PREFIX) ? TAG_PREFIX + name : name] = this.write(item);
    }
    return json;
  }

  #array(value: readonly unknown[]): Json {
    const json: Json[] = [];
    for (let i = 0; i < value.length; i++) {
      const from = i;
      while (i < value.length && !(i in value)) i++;
      if (i > from) json.push({ [HOLE]: i - from });
      if (i < value.length) json.push(this.write(value[i]));
    }
    return json;
  }
}

class Reader {
  readonly #shared = new Map<number, object>();

  read(json: Json, onCreated: OnCreated = (object) => object): unknown {
    if (typeof json !== 'object' || json === null) return json;
    if (Array.isArray(json)) return this.#array(json, onCreated);
    const names = Object.keys(json);
    const tag = names.find(
      (name) => name.startsWith(TAG_PREFIX) && !name.startsWith(TAG_PREFIX + TAG_PREFIX),
    );
    if (tag === undefined) return this.#plain(json, names, onCreated);
    if (names.length === 1) return this.#tagged(tag, json[tag], onCreated);
    const text = `${ESCAPE_HINT}: ${JSON.stringify(tag)}`;
    throw new NotationError(text);
  }

  #plain(json: { [name: string]: Json }, names: readonly string[], onCreated: OnCreated): object {
    const object = onCreated({});
    const attributes = { value: undefined, writable: true, enumerable: true, configurable: true };
    for (const name of names) {
      const unescaped = name.startsWith(TAG_PREFIX) ? name.slice(1) : name;
      // Assigning to `__proto__` would change the object's prototype.
      Object.defineProperty(object, unescaped, { ...attributes, value: this.read(json[name]) });
    }
    return object;
  }

  #array(json: readonly Json[], onCreated: OnCreated): unknown[] {
    const array = onCreated<unknown[]>([]);
    for (const item of json) {
      const holes = holesOf(item);
      if (holes > 0) array.length += holes;
      else array.push(this.read(item));
    }
    return array;
  }

  #tagged(tag: string, json: Json, onCreated: OnCreated): unknown {
    const name = tag.slice(1);
    if (tag === SHARED) return this.#readShared(json);
    if (tag === SAME) {
      const known = this.#shared.get(json as number);
      if (known === undefined) throw invalidPayload(name, 'the number of an earlier $shared');
      return known;
    }
    const notation = Object.hasOwn(NOTATIONS, name) ? NOTATIONS[name] : undefined;
    return notation === undefined
      ? onCreated(binaryOf(name, json))
      : notation.read(json, this, onCreated);
  }

  #readShared(json: Json): unknown {
    const [number, content, ...surplus] = arrayOf(json, 'shared');
    const isNew = typeof number === 'number' && !this.#shared.has(number);
    if (!isNew || content === undefined || surplus.length > 0) {
      throw invalidPayload('shared', 'an array of an unused number and an object');
    }
    return this.read(content, (object) => {
      this.#shared.set(number, object);
      return object;
    });
  }
}

function invalidPayload(tag: string, expected: string): NotationError {
  return new NotationError(`$${tag} must be ${expected}`);
}

function arrayOf(json: Json, tag: string): readonly Json[] {
  if (Array.isArray(json)) return json;
  throw invalidPayload(tag, 'an array');
}

/**
 * The longest run of array holes. The value encoder applies the same limit to all holes of an array together,
 * but this check comes before the array is allocated.
 */
const HOLES_MAX = 1 << 20;

/** Returns the number of array holes that `json` denotes, or 0 if it is an ordinary element. */
function holesOf(json: Json): number {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, HOLE)) return 0;
  if (Object.keys(json).length > 1) throw invalidPayload('hole', 'the only property of its object');
  const holes = (json as { [HOLE]: Json })[HOLE];
  if (Number.isSafeInteger(holes) && Number(holes) > 0 && Number(holes) <= HOLES_MAX) {
    return holes as number;
  }
  throw invalidPayload('hole', `an integer from 1 to ${HOLES_MAX}`);
}

function dateOf(json: Json): Date {
  if (json === null) return new RealDate(Number.NaN);
  const date = parseIsoTime(typeof json === 'string' ? json : '');
  if (typeof date === 'string') throw invalidPayload('Date', `${date}: ${show(json)}`);
  return date;
}

function durationOf(json: Json): object {
  const units: readonly string[] = DURATION_UNITS;
  const isAmount = ([unit, amount]: [string, unknown]): boolean =>
    units.includes(unit) && typeof amount === 'number';
  try {
    if (isPlain(json) && Object.entries(json).every(isAmount)) {
      const amounts = units.map((unit) => json[unit]);
      return createTemporal(temporalClassNamed('Duration')!, amounts);
    }
  } catch (error) {
    if (error instanceof TangoError) throw error;
  }
  throw invalidPayload('Duration', 'integers of one sign, such as {"hours":1,"minutes":30}');
}

function binaryOf(tag: string, json: Json): object {
  if (!BYTES.has(tag)) {
    throw new NotationError(`unknown tag $${tag}: ${ESCAPE_HINT}`);
  }
  const bytes = Buffer.from(String(json), 'base64');
  if (typeof json !== 'string' || bytes.toString('base64') !== json)
    throw invalidPayload(tag, 'base64');
  if (tag === 'Buffer') return Buffer.from(bytes);
  // Copy the bytes, because a Buffer may share its ArrayBuffer with other Buffers.
  const buffer = new Uint8Array(bytes).buffer;
  if (tag === 'ArrayBuffer') return buffer;
  try {
    return Reflect.construct(globalThis[tag as (typeof BYTE_CLASSES)[number]], [buffer]);
  } catch {
    throw invalidPayload(tag, `a whole number of elements: bytes=${bytes.length}`);
  }
}

const DAY = /(?<day>(?:\d{4}|[+-]\d{6})-\d\d-\d\d)/.source;
const CLOCK = /(?:[Tt ](?<hourAndMinute>\d\d:\d\d)(?::(?<second>\d\d)(?:\.(?<fraction>\d+))?)?)?/
  .source;
const ZONE = / ?(?:Z|(?<sign>[+-])(?<offsetHours>[01]\d|2[0-3])(?::?(?<offsetMinutes>[0-5]\d))?)/
  .source;
const TIME = new RegExp(`^${DAY}${CLOCK}${ZONE}$`);

/**
 * Parses ISO 8601 times strictly, and requires a time zone. `new Date(text)` would guess the zone, and turn
 * 30 February into a day in March.
 *
 * Returns the date, or for invalid text a phrase that completes the error message "… must be".
 */
export function parseIsoTime(text: string): Date | string {
  const parts = TIME.exec(text)?.groups;
  if (parts === undefined) {
    return 'a time such as 2026-01-31T12:00:00.000Z, with Z or an offset, or null';
  }
  const { day, hourAndMinute = '00:00', second = '00', fraction = '' } = parts;
  if (/[1-9]/.test(fraction.slice(3))) return 'in whole milliseconds';
  const clock = `T${hourAndMinute}:${second}.${fraction.slice(0, 3).padEnd(3, '0')}Z`;
  const local = timeOf(new RealDate(day + clock));
  const { sign = '+', offsetHours = 0, offsetMinutes = 0 } = parts;
  const offsetMs = Number(`${sign}60000`) * (60 * Number(offsetHours) + Number(offsetMinutes));
  const date = new RealDate(local - offsetMs);
  // Date rolls a nonexistent day or hour over, so check that it formats back to the same text.
  const exists = !Number.isNaN(timeOf(date)) && isoTime(local)?.endsWith(day.slice(-6) + clock);
  return exists ? date : 'a valid date and time';
}

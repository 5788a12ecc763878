/**
 * Converts Temporal objects to the primitives that are stored, and back. Two objects of a class are equal if
 * their fields are equal, and keys sort by their fields. The fields do not depend on the rules of a time
 * zone or a calendar, which change between versions of Node.
 */
import { runInNewContext } from 'node:vm';
import { isBuiltIn } from '../../../common/dates.ts';
import { UnknownFormatError } from '../../../common/unknown-format.ts';
import * as format from './value-format.ts';

export type TemporalField = bigint | number | string | null;

export interface TemporalClass {
  readonly name: TemporalName;
  readonly tag: number;
  readonly fieldCount: number;
  fieldsOf(value: object): TemporalField[];
  create(temporal: typeof Temporal, fields: never): object;
}

export type TemporalName =
  'Instant' | 'PlainDate' | 'PlainTime' | 'PlainDateTime' | 'ZonedDateTime' | 'Duration';

/** A day of the ISO calendar, as the number YYYYMMDD. */
type Day = number;
/** A time of day, as the number HHMMSSmmmuuunnn. */
type Time = number;
/** The identifier of a calendar, or null for the ISO calendar. */
type Calendar = string | null;

const ISO = 'iso8601';

/** The fields of a Duration, in the order of its constructor's parameters. */
export const DURATION_UNITS = [
  'years',
  'months',
  'weeks',
  'days',
  'hours',
  'minutes',
  'seconds',
  'milliseconds',
  'microseconds',
  'nanoseconds',
] as const;

/** The classes in the order of their tags. */
export const TEMPORAL_CLASSES: readonly TemporalClass[] = [
  {
    name: 'Instant',
    tag: format.INSTANT,
    fieldCount: 1,
    fieldsOf: (instant: Temporal.Instant) => [instant.epochNanoseconds],
    create: ({ Instant }, [nanoseconds]: [bigint]) => new Instant(nanoseconds),
  },
  {
    name: 'PlainDate',
    tag: format.PLAIN_DATE,
    fieldCount: 2,
    fieldsOf: dateFields,
    create: ({ PlainDate }, [day, calendar]: [Day, Calendar]) =>
      new PlainDate(...partsOfDay(day), calendar ?? undefined),
  },
  {
    name: 'PlainTime',
    tag: format.PLAIN_TIME,
    fieldCount: 1,
    fieldsOf: (time: Temporal.PlainTime) => [timeField(time)],
    create: ({ PlainTime }, [time]: [Time]) => new PlainTime(...partsOfTime(time)),
  },
  {
    name: 'PlainDateTime',
    tag: format.PLAIN_DATE_TIME,
    fieldCount: 3,
    fieldsOf: (both: Temporal.PlainDateTime) => [timeField(both), ...dateFields(both)],
    create: ({ PlainDateTime }, [time, day, calendar]: [Time, Day, Calendar]) =>
      new PlainDateTime(...partsOfDay(day), ...partsOfTime(time), calendar ?? undefined),
  },
  {
    name: 'ZonedDateTime',
    tag: format.ZONED_DATE_TIME,
    fieldCount: 3,
    fieldsOf: ({ epochNanoseconds, timeZoneId, calendarId }: Temporal.ZonedDateTime) => [
      epochNanoseconds,
      timeZoneId,
      calendarId === ISO ? null : calendarId,
    ],
    create: ({ ZonedDateTime }, [nanoseconds, zone, calendar]: [bigint, string, Calendar]) =>
      new ZonedDateTime(nanoseconds, zone, calendar ?? undefined),
  },
  {
    name: 'Duration',
    tag: format.DURATION,
    fieldCount: DURATION_UNITS.length,
    fieldsOf: (duration: Temporal.Duration) => DURATION_UNITS.map((unit) => duration[unit]),
    create: ({ Duration }, amounts: number[]) => new Duration(...amounts),
  },
];

const BY_NAME = new Map<unknown, TemporalClass>(TEMPORAL_CLASSES.map((one) => [one.name, one]));

export function temporalClassNamed(name: string | undefined): TemporalClass | undefined {
  return BY_NAME.get(name);
}

export function temporalClassAt(tag: number): TemporalClass | undefined {
  return TEMPORAL_CLASSES[tag - format.INSTANT];
}

/**
 * Creates a frozen object. Throws ERR_UNSUPPORTED if this build of Node lacks Temporal, the time zone or the
 * calendar, and a RangeError or a TypeError for invalid fields.
 */
export function createTemporal(type: TemporalClass, fields: readonly unknown[]): object {
  const temporal = builtInTemporal();
  try {
    return Object.freeze(type.create(temporal, fields as never));
  } catch (cause) {
    const names = fields.filter((field) => typeof field === 'string');
    if (names.length === 0) throw cause;
    const text = `a stored ${type.name} has an unknown time zone or calendar: names=${names}`;
    throw new UnknownFormatError(`${text}; upgrade Node`, { cause });
  }
}

let builtIn: typeof Temporal | undefined;

/** Returns Temporal, even if a polyfill or a stub has replaced the global. Throws ERR_UNSUPPORTED. */
export function builtInTemporal(): typeof Temporal {
  builtIn ??= isBuiltIn(globalThis.Temporal?.Instant)
    ? Temporal
    : runInNewContext('globalThis.Temporal');
  if (builtIn !== undefined) return builtIn;
  const text = 'the data has a Temporal object, but this build of Node omits Temporal';
  throw new UnknownFormatError(`${text}: node=${process.version}; use a build from nodejs.org`);
}

/** Returns the fields of a PlainDate, by which it sorts. */
export function dateFields(date: Temporal.PlainDate | Temporal.PlainDateTime): [Day, Calendar] {
  const { calendarId } = date;
  const { year, month, day } = calendarId === ISO ? date : date.withCalendar(ISO);
  return [year * 1e4 + month * 100 + day, calendarId === ISO ? null : calendarId];
}

function partsOfDay(day: Day): [number, number, number] {
  const year = Math.floor(day / 1e4);
  const rest = day - year * 1e4;
  return [year, Math.floor(rest / 100), rest % 100];
}

function timeField(time: Temporal.PlainTime | Temporal.PlainDateTime): Time {
  const seconds = time.hour * 1e4 + time.minute * 100 + time.second;
  return seconds * 1e9 + time.millisecond * 1e6 + time.microsecond * 1e3 + time.nanosecond;
}

function partsOfTime(time: Time): [number, number, number, number, number, number] {
  const part = (unit: number, limit: number): number => Math.floor(time / unit) % limit;
  return [
    part(1e13, 100),
    part(1e11, 100),
    part(1e9, 100),
    part(1e6, 1e3),
    part(1e3, 1e3),
    time % 1e3,
  ];
}

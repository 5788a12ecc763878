/** Reads the type `date`. The result never depends on the machine's time zone, locale or clock. */
import { offsetAt } from '../../../common/time-zones.ts';
import { inputError, type Note, type RecordOptions } from './record.ts';

type Parts = Partial<Record<string, string>>;

const DAY_MS = 86_400_000;
const CACHED_DAYS_MAX = 100_000;
const MONTHS =
  'january february march april may june july august september october november december'.split(
    ' ',
  );
const WEEKDAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');

const WEEKDAY = /(?:(?<weekday>(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*)\.?,? )?/;
const DAYS = [
  /(?<year>\d{4}|[+-]\d{6})(?<mark>[-/.: ])(?<month>\d\d?|[a-z]{3,9})\k<mark>(?<day>\d\d?)/,
  /(?<first>\d\d?)(?<mark>[-/]|\. ?)(?<last>\d\d?)\k<mark>(?<year>\d{4})/,
  /(?<day>\d\d?)(?:st|nd|rd|th|\.)?(?:[-/ ]| of )?(?<month>[a-z]{3,9})\.?,?[-/ ]?(?<year>\d{4})/,
  /(?<month>[a-z]{3,9})\.?[-/ ](?<day>\d\d?)(?:st|nd|rd|th)?(?:, |[-/, ])(?<year>\d{4})/,
  /(?<year>[12]\d{3})(?<month>\d\d)(?<day>\d\d)/,
];
const BEFORE_CLOCK = /(?:[T:]|,? (?:at )?)/;
const CLOCK = /(?<hour>[01]?\d|2[0-3])(?::(?<minute>[0-5]\d)|(?= ?[AP]\.?M\b))/;
const SECONDS = /(?::(?<second>[0-5]\d)(?:[.,](?<fraction>\d+))?)?/;
const HALF_DAY = /(?: ?(?<half>[AP])\.?M\.?(?![a-z]))?/;
const ZONE = /(?: ?(?<zone>[a-z(+-].*))?/;
const SPELLINGS = DAYS.map((day) => {
  const time = `(?:${BEFORE_CLOCK.source}${CLOCK.source}${SECONDS.source}${HALF_DAY.source})?${ZONE.source}`;
  return new RegExp(`^${WEEKDAY.source}${day.source}${time}$`, 'i');
});
/** For rewriting `Sat Jan 31 10:00:00 UTC 2026`, `10:00 31 Jan 2026` and `20260131T100000Z`. */
const YEAR_AFTER_CLOCK =
  /^([a-z]{3} (?:[a-z]{3} \d\d?|\d\d? [a-z]{3}))( [\d:.]+(?: \S+){0,2}?)( \d{4})\b/i;
const DAY_AFTER_CLOCK = /^(\d\d?:[\d:.]+(?: ?[AP]M)?),? (.*?\d{4}\S*)/i;
const BASIC_CLOCK = /^(\d{8})(?:T|(?=\d{6}))(\d\d)(\d\d)(\d\d)?/i;

const UTC = /^(?:Z|UTC|GMT|\(UTC\)|\+00:?00 (?:UTC|GMT))$/i;
const OFFSET =
  /^(?:UTC|GMT)?([+-])([01]\d|2[0-3]|(?<=[CT].)\d(?!\d))(?::?([0-5]\d)(?::([0-5]\d))?)?$/i;
const ISO_WITH_OFFSET = /\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d)? ?[+-]\d\d(?::?\d\d)?$/i;
/** JavaScript, Java and Go write the name of the zone after its offset. */
const ZONE_COMMENT = /(?<=\d)(?: \([^()]+\)|\[[\w/+-]+\]| (?!GMT)[A-Z]{2,4}T)$/;

const EXPECTED =
  'write a valid day with a four-digit year, such as 2026-01-31 or 31 Jan 2026, ' +
  'and optionally a time, such as 12:00:00 UTC';

export class DateReader {
  readonly #order: RecordOptions['dateOrder'];
  readonly #zone: string | undefined;
  readonly #note: Note;
  /** The zone's offset at the start of each day in UTC. A lookup costs more than the rest of a record. */
  readonly #offsets = new Map<number, number>();

  constructor({ dateOrder, timeZone }: RecordOptions, note: Note) {
    this.#order = dateOrder;
    this.#note = note;
    this.#zone = timeZone;
  }

  /** Throws ERR_INVALID_ARGUMENT if the text is invalid or ambiguous. */
  read(text: string): Date {
    const parts = partsOf(text);
    const { hour, fraction = '', zone } = parts;
    const offset = zone === undefined ? 0 : offsetOf(zone, parts, text);
    const isLocal = hour !== undefined && zone === undefined;
    this.#checkFlags(parts.first !== undefined, isLocal);
    const clock = clockOf(parts, this.#order);
    const date = new Date(clock - (isLocal ? this.#localOffset(clock) : offset));
    if (Number.isNaN(date.getTime())) throw inputError(EXPECTED);
    if (/[1-9]/.test(fraction.slice(3)))
      this.#note('digits below a millisecond are dropped from times');
    if (hour === undefined && zone === undefined && this.#zone && this.#offsetOnDay(clock / DAY_MS))
      this.#note('a day without a time is stored as midnight UTC, regardless of --time-zone');
    return date;
  }

  #checkFlags(needsOrder: boolean, needsZone: boolean): void {
    const missing: string[] = [];
    if (needsOrder && this.#order === undefined)
      missing.push(
        'the order of day and month is unknown: use --date-order dmy or --date-order mdy',
      );
    if (needsZone && this.#zone === undefined)
      missing.push('the time zone is unknown: use --time-zone UTC, or a name such as Europe/Oslo');
    if (missing.length > 0) throw inputError(missing.join('; '));
  }

  /** Returns the offset at the only moment at which the zone's clocks show `clock`. */
  #localOffset(clock: number): number {
    const day = Math.floor(clock / DAY_MS);
    const [before, after] = [this.#offsetOnDay(day - 1), this.#offsetOnDay(day + 2)];
    if (before === after) return before;
    const offsets = [before, after].filter(
      (offset) => offsetAt(this.#zone!, clock - offset) === offset,
    );
    if (offsets.length === 1) return offsets[0];
    const problem = offsets.length === 0 ? 'does not exist' : 'occurs twice';
    const text = `the clocks change, so this time ${problem} in --time-zone ${this.#zone}`;
    throw inputError(`${text}; append its offset, such as +01:00`);
  }

  #offsetOnDay(day: number): number {
    if (this.#offsets.size >= CACHED_DAYS_MAX) this.#offsets.clear();
    return this.#offsets.getOrInsertComputed(day, () => offsetAt(this.#zone!, day * DAY_MS));
  }
}

function partsOf(text: string): Parts {
  const normal = text
    .replace(/\s+/g, ' ')
    .replace(YEAR_AFTER_CLOCK, '$1$3$2')
    .replace(DAY_AFTER_CLOCK, '$2 $1')
    .replace(
      BASIC_CLOCK,
      (_, day, hour, minute, second = '00') => `${day}T${hour}:${minute}:${second}`,
    );
  for (const spelling of SPELLINGS) {
    const parts = spelling.exec(normal)?.groups;
    if (parts !== undefined) return parts;
  }
  throw inputError(EXPECTED);
}

/** Returns the milliseconds since 1970, as if the time were in UTC. */
function clockOf(parts: Parts, order: RecordOptions['dateOrder']): number {
  const { first = '', last = '', weekday, half, fraction = '' } = parts;
  const { day = order === 'dmy' ? first : last, month = order === 'dmy' ? last : first } = parts;
  const hour = Number(parts.hour ?? 0);
  if (half !== undefined && (hour < 1 || hour > 12)) throw inputError(EXPECTED);
  const monthIndex = (Number(month) || numberOfName(month, MONTHS)) - 1;
  const date = new Date(0);
  date.setUTCFullYear(Number(parts.year), monthIndex, Number(day));
  // A day or a month that is out of range moves the date into another month.
  if (date.getUTCMonth() !== monthIndex)
    throw inputError(first === '' ? EXPECTED : `there is no such date with --date-order ${order}`);
  if (weekday !== undefined && numberOfName(weekday, WEEKDAYS) !== date.getUTCDay() + 1)
    throw inputError(`that day is a ${WEEKDAYS[date.getUTCDay()]}`);
  const hours = half === undefined ? hour : (hour % 12) + (/p/i.test(half) ? 12 : 0);
  const seconds = (hours * 60 + Number(parts.minute ?? 0)) * 60 + Number(parts.second ?? 0);
  return date.getTime() + seconds * 1000 + Number(fraction.slice(0, 3).padEnd(3, '0'));
}

/** Returns the position, from 1, of the name that `word` abbreviates, or 0 if there is none. */
function numberOfName(word: string, names: readonly string[]): number {
  const start = word.toLowerCase();
  return names.findIndex((name) => name.toLowerCase().startsWith(start)) + 1;
}

/** Returns the offset, in milliseconds, that the end of `text` states. */
function offsetOf(zone: string, { hour, second }: Parts, text: string): number {
  if (UTC.test(zone)) return 0;
  if (hour !== undefined && /^[A-Z]{2,4}T$/.test(zone))
    throw inputError(
      `${zone} may name several zones: write an offset, or remove it and use --time-zone`,
    );
  const [, sign, hours, minutes = 0, seconds = 0] =
    OFFSET.exec(zone.replace(ZONE_COMMENT, '')) ?? [];
  // Except in ISO 8601, `-11:00` after a day may be a time, and after `10:00` the end of a period.
  const mayBeTime = hour === undefined || (second === undefined && /^-\d\d(?::\d\d)?$/.test(zone));
  if (sign === undefined || (mayBeTime && !ISO_WITH_OFFSET.test(text))) throw inputError(EXPECTED);
  return Number(`${sign}1000`) * (3600 * Number(hours) + 60 * Number(minutes) + Number(seconds));
}

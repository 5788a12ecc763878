/**
 * Parses ISO 8601 times strictly, and requires a time zone. `new Date(text)` would guess the zone, and turn
 * 30 February into a day in March.
 */

const DAY = /(?<day>(?:\d{4}|[+-]\d{6})-\d\d-\d\d)/.source;
const CLOCK = /(?:[Tt ](?<hourAndMinute>\d\d:\d\d)(?::(?<second>\d\d)(?:\.(?<fraction>\d+))?)?)?/
  .source;
const ZONE = / ?(?:Z|(?<sign>[+-])(?<offsetHours>[01]\d|2[0-3])(?::?(?<offsetMinutes>[0-5]\d))?)/
  .source;
const TIME = new RegExp(`^${DAY}${CLOCK}${ZONE}$`);

/** Returns the date, or for invalid text a phrase that completes the error message "… must be". */
export function parseIsoTime(text: string): Date | string {
  const parts = TIME.exec(text)?.groups;
  if (parts === undefined) {
    return 'a time such as 2026-01-31T12:00:00.000Z, with Z or an offset, or null';
  }
  const { day, hourAndMinute = '00:00', second = '00', fraction = '' } = parts;
  if (/[1-9]/.test(fraction.slice(3))) return 'in whole milliseconds';
  const clock = `T${hourAndMinute}:${second}.${fraction.slice(0, 3).padEnd(3, '0')}Z`;
  const local = new Date(day + clock);
  const { sign = '+', offsetHours = 0, offsetMinutes = 0 } = parts;
  const offsetMs = Number(`${sign}60000`) * (60 * Number(offsetHours) + Number(offsetMinutes));
  const date = new Date(local.getTime() - offsetMs);
  // Date rolls a nonexistent day or hour over, so check that it formats back to the same text.
  const exists =
    !Number.isNaN(date.getTime()) && local.toISOString().endsWith(day.slice(-6) + clock);
  return exists ? date : 'a valid date and time';
}

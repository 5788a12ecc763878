/** Detects times that another program wrote in the wrong unit, such as a deadline in seconds since 1970. */
import { BUILT_IN_TYPES } from '../built-in-types.ts';
import type { Fields } from './class-lines.ts';

/** The fields, of any class, that are milliseconds since 1970. */
const TIME_FIELDS = BUILT_IN_TYPES.flatMap(({ lines }) => lines?.timeFields ?? []);

/**
 * The range of plausible times in each unit, starting in 2001. Read as milliseconds, these numbers would be
 * before 1980 or after the year 33,000.
 */
const OTHER_UNITS = [
  { unit: 'seconds', from: 1e9, to: 3e11, remedy: 'multiply it by 1000' },
  { unit: 'microseconds', from: 1e15, to: 4e15, remedy: 'divide it by 1000' },
  { unit: 'nanoseconds', from: 1e18, to: 4e18, remedy: 'divide it by 1000000' },
];

/** Returns an error message for the first time field that seems to be in the wrong unit, if any. */
export function findWrongUnit(fields: Fields): string | undefined {
  for (const name of TIME_FIELDS) {
    const time = fields[name];
    if (typeof time !== 'number') continue;
    const other = OTHER_UNITS.find(({ from, to }) => time >= from && time < to);
    if (other === undefined) continue;
    const expected = `"${name}" must be in milliseconds since 1970`;
    return `${expected}, but ${time} looks like ${other.unit}: ${other.remedy}`;
  }
  // A job's line may hold its successor in `next`, with a due time of its own.
  const { next } = fields;
  const isNested = typeof next === 'object' && next !== null && 'dueAt' in next;
  return isNested ? findWrongUnit({ dueAt: next.dueAt }) : undefined;
}

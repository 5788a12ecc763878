/** Sorts calls and returns by time. This order is all that the checkers use of the timestamps. */
import { TangoError } from '../../../common/tango-error.ts';

/** A timestamp in any unit that is consistent across the history, such as `process.hrtime.bigint()`. */
export type Time = number | bigint;

export interface Interval {
  readonly call: Time;
  /** Infinity if the operation never returned. */
  readonly return: Time;
}

/**
 * Returns the events in time order. Event 2i is the call of interval i, and event 2i + 1 is its return. An
 * interval that never returned has only a call.
 *
 * At equal times, calls come first. Touching intervals thus count as concurrent, so a coarse clock cannot
 * cause a false violation.
 *
 * @throws ERR_INVALID_ARGUMENT if a return precedes its call or a time is NaN.
 */
export function eventsInOrder(intervals: readonly Interval[]): number[] {
  const calls: number[] = [];
  const returns: number[] = [];
  for (const [i, interval] of intervals.entries()) {
    const { call, return: end } = interval;
    if (!(call <= end) || call === Infinity) {
      const text = `call must not be later than return: call=${call}, return=${end}, index=${i}`;
      throw new TangoError('ERR_INVALID_ARGUMENT', text);
    }
    calls.push(i);
    if (end !== Infinity) returns.push(i);
  }
  calls.sort((a, b) => compare(intervals[a].call, intervals[b].call));
  returns.sort((a, b) => compare(intervals[a].return, intervals[b].return));
  const events: number[] = [];
  let called = 0;
  for (const i of returns) {
    const end = intervals[i].return;
    while (called < calls.length && intervals[calls[called]].call <= end) {
      events.push(2 * calls[called++]);
    }
    events.push(2 * i + 1);
  }
  while (called < calls.length) events.push(2 * calls[called++]);
  return events;
}

function compare(one: Time, other: Time): number {
  return one < other ? -1 : one > other ? 1 : 0;
}

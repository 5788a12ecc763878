/** Sorted lists of ranges of file offsets or log positions. */
import { countOf } from '../../../common/binary-search.ts';

/** The numbers from `start` (inclusive) to `end` (exclusive). */
export interface Range {
  readonly start: number;
  readonly end: number;
}

/** Sorts the ranges, joins the ranges that touch, and drops empty ranges. */
export function merged(ranges: Iterable<Range>): Range[] {
  const result: Range[] = [];
  for (const { start, end } of [...ranges].sort((a, b) => a.start - b.start)) {
    const last = result.at(-1);
    if (start >= end) continue;
    if (last === undefined || last.end < start) result.push({ start, end });
    else result[result.length - 1] = { start: last.start, end: Math.max(last.end, end) };
  }
  return result;
}

/** Returns the parts of `ranges` that lie in [start, end). `ranges` must be sorted and disjoint. */
export function clipped<R extends Range>(ranges: readonly R[], start: number, end: number): R[] {
  const result: R[] = [];
  if (start >= end) return result;
  for (let i = countOf(ranges, (one) => one.end <= start); ranges[i]?.start < end; i++) {
    const range = ranges[i];
    result.push({ ...range, start: Math.max(start, range.start), end: Math.min(end, range.end) });
  }
  return result;
}

/** Returns the parts of `ranges` outside `removed`. Both must be results of merged(). */
export function without(ranges: readonly Range[], removed: readonly Range[]): Range[] {
  return ranges.flatMap(({ start, end }) => {
    const cuts = clipped(removed, start, end);
    const starts = [start, ...cuts.map((cut) => cut.end)];
    return merged(starts.map((from, i) => ({ start: from, end: cuts[i]?.start ?? end })));
  });
}

export function single(position: number): Range {
  return { start: position, end: position + 1 };
}

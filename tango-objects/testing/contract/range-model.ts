/** An array-based model of range queries over a map's keys or an index. */
import * as fc from 'fast-check';

export type Entry = [key: unknown, value: unknown];
export type Bound = string | number;

export interface Range extends Partial<Record<'gte' | 'gt' | 'lte' | 'lt', Bound>> {
  readonly prefix?: string;
  readonly reverse?: boolean;
  readonly offset?: number;
  readonly limit?: number;
}

/** Numbers sort before strings. */
export function isBelow(one: unknown, other: unknown): boolean {
  if (typeof one !== typeof other) return typeof one === 'number';
  return (one as Bound) < (other as Bound);
}

/**
 * Returns the entries in a range.
 *
 * @param rows The entries in map order, each with the value that the bounds are compared with.
 * @param from The target of a seek.
 */
export function rangeOf(rows: [unknown, Entry][], range: Range, from?: Bound): Entry[] {
  const { gte, gt, lte, lt, prefix, reverse, offset, limit } = range;
  const found = rows
    .filter(
      ([at]) => (gte === undefined || !isBelow(at, gte)) && (gt === undefined || isBelow(gt, at)),
    )
    .filter(
      ([at]) => (lte === undefined || !isBelow(lte, at)) && (lt === undefined || isBelow(at, lt)),
    )
    .filter(([at]) => prefix === undefined || (typeof at === 'string' && at.startsWith(prefix)))
    .filter(([at]) => from === undefined || !(reverse ? isBelow(from, at) : isBelow(at, from)))
    .sort(([one], [other]) => Number(isBelow(other, one)) - Number(isBelow(one, other)))
    .map(([, entry]) => entry);
  return (reverse ? found.reverse() : found).slice(from === undefined ? offset : 0).slice(0, limit);
}

/** Generates ranges with only a few options each, because most ranges with many options are empty. */
export function ranges(bound: fc.Arbitrary<Bound>): fc.Arbitrary<Range> {
  const some = { requiredKeys: [], noNullPrototype: true };
  const reverse = fc.boolean();
  const few = fc.nat({ max: 3 });
  return fc.oneof(
    fc.record({ gte: bound, lt: bound, reverse, limit: few }, some),
    fc.record({ gt: bound, lte: bound, reverse, offset: few }, some),
    fc.record({ prefix: fc.constantFrom('', 'b'), gt: bound, reverse }, some),
    fc.record({ offset: few, limit: few, reverse }, some),
  );
}

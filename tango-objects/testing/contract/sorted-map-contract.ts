/** The sorted map's contract: the map contract in key order. Range reads conflict with every change. */
import * as fc from 'fast-check';
import { TangoSortedMap } from '../../map/tango-sorted-map.ts';
import {
  composedOfMap,
  MapModel,
  mapCalls,
  mapContract,
  observeMap,
  setsInMap,
} from './map-contract.ts';
import { call, type ObjectContract } from './object-contract.ts';
import { type Bound, type Entry, isBelow, type Range, rangeOf, ranges } from './range-model.ts';

class SortedMapModel extends MapModel {
  override entries(): Entry[] {
    return [...this.held].sort(([one], [other]) => (isBelow(one, other) ? -1 : 1));
  }

  override keys(): unknown[] {
    return this.entries().map(([key]) => key);
  }

  override values(): unknown[] {
    return this.entries().map(([, value]) => value);
  }

  range(range: Range): Entry[] {
    return this.seek(range);
  }

  seek(range: Range, from?: Bound): Entry[] {
    return rangeOf(
      this.entries().map((entry) => [entry[0], entry]),
      range,
      from,
    );
  }

  count(range: Range): number {
    return this.range(range).length;
  }

  rank(key: unknown): number | undefined {
    return this.has(key) ? this.keys().indexOf(key) : undefined;
  }

  override clear(range: Range = {}): void {
    for (const [key] of this.range(range)) this.delete(key);
  }

  first(): Entry | undefined {
    return this.entries()[0];
  }

  last(): Entry | undefined {
    return this.entries().at(-1);
  }

  floor(key: unknown): Entry | undefined {
    return this.entries().findLast(([one]) => !isBelow(key, one));
  }

  ceiling(key: unknown): Entry | undefined {
    return this.entries().find(([one]) => !isBelow(one, key));
  }
}

/** One type, so that every bound is valid in every state. */
const key = fc.constantFrom<Bound[]>('a', 'b', 'ba', '__proto__', '10', '9', '');
const range = ranges(key);

export const sortedMapContract: ObjectContract<TangoSortedMap, SortedMapModel> = {
  name: 'sorted map',
  type: TangoSortedMap,
  model: SortedMapModel,
  observe: observeMap,
  calls: fc.oneof(
    { weight: 12, arbitrary: mapCalls(key) },
    call('range', range),
    call('seek', range, key),
    call('count', range),
    call('clear', range),
    call('rank', key),
    call('first'),
    call('last'),
    call('floor', key),
    call('ceiling', key),
  ),
  composed: (map) => ({
    ...composedOfMap(map),
    seek: (options: Range, from: Bound): Entry[] => {
      const entries = map.range(options);
      entries.seek(from);
      return [...entries];
    },
  }),
  sets: setsInMap,
  conflicts: [
    ...mapContract.conflicts,
    {
      given: [
        ['set', 'c', 1],
        ['set', 'e', 1],
      ],
      meanwhile: [['set', 'c', 2], ['set', 'd', 2], ['delete', 'z'], ['clear']],
      inBody: [
        [['floor', 'c'], 'x..x'],
        [['ceiling', 'e'], '...x'],
        [['floor', 'd'], 'xx.x'],
        [['ceiling', 'f'], 'xx.x'],
        [['first'], 'xx.x'],
        [['last'], 'xx.x'],
        [['range', { gte: 'e' }], 'xx.x'],
        [['range', { limit: 0 }], 'xx.x'],
        [['count', { gte: 'e' }], 'xx.x'],
        [['rank', 'e'], 'xx.x'],
        [['clear', { gte: 'd' }], '....'],
      ],
    },
    {
      given: [['set', 'c', 1]],
      meanwhile: [
        ['clear', { prefix: 'c' }],
        ['clear', { gt: 'c' }],
      ],
      inBody: [[['get', 'c'], 'x.']],
    },
  ],
  holders: (mapContract.holders ?? []).map((holder) => {
    return holder.isKey ? { ...holder, rejects: (one) => !isOrdered(one) } : holder;
  }),
};

function isOrdered(one: unknown): boolean {
  if (Array.isArray(one)) return one.every(isOrdered);
  if (typeof one !== 'object') return one !== undefined;
  return one === null || one instanceof Date || one instanceof Uint8Array;
}

/** The contract of a map with secondary indexes and a codec: the map contract plus lookups by value. */
import * as fc from 'fast-check';
import type { MapOptions } from '../../map/map-options.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { MapModel, mapContract } from './map-contract.ts';
import { call, type ObjectContract } from './object-contract.ts';
import { type Entry, type Range, rangeOf, ranges } from './range-model.ts';

type Index = 'remainder' | 'key' | 'digit';

const digitsOf = (value: unknown): number[] => Array.from(String(value), Number);

class IndexedMapModel extends MapModel {
  find(index: Index, value: unknown): Entry[] {
    return this.rows(index).flatMap(([at, entry]) => (at === value ? [entry] : []));
  }

  range(range: Range & { index: Index }): Entry[] {
    return rangeOf(this.rows(range.index), range);
  }

  count(range: Range & { index: Index }): number {
    return this.range(range).length;
  }

  rows(index: Index): [unknown, Entry][] {
    return this.entries().flatMap(([key, value]) => {
      const all = { key: [String(key)], remainder: [Number(value) % 3], digit: digitsOf(value) }[
        index
      ];
      return Array.from(new Set<unknown>(all), (at): [unknown, Entry] => [at, [key, value]]);
    });
  }
}

const range = fc
  .oneof(
    fc.tuple(fc.constantFrom('remainder', 'digit'), ranges(fc.constantFrom(0, 1, 5))),
    fc.tuple(fc.constant('key'), ranges(fc.constantFrom('1', 'a', 'c'))),
  )
  .map(([index, some]) => ({ index, ...some }));

const options: MapOptions = {
  indexes: {
    remainder: (value) => Number(value) % 3,
    key: (_value, key) => (typeof key === 'number' ? String(key) : key),
    digit: { each: digitsOf },
  },
  codec: {
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
  },
};

export const indexedMapContract: ObjectContract<TangoMap, IndexedMapModel> = {
  ...mapContract,
  name: 'indexed map',
  type: TangoMap,
  options,
  model: IndexedMapModel,
  calls: fc.oneof(
    { weight: 10, arbitrary: mapContract.calls },
    { weight: 2, arbitrary: call('range', range) },
    call('count', range),
    call('find', fc.constant('digit'), fc.nat({ max: 9 })),
    call('find', fc.constant('remainder'), fc.nat({ max: 2 })),
    call('find', fc.constant('key'), fc.constantFrom('a', '1')),
  ),
  conflicts: [
    ...mapContract.conflicts,
    {
      given: [['set', 'a', 1]],
      meanwhile: [['set', 'a', 2], ['set', 'new', 2], ['delete', 'new'], ['clear']],
      inBody: [
        [['find', 'remainder', 1], 'xx.x'],
        [['find', 'key', 'b'], 'xx.x'],
        [['range', { index: 'digit', gt: 5 }], 'xx.x'],
        [['count', { index: 'key' }], 'xx.x'],
      ],
    },
  ],
  // Test only the keys, because the codec restricts values to JSON.
  holders: (mapContract.holders ?? []).filter(({ isKey }) => isKey),
};

/** The descriptors of the three map types. An export has one line per entry: `{ key, value, expiresAt? }`. */
import { defineType } from '../base/type-descriptor.ts';
import { checkFields, EXPIRED, timeOf, type ViewLines } from '../export/class-lines.ts';
import { rejectDuplicate } from '../export/element-lines.ts';
import type { ReplicatedMap } from './replicated-map.ts';
import { TangoLogMap } from './tango-log-map.ts';
import { TangoMap } from './tango-map.ts';
import { TangoSortedMap } from './tango-sorted-map.ts';

type AnyMap = ReplicatedMap<unknown, unknown>;

const mapLines: ViewLines<AnyMap> = {
  timeFields: ['expiresAt'],
  *lines(map) {
    for (const [key, value] of map.entries()) {
      const expiresAt = map.expiresAt(key);
      yield expiresAt === undefined ? { key, value } : { key, value, expiresAt };
    }
  },
  createImporter: (map) => ({
    importLine(fields, nowMs) {
      checkFields(fields, ['key', 'value'], ['expiresAt']);
      const { key, value } = fields;
      const expiresAt = fields.expiresAt === undefined ? undefined : timeOf(fields, 'expiresAt');
      if (expiresAt !== undefined && expiresAt <= nowMs) return EXPIRED;
      const isNew = map.importEntry(key, value, expiresAt);
      return rejectDuplicate(isNew, 'the map already has this key');
    },
  }),
};

export const mapDescriptor = defineType<AnyMap>({
  type: TangoMap,
  countElements: (map) => map.size,
  lines: mapLines,
});

export const sortedMapDescriptor = defineType<AnyMap>({
  type: TangoSortedMap,
  countElements: (map) => map.size,
  lines: mapLines,
});

export const logMapDescriptor = defineType<AnyMap>({
  type: TangoLogMap,
  countElements: (map) => map.size,
  lines: { ...mapLines, options: { values: 'log' } },
});

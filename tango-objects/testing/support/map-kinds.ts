/** Helpers that open each of the three kinds of map and read a map's change feed. */
import type { MapChange } from '../../base/change-types.ts';
import type { MapOptions } from '../../map/map-options.ts';
import type { ReplicatedMap } from '../../map/replicated-map.ts';
import type { Tango } from '../../tango.ts';

export const MAP_KINDS = ['map', 'sorted map', 'log map'] as const;
export type MapKind = (typeof MAP_KINDS)[number];
export type AnyMap = ReplicatedMap<unknown, unknown>;

const BY_VALUE: MapOptions = { indexes: { value: (value) => value } };

/** Opens a map of the given kind, using the kind as its name. */
export function openMap(
  tango: Pick<Tango, 'map' | 'sortedMap'>,
  kind: MapKind,
  options = BY_VALUE,
): Promise<AnyMap> {
  if (kind === 'sorted map') return tango.sortedMap(kind, options);
  return tango.map(kind, kind === 'map' ? options : { ...options, values: 'log' });
}

export async function changesOf(tango: Tango, name: string, from = 0): Promise<MapChange[]> {
  const all: MapChange[] = [];
  const feed = tango.changes<MapChange>({ objects: [name], from, to: await tango.sync() });
  for await (const { updates } of feed) for (const { operation } of updates) all.push(operation);
  return all;
}

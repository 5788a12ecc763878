/** Reads the maps, entries and next fencing token of a recovered store, for comparison with a model. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { detachedObject } from '../../../../runtime/objects/base/detached-binding.ts';
import { concatPieces } from '../../../../runtime/objects/base/object-state.ts';
import type { ObjectType } from '../../../../runtime/objects/base/object-type.ts';
import type { LogReference } from '../../../../runtime/objects/records/log-reference.ts';
import { LockTable, REQUEST } from '../../../../tango-objects/lock/lock-table.ts';
import { TangoLogMap } from '../../../../tango-objects/map/tango-log-map.ts';
import { TangoMap } from '../../../../tango-objects/map/tango-map.ts';
import { open } from '../../../../tango-objects/tango.ts';
import { findBatches } from '../find-batches.ts';
import { findCheckpoints } from '../found-checkpoints.ts';
import { findShape } from '../lost-header.ts';
import { madeUpdate } from '../rebuild-directory.ts';
import { RebuiltObjects } from '../rebuild-objects.ts';
import { StreamLosses } from '../stream-losses.ts';
import { SurvivingLog } from '../surviving-log.ts';
import { sourceOf } from './damaged-stores.ts';

export const STREAM = 7;
export const LOCK = 'lock';

export interface Contents {
  readonly maps: Map<string, Map<unknown, unknown>>;
  /** The payloads of STREAM, by position. */
  readonly entries: Map<number, string>;
  readonly tail: number;
  /** The token of the next holder of LOCK, or undefined if the lock is held. */
  readonly token: number | undefined;
}

/** Opens the store as an application does. */
export async function openedContents(directory: string): Promise<Contents> {
  await using tango = await open({ directory, compaction: false });
  const tail = tango.log.tailSync();
  const [maps, entries]: [Contents['maps'], Contents['entries']] = [new Map(), new Map()];
  for (const { object, class: type } of await tango.objects()) {
    if (type === 'map') maps.set(object, new Map((await tango.map(object)).entries()));
    if (type === 'log-map')
      maps.set(object, new Map((await tango.map(object, { values: 'log' })).entries()));
  }
  for await (const { position, payload } of tango.log.entries({ streams: [STREAM] }))
    entries.set(position, Buffer.from(payload).toString());
  return { maps, entries, tail, token: (await (await tango.lock(LOCK)).acquire()).token };
}

/** Reads the file without starting threads, which is many times faster. */
export function storedContents(directory: string): Contents {
  const source = sourceOf({ bytes: readFileSync(join(directory, 'log')) });
  const { layout } = findShape(source, false);
  const log = new SurvivingLog(source, layout, findBatches(source, layout, false));
  const remains = {
    log,
    checkpoints: findCheckpoints(log),
    interims: new Set<number>(),
    losses: new StreamLosses(log, [], false),
  };
  const { directory: names, states, changes } = new RebuiltObjects(remains, log.end, true);
  const updateAt = ({ position, index, update }: LogReference) => {
    const entry = log.entryAt(position);
    const all = [...(entry ? changes.of(entry) : [])];
    return all.find(({ at }) => at.index === index && at.update === update)?.update;
  };
  const [maps, entries]: [Contents['maps'], Contents['entries']] = [new Map(), new Map()];
  let token: number | undefined = 1;
  for (const [name, { id, type }] of names.entries) {
    const viewOf = <O>(objectType: ObjectType<O>) => {
      const view = detachedObject(objectType, id, name, undefined, updateAt);
      view.player.restore(concatPieces(states.get(id)?.pieces ?? []));
      return view;
    };
    if (type === 'map') maps.set(name, new Map(viewOf(TangoMap).object.entries()));
    if (type === 'log-map') maps.set(name, new Map(viewOf(TangoLogMap).object.entries()));
    if (type !== LockTable.typeName) continue;
    const at = { position: log.end, index: 0, update: 0, from: log.end };
    token =
      Number(viewOf(LockTable).player.apply(madeUpdate(id, [REQUEST, 1, 1, LOCK]), at)) ||
      undefined;
  }
  for (const { position, streams, payload } of log.entries()) {
    if (streams.includes(STREAM)) entries.set(position, Buffer.from(payload).toString());
  }
  return { maps, entries, tail: log.end, token };
}

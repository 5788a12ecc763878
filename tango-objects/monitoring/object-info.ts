/** `tango.objects()`: which objects there are, and how large they are. */

import { TangoError } from '../../common/tango-error.ts';
import { keeperName } from '../../runtime/objects/base/object-type.ts';
import { listObjects } from '../../runtime/objects/history/copies.ts';
import type { PastWorld } from '../../runtime/objects/history/history.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import { isCorrupt } from '../../runtime/objects/records/change-errors.ts';
import type { ObjectId } from '../../runtime/objects/records/record.ts';
import type { StateSizes } from '../../runtime/stats/state-sizes.ts';
import { descriptorOf } from '../built-in-types.ts';
import { LockTable } from '../lock/lock-table.ts';

export interface ObjectInfo {
  /** Its name. */
  readonly object: string;
  /** As in an export: `map`, `jobs`, the `typeName` of a class of your own. */
  readonly class: string;
  /** The size of its state, as a checkpoint would write it. */
  readonly bytes: number;
  /** Now. Missing unless the object is open in this thread, and of a built-in class that has elements. */
  readonly elements?: number;
}

export async function objectInfos(world: PastWorld, sizes: StateSizes): Promise<ObjectInfo[]> {
  await world.sync();
  world.gate.check();
  const { bytes } = await sizes.read();
  const objects = listObjects(world).filter((object) => !isLocks(object));
  return objects.map(({ id, name, type }) => {
    const info = { object: name, class: type, bytes: bytes.get(id) ?? 0 };
    const elements = unlessGone(() => elementsOf(openView(world, id)));
    return elements === undefined ? info : { ...info, elements };
  });
}

/** The one object that has all locks. It is none of the application's. */
export function isLocks({ name }: NamedObject): boolean {
  return name === keeperName(LockTable);
}

/** undefined: the object is not open in this thread. */
export function openView({ hosted }: PastWorld, object: ObjectId): unknown {
  return hosted.byId.get(object)?.object;
}

/** undefined: objects of its class have none. */
export function elementsOf(view: unknown): number | undefined {
  return descriptorOf(view)?.countElements?.(view);
}

/** An object that has just been dropped, or whose view has failed, does not hide the others. */
export function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const code = error instanceof TangoError && error.code;
    if (code === 'ERR_DROPPED' || isCorrupt(error)) return undefined;
    throw error;
  }
}

/** Implements `tango.objects()`, which lists the objects and their sizes. */

import { TangoError } from '../../common/tango-error.ts';
import { TABLE_DIGEST } from '../../runtime/objects/base/object-state.ts';
import { containerName, UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { listObjects } from '../../runtime/objects/history/copies.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import { lastSections } from '../../runtime/objects/playback/checkpoints-in-log.ts';
import { isCorrupt } from '../../runtime/objects/records/change-errors.ts';
import type { ObjectId } from '../../runtime/objects/records/record.ts';
import type { StateSizes } from '../../runtime/stats/state-sizes.ts';
import { descriptorOf } from '../built-in-types.ts';
import { LockTable } from '../lock/lock-table.ts';

/** The name, type and size of an object. {@link Tango.objects} returns one for each object. */
export interface ObjectInfo {
  /** The object's name. */
  readonly object: string;
  /** The object's type, as in an export: for example `map`, `jobs`, or the `typeName` of your own class. */
  readonly class: string;
  /** The size in bytes that the object's state would have in a checkpoint. */
  readonly bytes: number;
  /**
   * The current number of entries, values, nodes, ledgers or jobs. Present only for a built-in type that
   * has elements, and only if the object is open in this thread.
   */
  readonly elements?: number;
  /**
   * Present only if the newest checkpoint stores the object as a table, which the threads of a process share.
   * Otherwise each thread that opens the object has a copy of its own. See docs/operations/memory.md.
   */
  readonly shared?: true;
}

export async function objectInfos(
  context: HistoryContext,
  sizes: StateSizes,
): Promise<ObjectInfo[]> {
  await context.sync();
  context.openState.check();
  const { bytes } = await sizes.readExactly();
  const sections = await context.run(lastSections(context.client, context.playback.loader));
  const objects = listObjects(context).filter((object) => !isHidden(object));
  return objects.map(({ id, name, type }) => {
    const info = { object: name, class: type, bytes: bytes.get(id) ?? 0 };
    const elements = readIfAvailable(() => elementsOf(openView(context, id)));
    const isShared = sections.get(id)?.digest === TABLE_DIGEST;
    return {
      ...info,
      ...(elements !== undefined && { elements }),
      ...(isShared && { shared: true }),
    };
  });
}

/** Returns true for the internal objects, which are not listed or counted for the application. */
export function isHidden(object: NamedObject): boolean {
  return isLockTable(object) || object.name === UPGRADES_NAME;
}

/** Returns true for the internal object that stores all locks. */
export function isLockTable({ name }: NamedObject): boolean {
  return name === containerName(LockTable);
}

/** Returns this thread's view of an object, or undefined if the object is not open in this thread. */
export function openView({ hosted }: HistoryContext, object: ObjectId): unknown {
  return hosted.byId.get(object)?.object;
}

/** Returns the number of elements in a view, or undefined if its type has no elements. */
export function elementsOf(view: unknown): number | undefined {
  return descriptorOf(view)?.countElements?.(view);
}

/**
 * Calls `read`. Returns undefined if the object was dropped or is corrupt, so that the other objects can
 * still be listed.
 */
export function readIfAvailable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const code = error instanceof TangoError && error.code;
    if (code === 'ERR_DROPPED' || isCorrupt(error)) return undefined;
    throw error;
  }
}

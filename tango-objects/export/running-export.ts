/**
 * Implements `tango.export()`. The objects are copied BEFORE the first line is yielded. After that the
 * export no longer needs the log, so a slow or abandoned reader cannot block writers.
 */

import { invalid } from '../../common/arguments.ts';
import { yieldToEventLoop } from '../../runtime/log/abort.ts';
import { untilDurableOrRejected } from '../../runtime/log/durable-results.ts';
import { isSliceOver } from '../../runtime/log/tick-slices.ts';
import type { NewObject, ObjectType } from '../../runtime/objects/base/object-type.ts';
import type { Retention } from '../../runtime/objects/compaction/retention.ts';
import { Copies, type ListedObject } from '../../runtime/objects/history/copies.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import { LockTable } from '../lock/lock-table.ts';
import { isLockTable } from '../monitoring/object-info.ts';
import type { ObjectSource } from './class-lines.ts';
import { classOfObject, isKnownClass } from './classes.ts';
import { exportLines } from './export-lines.ts';
import { checkExportable } from './unknown-class.ts';

/** Yields the lines of the named objects, or of all objects if `names` is undefined. */
export async function* exportOpenLog(
  context: HistoryContext & { readonly retention: Retention },
  names: ReadonlySet<string> | undefined,
): AsyncGenerator<string> {
  await context.sync();
  const copies = new Copies(context, {
    typeOf: (object) => (isLockTable(object) ? LockTable : classOfObject(object).type),
    hasValues: true,
  });
  const copied = await copies.follow((all) => [
    ...selectObjects(all, names),
    ...all.filter(isLockTable),
  ]);
  const [objects, locks] = [copied.filter((one) => !isLockTable(one)), copied.find(isLockTable)];
  const { position } = context.playback;
  // Wait until the copied changes are durable. If the disk is full or has failed, export them anyway.
  await context.run(untilDurableOrRejected(context.client, position));
  const { memory } = context.client;
  const sizes = {
    ...memory.sizes,
    logBytes: memory.usage.limit(),
    stored: context.retention.inherited,
  };
  for await (const line of exportLines({
    source: sourceOf(copies, copied),
    objects,
    sizes,
    position,
    locks,
  })) {
    yield line;
    if (isSliceOver()) await yieldToEventLoop();
  }
}

function selectObjects(
  all: ListedObject[],
  names: ReadonlySet<string> | undefined,
): ListedObject[] {
  const objects = all.filter((object) => !isLockTable(object) && (names?.has(object.name) ?? true));
  const found = new Set(objects.map(({ name }) => name));
  for (const name of names ?? []) {
    if (!found.has(name))
      throw invalid('objects', name, 'names of existing objects other than locks');
  }
  for (const object of objects) if (!isKnownClass(object.type)) checkExportable(object);
  return objects;
}

/**
 * Returns a source that hands out each copied view only once, so that the view can be garbage-collected
 * after its lines are written.
 */
function sourceOf(copies: Copies, objects: readonly ListedObject[]): ObjectSource {
  const ids = new Map(objects.map(({ name, id }) => [name, id]));
  return {
    async replayed<O>(_type: ObjectType<O>, name: string) {
      const id = ids.get(name)!;
      const view = copies.view(id) as NewObject<O>;
      copies.forget(id);
      return view;
    },
    recorded: async (name) => copies.player(ids.get(name)!)!.state(),
  };
}

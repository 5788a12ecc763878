/**
 * Implements `tango.export()`. The objects are copied BEFORE the first line is yielded. After that the
 * export no longer needs the log, so a slow or abandoned reader cannot block writers.
 */
import { invalid } from '../../common/arguments.ts';
import { nextTurn } from '../../runtime/log/abort.ts';
import { untilDurableOrRefused } from '../../runtime/log/durable-results.ts';
import { isTurnOver } from '../../runtime/log/turns.ts';
import type { NewObject, ObjectType } from '../../runtime/objects/base/object-type.ts';
import { Copies, type ListedObject } from '../../runtime/objects/history/copies.ts';
import type { PastWorld } from '../../runtime/objects/history/history.ts';
import { isLocks } from '../monitoring/object-info.ts';
import type { ObjectSource } from './class-lines.ts';
import { classOfObject, isKnownClass } from './classes.ts';
import { exportLines } from './export-lines.ts';
import { checkPlaces } from './unknown-class.ts';

/** Yields the lines of the named objects, or of all objects if `names` is undefined. */
export async function* runningExport(
  world: PastWorld,
  names: ReadonlySet<string> | undefined,
): AsyncGenerator<string> {
  await world.sync();
  const copies = new Copies(world, { typeOf: (one) => classOfObject(one).type, hasValues: true });
  const objects = await copies.follow((all) => chosen(all, names));
  // Only a full or failed disk lets the export contain changes that are not durable.
  await world.run(untilDurableOrRefused(world.client, world.playback.position));
  const { memory } = world.client;
  const sizes = { ...memory.sizes, logBytes: memory.usage.limit() };
  for await (const line of exportLines({ source: sourceOf(copies, objects), objects, sizes })) {
    yield line;
    if (isTurnOver()) await nextTurn();
  }
}

function chosen(all: ListedObject[], names: ReadonlySet<string> | undefined): ListedObject[] {
  const objects = all.filter((one) => !isLocks(one) && (names?.has(one.name) ?? true));
  const found = new Set(objects.map(({ name }) => name));
  for (const name of names ?? []) {
    if (!found.has(name)) throw invalid('objects', name, 'names of objects that exist');
  }
  for (const object of objects) if (!isKnownClass(object.type)) checkPlaces(object);
  return objects;
}

/** Serves each copied view once and then drops it, so that its memory is freed once its lines are written. */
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

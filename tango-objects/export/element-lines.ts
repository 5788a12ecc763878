/** Lines of the classes whose elements are changed one by one: maps, sets, lists, queues, single values. */
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import { mapped } from '../base/state-slices.ts';
import { TangoCounter } from '../counter/tango-counter.ts';
import { TangoList } from '../list/tango-list.ts';
import type { ReplicatedMap } from '../map/replicated-map.ts';
import { TangoLogMap } from '../map/tango-log-map.ts';
import { TangoMap } from '../map/tango-map.ts';
import { TangoSortedMap } from '../map/tango-sorted-map.ts';
import { TangoQueue } from '../queue/tango-queue.ts';
import { TangoRegister } from '../register/tango-register.ts';
import { TangoSet } from '../set/tango-set.ts';
import {
  type ClassLines,
  checkFields,
  EXPIRED,
  LineError,
  linesOf,
  type NewObject,
  timeOf,
  type ViewLines,
} from './class-lines.ts';

export const elementClasses: Readonly<Record<string, ClassLines>> = {
  [TangoRegister.typeName]: linesOf<TangoRegister>({
    type: TangoRegister,
    *lines(register) {
      const value = register.get();
      if (value !== undefined) yield { value };
    },
    fill: (register) => once((value) => register.set(value)),
  }),
  [TangoCounter.typeName]: linesOf<TangoCounter>({
    type: TangoCounter,
    lines: (counter) => [{ value: counter.value }],
    fill: (counter) => once((value) => counter.add(value as number)),
  }),
  [TangoMap.typeName]: linesOf(mapLines({ type: TangoMap })),
  [TangoSortedMap.typeName]: linesOf(mapLines({ type: TangoSortedMap })),
  [TangoLogMap.typeName]: linesOf(mapLines({ type: TangoLogMap, options: { values: 'log' } })),
  [TangoSet.typeName]: valueLines<TangoSet>(TangoSet, (set, value) =>
    added(set.add(value), 'the set has this value already'),
  ),
  [TangoList.typeName]: valueLines<TangoList>(TangoList, (list, value) => list.append(value)),
  [TangoQueue.typeName]: valueLines<TangoQueue>(TangoQueue, (queue, value) => queue.push(value)),
};

type AnyMap = ReplicatedMap<unknown, unknown>;

function mapLines(which: Pick<ViewLines<AnyMap>, 'type' | 'options'>): ViewLines<AnyMap> {
  return {
    ...which,
    *lines(map) {
      for (const [key, value] of map.entries()) {
        const expiresAt = map.expiresAt(key);
        yield expiresAt === undefined ? { key, value } : { key, value, expiresAt };
      }
    },
    fill: (map) => ({
      take(fields, nowMs) {
        checkFields(fields, ['key', 'value'], ['expiresAt']);
        const { key, value } = fields;
        const expiresAt = fields.expiresAt === undefined ? undefined : timeOf(fields, 'expiresAt');
        if (expiresAt !== undefined && expiresAt <= nowMs) return EXPIRED;
        return added(map.importEntry(key, value, expiresAt), 'the map has this key already');
      },
    }),
  };
}

function valueLines<O extends Iterable<unknown>>(
  type: ObjectType<O>,
  add: (object: O, value: unknown) => Promise<unknown>,
): ClassLines {
  const lines = (object: O) => mapped(object, (value) => ({ value }));
  return linesOf({ type, lines, fill: (object) => each((value) => add(object, value)) });
}

function each(add: (value: unknown) => Promise<unknown>): NewObject {
  return {
    take(fields) {
      checkFields(fields, ['value']);
      return add(fields.value);
    },
  };
}

function once(set: (value: unknown) => Promise<unknown>): NewObject {
  let isSet = false;
  return each((value) => {
    if (isSet) throw new LineError('the object has its value already');
    isSet = true;
    return set(value);
  });
}

/** What is there twice would be lost silently. */
async function added(isNew: Promise<boolean>, otherwise: string): Promise<void> {
  if (!(await isNew)) throw new LineError(otherwise);
}

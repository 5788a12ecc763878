/**
 * Describes the built-in object types to the code that handles all types alike: playback, `tango.objects()`,
 * metrics, the dashboard, export and import, and the store commands.
 */
import { defineInspection, type PreviewOf } from '../runtime/objects/base/inspection.ts';
import type { ObjectType } from '../runtime/objects/base/object-type.ts';
import { mapLazily } from './base/state-slices.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import {
  checkFields,
  EXPIRED,
  LineError,
  type ObjectImporter,
  timeOf,
  type ViewLines,
} from './export/class-lines.ts';
import { jobLines } from './jobs/job-lines.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { ledgerLines } from './ledgers/ledger-lines.ts';
import { LEDGER_COUNT, TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import { LockTable } from './lock/lock-table.ts';
import type { ReplicatedMap } from './map/replicated-map.ts';
import { TangoLogMap } from './map/tango-log-map.ts';
import { TangoMap } from './map/tango-map.ts';
import { TangoSortedMap } from './map/tango-sorted-map.ts';
import {
  previewJobs,
  previewLedgers,
  previewMap,
  previewNamespace,
  previewSequence,
  previewSet,
} from './monitoring/previews.ts';
import { namespaceLines } from './namespace/namespace-lines.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';

/** Every property is required, so a type that lacks a capability has to say so with `undefined`. */
export interface TypeDescriptor<O> {
  /** The class. Its `typeName` identifies the type in the log and in exports. */
  readonly type: ObjectType<O> & { readonly typeName: string };
  /**
   * Returns the number of elements, for `tango.objects()`, metrics, the dashboard and `tangolog inspect`.
   * Undefined if the type is not a collection.
   */
  readonly countElements: ((object: O) => number) | undefined;
  /** What `console.log` shows. Undefined if applications never see objects of the type. */
  readonly preview: PreviewOf<O> | undefined;
  /** The line format for export and import. Undefined if objects of the type are never exported. */
  readonly lines: ViewLines<O> | undefined;
}

type AnyMap = ReplicatedMap<unknown, unknown>;

/** The export format of all maps: one line per entry, `{ key, value, expiresAt? }`. */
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

export const BUILT_IN_TYPES: readonly TypeDescriptor<unknown>[] = [
  defineType<TangoRegister>({
    type: TangoRegister,
    preview: (register) => ({ value: { value: register.get() } }),
    countElements: undefined,
    lines: {
      timeFields: [],
      *lines(register) {
        const value = register.get();
        if (value !== undefined) yield { value };
      },
      createImporter: (register) => importOnce((value) => register.set(value)),
    },
  }),
  defineType<TangoCounter>({
    type: TangoCounter,
    preview: ({ value }) => ({ value: { value } }),
    countElements: undefined,
    lines: {
      timeFields: [],
      lines: (counter) => [{ value: counter.value }],
      createImporter: (counter) => importOnce((value) => counter.add(value as number)),
    },
  }),
  defineType<AnyMap>({
    type: TangoMap,
    preview: previewMap,
    countElements: TangoMap.storedCountOf,
    lines: mapLines,
  }),
  defineType<AnyMap>({
    type: TangoSortedMap,
    preview: previewMap,
    countElements: TangoMap.storedCountOf,
    lines: mapLines,
  }),
  defineType<AnyMap>({
    type: TangoLogMap,
    preview: previewMap,
    countElements: TangoMap.storedCountOf,
    lines: { ...mapLines, options: { values: 'log' } },
  }),
  defineType<TangoSet>({
    type: TangoSet,
    preview: previewSet,
    countElements: (set) => set.size,
    lines: valueLines((set, value) =>
      rejectDuplicate(set.add(value), 'the set already has this value'),
    ),
  }),
  defineType<TangoList>({
    type: TangoList,
    preview: previewSequence,
    countElements: (list) => list.length,
    lines: valueLines((list, value) => list.append(value)),
  }),
  defineType<TangoQueue>({
    type: TangoQueue,
    preview: previewSequence,
    countElements: (queue) => queue.length,
    lines: valueLines((queue, value) => queue.push(value)),
  }),
  defineType<TangoJobs>({
    type: TangoJobs,
    preview: previewJobs,
    countElements: (jobs) => jobs.totals().size,
    lines: jobLines,
  }),
  defineType<TangoLedgers>({
    type: TangoLedgers,
    preview: previewLedgers,
    countElements: (ledgers) => ledgers[LEDGER_COUNT],
    lines: ledgerLines,
  }),
  defineType<TangoNamespace>({
    type: TangoNamespace,
    preview: previewNamespace,
    countElements: (namespace) => namespace.nodeCount,
    lines: namespaceLines,
  }),
  // An export leaves locks out, because a lock belongs to a running thread.
  defineType<LockTable>({
    type: LockTable,
    preview: undefined,
    countElements: undefined,
    lines: undefined,
  }),
];

for (const { type, preview } of BUILT_IN_TYPES) {
  if (preview !== undefined) defineInspection(type.prototype as { name: string }, preview);
}

/** The classes of the built-in types. With them, a thread can play objects that it has not opened. */
export const BUILT_IN_CLASSES = BUILT_IN_TYPES.map(({ type }) => type);

/** Returns the descriptor for an instance of a built-in class or of its subclass, and otherwise undefined. */
export function descriptorOf(view: unknown): TypeDescriptor<unknown> | undefined {
  return BUILT_IN_TYPES.find(({ type }) => view instanceof type);
}

/**
 * Checks the parts of a descriptor against its class, and erases the class from the result type so that all
 * descriptors fit in one list. Callers must pass only instances of `type` to the descriptor's functions.
 */
function defineType<O>(descriptor: TypeDescriptor<O>): TypeDescriptor<unknown> {
  return descriptor as TypeDescriptor<unknown>;
}

/** The format of a collection: one line per value, in iteration order. `add` imports one value. */
function valueLines<O extends Iterable<unknown>>(
  add: (object: O, value: unknown) => Promise<unknown>,
): ViewLines<O> {
  return {
    timeFields: [],
    lines: (object) => mapLazily(object, (value) => ({ value })),
    createImporter: (object) => importEach((value) => add(object, value)),
  };
}

/** Imports an object that holds a single value. A second line for the object throws LineError. */
function importOnce(set: (value: unknown) => Promise<unknown>): ObjectImporter {
  let isSet = false;
  return importEach((value) => {
    if (isSet) throw new LineError('the object already has a value');
    isSet = true;
    return set(value);
  });
}

/** Rejects with a LineError unless `isNew` resolves to true. A duplicate would otherwise be lost silently. */
async function rejectDuplicate(isNew: Promise<boolean>, message: string): Promise<void> {
  if (!(await isNew)) throw new LineError(message);
}

function importEach(add: (value: unknown) => Promise<unknown>): ObjectImporter {
  return {
    importLine(fields) {
      checkFields(fields, ['value']);
      return add(fields.value);
    },
  };
}

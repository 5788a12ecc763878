/** Finds the line format for an object's type: a built-in format, or the format of unknown-class.ts. */
import { nearestWord, show } from '../../common/arguments.ts';
import { HIDDEN_TYPES } from '../../runtime/objects/base/object-type.ts';
import { TABLE_HOOKS, type TableBacked } from '../../runtime/objects/base/table-state.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import { BUILT_IN_TYPES, type TypeDescriptor } from '../built-in-types.ts';
import { EntryTableHooks } from '../tables/table-hooks.ts';
import { type ClassLines, type Fields, LineError, type ViewLines } from './class-lines.ts';
import { unknownClass } from './unknown-class.ts';

/** The line formats of the built-in types, by type name. Locks are never exported and have none. */
const CLASSES: Record<string, ClassLines> = {};
for (const descriptor of BUILT_IN_TYPES) {
  const { type, lines } = descriptor;
  if (lines !== undefined) CLASSES[type.typeName] = builtInClass(descriptor, lines);
}

export function isKnownClass(name: string): boolean {
  return Object.hasOwn(CLASSES, name);
}

/** Returns the line format for exporting a stored object. */
export function classOfObject({ type }: NamedObject): ClassLines {
  return isKnownClass(type) ? CLASSES[type] : unknownClass(type);
}

/**
 * Returns the line format for importing an object, given its first line. Throws LineError for an unknown
 * class, unless the line has a `state` field, as the lines of an application's own class do.
 */
export function classOfLine(name: string, fields: Fields): ClassLines {
  if (isKnownClass(name)) return CLASSES[name];
  if ('state' in fields) return unknownClass(name);
  const near = nearestWord(name, Object.keys(CLASSES));
  const hint = near === undefined ? '' : `: did you mean ${near}?`;
  throw new LineError(`unknown class ${show(name)}${hint}`);
}

/** Connects the line format of a built-in type to snapshots, for export, and to an open log, for import. */
function builtInClass<O>(
  { type, countElements }: TypeDescriptor<O>,
  format: ViewLines<O>,
): ClassLines {
  return {
    type,
    async read(source, { name }) {
      const { object, player } = await source.replayed(type, name);
      const failure = player.failure();
      if (failure !== undefined) throw failure;
      return format.lines(object);
    },
    async inspect(snapshot, { name }) {
      const { object, player } = await snapshot.replayed(type, name);
      let bytes = 0;
      for (const piece of player.freeze().pieces) bytes += piece.length;
      const hooks = (object as TableBacked)[TABLE_HOOKS]?.();
      const table = hooks instanceof EntryTableHooks ? hooks.table : undefined;
      return { count: (format.count ?? countElements)?.(object), bytes, table };
    },
    async beginImport(tango, name) {
      // A full export includes the count of upgrade steps. Any other use of a hidden name is rejected.
      const opened =
        HIDDEN_TYPES.get(name) === type.typeName
          ? tango.hiddenObject(type, name)
          : tango.object(format.importType ?? type, name, format.options);
      return format.createImporter(await opened, tango);
    },
  };
}

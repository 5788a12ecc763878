/** Line formats that several built-in types share. Each line has the form `{ value }`. */
import { mapLazily } from '../base/state-slices.ts';
import { checkFields, LineError, type ObjectImporter, type ViewLines } from './class-lines.ts';

/** The format of a collection: one line per value, in iteration order. `add` imports one value. */
export function valueLines<O extends Iterable<unknown>>(
  add: (object: O, value: unknown) => Promise<unknown>,
): ViewLines<O> {
  return {
    timeFields: [],
    lines: (object) => mapLazily(object, (value) => ({ value })),
    createImporter: (object) => importEach((value) => add(object, value)),
  };
}

/** Imports an object that holds a single value. A second line for the object throws LineError. */
export function importOnce(set: (value: unknown) => Promise<unknown>): ObjectImporter {
  let isSet = false;
  return importEach((value) => {
    if (isSet) throw new LineError('the object already has a value');
    isSet = true;
    return set(value);
  });
}

/** Rejects with a LineError unless `isNew` resolves to true. A duplicate would otherwise be lost silently. */
export async function rejectDuplicate(isNew: Promise<boolean>, message: string): Promise<void> {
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

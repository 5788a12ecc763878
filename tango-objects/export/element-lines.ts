/** Line formats that several built-in types share. Each line has the form `{ value }`. */
import { mapped } from '../base/state-slices.ts';
import { checkFields, LineError, type NewObject, type ViewLines } from './class-lines.ts';

/** The format of a collection: one line per value, in iteration order. `add` imports one value. */
export function valueLines<O extends Iterable<unknown>>(
  add: (object: O, value: unknown) => Promise<unknown>,
): ViewLines<O> {
  return {
    timeFields: [],
    lines: (object) => mapped(object, (value) => ({ value })),
    fill: (object) => importEach((value) => add(object, value)),
  };
}

/** Imports an object that holds a single value. A second line for the object throws LineError. */
export function importOnce(set: (value: unknown) => Promise<unknown>): NewObject {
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

function importEach(add: (value: unknown) => Promise<unknown>): NewObject {
  return {
    take(fields) {
      checkFields(fields, ['value']);
      return add(fields.value);
    },
  };
}

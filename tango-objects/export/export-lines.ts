/** Generates the lines of `tangolog export` and `tango.export()` (docs/operations/store-tools.md). */

import { show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import { LockTable } from '../lock/lock-table.ts';
import type { Fields, ObjectSource } from './class-lines.ts';
import { classOfObject } from './classes.ts';
import { type ExportedSizes, headerLine, trailerLine } from './export-marks.ts';
import { formatLine } from './json-lines.ts';

export interface ExportPlan {
  readonly source: ObjectSource;
  readonly objects: readonly NamedObject[];
  /** The log's sizes and stored options. They are written to the header. */
  readonly sizes: Omit<ExportedSizes, 'issued'>;
  /** The position of the source, and its table of locks if it has one. */
  readonly position: number;
  readonly locks: NamedObject | undefined;
  /**
   * If given, an object that cannot be exported (ERR_UNSUPPORTED) is skipped and reported to this callback.
   * Otherwise exportLines() throws the error.
   */
  readonly onSkipped?: (object: NamedObject, error: TangoError) => void;
}

/**
 * Yields the header, the lines of each object, and the trailer (see export-marks.ts). Each line ends
 * with a line break. An empty object gets one line with only its name and class.
 */
export async function* exportLines(plan: ExportPlan): AsyncGenerator<string> {
  const issued = Math.max(plan.position, await highestToken(plan));
  yield formatLine(headerLine({ ...plan.sizes, issued }));
  let count = 0;
  for (const object of plan.objects) {
    const lines = await classOfObject(object)
      .read(plan.source, object)
      .catch((error: unknown) => {
        const isUnsupported = error instanceof TangoError && error.code === 'ERR_UNSUPPORTED';
        if (!isUnsupported || plan.onSkipped === undefined) throw error;
        plan.onSkipped(object, error);
      });
    if (lines === undefined) continue;
    let elements = 0;
    for await (const fields of lines) {
      elements++;
      yield elementLine(object, fields);
    }
    if (elements === 0) yield elementLine(object, {});
    count += Math.max(1, elements);
  }
  yield formatLine(trailerLine(count));
}

/** Locks are not exported, so a table that cannot be read must not prevent the export. */
async function highestToken({ source, locks }: ExportPlan): Promise<number> {
  if (locks === undefined) return 0;
  const table = source.replayed(LockTable, locks.name);
  return table.then(({ object }) => object.highestToken()).catch(() => 0);
}

function elementLine({ name, type, codec }: NamedObject, fields: Fields): string {
  try {
    return formatLine({ object: name, class: type, ...(codec && { codec }), ...fields });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const text = `an element is too long for a line of JSON: object=${show(name)}`;
    throw new TangoError('ERR_ENTRY_TOO_LARGE', `${text}; split it`, { cause, object: name });
  }
}

/** Generates the lines of `tangolog export` and `tango.export()` (docs/operations/store-tools.md). */
import { show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Fields, ObjectSource } from './class-lines.ts';
import { classOfObject } from './classes.ts';
import { type ExportedSizes, headerLine, trailerLine } from './export-marks.ts';
import { formatLine } from './json-lines.ts';

export interface ExportPlan {
  readonly source: ObjectSource;
  readonly objects: readonly NamedObject[];
  /** The log's sizes and stored options. They are written to the header. */
  readonly sizes: ExportedSizes;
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
  yield formatLine(headerLine(plan.sizes));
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

function elementLine({ name, type, codec }: NamedObject, fields: Fields): string {
  try {
    return formatLine({ object: name, class: type, ...(codec && { codec }), ...fields });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const text = `an element is too long for a line of JSON: object=${show(name)}`;
    throw new TangoError('ERR_ENTRY_TOO_LARGE', `${text}; split it`, { cause, object: name });
  }
}

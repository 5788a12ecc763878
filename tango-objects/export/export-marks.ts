/**
 * The first and the last line of an export: what its store was made with, and that it is whole. People cut,
 * join, filter and sort exports, so a file may have several of either, or none.
 */
import { type LogSizes, NOMINAL_LOG_BYTES } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { checkFields, countOf, type Fields, LineError } from './class-lines.ts';

/** Of the lines. A later one is refused. */
const FORMAT = 2;
/** Its exports have no last line. */
const ENDLESS_FORMAT = 1;
/** The sizes that every first line written by tangolog has. */
const SIZES = ['entryBytesMax', 'storageUnits', 'replicas', 'backpointers'] as const;

/** `logBytes` is Infinity for a log without a limit. */
export type ExportedSizes = Pick<LogSizes, 'logBytes' | (typeof SIZES)[number]>;

/** Earlier versions wrote their default of 256 MiB as `logBytes`, so a chosen 256 MiB is marked. */
export function firstLine(sizes: ExportedSizes): Fields {
  const { logBytes } = sizes;
  return {
    tangolog: FORMAT,
    ...(Number.isFinite(logBytes) && { logBytes }),
    ...(logBytes === NOMINAL_LOG_BYTES && { hasLimit: true }),
    ...Object.fromEntries(SIZES.map((name) => [name, sizes[name]])),
  };
}

/** `lines`: how many there are between the first and the last one. */
export function lastLine(lines: number): Fields {
  return { tangolog: FORMAT, end: true, lines };
}

export function isMark(fields: Fields): boolean {
  return 'tangolog' in fields;
}

/** What the marks in a file say about the lines between them. */
export class ExportMarks {
  #begun = 0;
  #ended = 0;
  #isEndless = false;
  /** How many lines there were. */
  #lines = 0;
  /** Whether tangolog wrote the export: only its own first line has all the sizes. */
  isOwn = false;

  /** Returns what the store was made with, if the line has it. Throws LineError. */
  take({ tangolog: format, ...fields }: Fields): OpenOptions {
    if (!Number.isSafeInteger(format)) throw new LineError('"tangolog" must be a number');
    if (Number(format) > FORMAT) {
      const text = `a later version of tangolog has written these lines: tangolog=${format}`;
      throw new LineError(`${text}, this one reads up to ${FORMAT}: upgrade it`);
    }
    if ('end' in fields) {
      checkFields(fields, ['end', 'lines']);
      if (fields.end !== true) throw new LineError('"end" must be true');
      this.#ended++;
      this.#lines += countOf(fields, 'lines');
      return {};
    }
    checkFields(fields, [], ['logBytes', ...SIZES, 'hasLimit']);
    const { hasLimit, logBytes, ...sizes } = fields;
    if (hasLimit !== undefined && hasLimit !== true) throw new LineError('"hasLimit" must be true');
    this.isOwn = SIZES.every((name) => name in fields);
    if (Number(format) <= ENDLESS_FORMAT) this.#isEndless = true;
    else this.#begun++;
    const isOldDefault = this.isOwn && logBytes === NOMINAL_LOG_BYTES && !hasLimit;
    return (isOldDefault ? sizes : { ...sizes, logBytes }) as OpenOptions;
  }

  /** Returns what may be missing, a sentence each. Without `isPartial`, throws if the end is. */
  check(lines: number, isPartial: boolean): string[] {
    const notes: string[] = [];
    if (this.#begun > this.#ended) {
      const text = 'the end of the export is missing: it was cut, or not completed';
      if (!isPartial) {
        throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; --partial imports what is there`);
      }
      notes.push(text);
    }
    if (this.#isEndless) {
      notes.push(
        'an earlier version made this export: it does not tell whether its end is missing',
      );
    }
    if (lines < this.#lines) {
      const [all, here] = [this.#lines, lines].map((count) => count.toLocaleString('en-US'));
      notes.push(`of ${all} lines of the export, ${here} are here`);
    }
    return notes;
  }
}

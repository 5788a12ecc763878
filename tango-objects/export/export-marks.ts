/**
 * The header and the trailer of an export. The header records the size options that the log was opened
 * with, and the trailer shows that the export is complete. Users truncate, concatenate, filter and sort
 * exports, so a file may contain any number of headers and trailers, in any order.
 */

import { type LogSizes, NOMINAL_LOG_BYTES } from '../../actors/log-memory.ts';
import { EPOCH_MS, MARGIN, originOf } from '../../common/position-line.ts';
import type { StoredOptions } from '../../runtime/objects/base/directory-operations.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { checkFields, countOf, type Fields, LineError } from './class-lines.ts';

/** The version of the export format. An import rejects a later version. */
const FORMAT = 2;
/** The old format whose exports have no trailer. */
const FORMAT_WITHOUT_TRAILER = 1;
/** The options of open() that are in every header that tangolog writes. */
const SIZES = ['entryBytesMax', 'storageUnits', 'replicas', 'backpointers'] as const;

/** `logBytes` is Infinity for a log without a limit. */
export type ExportedSizes = Pick<LogSizes, 'logBytes' | (typeof SIZES)[number]> & {
  readonly stored: StoredOptions;
  /** A number that no position or fencing token of the log exceeds. */
  readonly issued: number;
};

/**
 * Returns the header. Earlier versions wrote their default of 256 MiB (NOMINAL_LOG_BYTES) as `logBytes`,
 * so an import treats that value as no limit. `hasLimit` indicates a real limit of exactly that size.
 */
export function headerLine(sizes: ExportedSizes): Fields {
  const { logBytes, stored, issued } = sizes;
  return {
    tangolog: FORMAT,
    ...(Number.isFinite(logBytes) && { logBytes }),
    ...(logBytes === NOMINAL_LOG_BYTES && { hasLimit: true }),
    ...Object.fromEntries(SIZES.map((name) => [name, sizes[name]])),
    ...(stored.historyBytes !== undefined && { historyBytes: stored.historyBytes }),
    ...(stored.compaction === false && { compaction: false }),
    // Few logs are ahead of the default, so equal data usually gives equal exports.
    ...(originOf(issued) < EPOCH_MS && { origin: originOf(issued + MARGIN) }),
  };
}

/** Returns the trailer. `lines` is the number of lines between the header and the trailer. */
export function trailerLine(lines: number): Fields {
  return { tangolog: FORMAT, end: true, lines };
}

/** Returns true if the line is a header or a trailer. */
export function isMark(fields: Fields): boolean {
  return 'tangolog' in fields;
}

/** Collects the headers and trailers of an imported file, to check that no lines are missing. */
export class ExportMarks {
  #headerCount = 0;
  #trailerCount = 0;
  #hasOldFormat = false;
  /** The number of lines that the trailers declare in total. */
  #declaredLines = 0;
  /** True if tangolog wrote the export, which is assumed if the last header read has all of SIZES. */
  isFromTangolog = false;
  /** The stored options of the first header that has any. */
  stored: StoredOptions | undefined;
  /** The lowest origin of the headers so far. See common/position-line.ts. */
  originMs = EPOCH_MS;

  /**
   * Records a header or a trailer. Returns a header's size options for open(), and `{}` for a trailer.
   * Throws LineError if the line is invalid.
   */
  read({ tangolog: format, ...fields }: Fields): OpenOptions {
    if (!Number.isSafeInteger(format)) throw new LineError('"tangolog" must be an integer');
    if (Number(format) > FORMAT) {
      const text = `the export was written by a later version of tangolog: tangolog=${format}`;
      throw new LineError(
        `${text}; this version reads formats up to ${FORMAT}, so upgrade tangolog`,
      );
    }
    if ('end' in fields) {
      checkFields(fields, ['end', 'lines']);
      if (fields.end !== true) throw new LineError('"end" must be true');
      this.#trailerCount++;
      this.#declaredLines += countOf(fields, 'lines');
      return {};
    }
    checkFields(
      fields,
      [],
      ['logBytes', ...SIZES, 'hasLimit', 'historyBytes', 'compaction', 'origin'],
    );
    const { hasLimit, logBytes, historyBytes, compaction, origin, ...sizes } = fields;
    if (origin !== undefined)
      this.originMs = Math.min(this.originMs, countOf(fields, 'origin') || 1);
    if (compaction !== undefined && compaction !== false)
      throw new LineError('"compaction" must be false');
    if (historyBytes !== undefined && historyBytes !== Infinity) countOf(fields, 'historyBytes');
    if ((historyBytes ?? compaction) !== undefined) {
      this.stored ??= {
        ...(typeof historyBytes === 'number' && { historyBytes }),
        ...(compaction === false && { compaction }),
      };
    }
    if (hasLimit !== undefined && hasLimit !== true) throw new LineError('"hasLimit" must be true');
    this.isFromTangolog = SIZES.every((name) => name in fields);
    if (Number(format) <= FORMAT_WITHOUT_TRAILER) this.#hasOldFormat = true;
    else this.#headerCount++;
    const isOldDefault = this.isFromTangolog && logBytes === NOMINAL_LOG_BYTES && !hasLimit;
    return (isOldDefault ? sizes : { ...sizes, logBytes }) as OpenOptions;
  }

  /** True if the end of an export may be missing, although nothing shows it. */
  get hasOldFormat(): boolean {
    return this.#hasOldFormat;
  }

  /** Describes what is missing. `lines` is the number of lines in the file, without headers and trailers. */
  losses(lines: number): string[] {
    const losses: string[] = [];
    if (this.#headerCount > this.#trailerCount)
      losses.push(
        'the end of the export is missing: the file is truncated, or the export did not finish',
      );
    if (lines < this.#declaredLines) {
      const [declared, found] = [this.#declaredLines, lines].map((count) =>
        count.toLocaleString('en-US'),
      );
      losses.push(`the file has only ${found} of the export's ${declared} lines`);
    }
    return losses;
  }
}

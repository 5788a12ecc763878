/** Detects whether an input is JSON or CSV, and reads its records. */
import { unzipped } from '../export-source.ts';
import { csvRecords } from './csv-records.ts';
import { decodeText, peekText } from './input-text.ts';
import { jsonRecords } from './json-records.ts';
import { inputError, type Note, type RecordBatches, type RecordOptions } from './record.ts';

export interface RecordInput {
  readonly source: AsyncIterable<Uint8Array>;
  /** The file's name, or undefined for standard input. */
  readonly file?: string | undefined;
}

/** Yields batches that are never empty. Throws ERR_INVALID_ARGUMENT or ERR_ENTRY_TOO_LARGE with the line. */
export async function* readRecords(
  { source, file = '' }: RecordInput,
  options: RecordOptions,
  note: Note,
): RecordBatches {
  const chunks = decodeText(unzipped(source), options.encoding);
  const { head, all } = await peekText(chunks, (text) => text.trim().length > 1);
  if (head.trim() === '') throw inputError('the input is empty');
  if (isJson(head, file, options)) yield* jsonRecords(all, options, note);
  else if (options.records === undefined) yield* csvRecords(all, options, note);
  else throw inputError('--records applies only to JSON, but the input is not a JSON object');
}

/** The name decides only if the first characters are ambiguous, as in a header such as `[id],[name]`. */
function isJson(head: string, file: string, options: RecordOptions): boolean {
  if (options.delimiter !== undefined || options.headerLine !== undefined) return false;
  if (/^\s*(?:\{\s*"|\[\s*\{)/.test(head)) return true;
  if (/\.(?:jsonl?|ndjson)(?:\.gz)?$/i.test(file)) return true;
  return /^\s*[[{]/.test(head) && !/\.[ct]sv(?:\.gz)?$/i.test(file);
}

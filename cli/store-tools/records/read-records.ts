/** Detects whether an input is JSON or CSV, and reads its records. */
import { unzipped } from '../export-source.ts';
import { csvRecords } from './csv-records.ts';
import { hideReturns } from './dump-escapes.ts';
import { decodeText, peekText } from './input-text.ts';
import { jsonRecords } from './json-records.ts';
import { inputError, type Note, type RecordBatches, type RecordOptions } from './record.ts';

/** A declaration, or a tag followed by another. A header such as `<DATE>,<OPEN>` does not match. */
const MARKUP =
  /^\s*<(?:!doctype\s|\?xml\s|html[\s>]|h1>|a href=|(?=.*<\/)[^<>]+> *(?:[\r\n]\s*)?<)/is;
const LINES = /\.(?:jsonl|ndjson)(?:\.gz)?$/i;
/** The flags that would change the records, and so must not be ignored for the other format. */
const JSON_FLAGS = [
  ['records', '--records'],
  ['entries', '--entries'],
  ['jsonLines', '--json-lines'],
] as const;
const CSV_FLAGS = [
  ['fields', '--fields'],
  ['unescape', '--unescape'],
  ['skipFirst', '--skip-first'],
  ['skipLast', '--skip-last'],
] as const;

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
  const { head, all } = await peekText(chunks, (text) => /^\s*[^\s<]\s*\S/.test(text));
  if (head === '' && options.exported) return;
  if (head.trim() === '') throw inputError('the input is empty');
  const isExportedCsv = options.exported && /^(?:[^"\r\n]*,)?(?:key|"key")[,\r\n]/.test(head);
  const isCsv = isExportedCsv || (options.delimiter ?? options.headerLine) !== undefined;
  if (!isCsv && MARKUP.test(head))
    throw inputError('the input is HTML or XML, perhaps an error page; for CSV, use --header-line');
  const jsonFlag = JSON_FLAGS.find(([name]) => options[name])?.[1];
  const csvFlag = CSV_FLAGS.find(([name]) => options[name])?.[1];
  if (!isCsv && isJson(head, file)) {
    const jsonLines = options.jsonLines ?? LINES.test(file);
    if (!csvFlag) return yield* jsonRecords(all, { ...options, jsonLines }, note);
    throw inputError(`${csvFlag} does not apply to JSON; if the input is CSV, add --delimiter`);
  }
  if (jsonFlag) throw inputError(`${jsonFlag} applies only to JSON, but the input is not JSON`);
  if (!options.unescape) return yield* csvRecords(all, options, note);
  yield* csvRecords(hideReturns(all, options), { delimiter: '\t', ...options }, note);
}

/** The name decides only if the first characters are ambiguous, as in a header such as `[id],[name]`. */
function isJson(head: string, file: string): boolean {
  if (/^\s*(?:\{\s*"|\[\s*\{)/.test(head)) return true;
  if (/\.(?:jsonl?|ndjson)(?:\.gz)?$/i.test(file)) return true;
  return /^\s*[[{]/.test(head) && !/\.[ct]sv(?:\.gz)?$/i.test(file);
}

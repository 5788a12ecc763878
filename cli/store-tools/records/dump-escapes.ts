/** The backslash escapes in the text dumps of PostgreSQL, MySQL and ClickHouse, which never quote a cell. */
import { show } from '../../../common/arguments.ts';
import { countLineBreaks, HEAD_LENGTH_MAX, peekText, type Text } from './input-text.ts';
import { atLine, inputError, RECORD_BYTES_MAX, type RecordOptions } from './record.ts';

const CONTROLS = { 0: '\0', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
const ESCAPES: Record<string, string> = { ...CONTROLS, '\\': '\\', "'": "'", '"': '"' };
const ESCAPE = /\\(.?)/gs;
/** Stands for a carriage return inside a cell. Decoded input never has a lone surrogate. */
export const HIDDEN = /\udc0d/gu;

/**
 * MySQL does not escape a carriage return. This hides those that are not part of a line break.
 * Throws ERR_INVALID_ARGUMENT if a carriage return may be either.
 */
export async function* hideReturns(chunks: Text, options: RecordOptions): Text {
  const isEnough = (text: string) => text.length > HEAD_LENGTH_MAX && text.includes('\n');
  const { head, all } = await peekText(chunks, isEnough, RECORD_BYTES_MAX);
  // The header shows how the rows end, because a name has no carriage return. A title may differ.
  const lines = head.split(/(?<=\n|\r(?!\n))/);
  const find = (isHeader: (line: string) => boolean): number =>
    lines.findIndex((line, index) => index + 1 >= (options.headerLine ?? 1) && isHeader(line));
  const tabbed = find((line) => /\S *\t\s*\S/.test(line));
  const header = tabbed < 0 ? find((line) => line.trim() !== '') : tabbed;
  const sample = options.fields ? head : (lines[header] ?? '');
  if (!options.keepReturns && !sample.includes('\n')) return yield* all;
  const isDoubtful =
    !(options.keepReturns || options.crlf || options.trim) && /(?<!\r)\n/.test(sample);
  let [line, start] = [1, options.fields ? 0 : lines.slice(0, header).join('').length];
  for await (const text of all) {
    const hidden = text.replace(options.keepReturns ? /\r/g : /\r(?!\n)/g, '\udc0d');
    if (isDoubtful) {
      const at = hidden.indexOf('\r', start);
      line += countLineBreaks(at < 0 ? hidden : hidden.slice(0, at));
      if (at >= 0) throw atLine(line, returnError());
    }
    start = 0;
    yield hidden;
  }
}

function returnError(): Error {
  const text = 'this row ends with a carriage return, but other lines do not';
  const remedy = 'use --crlf if it is part of the line break, or --keep-returns if it is text';
  return inputError(`${text}; ${remedy}`);
}

/** Returns null for `\N`. Throws ERR_INVALID_ARGUMENT for an unknown escape. */
export function decodeEscapes(cell: string): string | null {
  if (/^\\N\udc0d?$/.test(cell)) return null;
  return cell.replace(HIDDEN, '\r').replace(ESCAPE, (whole, letter: string, _at, text) => {
    if (letter in ESCAPES) return ESCAPES[letter];
    throw inputError(`--unescape cannot decode ${whole} in ${show(text)}; write the dump as CSV`);
  });
}

/** Whether the cell would be stored with backslashes that may all be escapes. */
export function hasEscapes(cell: string, options: RecordOptions): boolean {
  if (!cell.includes('\\') || options.unescape || options.keepBackslashes) return false;
  if (options.null?.includes(cell)) return false;
  return cell === '\\N' || [...cell.matchAll(ESCAPE)].every(([, letter]) => letter in ESCAPES);
}

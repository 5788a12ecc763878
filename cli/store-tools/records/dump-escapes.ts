/** The backslash escapes in the text dumps of PostgreSQL, MySQL and ClickHouse, which never quote a cell. */
import { show } from '../../../common/arguments.ts';
import { HEAD_LENGTH_MAX, peekText, type Text } from './input-text.ts';
import { inputError, type Note, RECORD_BYTES_MAX, type RecordOptions } from './record.ts';

const CONTROLS = { 0: '\0', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
const ESCAPES: Record<string, string> = { ...CONTROLS, '\\': '\\', "'": "'", '"': '"' };
const ESCAPE = /\\(.?)/gs;
/** Stands for a carriage return inside a cell. Decoded input never has a lone surrogate. */
export const HIDDEN = /\udc0d/gu;

/** MySQL does not escape a carriage return. This hides those that are not part of a line break. */
export async function* hideReturns(chunks: Text, options: RecordOptions, note: Note): Text {
  const isEnough = (text: string) => text.length > HEAD_LENGTH_MAX && text.includes('\n');
  const { head, all } = await peekText(chunks, isEnough, RECORD_BYTES_MAX);
  // The header shows how the rows end, because a name has no carriage return. A title may differ.
  const lines = head.split(/(?<=\n|\r(?!\n))/).slice((options.headerLine ?? 1) - 1);
  const header = lines.find((one) => one.includes('\t')) ?? lines.find((one) => one.trim());
  const sample = options.fields ? head : (header ?? '');
  if (!sample.includes('\n')) return yield* all;
  const keepsAll = !options.trim && /(?<!\r)\n/.test(sample);
  for await (const text of all) {
    if (keepsAll && text.includes('\r\n'))
      note('some rows end with a carriage return, which only --trim removes from text');
    yield text.replace(keepsAll ? /\r/g : /\r(?!\n)/g, '\udc0d');
  }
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
  if (!cell.includes('\\') || options.unescape || options.null?.includes(cell)) return false;
  return cell === '\\N' || [...cell.matchAll(ESCAPE)].every(([, letter]) => letter in ESCAPES);
}

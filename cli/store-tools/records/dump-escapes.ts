/** The backslash escapes in the text dumps of PostgreSQL, MySQL and ClickHouse, which never quote a cell. */
import { show } from '../../../common/arguments.ts';
import { inputError, type RecordOptions } from './record.ts';

const CONTROLS = { 0: '\0', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
const ESCAPES: Record<string, string> = { ...CONTROLS, '\\': '\\', "'": "'", '"': '"' };
const ESCAPE = /\\(.?)/gs;

/** Returns null for `\N`. Throws ERR_INVALID_ARGUMENT for an unknown escape. */
export function decodeEscapes(cell: string): string | null {
  if (cell === '\\N') return null;
  return cell.replace(ESCAPE, (whole, letter: string) => {
    if (letter in ESCAPES) return ESCAPES[letter];
    throw inputError(`--unescape cannot decode ${whole} in ${show(cell)}; write the dump as CSV`);
  });
}

/** Whether the cell would be stored with backslashes that may all be escapes. */
export function hasEscapes(cell: string, options: RecordOptions): boolean {
  if (!cell.includes('\\') || options.unescape || options.null?.includes(cell)) return false;
  return cell === '\\N' || [...cell.matchAll(ESCAPE)].every(([, letter]) => letter in ESCAPES);
}

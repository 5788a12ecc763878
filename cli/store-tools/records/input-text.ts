/** Decodes a byte stream into chunks of text. It never replaces an invalid character. */
import { TextDecoder } from 'node:util';
import { peek } from '../export-source.ts';
import { atLine, inputError } from './record.ts';

export type Text = AsyncGenerator<string, void>;

export const LINE_BREAKS = /\r\n|\r|\n/g;
/** The most characters that are inspected to detect the format and the header. */
export const HEAD_LENGTH_MAX = 256 * 1024;

/** The first bytes, in hexadecimal, of the files that are commonly mistaken for text in UTF-8 or UTF-16. */
const OTHER_FILES: readonly (readonly [RegExp, string])[] = [
  [/^504b0304/, 'a workbook or a ZIP archive'],
  [/^d0cf11e0/, 'an Excel workbook'],
  [/^(425a683.314159265359|fd377a585a00|28b52ffd|377abcaf271c)/, 'compressed, but not with gzip'],
  [/^53514c69746520666f726d6174203300/, 'an SQLite database'],
  [/^(5041523115|255044462d3.2e)/, 'Parquet or PDF'],
  [/^(fffe0000|0000feff|..000000|000000..)/, 'UTF-32 or binary'],
];
const SIGNATURE_BYTES = 16;
/** What Node's decoders return, instead of an error, for characters that ICU's tables lack. */
const SUBSTITUTES: Partial<Record<string, RegExp>> = {
  'euc-kr': /[\x80-\x9f]/,
  'euc-jp': /[\x80-\x9f]/,
  big5: /[\x80\p{Co}]/u,
  // biome-ignore lint/suspicious/noControlCharactersInRegex: ICU exchanges these three characters
  shift_jis: /[\x1a\x1c\x7f]/,
  'windows-874': /\p{Co}/u,
};

/**
 * Yields the text without its byte-order mark. A CRLF is never split between two chunks.
 * @param encoding The encoding of an input that has no byte-order mark.
 */
export async function* decodeText(
  source: AsyncIterable<Uint8Array>,
  encoding: string | undefined,
): Text {
  const { first, all } = await peek(source, SIGNATURE_BYTES);
  const decoder = new TextDecoder(encodingOf(first, encoding), { fatal: true });
  // A decoder does not report where it failed. This decoder stays one chunk behind, to find that place.
  const follower = new TextDecoder(decoder.encoding, { fatal: true });
  const substitutes = SUBSTITUTES[decoder.encoding];
  let line = 1;
  let heldBack = '';
  const decode = (bytes: Uint8Array, stream: boolean): string => {
    let valid: string;
    try {
      const text = heldBack + decoder.decode(bytes, { stream });
      const wrongAt = substitutes === undefined ? -1 : text.search(substitutes);
      if (wrongAt < 0) return text;
      valid = text.slice(0, wrongAt);
    } catch {
      valid = heldBack + validPrefix(follower, bytes);
    }
    const text = `the text is not valid ${decoder.encoding.toUpperCase()}`;
    const remedy = substitutes
      ? 'it may also have a character that Node cannot decode, so save the file as UTF-8'
      : 'save the file as UTF-8, or name its encoding, as in --encoding windows-1252';
    throw atLine(line + countLineBreaks(valid), inputError(`${text}; ${remedy}`));
  };
  for await (const bytes of all) {
    const decoded = decode(bytes, true);
    follower.decode(bytes, { stream: true });
    heldBack = decoded.endsWith('\r') ? '\r' : '';
    const text = decoded.slice(0, decoded.length - heldBack.length);
    line += countLineBreaks(text);
    yield text;
  }
  yield decode(new Uint8Array(0), false);
}

/**
 * Reads ahead until `isEnough` accepts the text, the input ends, or the text exceeds `lengthMax`.
 * Returns that text as `head`, and the complete input, including `head`, as `all`.
 */
export async function peekText(
  chunks: Text,
  isEnough: (head: string) => boolean,
  lengthMax = HEAD_LENGTH_MAX,
): Promise<{ readonly head: string; readonly all: Text }> {
  let head = '';
  while (head.length <= lengthMax && !isEnough(head)) {
    const next = await chunks.next();
    if (next.done) break;
    head += next.value;
  }
  async function* all(): Text {
    yield head;
    yield* chunks;
  }
  return { head, all: all() };
}

/** Removes the first `count` lines. */
export async function* skipLines(chunks: AsyncIterable<string>, count: number): Text {
  const breaks = new RegExp(LINE_BREAKS);
  let left = count;
  for await (const text of chunks) {
    breaks.lastIndex = 0;
    while (left > 0 && breaks.test(text)) left--;
    if (left === 0) yield text.slice(breaks.lastIndex);
  }
}

export function countLineBreaks(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++;
  return text.includes('\r') ? count + (text.match(/\r(?!\n)/g)?.length ?? 0) : count;
}

function encodingOf(first: Uint8Array, chosen: string | undefined): string {
  const start = Buffer.from(first.subarray(0, SIGNATURE_BYTES)).toString('hex');
  for (const [signature, kind] of OTHER_FILES) {
    if (signature.test(start))
      throw inputError(`the file is ${kind}; save the data as CSV or JSON in UTF-8`);
  }
  if (start.startsWith('efbbbf')) return 'utf-8';
  if (start.startsWith('fffe')) return 'utf-16le';
  if (start.startsWith('feff')) return 'utf-16be';
  // GB18030 extends GBK, for which Node returns private-use characters in place of some standard characters.
  if (chosen !== undefined) return chosen === 'gbk' ? 'gb18030' : chosen;
  // In UTF-16, one of the two bytes of an ASCII character is 0.
  if (first[0] === 0) return 'utf-16be';
  return first[1] === 0 ? 'utf-16le' : 'utf-8';
}

/** Returns the text before the first invalid byte. */
function validPrefix(decoder: TextDecoder, bytes: Uint8Array): string {
  let text = '';
  try {
    for (const byte of bytes) text += decoder.decode(Uint8Array.of(byte), { stream: true });
  } catch {
    // The caller reports the error.
  }
  return text;
}

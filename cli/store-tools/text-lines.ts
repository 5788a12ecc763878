/**
 * The lines of a text that arrives in pieces: UTF-8, or UTF-16 as some editors and spreadsheets save it, with
 * or without a byte-order mark, and with any line ends. Only one line at a time is in memory.
 */
import { TextDecoder } from 'node:util';
import { LineError } from '../../tango-objects/export/class-lines.ts';
import { peeked } from './export-source.ts';

export interface TextLine {
  /** From 1. */
  readonly number: number;
  /** Without white space around it; never empty. */
  readonly text: string;
}

const LINE_FEED = 0x0a;
const SLICE_BYTES = 16 * 1024 * 1024;

/** `wrong` makes the error of a line that is no text. */
export async function* textLines(
  source: AsyncIterable<Uint8Array>,
  wrong: (line: number, cause: LineError) => Error,
): AsyncGenerator<TextLine> {
  let number = 0;
  try {
    for await (const { bytes, isEnded } of splitLines(inUtf8(source))) {
      // Otherwise the file may have been cut, and half a character at its end is left out.
      const whole = decoded(new TextDecoder('utf-8', EXACT), bytes, !isEnded);
      // JSON has no line end within a value, so one by itself is that of an old system.
      for (const line of whole.replace(/\r$/, '').split('\r')) {
        number++;
        const text = line.trim();
        if (text !== '') yield { number, text };
      }
    }
  } catch (error) {
    throw error instanceof LineError ? wrong(number + 1, error) : error;
  }
}

/** A byte-order mark stays, and is white space to trim(). */
const EXACT = { fatal: true, ignoreBOM: true };

/** JSON begins with an ASCII character, whose other byte is 0 in UTF-16. */
async function* inUtf8(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const { first, all } = await peeked(source, 2);
  const [one, other] = first;
  const isLow = (one === 0xff && other === 0xfe) || (one !== 0 && other === 0);
  const isHigh = (one === 0xfe && other === 0xff) || (one === 0 && other !== 0);
  if (!isLow && !isHigh) return yield* all;
  const decoder = new TextDecoder(isLow ? 'utf-16le' : 'utf-16be', EXACT);
  for await (const piece of all) yield Buffer.from(decoded(decoder, piece, true));
}

function decoded(decoder: TextDecoder, bytes: Uint8Array, stream: boolean): string {
  try {
    if (bytes.length <= SLICE_BYTES) return decoder.decode(bytes, { stream });
    // Node refuses more bytes at once than a string has characters, even if the characters would fit.
    const head = decoder.decode(bytes.subarray(0, SLICE_BYTES), { stream: true });
    return head + decoded(decoder, bytes.subarray(SLICE_BYTES), stream);
  } catch (error) {
    if (error instanceof LineError) throw error;
    if (error instanceof RangeError) throw new LineError('the line is too long for a string');
    const encoding = decoder.encoding.toUpperCase();
    throw new LineError(`this is not text in ${encoding}: save the file as UTF-8`);
  }
}

interface BytesOfLine {
  readonly bytes: Uint8Array;
  /** A line feed follows. */
  readonly isEnded: boolean;
}

async function* splitLines(source: AsyncIterable<Uint8Array>): AsyncGenerator<BytesOfLine> {
  let parts: Uint8Array[] = [];
  for await (const piece of source) {
    let from = 0;
    for (let end = piece.indexOf(LINE_FEED); end >= 0; end = piece.indexOf(LINE_FEED, from)) {
      parts.push(piece.subarray(from, end));
      yield { bytes: parts.length === 1 ? parts[0] : Buffer.concat(parts), isEnded: true };
      parts = [];
      from = end + 1;
    }
    if (from < piece.length) parts.push(piece.subarray(from));
  }
  if (parts.length > 0) yield { bytes: Buffer.concat(parts), isEnded: false };
}

/**
 * Splits a byte stream into lines of text. It accepts UTF-8, and the UTF-16 that some editors and
 * spreadsheets write, with or without a byte-order mark and with any line endings. Only the lines of one
 * chunk are in memory at a time.
 */
import { TextDecoder } from 'node:util';
import { LineError } from '../../tango-objects/export/class-lines.ts';
import { peek } from './export-source.ts';
import { DATA_LENGTH_MAX, LineLimit } from './line-limit.ts';

export interface TextLine {
  /** The line number, starting at 1. */
  readonly number: number;
  /** The trimmed line, which is never empty. */
  readonly text: string;
}

const [LINE_FEED, CARRIAGE_RETURN] = [0x0a, 0x0d];
const CHECKED_BYTES_MIN = 1024;
/** The most bytes that are decoded in one call. */
const SLICE_BYTES = 16 * 1024 * 1024;

/**
 * Yields the non-empty lines of each chunk, because a promise per line would cost as much as parsing it.
 * `makeError` creates the error for a line that is too long or cannot be decoded. `checkStart` gets the start
 * of a long line whenever its length has doubled, until it returns true. It may throw a LineError.
 */
export async function* textLines(
  source: AsyncIterable<Uint8Array>,
  makeError: (line: number, cause: LineError) => Error,
  checkStart?: (start: Buffer) => boolean,
): AsyncGenerator<TextLine[]> {
  const decoder = new TextDecoder('utf-8', DECODER_OPTIONS);
  let number = 0;
  let lines: TextLine[] = [];
  let parts: Uint8Array[] = [];
  let [partBytes, checkAtBytes] = [0, CHECKED_BYTES_MIN];
  let limit: LineLimit | undefined;
  const endLine = (isEnded: boolean): void => {
    // A line without a terminator may be truncated, so ignore a partial character at its end.
    const whole = decode(decoder, parts.length === 1 ? parts[0] : Buffer.concat(parts), !isEnded);
    parts = [];
    partBytes = 0;
    limit = undefined;
    checkAtBytes = CHECKED_BYTES_MIN;
    // JSON values cannot contain a raw carriage return, so a lone one is a line ending.
    for (const line of (whole.endsWith('\r') ? whole.slice(0, -1) : whole).split('\r')) {
      number++;
      const text = line.trim();
      if (text !== '') lines.push({ number, text });
    }
  };
  try {
    for await (const piece of toUtf8(source)) {
      let from = 0;
      for (let end = piece.indexOf(LINE_FEED); end >= 0; end = piece.indexOf(LINE_FEED, from)) {
        parts.push(piece.subarray(from, end));
        endLine(true);
        from = end + 1;
      }
      // A carriage return in the last byte may be the start of a CRLF.
      const end = from + piece.subarray(from, -1).lastIndexOf(CARRIAGE_RETURN) + 1;
      if (end > from) {
        parts.push(piece.subarray(from, end));
        endLine(true);
      }
      if (end < piece.length) parts.push(piece.subarray(end));
      partBytes += piece.length - end;
      if (partBytes > DATA_LENGTH_MAX) (limit ??= new LineLimit()).check(parts);
      if (partBytes >= checkAtBytes)
        checkAtBytes = checkStart?.(Buffer.concat(parts)) === false ? 2 * partBytes : Infinity;
      if (lines.length > 0) yield lines;
      lines = [];
    }
    if (parts.length > 0) endLine(false);
    yield lines;
  } catch (error) {
    if (!(error instanceof LineError)) throw error;
    // An earlier line may have an error too, which is reported first.
    yield lines;
    throw makeError(number + 1, error);
  }
}

/** These decoder options preserve a byte-order mark, which trim() then removes as white space. */
const DECODER_OPTIONS = { fatal: true, ignoreBOM: true };

/**
 * Converts UTF-16 input to UTF-8. UTF-16 without a byte-order mark is detected by its first character: JSON
 * starts with ASCII, so one of the first two bytes is 0.
 */
async function* toUtf8(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const { first, all } = await peek(source, 2);
  const [byte0, byte1] = first;
  const isLittleEndian = (byte0 === 0xff && byte1 === 0xfe) || (byte0 !== 0 && byte1 === 0);
  const isBigEndian = (byte0 === 0xfe && byte1 === 0xff) || (byte0 === 0 && byte1 !== 0);
  if (!isLittleEndian && !isBigEndian) return yield* all;
  const decoder = new TextDecoder(isLittleEndian ? 'utf-16le' : 'utf-16be', DECODER_OPTIONS);
  for await (const piece of all) yield Buffer.from(decode(decoder, piece, true));
}

function decode(decoder: TextDecoder, bytes: Uint8Array, stream: boolean): string {
  try {
    if (bytes.length <= SLICE_BYTES) return decoder.decode(bytes, { stream });
    // Decode in slices: Node rejects more bytes than the maximum string length, even if the result would
    // fit.
    const head = decoder.decode(bytes.subarray(0, SLICE_BYTES), { stream: true });
    return head + decode(decoder, bytes.subarray(SLICE_BYTES), stream);
  } catch (error) {
    if (error instanceof LineError) throw error;
    if (error instanceof RangeError) throw new LineError('the line is too long for a string');
    const encoding = decoder.encoding.toUpperCase();
    throw new LineError(`the line is not valid ${encoding}: save the file as UTF-8`);
  }
}

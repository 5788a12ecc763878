/**
 * Encodes an error as JSON in `extra`, the variable-length part of a message. Only the code, the message,
 * the position, and the code and message of the cause are preserved.
 */
import { EXTRA_WORDS_MAX } from '../../actors/message.ts';
import { type PlainTangoError, TangoError } from '../../common/tango-error.ts';

const BYTES_MAX = 4 * EXTRA_WORDS_MAX;

interface EncodedError extends Omit<PlainTangoError, 'cause'> {
  readonly cause?: { readonly code?: string | undefined; readonly message: string } | undefined;
}

/**
 * Writes the error into `extra`, and returns the number of words used. Long messages are truncated to fit.
 */
export function encodeError(error: unknown, extra: Int32Array): number {
  const { code, message, position, cause } = TangoError.from(error);
  let bytes: Uint8Array;
  let length = BYTES_MAX;
  do {
    const truncate = (text: string): string =>
      text.length > length ? `${text.slice(0, length)}…` : text;
    const causeError = cause instanceof Error ? (cause as Error & { code?: string }) : undefined;
    const encoded = {
      code,
      message: truncate(message),
      position,
      cause: causeError && { code: causeError.code, message: truncate(causeError.message) },
    };
    bytes = new TextEncoder().encode(JSON.stringify(encoded));
    length /= 2;
  } while (bytes.length > BYTES_MAX);
  const count = Math.ceil(bytes.length / 4);
  const padded = new Uint8Array(4 * count).fill(0x20);
  padded.set(bytes);
  extra.set(new Int32Array(padded.buffer));
  return count;
}

export function decodeError(extra: Int32Array): TangoError {
  const bytes = new Uint8Array(extra.slice().buffer);
  const { code, message, position, cause } = JSON.parse(
    new TextDecoder().decode(bytes),
  ) as EncodedError;
  const details = position === undefined ? {} : { position };
  if (cause === undefined) return new TangoError(code, message, details);
  const causeError = new Error(cause.message);
  if (cause.code !== undefined) Object.assign(causeError, { code: cause.code });
  return new TangoError(code, message, { ...details, cause: causeError });
}

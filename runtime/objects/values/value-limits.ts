/** Size and depth limits for encoded values, and the error that the encoder uses internally. */
import type { TangoErrorCode } from '../../../common/tango-error.ts';

/**
 * The maximum nesting depth of an application value. Deeper nesting is rejected as a likely mistake.
 * docs/reference/objects.md states this limit and KEY_BYTES_MAX.
 */
export const DEPTH_MAX = 100;
/**
 * The maximum size of a change, and of a transaction's reads and changes together
 * (docs/guides/transactions.md).
 */
export const CHANGE_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The maximum length of a key: in characters for a string, and in encoded bytes otherwise. Keys are repeated
 * in every change and read set, and every thread stores them.
 */
export const KEY_BYTES_MAX = 64 * 1024;

export interface Limits {
  readonly depth: number;
  readonly bytes: number;
  /** What error messages call such a value. */
  readonly name?: string;
  /** The error code for a value that is too large. */
  readonly code?: TangoErrorCode;
}

/** Limits for states and other internal values, which may add DEPTH_MAX levels around application values. */
export const STATE: Limits = { depth: 2 * DEPTH_MAX, bytes: Number.POSITIVE_INFINITY };

/** Limits for the operation of a change. */
export const CHANGE: Limits = {
  depth: DEPTH_MAX,
  bytes: CHANGE_BYTES_MAX,
  name: 'change',
  code: 'ERR_ENTRY_TOO_LARGE',
};

/**
 * Limits for keys. encodeKey() enforces KEY_BYTES_MAX after encoding, so that its error can report the
 * length. The higher limit here stops the encoding itself: a repeated object is written in full each time, so
 * a small key can expand exponentially.
 */
export const KEY: Limits = { depth: DEPTH_MAX, bytes: 32 * KEY_BYTES_MAX, name: 'key' };

/** The reason why a value cannot be encoded, and the path of the offending part. */
export class EncodeFailure {
  /** The text that follows the path in the error message. */
  readonly reason: string;
  readonly cause: unknown;
  readonly code: TangoErrorCode;
  path = '';

  constructor(reason: string, cause?: unknown, code: TangoErrorCode = 'ERR_INVALID_ARGUMENT') {
    this.reason = reason;
    this.cause = cause;
    this.code = code;
  }
}

/** Prepends `path` to an EncodeFailure's path. Wraps other errors first: getters and proxies can throw. */
export function failureAt(path: string, error: unknown): EncodeFailure {
  const failure =
    error instanceof EncodeFailure ? error : new EncodeFailure('cannot be read', error);
  failure.path = path + failure.path;
  return failure;
}

/** How large an encoded value may be, and how it is refused. */
import type { TangoErrorCode } from '../../../common/tango-error.ts';

/** How deep a value of the application may be nested. Deeper nesting is taken for a mistake. */
export const DEPTH_MAX = 100;
/** The size of the largest change, and of everything that a transaction has read and changed. */
export const CHANGE_BYTES_MAX = 16 * 1024 * 1024;
/** A key is part of each change and each read set, and every thread keeps it: anything longer is data. */
export const KEY_BYTES_MAX = 64 * 1024;

export interface Limits {
  readonly depth: number;
  readonly bytes: number;
  /** What a value of that many bytes is called. */
  readonly name?: string;
  /** Of the error for one with more bytes. */
  readonly code?: TangoErrorCode;
}

/** A state contains values of the application, and may itself be nested as deeply. */
export const COMPOSED: Limits = { depth: 2 * DEPTH_MAX, bytes: Number.POSITIVE_INFINITY };

export const CHANGE: Limits = {
  depth: DEPTH_MAX,
  bytes: CHANGE_BYTES_MAX,
  name: 'change',
  code: 'ERR_ENTRY_TOO_LARGE',
};

/**
 * A key that is somewhat too long is encoded, so that the error tells its length. Keys have no references:
 * one that repeats the same objects again and again might never end.
 */
export const KEY: Limits = { depth: DEPTH_MAX, bytes: 32 * KEY_BYTES_MAX, name: 'key' };

/** Why a value cannot be written, and where in it. */
export class Refusal {
  /** The text that follows the place. */
  readonly because: string;
  readonly cause: unknown;
  readonly code: TangoErrorCode;
  place = '';

  constructor(because: string, cause?: unknown, code: TangoErrorCode = 'ERR_INVALID_ARGUMENT') {
    this.because = because;
    this.cause = cause;
    this.code = code;
  }
}

/** Adds `place` to an error from below it: getters and proxies may throw whatever they like. */
export function refusedAt(place: string, error: unknown): Refusal {
  const refusal = error instanceof Refusal ? error : new Refusal('cannot be read', error);
  refusal.place = place + refusal.place;
  return refusal;
}

/** Recognizes a failed allocation, which Node reports as a plain RangeError. */
import { TangoError } from '../../common/tango-error.ts';

/** Converts a failed allocation to ERR_OUT_OF_MEMORY with `advice`. Returns any other error unchanged. */
export function memoryError(error: unknown, advice: string): unknown {
  if (!(error instanceof RangeError && /allocation failed/.test(error.message))) return error;
  const text = `cannot allocate memory for the log: ${advice}`;
  return new TangoError('ERR_OUT_OF_MEMORY', text, { cause: error });
}

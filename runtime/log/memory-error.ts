/** The machine's refusal of memory: Node has a RangeError for it, and for much else. */
import { TangoError } from '../../common/tango-error.ts';

/** `error`, or ERR_OUT_OF_MEMORY with it as its cause and with `advice`. */
export function memoryError(error: unknown, advice: string): unknown {
  if (!(error instanceof RangeError && /allocation failed/.test(error.message))) return error;
  const text = `the machine has no memory left for the log: ${advice}`;
  return new TangoError('ERR_OUT_OF_MEMORY', text, { cause: error });
}

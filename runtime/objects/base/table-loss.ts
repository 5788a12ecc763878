/** Lets a call finish although its view has lost its table to a trim (protocol.md#tables-in-the-file). */
import { withUnknownOutcome } from '../../../common/tango-error.ts';
import { outcomeTrimmedError } from '../records/change-errors.ts';
import type { Position } from '../records/log.ts';
import type { ObjectBinding } from './object-binding.ts';

/** Calls `read`, and calls it again on the reloaded view if it loses its table. It must change nothing. */
export function repeatIfLost<T>(binding: ObjectBinding, read: () => T): T {
  try {
    return read();
  } catch (error) {
    return repeatAfter(error, binding, read);
  }
}

/** The second half of repeatIfLost(), for a call that is too frequent to create a function each time. */
export function repeatAfter<T>(error: unknown, binding: ObjectBinding, read: () => T): T {
  if (binding.repeatRead === undefined) throw error;
  return binding.repeatRead(error, read);
}

/** The result of a change that a view could not apply. The reload of the view applies the change again. */
export class DeferredResult {
  readonly #position: Position;
  readonly #reload: () => void;
  #result: { readonly value: unknown } | undefined;

  constructor(position: Position, reload: () => void) {
    this.#position = position;
    this.#reload = reload;
  }

  /** Only the first call has an effect. */
  resolve(value: unknown): void {
    this.#result ??= { value };
  }

  /** May block. Throws ERR_TRIMMED if the view was reloaded from a checkpoint that includes the change. */
  take(): unknown {
    try {
      if (this.#result === undefined) this.#reload();
    } catch (error) {
      throw withUnknownOutcome(error);
    }
    if (this.#result === undefined) throw outcomeTrimmedError(this.#position);
    return this.#result.value;
  }
}

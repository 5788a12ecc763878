/** An operation of a simulated client, and how it ended. */
import { TangoError, type TangoErrorCode } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { Position } from '../log/log-entry.ts';

/** How an operation ended, as plain data. */
export type Outcome<T> =
  | { readonly kind: 'done'; readonly value: T }
  | {
      readonly kind: 'failed';
      readonly code: TangoErrorCode;
      readonly position?: Position;
    };

/** A pending operation. `outcome` is set when it completes. */
export class Operation<T> {
  outcome: Outcome<T> | undefined;
  /** The error code and message, if the operation failed. */
  reason = '';
  readonly #onEnd: ((outcome: Outcome<T>) => void) | undefined;

  constructor(onEnd?: (outcome: Outcome<T>) => void) {
    this.#onEnd = onEnd;
  }

  done(value: T): void {
    this.#end({ kind: 'done', value });
  }

  /** Records a TangoError as the outcome. Any other error is a bug and is rethrown to fail the run. */
  failed(error: unknown): void {
    if (!(error instanceof TangoError)) throw error;
    const { code, position } = error;
    this.reason = `${code}: ${error.message}`;
    const failed = { kind: 'failed', code } as const;
    this.#end(position === undefined ? failed : { ...failed, position });
  }

  #end(outcome: Outcome<T>): void {
    assert(this.outcome === undefined, 'an operation ends once');
    this.outcome = outcome;
    this.#onEnd?.(outcome);
  }
}

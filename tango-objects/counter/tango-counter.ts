/** A number that threads add to, and that hands out unique numbers (Tango, section 3). */

import { checkInteger } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { checkStoredNumber } from '../../common/unknown-format.ts';
import { ReplicatedObject } from '../../runtime/objects/base/replicated-object.ts';
import { GROWTH_OF } from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';

/**
 * Every operation is O(1). What conflicts in transactions is in docs/guides/objects.md. Errors: see
 * TangoObject.
 */
export class TangoCounter extends ReplicatedObject<number> {
  static readonly typeName: string = 'counter';

  /** For change feeds: the number that is added. */
  static describe(operation: unknown): unknown {
    checkStoredNumber('operation', 'counter', operation);
    return operation;
  }

  #value = 0;

  /** The sum of everything that was added; 0 at first. Linearizable; blocks only for an unfinished entry. */
  get value(): number {
    return this.query(() => this.#value);
  }

  /**
   * Adds `n`, a safe integer of either sign; resolves to the new sum. In a transaction this reads the
   * counter: use `increase` if the sum does not matter. If it would not be a safe integer, the change is
   * refused with ERR_INVALID_ARGUMENT.
   */
  add(n = 1): Promise<number> {
    return this.change<number>(n);
  }

  /** As add; blocks. */
  addSync(n = 1): number {
    return this.changeSync<number>(n);
  }

  /**
   * As add, but reads nothing: resolves once the change is in the log, and only transactions that read the
   * sum have to run again. If the sum would not be a safe integer, it silently changes nothing.
   */
  increase(n = 1): Promise<void> {
    return this.write(n);
  }

  /** As increase; blocks. */
  increaseSync(n = 1): void {
    this.writeSync(n);
  }

  /** A unique number: 0, 1, 2 … if the counter is used for nothing else. Errors as add. */
  next(): Promise<number> {
    return this.add(1).then((sum) => sum - 1);
  }

  /** As next; blocks. */
  nextSync(): number {
    return this.addSync(1) - 1;
  }

  protected override check(n: number): void {
    checkInteger('n', n, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  }

  protected override hasEffect(n: number): boolean {
    return n !== 0 && Number.isSafeInteger(this.#value + n);
  }

  protected apply(n: number): number | TangoError {
    checkStoredNumber('operation', 'counter', n);
    const sum = this.#value + n;
    if (!Number.isSafeInteger(sum)) {
      const text = `the sum would not be a safe integer: value=${this.#value}, n=${n}`;
      return new TangoError('ERR_INVALID_ARGUMENT', text, { object: this.name });
    }
    this.#value = sum;
    return sum;
  }

  /** @internal The sum takes at most nine bytes. */
  protected [GROWTH_OF](): number {
    return 0;
  }

  protected checkpoint(): unknown {
    return this.#value;
  }

  protected restore(state: unknown): void {
    checkStoredNumber('state', 'counter', state);
    this.#value = state;
  }

  protected override tryOut(): Undo {
    const value = this.#value;
    return nestable(() => {
      this.#value = value;
    });
  }
}

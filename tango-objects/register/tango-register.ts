/** One value (Tango, section 3, figure 3). */

import { unknownFormat } from '../../common/unknown-format.ts';
import { ReplicatedObject } from '../../runtime/objects/base/replicated-object.ts';
import { GROWTH_OF, overwriteGrowth } from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import type { RegisterChange } from '../base/change-types.ts';
import { isSame } from '../base/same-value.ts';
import { contentOf, type Kept, keep, shown } from '../base/stored-value.ts';

/** The value to set, and what must be there before. */
type Operation<T> = readonly [value: T] | readonly [value: T, expected: T | undefined];

/**
 * Every operation is O(1), apart from encoding the value and, for compareAndSet, comparing two values,
 * which take time in proportion to their size. Errors: see TangoObject.
 */
export class TangoRegister<T = unknown> extends ReplicatedObject<Operation<T>> {
  static readonly typeName: string = 'register';

  /** For change feeds. */
  static describe(operation: unknown): RegisterChange {
    checkOperation(operation);
    const [value, expected] = operation as Operation<unknown>;
    return (operation as unknown[]).length === 1 ? { set: value } : { expected, set: value };
  }

  #value: Kept<T | undefined>;

  /** undefined before the first set. Linearizable. Frozen, or the reader's own copy, as in a TangoMap. */
  get(): T | undefined {
    return this.query(() => shown(this.#value));
  }

  /** Resolves once the value is in the log. */
  set(value: T): Promise<void> {
    return this.write([value]);
  }

  /** As set; blocks. */
  setSync(value: T): void {
    this.writeSync([value]);
  }

  /**
   * Sets `value` if the register holds `expected` at that place in the log; resolves to whether it did.
   * Values are compared strictly, by their content (util.isDeepStrictEqual).
   */
  compareAndSet(expected: T | undefined, value: T): Promise<boolean> {
    return this.change([value, expected]);
  }

  /** As compareAndSet; blocks. */
  compareAndSetSync(expected: T | undefined, value: T): boolean {
    return this.changeSync([value, expected]);
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    return operation.length === 1 || isSame(contentOf(this.#value), operation[1]);
  }

  protected apply(operation: Operation<T>): boolean {
    checkOperation(operation);
    if (!this.hasEffect(operation)) return false;
    this.#value = keep(operation[0]);
    return true;
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>): number {
    checkOperation(operation);
    return this.hasEffect(operation) ? overwriteGrowth(contentOf(this.#value), operation[0]) : 0;
  }

  protected checkpoint(): unknown {
    return contentOf(this.#value);
  }

  protected restore(state: unknown): void {
    this.#value = keep(state as T | undefined);
  }

  /** The value is never changed in place. */
  protected override tryOut(): Undo {
    const value = this.#value;
    return nestable(() => {
      this.#value = value;
    });
  }
}

/** Its operations have no code: their length tells them apart. */
function checkOperation(operation: unknown): void {
  const length = Array.isArray(operation) ? operation.length : 0;
  if (length === 1 || length === 2) return;
  throw unknownFormat('operation', `type=register, length=${length}`);
}

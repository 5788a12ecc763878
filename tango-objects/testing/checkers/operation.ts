/** Recorded operations, and the sequential model that they are checked against. */
import type { Interval } from './event-order.ts';

/** One call by one client. The interval starts before the call is made and ends after it returns. */
export interface Operation<Input, Output = unknown> extends Interval {
  readonly input: Input;
  /**
   * Ignored if `return` is Infinity. Such an operation may have taken effect at any time after its call, or
   * never. Omit operations that are known to have had no effect from the history.
   */
  readonly output?: Output;
  /** The client's name in explanations. */
  readonly client?: string | number;
}

/** The sequential specification of an object. */
export interface Model<State, Input, Output = unknown> {
  init(): State;
  /** Must not mutate `state`. */
  step(state: State, input: Input): { readonly state: State; readonly output: Output };
  /** Returns a string that is equal for two states exactly if the states are equal. */
  key(state: State): string;
  /** Returns the operation's partition. Partitions are independent. By default there is one partition. */
  partition?(input: Input): unknown;
  /**
   * Returns whether `output` is acceptable when the model returns `expected`. The default is value
   * equality.
   */
  accepts?(expected: Output, output: Output): boolean;
  /** Formats an input. The default uses `util.inspect`. */
  describe?(input: Input): string;
}

/** The format of list transactions in a history. */
import type { Interval } from './event-order.ts';

export type ListKey = string | number;

export type ListValue = string | number;

export type ListOperation =
  /** `value` must be appended to this list only once in the whole history. */
  | { readonly type: 'append'; readonly key: ListKey; readonly value: ListValue }
  /** `values` is the list that was read, including the transaction's own appends, or undefined if unknown. */
  | { readonly type: 'read'; readonly key: ListKey; readonly values?: readonly ListValue[] };

export interface Transaction extends Interval {
  readonly operations: readonly ListOperation[];
  /**
   * 'fail' means that the transaction certainly did not take effect, so no other transaction may observe
   * it. An 'unknown' transaction counts as committed, at any time after its call, if a committed
   * transaction read one of its appends. Otherwise it is ignored, along with its reads.
   */
  readonly outcome: 'ok' | 'fail' | 'unknown';
  /** Transactions with the same `thread` must take effect in the order of their calls. */
  readonly thread?: number;
  /** The name used in explanations. The default is `T` followed by the index in the history. */
  readonly name?: string;
}

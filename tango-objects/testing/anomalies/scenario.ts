/** A scenario: transactions, each on its own client, and their permitted outcomes. */
import type { Execution } from './execution.ts';
import type { Fault, Mode } from './mode.ts';
import type { TransactionSpec } from './transaction-spec.ts';

export interface Scenario {
  readonly name: string;
  /** Additional keys that start out absent. The keys x = 10 and y = 20 always exist. */
  readonly keys?: string;
  readonly transactions: readonly TransactionSpec[];
  /** Checks an execution, throwing on a violation, and returns a label for its outcome. */
  expect(execution: Execution): string;
  /**
   * The exact set of labels that must occur for each fault. A fault that is omitted uses the labels of
   * `none`.
   */
  readonly outcomes: { readonly none: readonly string[] } & {
    readonly [fault in Fault]?: readonly string[];
  };
  /** The fault that the scenario is about. A short run uses only this fault. */
  readonly about?: Fault;
  /** Whether the log is trimmed, which may abort a commit without a conflict. */
  readonly trims?: boolean;
  /** Whether fault-free runs also interleave individual requests. Feasible only for two clients. */
  readonly isFine?: boolean;
  /**
   * Overrides the default modes: all layouts and faults, at the finest grain that the number of clients
   * allows.
   */
  readonly modes?: readonly Mode[];
}

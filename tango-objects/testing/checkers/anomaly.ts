/** The anomalies of a transaction history, named as in Adya's thesis and in Elle. */
import type { Transaction } from './list-transaction.ts';

export type DirectAnomaly =
  /** A read includes an append by a failed transaction. */
  | 'G1a'
  /** A read ends with an intermediate append: the same transaction appended to the list again. */
  | 'G1b'
  /** A transaction misses its own appends, or reads a list twice with different results. */
  | 'internal'
  /** A read includes a value that no transaction appended. */
  | 'garbage-read'
  /** A read includes the same append twice. */
  | 'duplicate'
  /** Two reads disagree on the order of appends, or a read contradicts the order within a transaction. */
  | 'incompatible-order';

/** Cycles, classified by the kinds of their edges. */
type Cyclic =
  /** Only ww edges. */
  | 'G0'
  /** Both ww and wr edges. */
  | 'G1c'
  /** Exactly one rw edge. */
  | 'G-single'
  /** Several rw edges. */
  | 'G2-item';

/**
 * The suffix `-realtime` means that the cycle needs a real-time edge: it violates only strict
 * serializability.
 */
export type CycleAnomaly = Cyclic | `${Cyclic}-realtime`;

export interface Dependency {
  readonly kind: 'ww' | 'wr' | 'rw' | 'realtime';
  readonly from: Transaction;
  readonly to: Transaction;
  /** Explains why `from` must precede `to`. */
  readonly why: string;
}

export interface Anomaly {
  readonly type: DirectAnomaly | CycleAnomaly;
  readonly transactions: readonly Transaction[];
  /** The edges of the cycle. Empty for an anomaly that is not a cycle. */
  readonly dependencies: readonly Dependency[];
  readonly explanation: string;
}

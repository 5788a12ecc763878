/** The record of one attempt of a transaction. */
import type { ListOperation } from '../checkers/list-transaction.ts';
import type { TransactionSpec } from './transaction-spec.ts';

/** 'aborted' means that the transaction aborted itself, and 'failed' that it threw any other error. */
export type Outcome = 'unfinished' | 'committed' | 'conflict' | 'aborted' | 'failed';

export class Attempt {
  readonly spec: TransactionSpec;
  /** Counts from 0. Each retry after a conflict is a new attempt. */
  readonly number: number;
  /** Times in half steps of the execution. `begun` is when the snapshot became known. */
  call = 0;
  begun = Number.POSITIVE_INFINITY;
  return = Number.POSITIVE_INFINITY;
  outcome: Outcome = 'unfinished';
  /** The code of the error that ended the attempt. */
  code = '';
  /** The snapshot position, or -1 if there is none yet. */
  snapshot = -1;
  result: unknown;
  operations: ListOperation[] = [];
  /** The lists read from the view, without the attempt's own changes. */
  found = new Map<string, readonly string[]>();
  /** The keys that were read. `undefined` stands for a read of whole objects. */
  readonly reads = new Set<string | undefined>();

  constructor(spec: TransactionSpec, number: number) {
    this.spec = spec;
    this.number = number;
  }

  get name(): string {
    return this.number === 0 ? this.spec.name : `${this.spec.name}.${this.number + 1}`;
  }

  get writes(): string[] {
    return this.operations.flatMap((one) => (one.type === 'append' ? [String(one.key)] : []));
  }

  /** Clears the record before the transaction function runs again. */
  restart(): void {
    this.operations = [];
    this.found = new Map();
  }
}

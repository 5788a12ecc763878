/** Converts the records of stress clients into histories for the checkers, and summarizes the results. */

import type { ListOperation, Transaction } from '../checkers/list-transaction.ts';
import type { FoundLists, PlannedOperation, PlannedTransaction } from './list-client.ts';
import type { ClientRecord } from './object-client.ts';

/**
 * Converts records into transactions. A nested transaction that threw becomes a separate failed
 * transaction.
 */
export function transactionsOf(records: readonly ClientRecord[]): Transaction[] {
  return records.flatMap((record) => {
    const plan = record.input as PlannedTransaction;
    const { operations, nestedFrom = operations.length, nestedThrows } = plan;
    const effective = nestedThrows ? operations.slice(0, nestedFrom) : operations;
    const found = record.outcome === 'ok' ? (record.output as FoundLists) : undefined;
    const { outcome, call } = record;
    const name = `${describe(plan)} of client ${record.client}`;
    const outer = effective.flatMap((one, i) => operationsOf(one, found?.[i]));
    const times = { call, return: record.return };
    const transaction: Transaction = {
      operations: outer,
      outcome,
      ...times,
      name,
      thread: record.client,
    };
    if (!nestedThrows) return [transaction];
    const undone = operations.slice(nestedFrom).flatMap((one) => operationsOf(one, undefined));
    const given: Transaction = {
      operations: undone,
      outcome: 'fail',
      ...times,
      name: `nested, ${name}`,
    };
    return [transaction, given];
  });
}

/** A read-modify-write append becomes a read followed by an append. */
function operationsOf(
  { type, key, value = 0 }: PlannedOperation,
  values: readonly number[] | null | undefined,
): ListOperation[] {
  const reads: ListOperation[] = values ? [{ type: 'read', key, values }] : [];
  return type === 'read' ? reads : [...reads, { type, key, value }];
}

function describe({ how, contended, retries, throws }: PlannedTransaction): string {
  const lists = contended ? 'contended' : 'other';
  return [how, lists, `${retries} retries`, ...(throws ? ['gives up'] : [])].join(' ');
}

/** Counts the contended transactions that could have conflicted, and how many of them aborted. */
export function contentionOf(records: readonly ClientRecord[]): { ended: number; aborted: number } {
  let ended = 0;
  let aborted = 0;
  for (const { input, outcome, output } of records) {
    const { contended, operations, throws } = input as PlannedTransaction;
    if (!contended || throws || operations.every(({ type }) => type === 'read')) continue;
    if (outcome === 'ok') ended++;
    if (outcome !== 'fail' || output !== 'ERR_CONFLICT') continue;
    ended++;
    aborted++;
  }
  return { ended, aborted };
}

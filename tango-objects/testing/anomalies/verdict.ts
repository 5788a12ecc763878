/** The checks that every execution of every scenario must pass. */

import type { Transaction } from '../checkers/list-transaction.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import type { Attempt } from './attempt.ts';
import type { Execution } from './execution.ts';
import type { Host } from './host.ts';
import type { ValueAtPosition } from './recorded-map.ts';

export const INITIALLY = 'T0';

/** Throws on any violation. `hosts` are the live hosts, all played to the end of the log. */
export function checkExecution(execution: Execution, hosts: readonly Host[], trims: boolean): void {
  checkViews(hosts);
  for (const attempt of execution.attempts) checkOutcome(execution, attempt, trims);
  const { explanation, verdict } = checkStrictSerializability(historyOf(execution));
  if (verdict !== 'ok') throw new Error(explanation);
}

/** Checks that all views of an object are equal at the same position. */
function checkViews(hosts: readonly Host[]): void {
  const first = new Map<string, string>();
  for (const host of hosts) {
    for (const [name, digest] of host.digests()) {
      const other = first.get(name);
      if (other === undefined) first.set(name, digest);
      else if (other !== digest) throw new Error(`views of ${name} differ: ${other}, ${digest}`);
    }
  }
}

/**
 * Checks that the outcome reported to the client matches the log, and that the log follows the commit rule:
 * an attempt takes effect exactly if nothing that it read changed between its snapshot and its position.
 */
function checkOutcome(execution: Execution, attempt: Attempt, trims: boolean): void {
  const { name, outcome, code } = attempt;
  const happened = execution.happened(attempt);
  if (outcome === 'failed') throw new Error(`${name} has failed: ${code}`);
  if (outcome === 'committed' && !happened) throw new Error(`${name} is lost`);
  if ((outcome === 'conflict' || outcome === 'aborted') && happened) {
    throw new Error(`${name} took effect, but its client received: ${outcome}`);
  }
  const changes = changesSince(execution, attempt);
  const position = execution.positionOf(attempt);
  const stale = changes.find((one) => one.position < position);
  if (stale !== undefined)
    throw new Error(`${name} read what ${stale.value} has changed before it`);
  if (outcome === 'conflict' && changes.length === 0 && !trims) {
    throw new Error(`${name} is in conflict with no other`);
  }
}

/** Returns other transactions' changes to the attempt's read set since its snapshot. */
function changesSince(execution: Execution, { name, reads, snapshot }: Attempt): ValueAtPosition[] {
  const keys = reads.has(undefined) ? [...execution.lists.keys()] : [...reads];
  return keys
    .flatMap((key) => execution.lists.get(key ?? '') ?? [])
    .filter(({ value, position }) => position >= snapshot && !value.endsWith(` ${name}`));
}

function historyOf(execution: Execution): Transaction[] {
  const { attempts, lists } = execution;
  const times = attempts.flatMap((one) => [one.call, one.begun, one.return]);
  const end = 1 + Math.max(...times.filter(Number.isFinite));
  const keys = [...lists.keys()];
  const initial = keys.flatMap((key) =>
    (lists.get(key) ?? [])
      .filter(({ value }) => value.endsWith(` ${INITIALLY}`))
      .map(({ value }) => ({ type: 'append' as const, key, value })),
  );
  const finally_ = keys.map((key) => ({
    type: 'read' as const,
    key,
    values: (lists.get(key) ?? []).map(({ value }) => value),
  }));
  return [
    { operations: initial, outcome: 'ok', call: -2, return: -1, name: INITIALLY },
    ...attempts.flatMap(transactionsOf),
    { operations: finally_, outcome: 'ok', call: end, return: end + 1, name: 'the end' },
  ];
}

/**
 * Returns the attempt, plus a read-only transaction with its reads. Whatever the outcome, the reads must
 * come from one snapshot, taken when the attempt began (opacity).
 */
function transactionsOf(attempt: Attempt): Transaction[] {
  const { name, call, begun, operations, outcome, found } = attempt;
  const reads = [...found].map(([key, values]) => ({ type: 'read' as const, key, values }));
  const snapshot: Transaction[] =
    reads.length === 0 || begun === Number.POSITIVE_INFINITY
      ? []
      : [{ operations: reads, outcome: 'ok', call, return: begun, name: `the reads of ${name}` }];
  const reported = outcome === 'committed' ? 'ok' : outcome === 'unfinished' ? 'unknown' : 'fail';
  return [...snapshot, { operations, outcome: reported, call, return: attempt.return, name }];
}

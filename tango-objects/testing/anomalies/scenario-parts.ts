/** Building blocks of scenarios: simple transactions, and labels for their outcomes. */
import type { Execution } from './execution.ts';
import type { TransactionApi, TransactionSpec } from './transaction-spec.ts';

/** Returns a transaction that sets keys in the given order without reading. */
export function blind(name: string, changes: Record<string, number>): TransactionSpec {
  return {
    name,
    keys: Object.keys(changes).join(''),
    *body(s: TransactionApi) {
      for (const [i, [key, value]] of Object.entries(changes).entries()) {
        if (i > 0) yield;
        s.set(key, value);
      }
    },
  };
}

/** Returns a read-only transaction that reads keys in the given order. */
export function reader(name: string, keys: string): TransactionSpec {
  return {
    name,
    keys,
    isReadOnly: true,
    *body(s: TransactionApi) {
      const values: (number | undefined)[] = [];
      for (const key of keys) {
        if (values.length > 0) yield;
        values.push(s.get(key));
      }
      return values;
    },
  };
}

/** Scans all keys and returns the matching values. */
export function valuesOf(s: TransactionApi, isWanted: (value: number) => boolean): number[] {
  return [...s.scan().values()].filter(isWanted);
}

/** Returns the names of the transactions that took effect. */
export function happened(e: Execution, names = ['T1', 'T2']): string {
  const those = names.filter((name) => e.happened(e.of(name)));
  return those.length === 0 ? 'none' : those.join(' and ');
}

/** Returns a transaction's result as text if its commit was acknowledged, and otherwise 'nothing'. */
export function resultOf(e: Execution, name: string): string {
  const { outcome, result } = e.of(name);
  return outcome === 'committed' ? String(result) : 'nothing';
}

/** Returns the results of T1 and T2 if both commits were acknowledged, and otherwise 'not both'. */
export function bothResults(e: Execution): string {
  const isBoth = ['T1', 'T2'].every((name) => e.of(name).outcome === 'committed');
  return isBoth ? `${e.of('T1').result},${e.of('T2').result}` : 'not both';
}

/** Returns the final values of the given keys. */
export function last(e: Execution, keys = 'xy'): string {
  return [...keys].map((key) => e.last(key)).join();
}

export function oneOf(value: string, allowed: readonly string[]): void {
  if (allowed.includes(value)) return;
  throw new Error(`${value} is not one of ${allowed.join(' | ')}`);
}

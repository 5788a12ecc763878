/**
 * The invariants of the `money` workload. Every check throws at the first difference.
 *
 *   checkBooks       in any snapshot of any thread, no money is created or lost
 *   checkCounted     the tellers' counters agree with the number of recorded transfers
 *   checkSameState   two threads have the same final state
 *   checkTransfers   at the end of a round, the recorded transfers match the acknowledged outcomes
 *   checkBalances    at any point in a round, the balances match the recorded transfers
 */
import { type Books, OPENING_BALANCE } from './bank.ts';
import { type KnownTransfer, TransferState } from './transfer-record.ts';

function mismatchError(where: string, expected: string, found: unknown): Error {
  return new Error(`${where}: expected ${expected}, found ${found}`);
}

/** Checks the sum, the balances and the receipts. `accounts` is the expected number of accounts. */
export function checkBooks(books: Books, accounts: number, where: string): void {
  const { sum, lowest, transfers, receipts } = books;
  const wanted = accounts * OPENING_BALANCE;
  if (books.accounts !== accounts)
    throw mismatchError(where, `${accounts} accounts`, books.accounts);
  if (sum !== wanted) throw mismatchError(where, `a sum of ${wanted}`, sum);
  if (lowest < 0) throw mismatchError(where, 'no balance below 0', lowest);
  if (receipts !== transfers) throw mismatchError(where, `${transfers} receipts`, receipts);
}

/** Checks that the teller counters have grown from `countedBefore` by exactly the number of transfers. */
export function checkCounted(books: Books, countedBefore: number, where: string): void {
  const counted = books.counted - countedBefore;
  if (counted === books.transfers) return;
  throw mismatchError(where, `${books.transfers} transfers counted`, counted);
}

export function checkSameState(books: Books, others: Books, where: string): void {
  const show = ({ transfers, digest }: Books): string => `${transfers} transfers, digest ${digest}`;
  if (show(books) !== show(others)) throw mismatchError(where, show(others), show(books));
}

export interface CheckedTransfers {
  /** The number of acknowledged transfers that were found. */
  readonly moved: number;
  /** The number of transfers with an unknown outcome. */
  readonly unknown: number;
  /** The number of transfers with an unknown outcome that were found. */
  readonly tookEffect: number;
}

/** The state at the end of a round, or at a position within it. */
export interface RoundState {
  /** The balance of every account at the beginning of the round. */
  readonly before: ReadonlyMap<number, number>;
  readonly balances: ReadonlyMap<number, number>;
  readonly transfers: Pick<ReadonlyMap<number, number>, 'get' | 'has' | 'size'>;
}

/**
 * Checks that every acknowledged transfer exists. A transfer with an unknown outcome may or may not exist,
 * and no other transfer may exist.
 */
export function checkTransfers(
  known: Iterable<KnownTransfer>,
  { transfers }: Pick<RoundState, 'transfers'>,
): CheckedTransfers {
  let [moved, unknown, tookEffect] = [0, 0, 0];
  for (const { id, amount, state } of known) {
    const recorded = transfers.get(id);
    const isUnknown = state === TransferState.BEGUN || state === TransferState.UNKNOWN;
    if (isUnknown) unknown++;
    if (recorded === undefined) {
      if (state !== TransferState.MOVED) continue;
      throw mismatchError(`transfer ${id}`, 'an acknowledged transfer', 'none');
    }
    if (state === TransferState.MOVED) moved++;
    else if (isUnknown) tookEffect++;
    else
      throw mismatchError(
        `transfer ${id}`,
        'none, because it did not commit',
        `a transfer of ${recorded}`,
      );
    if (recorded !== amount)
      throw mismatchError(`transfer ${id}`, `an amount of ${amount}`, recorded);
  }
  if (transfers.size !== moved + tookEffect) {
    throw mismatchError(
      'transfers',
      `${moved + tookEffect} (the number that the records account for)`,
      transfers.size,
    );
  }
  return { moved, unknown, tookEffect };
}

/** Checks that applying each recorded transfer once to the initial balances yields the current balances. */
export function checkBalances(
  known: Iterable<KnownTransfer>,
  { before, balances, transfers }: RoundState,
  where: string,
): void {
  const expected = new Map(before);
  for (const { id, from, to, amount } of known) {
    if (!transfers.has(id)) continue;
    expected.set(from, (expected.get(from) ?? 0) - amount);
    expected.set(to, (expected.get(to) ?? 0) + amount);
  }
  for (const [account, balance] of expected) {
    const found = balances.get(account);
    if (found === balance) continue;
    throw mismatchError(`${where}, account ${account}`, `a balance of ${balance}`, found);
  }
}

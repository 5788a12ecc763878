/**
 * One thread's view of the objects of the `money` workload: a map of accounts, a map of completed
 * transfers, a counter per teller, and a queue of receipts. A teller is a loop that makes one transfer at a
 * time. Each transfer queues a receipt, and tellers periodically file receipts: they dequeue them and add
 * their number to another counter. To audit is to read the `Books` and check them (check-money.ts).
 */
import type { Tango, TangoCounter, TangoMap, TangoSnapshot } from '../../../index.ts';

/** The parameters shared by all threads. Must be structured-cloneable. */
export interface MoneyWorkload {
  readonly threads: number;
  readonly accounts: number;
  /** The number of tellers per thread, which is also the number of transfers in flight per thread. */
  readonly window: number;
}

export interface Transfer {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly amount: number;
}

/** A summary of the objects at one position of the log. */
export interface Books {
  /** The sum of all accounts. */
  readonly sum: number;
  readonly accounts: number;
  /** The lowest balance. */
  readonly lowest: number;
  /** The number of transfers since the last closeBooks(). */
  readonly transfers: number;
  /** The number of queued receipts plus the number already filed. */
  readonly receipts: number;
  /** The sum of the teller counters that this Bank has opened. closeBooks() does not reset them. */
  readonly counted: number;
  /** A digest of the balances, in account order. */
  readonly digest: number;
}

export const OPENING_BALANCE = 1000;
/** Matches the names of all objects of a bank. */
export const OBJECT_NAMES =
  /^(accounts|transfers|receipts|receipts filed|transfers of teller \d+ of thread \d+)$/;
/** How many accounts one transaction creates. */
const ACCOUNTS_PER_TRANSACTION = 200;
/** The most receipts that one transaction dequeues. */
const RECEIPTS_PER_TRANSACTION = 128;

/** Opens the bank's objects in a log or a snapshot, including the teller counters of `threads`. */
async function objectsOf(
  tango: Tango | TangoSnapshot,
  { window }: MoneyWorkload,
  threads: readonly number[],
) {
  const counters: TangoCounter[] = [];
  for (const thread of threads) {
    for (let teller = 0; teller < window; teller++) {
      counters.push(await tango.counter(`transfers of teller ${teller} of thread ${thread}`));
    }
  }
  return {
    accounts: await tango.map<number, number>('accounts'),
    transfers: await tango.map<number, number>('transfers'),
    receipts: await tango.queue<number>('receipts'),
    filed: await tango.counter('receipts filed'),
    counters,
  };
}

export class Bank {
  readonly accounts: Iterable<[number, number]> & Pick<TangoMap<number, number>, 'size'>;
  readonly transfers: Pick<TangoMap<number, number>, 'get' | 'has' | 'size'>;
  readonly #objects: Awaited<ReturnType<typeof objectsOf>>;

  private constructor(objects: Awaited<ReturnType<typeof objectsOf>>) {
    this.accounts = objects.accounts;
    this.transfers = objects.transfers;
    this.#objects = objects;
  }

  /** Opens the objects. See objectsOf for the arguments. */
  static async of(...args: Parameters<typeof objectsOf>): Promise<Bank> {
    return new Bank(await objectsOf(...args));
  }

  /** Creates any of the first `count` accounts that do not exist yet. Called once, by one thread. */
  async createAccounts(tango: Tango, count: number): Promise<void> {
    const { accounts } = this.#objects;
    for (let first = 0; first < count; first += ACCOUNTS_PER_TRANSACTION) {
      await tango.transact(() => {
        for (
          let account = first;
          account < Math.min(first + ACCOUNTS_PER_TRANSACTION, count);
          account++
        ) {
          if (!accounts.has(account)) accounts.setSync(account, OPENING_BALANCE);
        }
      });
    }
  }

  /**
   * Makes a transfer. Returns false and changes nothing if the balance is too low. Call it in a
   * transaction. `teller` is an index into the counters that this Bank has opened.
   */
  move({ id, from, to, amount }: Transfer, teller: number): boolean {
    const { accounts, transfers, counters, receipts } = this.#objects;
    const balance = accounts.get(from) ?? 0;
    if (balance < amount) return false;
    accounts.setSync(from, balance - amount);
    accounts.setSync(to, (accounts.get(to) ?? 0) + amount);
    transfers.setSync(id, amount);
    counters[teller].addSync(1);
    receipts.pushSync(id);
    return true;
  }

  /** Dequeues and counts receipts. Throws if a receipt has no matching transfer. Call it in a transaction. */
  fileReceipts(): void {
    const { receipts, transfers, filed } = this.#objects;
    let count = 0;
    for (; count < RECEIPTS_PER_TRANSACTION; count++) {
      const id = receipts.shiftSync();
      if (id === undefined) break;
      if (!transfers.has(id)) throw new Error(`a receipt has no transfer: id=${id}`);
    }
    filed.increaseSync(count);
  }

  /** Clears the record of transfers and receipts. Call it in a transaction. */
  closeBooks(): void {
    const { transfers, receipts, filed } = this.#objects;
    transfers.clearSync();
    receipts.clearSync();
    filed.addSync(-filed.value);
  }

  /** Summarizes the objects. Call it in a read-only transaction, unless they belong to a snapshot. */
  read(): Books {
    let [sum, accounts, lowest, digest] = [0, 0, Number.POSITIVE_INFINITY, 0];
    for (const [account, balance] of this.accounts) {
      sum += balance;
      accounts++;
      lowest = Math.min(lowest, balance);
      digest = (Math.imul(digest, 31) + Math.imul(account + 1, 0x9e37_79b1) + balance) | 0;
    }
    const { counters, filed } = this.#objects;
    const counted = counters.reduce((all, { value }) => all + value, 0);
    const transfers = this.transfers.size;
    const receipts = this.#objects.receipts.length + filed.value;
    return { sum, accounts, lowest, transfers, receipts, counted, digest };
  }
}

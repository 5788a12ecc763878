/**
 * One thread's load in `tangolog run --workload money`. Each teller makes one transfer at a time, in a
 * transaction, and periodically audits the sum of all accounts.
 */
import { setImmediate } from 'node:timers/promises';
import { TangoError } from '../../../index.ts';
import { Load, type LoadContext, type RunThreadControl } from '../serve-load.ts';
import { Bank, type Books, type MoneyWorkload, type Transfer } from './bank.ts';
import { checkBalances, checkBooks } from './check-money.ts';
import { TransferRecord, TransferState } from './transfer-record.ts';

/**
 * `moved`, `declined` and `conflicts` count the transfers that ended in the corresponding TransferState.
 * `attempts` counts every run of a transfer's transaction function, and `snapshots` counts the audits.
 */
export const COUNTER_NAMES = ['moved', 'declined', 'conflicts', 'attempts', 'snapshots'] as const;
type CounterName = (typeof COUNTER_NAMES)[number];
type MoneyLoadContext = LoadContext<MoneyWorkload, CounterName>;
export type MoneyLoadControl = RunThreadControl & Pick<MoneyLoad, 'load' | 'books' | 'checkPast'>;

/** A past position to audit, with the data of its round. */
export interface PastAudit {
  readonly position: number;
  /** The balances at the beginning of the round. */
  readonly before: ReadonlyMap<number, number>;
  readonly records: readonly Pick<TransferRecord, 'number' | 'buffer'>[];
}

const AMOUNT_MAX = 100;
/** How many transfers a teller makes between audits. */
const TRANSFERS_PER_AUDIT = 256;

export class MoneyLoad extends Load<MoneyWorkload, CounterName> {
  readonly #bank: Bank;

  private constructor(context: MoneyLoadContext, bank: Bank) {
    super(context);
    this.#bank = bank;
  }

  static async start(context: MoneyLoadContext): Promise<MoneyLoad> {
    return new MoneyLoad(context, await Bank.of(context.tango, context.workload, [context.thread]));
  }

  /**
   * Makes transfers until pause() is called or the record is full. No transfer is in flight when it
   * resolves.
   */
  async load(number: number, buffer: SharedArrayBuffer): Promise<void> {
    const record = new TransferRecord(number, buffer);
    const tellers = Array.from({ length: this.context.workload.window }, (_, i) => i);
    await this.loadUntilPause(() => tellers.map((teller) => this.#runTeller(teller, record)));
  }

  /** Reads this thread's view of the books at the tail of the log. */
  books(): Promise<Books> {
    return this.context.tango.transact(() => this.#bank.read(), { readOnly: true });
  }

  /** Audits the books at a past position. Returns false if the position has been trimmed. */
  async checkPast({ position, before, records }: PastAudit): Promise<boolean> {
    const { tango, workload } = this.context;
    const where = `history, position ${position}`;
    let past: Bank;
    try {
      past = await Bank.of(await tango.at(position), workload, []);
    } catch (error) {
      if (error instanceof TangoError && error.code === 'ERR_TRIMMED') return false;
      throw error;
    }
    checkBooks(past.read(), workload.accounts, where);
    const balances = new Map(past.accounts);
    const known = records.flatMap(({ number, buffer }) => [...new TransferRecord(number, buffer)]);
    checkBalances(known, { before, balances, transfers: past.transfers }, where);
    return true;
  }

  async #runTeller(teller: number, record: TransferRecord): Promise<void> {
    for (let count = 1; this.isLoading; count++) {
      const [from, to] = this.#pickAccounts();
      const transfer = record.begin(from, to, 1 + Math.floor(Math.random() * AMOUNT_MAX));
      if (transfer === undefined) return this.pause();
      await this.#move(transfer, teller, record);
      if (count % TRANSFERS_PER_AUDIT === 0) await this.#audit();
    }
  }

  async #move(transfer: Transfer, teller: number, record: TransferRecord): Promise<void> {
    const { tango, counters } = this.context;
    const startMs = performance.now();
    let isMoved = false;
    try {
      isMoved = await tango.transact(() => {
        counters.add(ATTEMPTS, 1);
        return this.#bank.move(transfer, teller);
      });
    } catch (error) {
      const state = stateOrRethrow(error);
      record.end(transfer, state);
      if (state === TransferState.CONFLICT) counters.add(CONFLICTS, 1);
      return;
    }
    record.end(transfer, isMoved ? TransferState.MOVED : TransferState.DECLINED);
    counters.add(isMoved ? MOVED : DECLINED, 1);
    // Publish after every transfer, so that the counts survive if this thread is killed.
    counters.publish();
    if (!isMoved) return void (await setImmediate());
    this.acknowledged(startMs);
  }

  async #audit(): Promise<void> {
    const { tango, counters, workload, thread } = this.context;
    checkBooks(await this.books(), workload.accounts, `a snapshot of thread ${thread}`);
    counters.add(SNAPSHOTS, 1);
    try {
      await tango.transact(() => this.#bank.fileReceipts());
    } catch (error) {
      // Conflicts with other tellers are expected. If the outcome is unknown, the next audit checks the
      // receipts anyway. Any other error is rethrown.
      stateOrRethrow(error);
    }
  }

  /** Picks two different accounts at random. */
  #pickAccounts(): [from: number, to: number] {
    const { accounts } = this.context.workload;
    const from = Math.floor(Math.random() * accounts);
    const to = Math.floor(Math.random() * (accounts - 1));
    return [from, to < from ? to : to + 1];
  }
}

/** The indexes of the counters. */
const [MOVED, DECLINED, CONFLICTS, ATTEMPTS, SNAPSHOTS] = COUNTER_NAMES.map((_, index) => index);

/**
 * Maps an error that a conflict or an injected fault can cause to a transfer state. Rethrows any other
 * error, which fails the thread.
 */
function stateOrRethrow(error: unknown): TransferState {
  if (!(error instanceof TangoError)) throw error;
  if (error.code === 'ERR_CONFLICT') return TransferState.CONFLICT;
  if (error.code !== 'ERR_TIMEOUT' && error.code !== 'ERR_ACTOR_EXITED') throw error;
  return TransferState.UNKNOWN;
}

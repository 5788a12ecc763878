/**
 * The `money` workload: threads transfer money between accounts in transactions, while audits check the
 * total. Unless faults are disabled, one load thread is killed halfway. A round ends when the time is up,
 * when a thread's TransferRecord is full, or on a signal.
 */

import { extname } from 'node:path';
import { nominalBytes } from '../../../actors/log-memory.ts';
import { count, grouped, humanise } from '../../../common/text/numbers.ts';
import { type ProgressStream, RateMeter, withProgress } from '../../../common/text/progress.ts';
import type { Tango } from '../../../index.ts';
import {
  type LinkReport,
  openRunLog,
  type ProgressParts,
  type RunOptions,
  StressRun,
} from '../stress-run.ts';
import { Bank, type Books, type MoneyWorkload, OPENING_BALANCE } from './bank.ts';
import {
  checkBalances,
  checkBooks,
  checkCounted,
  checkSameState,
  checkTransfers,
} from './check-money.ts';
import { COUNTER_NAMES, type MoneyLoadControl } from './money-load.ts';
import { RECORD_TRANSFERS_MAX, TransferRecord } from './transfer-record.ts';

type MoneyRunOptions = RunOptions & MoneyWorkload;

/** Uses this module's own extension, so that the URL is correct both in the sources and in dist. */
const ENTRY = new URL(`./money-load-worker${extname(import.meta.url)}`, import.meta.url);
/** How often the main thread audits the books during the load. */
const AUDIT_INTERVAL_MS = 500;
/** How many past positions of each round are audited. */
const HISTORY_AUDITS = 4;
/** The fraction of the load that is excluded from the rate as warm-up. The first kill happens later. */
const WARM_UP_SHARE = 1 / 4;
/** The log space budgeted for each transfer of a round. */
const LOG_BYTES_PER_TRANSFER = 512;
/** The log's `entryBytesMax`. The largest transaction, which creates 200 accounts, must fit in it. */
export const MONEY_ENTRY_BYTES = 16 * 1024;

/** Runs until the time is up or `stop` is aborted. Rejects if a check or a thread fails. */
export async function runMoneyWorkload(
  options: MoneyRunOptions,
  stream: ProgressStream,
  stop: AbortSignal,
): Promise<LinkReport> {
  await using tango = await whileOpening(options, () => openRunLog(options, MONEY_ENTRY_BYTES));
  const threads = Array.from({ length: options.threads }, (_, thread) => thread);
  const bank = await whileOpening(options, () => Bank.of(tango, options, threads));
  const found = bank.accounts.size;
  const accounts = Math.max(found, options.accounts);
  await bank.createAccounts(tango, accounts);
  const books = await tango.transact(() => bank.read(), { readOnly: true });
  if (found > 0) {
    const where = `found in ${options.directory}`;
    checkBooks(books, accounts, `the accounts ${where}`);
    const made = count(books.transfers, 'transfer');
    stream.write(`${where}: ${made} since the last check, and a sum of ${grouped(books.sum)}\n`);
    // Transfer ids restart in each run, so clear the old transfers.
    await tango.transact(() => bank.closeBooks());
  }
  const run = new MoneyRun(tango, bank, { ...options, accounts }, books.counted, stop);
  await run.run(stream);
  return run.report();
}

/** Shows progress if opening a store on disk is slow. */
function whileOpening<T>({ directory }: RunOptions, task: () => Promise<T>): Promise<T> {
  return directory === undefined ? task() : withProgress('opening the store', task);
}

class MoneyRun extends StressRun<MoneyLoadControl, MoneyWorkload, typeof COUNTER_NAMES> {
  readonly #bank: Bank;
  readonly #options: MoneyRunOptions;
  readonly #rate = new RateMeter();
  /** When the warm-up ended, and how many transfers it made. The reported rate excludes the warm-up. */
  #warmUp = { atMs: 0, moved: 0 };
  /** The number of transfers per record, chosen so that the transfers of one round fit in the log. */
  readonly #recordTransfers: number;
  /** The records of this round. */
  #records: TransferRecord[] = [];
  #recordCount = 0;
  /** Each thread's current load() call. */
  #loading: Promise<void>[] = [];
  /** The sum of the teller counters at the beginning of the round. */
  #countedBefore: number;
  /** The position at which the round began. */
  #from = 0;
  #balancesBefore: ReadonlyMap<number, number>;
  /** The number of snapshots that the main thread has audited. */
  #snapshots = 0;
  #audit: Promise<void> | undefined;
  #nextAuditMs = 0;
  #failure: unknown;
  /** The value of `time.elapsedMs` when a load thread was killed, or 0 before the kill. */
  #killedMs = 0;
  /** Defined from the kill of a load thread until its replacement has started its load. */
  #replacement: Promise<void> | undefined;
  #verified = { moved: 0, unknown: 0, tookEffect: 0 };
  /** The number of past positions that passed the audit. */
  #auditedPositions = 0;

  constructor(
    tango: Tango,
    bank: Bank,
    options: MoneyRunOptions,
    countedBefore: number,
    stop: AbortSignal,
  ) {
    const { threads, accounts, window } = options;
    const workload = { threads, accounts, window };
    super(tango, options, { entry: ENTRY, workload, names: COUNTER_NAMES }, stop);
    this.#bank = bank;
    this.#options = options;
    this.#countedBefore = countedBefore;
    this.#balancesBefore = new Map(bank.accounts);
    const fitting = Math.floor(nominalBytes(options) / (LOG_BYTES_PER_TRANSFER * threads));
    this.#recordTransfers = Math.min(fitting, RECORD_TRANSFERS_MAX);
  }

  report(): LinkReport {
    const { moved, declined, conflicts, attempts, snapshots } = this.threads.counts();
    const { threads, faults } = this.#options;
    const { moved: verified, unknown, tookEffect } = this.#verified;
    const loadMs = this.time.elapsedMs - this.#warmUp.atMs;
    const sum = grouped(this.#options.accounts * OPENING_BALANCE);
    const snapshotsText = count(snapshots + this.#snapshots, 'snapshot');
    const report = this.linkReport({
      verified,
      rates: [humanise(((moved - this.#warmUp.moved) * 1000) / loadMs, 'transfers/s')],
      details: [
        `${count(moved, 'transfer')}; the rate excludes the first quarter of the load ` +
          'as warm-up',
        `verified: ${grouped(verified)} transfers exactly once, ` +
          `${unknown} of unknown outcome (${tookEffect} took effect)`,
        `the sum is ${sum} in ${snapshotsText} of ${count(threads + 1, 'thread')} ` +
          `and in their final states, and at ${count(this.#auditedPositions, 'position')} of history`,
        `${abortedPercent(attempts, moved + declined)} % of ${count(attempts, 'attempt')} aborted, ` +
          `${count(conflicts, 'transfer')} failed with ERR_CONFLICT, ` +
          `${grouped(declined)} declined for lack of funds`,
      ],
    });
    const killed = {
      atMs: this.#killedMs,
      what: 'a load thread was killed and replaced',
    };
    if (this.#killedMs > 0) return { ...report, events: [...report.events, killed] };
    return faults ? { ...report, notKilled: [...report.notKilled, 'a load thread'] } : report;
  }

  protected progressParts(logSize: string): ProgressParts {
    const { moved, attempts, declined, snapshots } = this.threads.counts();
    const rate = humanise(this.#rate.perSecond(moved), 'transfers/s').padStart(9);
    const others = [
      `${abortedPercent(attempts, moved + declined)} % aborted`,
      `sum ${grouped(this.#options.accounts * OPENING_BALANCE)}`,
      `${humanise(snapshots + this.#snapshots, '')} snapshots`,
      logSize,
    ];
    return { rates: [`${rate} transfers`], others };
  }

  protected async loadRound(): Promise<void> {
    this.#from = await this.tango.sync();
    this.#records = [];
    this.#loading = [];
    this.time.begin();
    let ended = false;
    const onEnd = (): void => {
      ended = true;
    };
    for (let thread = 0; thread < this.#options.threads; thread++) this.#load(thread, onEnd);
    await this.time.waitForEnd(() => {
      // Faults must not overlap: a gap is measured over the threads that were running before the kill.
      if (this.#replacement === undefined) this.faults.injectIfDue(this.time.elapsedMs);
      if (!this.faults.isInProgress) this.#killLoadThreadIfDue(onEnd);
      this.#auditIfDue();
      this.#recordWarmUpEnd();
      return ended || this.#failure !== undefined;
    });
    await this.#replacement;
    // A thread's failure is reported below.
    await this.threads.pause().catch(() => {});
    await Promise.all(this.#loading);
    this.time.end();
    await this.#audit;
    if (this.#failure !== undefined) throw this.#failure;
  }

  #recordWarmUpEnd(): void {
    const { elapsedMs, totalMs } = this.time;
    if (this.#warmUp.atMs > 0 || elapsedMs < totalMs * WARM_UP_SHARE) return;
    this.#warmUp = { atMs: elapsedMs, moved: this.threads.counts().moved };
  }

  #load(thread: number, onEnd: () => void): void {
    const record = TransferRecord.allocate(this.#recordCount++, this.#recordTransfers);
    this.#records.push(record);
    const { number, buffer } = record;
    const loading = this.threads.call(thread, (control) => control.load(number, buffer));
    this.#loading[thread] = loading;
    // A thread that fails or fills its record ends the round for all threads; a killed thread does not.
    // While the killed thread's replacement is starting, a thread with a full record continues with a new
    // record.
    const ended = (hasFailed: boolean): void => {
      if (this.#loading[thread] !== loading) return;
      if (hasFailed || this.#replacement === undefined) onEnd();
      else this.#load(thread, onEnd);
    };
    loading.then(
      () => ended(false),
      () => ended(true),
    );
  }

  /** Kills the last load thread halfway through the load, whatever it is doing, and starts a replacement. */
  #killLoadThreadIfDue(onEnd: () => void): void {
    const { elapsedMs, totalMs } = this.time;
    if (!this.#options.faults || this.#killedMs > 0 || elapsedMs < totalMs / 2) return;
    this.#killedMs = elapsedMs;
    const thread = this.#options.threads - 1;
    // The killed thread's load() rejects, which must not count as a failure.
    this.#loading[thread] = Promise.resolve();
    const replace = async (): Promise<void> => {
      await this.threads.kill(thread);
      this.threads.replace(thread);
      await this.threads.ready();
      this.#load(thread, onEnd);
    };
    this.#replacement = replace().finally(() => {
      this.#replacement = undefined;
    });
    this.#replacement.catch((error) => {
      this.#failure ??= error;
    });
  }

  /** Starts an audit in the main thread, concurrently with the load, if one is due and none is running. */
  #auditIfDue(): void {
    if (performance.now() < this.#nextAuditMs) return;
    this.#nextAuditMs = performance.now() + AUDIT_INTERVAL_MS;
    this.#audit ??= this.#checkedBooks('a snapshot of the main thread')
      .then(() => {
        this.#snapshots++;
      })
      .catch((error) => {
        this.#failure ??= error;
      })
      .finally(() => {
        this.#audit = undefined;
      });
  }

  async #checkedBooks(where: string): Promise<Books> {
    const books = await this.tango.transact(() => this.#bank.read(), { readOnly: true });
    checkBooks(books, this.#options.accounts, where);
    checkCounted(books, this.#countedBefore, where);
    return books;
  }

  protected async verify(): Promise<void> {
    const books = await this.#checkedBooks('the final state of the main thread');
    const others = await Promise.all(this.threads.callAll((control) => control.books()));
    for (const [thread, other] of others.entries()) {
      const where = `the final state of thread ${thread}`;
      checkBooks(other, this.#options.accounts, where);
      checkSameState(other, books, where);
    }
    const balances = new Map(this.#bank.accounts);
    const { transfers } = this.#bank;
    const known = this.#records.flatMap((record) => [...record]);
    const { moved, unknown, tookEffect } = checkTransfers(known, { transfers });
    checkBalances(known, { before: this.#balancesBefore, balances, transfers }, 'the final state');
    await this.#verifyHistory();
    this.#verified.moved += moved;
    this.#verified.unknown += unknown;
    this.#verified.tookEffect += tookEffect;
    this.#balancesBefore = balances;
    this.#countedBefore = books.counted;
  }

  /**
   * Audits evenly spaced past positions of the round, skipping any that have been trimmed. The positions are
   * divided among the load threads.
   */
  async #verifyHistory(): Promise<void> {
    const length = (await this.tango.sync()) - this.#from;
    const before = this.#balancesBefore;
    const records = this.#records.map(({ number, buffer }) => ({ number, buffer }));
    const { threads } = this.#options;
    const auditInThread = async (thread: number): Promise<void> => {
      for (let audit = thread; audit < HISTORY_AUDITS; audit += threads) {
        const position = this.#from + Math.floor((length * (audit + 1)) / (HISTORY_AUDITS + 1));
        const past = { position, before, records };
        if (await this.threads.call(thread, (control) => control.checkPast(past)))
          this.#auditedPositions++;
      }
    };
    await Promise.all(Array.from({ length: threads }, (_, thread) => auditInThread(thread)));
  }

  protected async discardVerified(): Promise<void> {
    await this.tango.transact(() => this.#bank.closeBooks());
    // The checkpoint saves a thread that starts in the next round from replaying earlier rounds.
    await this.tango.checkpoint();
  }
}

/** Returns the percentage of attempts that aborted. `ended` counts the moved and the declined transfers. */
function abortedPercent(attempts: number, ended: number): string {
  const share = attempts > 0 ? (attempts - ended) / attempts : 0;
  return (100 * Math.max(share, 0)).toFixed(1);
}

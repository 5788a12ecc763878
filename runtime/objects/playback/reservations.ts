/**
 * Orders the transactions of a shared store, between processes and between threads. A transaction reserves
 * the write lock before it runs, so that it usually has no conflict. After a conflict it reserves the lock
 * for longer, so that a slow transaction commits beside busy processes (docs/operations/processes.md).
 * Reservations never affect correctness. Benchmark: `tangolog bench processes --durability later --keys 1`.
 */
import {
  type LogClient,
  type Procedure,
  RESERVED_MS_MAX,
  type SharedStoreCalls,
} from '../records/log.ts';
import type { Playback } from './playback.ts';
import type { TransactionOrder } from './priority.ts';

/** The shortest reservation after a conflict. */
const RETRY_MS_MIN = 20;
/** The time up to which a transaction function counts as short. */
const SHORT_MS_MAX = 0.25;

/** Returns undefined if the log has no write lock to reserve. */
export function reservationsOf(client: LogClient, playback: Playback): Reservations | undefined {
  return client.sharedStore && new Reservations(client, client.sharedStore, playback);
}

export class Reservations implements TransactionOrder {
  readonly #client: LogClient;
  readonly #store: SharedStoreCalls;
  /** Plays other writers' entries during a wait, so that less is left to do with the reservation. */
  readonly #playMeanwhile: () => void;
  /** The reservation for the next attempt: undefined for a first attempt, and 0 for none. */
  #retryMs: number | undefined;
  #startedMs = 0;
  /**
   * Whether a first attempt makes a reservation. Transactions that are slow or only read must not wait for
   * each other, and a thread's last transaction stands for its next one.
   */
  #isWorthReserving = true;

  constructor(client: LogClient, store: SharedStoreCalls, playback: Playback) {
    this.#client = client;
    this.#store = store;
    this.#playMeanwhile = () => void (playback.isBusy || playback.tryPlayTo(client.tail()));
  }

  beforeAttempt(isReadOnly: boolean): Procedure<void> | undefined {
    const ms = this.#retryMs;
    if (isReadOnly || ms === 0 || (ms === undefined && !this.#isWorthReserving)) return undefined;
    return this.reserve(ms);
  }

  /** Reserves the write lock, by default briefly. Returns the steps of the wait, if that takes long. */
  reserve(ms?: number): Procedure<void> | undefined {
    return this.#store.reserve(ms, this.#playMeanwhile);
  }

  /** Runs a transaction function, and observes it. */
  run<T>(body: () => T, transaction: { readonly changes: readonly unknown[] }): T {
    const { context } = this.#client;
    this.#startedMs = context.now();
    const result = body();
    const isShort = context.now() - this.#startedMs < SHORT_MS_MAX;
    this.#isWorthReserving = isShort && transaction.changes.length > 0;
    return result;
  }

  onConflict(): void {
    const attemptMs = this.#client.context.now() - this.#startedMs;
    const ms = Math.max(RETRY_MS_MIN, 2 * (this.#retryMs ?? 0), 2 * attemptMs);
    // A reservation cannot outlast RESERVED_MS_MAX, so for a longer attempt it would only delay others.
    this.#retryMs = attemptMs <= RESERVED_MS_MAX ? Math.min(Math.ceil(ms), RESERVED_MS_MAX) : 0;
  }

  end(): void {
    this.#retryMs = undefined;
    this.#store.cancelReservation();
  }
}

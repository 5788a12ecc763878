/**
 * Lets busy writers of a shared store take turns. Processes that alternate after every commit spend most of
 * their time on the write lock and on each other's single entries. So a busy thread that keeps meeting other
 * writers pauses. Another writer then commits many transactions in a row, which the paused threads apply in
 * bulk. A pause ends early if the other writers stop.
 *
 * Only two kinds of callers count as busy: a loop of blocking transactions, and groups of async transactions
 * that keep losing their rounds (transaction-groups.ts). Transactions that wait for a slow disk never pause,
 * because concurrent writers share its syncs.
 */
import { JournalStat } from '../../../shared-memory/journal-stats.ts';
import { running } from '../base/running.ts';
import { type Position, type Procedure, pause, type SharedStoreCalls } from '../records/log.ts';
import type { ChangeContext } from './plain-changes.ts';

/** A pause has up to PAUSE_STEPS steps. It ends after a step with fewer than STEP_ENTRIES_MIN new entries. */
const [PAUSE_STEPS, STEP_MS, STEP_ENTRIES_MIN] = [3, 10, 2];
/** Blocking transactions form a loop while each one begins within this time after the previous one. */
const LOOP_GAP_MS_MAX = 0.25;
/** A loop pauses once it has run for TURN_MS_MIN, and has met other writers in two commits within MET_MS. */
const [TURN_MS_MIN, MET_MS] = [4, 3];
/** After a pause, a loop asks the other writers to wait this long for its first commit. */
const RESERVE_MS = 20;
/** A group pauses when it loses two rounds within this time. */
const LOST_ROUNDS_MS = 60;
/** A disk is fast if its last sync took less than this. */
const FAST_SYNC_MS = 0.5;

export type TurnContext = Pick<
  ChangeContext,
  'calls' | 'client' | 'link' | 'openState' | 'playback'
>;

export class TurnTaking {
  readonly store: SharedStoreCalls;
  readonly #context: TurnContext;
  readonly #waitsForDisk: () => boolean;
  #lostRoundMs = Number.NEGATIVE_INFINITY;
  /** When the last blocking transaction ended, and the tail at that time. */
  #endedMs = Number.NEGATIVE_INFINITY;
  #endedTail: Position = 0;
  #turnStartedMs = 0;
  #metWriterMs = Number.NEGATIVE_INFINITY;
  #isTurnOver = false;

  /** @param waitsForDisk Returns whether the result of this thread's last transaction waits for the disk. */
  constructor(context: TurnContext, store: SharedStoreCalls, waitsForDisk: () => boolean) {
    this.#context = context;
    this.store = store;
    this.#waitsForDisk = waitsForDisk;
  }

  /** Runs a blocking transaction that may write. If its loop has had its turn, pauses first. */
  runBlocking<T>(transact: () => T): T {
    const { client, link, openState } = this.#context;
    const isInLoop = client.context.now() - this.#endedMs < LOOP_GAP_MS_MAX;
    const pauses = isInLoop && this.#isTurnOver && this.#mayBlock();
    this.#isTurnOver = false;
    try {
      if (pauses) openState.runSync(() => link.runSync(this.#nextTurn()));
      if (pauses || !isInLoop) this.#turnStartedMs = client.context.now();
      const { sequence } = client;
      const result = transact();
      this.#ended(client.sequence - sequence);
      return result;
    } finally {
      if (pauses) this.store.cancelReservation();
    }
  }

  /** Pauses if the group has recently lost another round. */
  *afterLostRound(): Procedure<void> {
    const { context } = this.#context.client;
    if (context.now() - this.#lostRoundMs < LOST_ROUNDS_MS && this.#mayPause())
      yield* this.#pause();
    this.#lostRoundMs = context.now();
  }

  /** Decides whether the turn is over, after a blocking transaction that has appended `entries` entries. */
  #ended(entries: number): void {
    const { client } = this.#context;
    const nowMs = client.context.now();
    const tail = client.tail();
    if (entries > 0 && tail - this.#endedTail > entries) {
      const isContended = nowMs - this.#metWriterMs < MET_MS;
      this.#isTurnOver =
        isContended && nowMs - this.#turnStartedMs > TURN_MS_MIN && this.#mayPause();
      this.#metWriterMs = nowMs;
    }
    this.#endedMs = nowMs;
    this.#endedTail = tail;
  }

  /**
   * Returns false if a pause would delay earlier calls or an enclosing transaction of another log, or if the
   * transaction is about to be rejected.
   */
  #mayBlock(): boolean {
    const { calls, client, openState, playback } = this.#context;
    if (calls.isPending || running.length > 0) return false;
    return openState.isOpen && !client.flight.isOnStack && !playback.isBusy;
  }

  #mayPause(): boolean {
    const { journalStats } = this.#context.client.memory;
    return !this.#waitsForDisk() || journalStats[JournalStat.LAST_MS] < FAST_SYNC_MS;
  }

  /** Pauses, and then reserves the next batch, so that no other entry comes between snapshot and commit. */
  *#nextTurn(): Procedure<void> {
    const { openState, playback } = this.#context;
    yield* this.#pause();
    // The owner may have closed the log during the pause.
    openState.check();
    // Catch up once BEFORE the reservation, so that the other processes wait for less.
    yield* playback.catchUp();
    yield* this.store.reserve(RESERVE_MS);
    yield* playback.catchUp();
  }

  *#pause(): Procedure<void> {
    const { client } = this.#context;
    for (let step = 0; step < PAUSE_STEPS; step++) {
      const tail = client.tail();
      yield* pause(STEP_MS);
      this.store.trySync();
      if (client.tail() - tail < STEP_ENTRIES_MIN) return;
    }
  }
}

/**
 * Passes the transactions of a simulated client to the production `Transactions`, which commits them in
 * rounds. The simulator cannot wait for promises, so completions receive the results.
 */
import type { Completion } from '../../../runtime/log/deferred.ts';
import type { Transaction } from '../../../runtime/objects/changes/transaction.ts';
import { Transactions } from '../../../runtime/objects/changes/transactions.ts';
import type { CallSteps } from '../../../runtime/objects/playback/call-steps.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import { replace } from '../../../runtime/simulation/simulated-memory.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { watchRounds } from '../support/round-events.ts';

export class GroupedCalls {
  /** The number of calls that have not completed. */
  inFlight = 0;
  readonly #parts: Views;
  readonly #transactions: Transactions;
  /** The completion of the call that is being made. */
  readonly #callers: Completion<void>[] = [];

  constructor(parts: Views, mark: (name: string) => void) {
    const { client, outbox, openState, sessions } = parts;
    this.#parts = parts;
    // Enable groups on the direct link too. It commits a round at its snapshot, as a shared store does.
    const { link } = client;
    Object.assign(client, { link: 'mailbox' });
    this.#transactions = new Transactions({ ...parts, session: sessions.own });
    Object.assign(client, { link });
    replace(openState, 'inOrder', () => () => this.#callers.pop());
    watchRounds(outbox, mark);
    replace(outbox, 'trySendBatch', (trySendBatch) => (...values) => {
      const isSent = trySendBatch(...values);
      if (isSent) mark('round committed at its snapshot');
      return isSent;
    });
  }

  /** Starts a transaction. `ended` receives its error, if it has one. */
  transact(
    body: (transaction: Transaction) => void,
    retries: number,
    ended: (error?: unknown) => void,
  ): void {
    const { calls } = this.#parts;
    const transactions = this.#transactions;
    // A transaction joins a group only if an earlier call is pending.
    if (!calls.isPending) calls.callInNextTick(noSteps(), { done: () => {}, failed: () => {} });
    const end = (error?: unknown): void => {
      this.inFlight--;
      ended(error);
    };
    this.inFlight++;
    this.#callers.push({ done: () => end(), failed: end });
    void transactions.transact(() => body(transactions.current as Transaction), { retries });
    assert(this.#callers.length === 0, 'the transaction has joined a group');
  }
}

function* noSteps(): CallSteps<void> {}

/** Reports what happens to rounds of transactions, so that a randomized test can check its coverage. */
import type {
  ChangeBatch,
  ChangeCompletion,
} from '../../../runtime/objects/changes/change-queue.ts';
import type { Outbox } from '../../../runtime/objects/changes/outbox.ts';
import { type Commit, isLinked } from '../../../runtime/objects/records/record.ts';

export const ROUND_EVENTS = [
  'linked record committed',
  'linked record without changes',
  'conflict within a round',
  'record sent again',
] as const;

export type RoundEvent = (typeof ROUND_EVENTS)[number];

/** @param outbox One outbox, or the prototype of all outboxes. */
export function watchRounds(outbox: Outbox, report: (event: RoundEvent) => void): void {
  const { submitBatch } = outbox;
  const sent = new WeakSet<Commit['updates']>();
  outbox.submitBatch = function (batch: ChangeBatch): void {
    let hasCommitted = false;
    for (const [i, change] of batch.changes.entries()) {
      const { updates } = change.record as Commit;
      if (sent.has(updates)) report('record sent again');
      if (updates.length === 0) report('linked record without changes');
      sent.add(updates);
      const completion: ChangeCompletion = {
        done: (outcome, index, position) => {
          if (outcome?.committed && isLinked(change.record)) report('linked record committed');
          if (!outcome?.committed && hasCommitted) report('conflict within a round');
          hasCommitted = outcome?.committed === true;
          change.completion.done(outcome, index, position);
        },
        failed: (error, index) => change.completion.failed(error, index),
      };
      batch.changes[i] = { ...change, completion };
    }
    submitBatch.call(this, batch);
  };
}

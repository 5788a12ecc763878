import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MessageType } from '../../actors/message.ts';
import { DISK_FULL } from '../../actors/sequencer.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { trimPrefix } from './chain.ts';
import { diskError } from './disk-error.ts';
import { KeptResults } from './kept.ts';
import type { LogClient } from './log-client.ts';
import { AFTER_PAUSE } from './procedure.ts';

const kept = suite('kept');

/** A client of a log of ten positions, none of which is on the disk. */
function clientOfKept(): LogClient {
  const client = clientOfLog(10, { directory: 'none' });
  client.memory.sequencer.grantBelow(20);
  return client;
}

kept('what is held while a trim waits for the disk is not trimmed', () => {
  const client = clientOfKept();
  const { sequencer } = client.memory;
  let held = Number.POSITIVE_INFINITY;
  const trim = trimPrefix(client, 8, () => held);
  const { value } = trim.next(AFTER_PAUSE);
  assert.is((value as { type: number }).type, MessageType.JOURNAL_SYNC);
  held = 3;
  sequencer.raiseDurableMark(10);
  trim.next(AFTER_PAUSE);
  assert.is(sequencer.trimMark(), 3);
});

kept('who is refused for lack of room is told while the disk is full', () => {
  const client = clientOfKept();
  const told: unknown[] = [];
  const results = new KeptResults(client, { kick: () => {}, own: undefined, soon: () => {} });
  const completion = results.after({ done: () => {}, failed: (error) => told.push(error) });
  const refusal = diskError(DISK_FULL, 'nothing was changed');
  completion.failed(new Error('read from what the disk does not have'));
  completion.failed(refusal);
  assert.equal(told, [refusal]);
});

kept.run();

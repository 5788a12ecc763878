import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from './testing/amounts.ts';
import {
  CAN_RACE,
  findProblems,
  type LitmusTally,
  runLitmus,
  showTally,
} from './testing/litmus/litmus.ts';

const ROUNDS = 200_000;

const mailboxLitmus = onlyIf(CAN_RACE, suite('mailbox, on two threads'));

mailboxLitmus('never lets a receiver sleep through a published record', async () => {
  const tally = await runLitmus('doorbell: publish or sleep', ROUNDS);
  const problems = findProblems(tally, {
    'sender sees awake, receiver sees record': 'acceptable: the receiver does not sleep',
    'sender sees sleeping, receiver sees nothing': 'acceptable: the sender wakes the receiver',
    'sender sees sleeping, receiver sees record': 'acceptable: the wake-up is unnecessary',
    'sender sees awake, receiver sees nothing':
      'FORBIDDEN: the record waits, and no thread wakes the receiver',
  });
  assert.equal(problems, [], showTally(tally));
});

mailboxLitmus('would find the lost wake-up if there were one', async () => {
  // The same program without atomics. Processors do delay both stores in their store buffers.
  const overtaken = (tally: LitmusTally): boolean => tally.has('0 0');
  const tally = await runLitmus('plain store, then load', ROUNDS, overtaken);
  const problems = findProblems(tally, {
    '0 1': 'acceptable: the first side was early',
    '1 0': 'acceptable: the second side was early',
    '1 1': 'acceptable: both loads late',
    '0 0': 'FORBIDDEN: both loads overtook the stores',
  });
  assert.match(problems.join(), /'0 0': FORBIDDEN/);
});

mailboxLitmus.run();

/** The worker of bare-ring.ts. Answers each record with a record of the configured size. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import {
  MailboxReceiver,
  MailboxSender,
  mailboxBytesFor,
  NO_RECORD,
} from '../../../shared-memory/mailbox.ts';
import { PUBLISH_EVERY, type RingTask } from './bare-ring.ts';

function run({ buffer, ringWords, requestWords, answerWords }: RingTask, port: MessagePort): void {
  const words = new Int32Array(buffer);
  const receiver = new MailboxReceiver(words, 0, ringWords);
  const sender = new MailboxSender(words, mailboxBytesFor(ringWords), ringWords);
  port.postMessage('ready');
  let sum = 0;
  for (let unpublished = 0; ; ) {
    const index = receiver.next();
    if (index === NO_RECORD || unpublished === PUBLISH_EVERY) {
      if (sender.unpublished) sender.publish();
      receiver.release();
      unpublished = 0;
      if (index === NO_RECORD) continue;
    }
    for (let word = 1; word < requestWords; word++) sum = (sum + words[index + word]) | 0;
    const answer = sender.claim(answerWords);
    if (answer === NO_RECORD) throw new Error('the mailbox is full: the window is too large');
    for (let word = 1; word < answerWords; word++) words[answer + word] = sum;
    unpublished++;
  }
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) run(workerData as RingTask, parentPort);

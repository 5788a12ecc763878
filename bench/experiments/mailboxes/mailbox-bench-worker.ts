/**
 * The worker of the mailbox experiments. As a sink, it consumes records and answers the last record of each
 * round with the number of records received. As an echo, it answers every record immediately. It runs until
 * it is terminated.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { Baton } from '../../../shared-memory/baton.ts';
import {
  type MailboxReceiver,
  type MailboxSender,
  NO_RECORD,
} from '../../../shared-memory/mailbox.ts';
import {
  endOf,
  KIND_WORD,
  PUBLISH_EVERY,
  RECORD_WORDS,
  RecordKind,
  type SmallMessage,
  spinForSpace,
  TIMEOUT_MS,
  type WorkerTask,
} from './mailbox-bench-protocol.ts';

/** The sink frees the space of consumed records at least once per this many records. */
const RELEASE_RECORDS = 64;

function run(task: WorkerTask, port: MessagePort): void {
  const { mode } = task;
  const { receiver, sender, baton } = endOf(task, true);
  port.postMessage('ready');
  switch (mode) {
    case 'mailbox sink':
      return sinkRecords(receiver, sender);
    case 'mailbox echo':
      return echoRecords(receiver, sender);
    case 'bare ring':
      return answerInBatches(receiver, sender, task);
    case 'message sink':
      return sinkMessages(port);
    case 'message echo':
      port.on('message', (message: SmallMessage) => port.postMessage(message));
      return;
    case 'baton echo':
      return echoBaton(baton);
    default:
      mode satisfies never;
  }
}

function sinkRecords(receiver: MailboxReceiver, sender: MailboxSender): void {
  const { words } = receiver;
  for (let received = 0; ;) {
    const index = receiver.next();
    if (index === NO_RECORD) {
      receiver.release();
      continue;
    }
    received++;
    const isLast = words[index + KIND_WORD] === RecordKind.LAST;
    if (isLast || received % RELEASE_RECORDS === 0) receiver.release();
    if (!isLast) continue;
    words[spinForSpace(sender) + KIND_WORD] = received;
    sender.publish();
    received = 0;
  }
}

function echoRecords(receiver: MailboxReceiver, sender: MailboxSender): void {
  const { words } = receiver;
  for (;;) {
    const index = receiver.next();
    if (index === NO_RECORD) continue;
    const answer = spinForSpace(sender);
    for (let word = 1; word < RECORD_WORDS; word++) words[answer + word] = words[index + word];
    receiver.release();
    sender.publish();
  }
}

function answerInBatches(receiver: MailboxReceiver, sender: MailboxSender, task: WorkerTask): void {
  const { words } = receiver;
  const { requestWords, answerWords } = task;
  for (let unpublished = 0, sum = 0; ;) {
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

function sinkMessages(port: MessagePort): void {
  let received = 0;
  const receive = (message: SmallMessage): void => {
    received++;
    if (message.kind !== RecordKind.LAST) return;
    port.postMessage(received);
    received = 0;
  };
  port.on('message', (message: SmallMessage | readonly SmallMessage[]) => {
    if (Array.isArray(message)) message.forEach(receive);
    else receive(message as SmallMessage);
  });
}

function echoBaton(baton: Baton): void {
  for (;;) {
    baton.waitFor(1, TIMEOUT_MS);
    baton.pass(0);
  }
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) run(workerData as WorkerTask, parentPort);

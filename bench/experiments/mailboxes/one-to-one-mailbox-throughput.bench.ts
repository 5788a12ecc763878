/**
 * Measures how many records per second one thread can send to another.
 *
 *   main thread ── 8-word records ──▶ [ mailbox ] ──▶ worker
 *        ▲                                              │
 *        └───────── one answer per round ◀──────────────┘
 *
 * For comparison, it sends equivalent objects through postMessage, singly and in arrays.
 */
import { once } from 'node:events';
import type { Experiment, ParameterValues } from '../../harness/experiment.ts';
import { measureRate, type Rate, rateResult } from '../../harness/measure.ts';
import {
  type BenchWorker,
  KIND_WORD,
  messageOf,
  RECORD_WORDS,
  RecordKind,
  type SmallMessage,
  spinForRecord,
  spinForSpace,
  startWorker,
} from './mailbox-bench-protocol.ts';

const UNIT = 'records/s';

const parameters = {
  ringWords: { quick: 64 * 1024, full: 64 * 1024 },
  batches: { quick: [1, 16, 256], full: [1, 16, 256] },
  // With fewer records, V8's interpreter would handle most of them, because its compiler threads get
  // little CPU time while both cores of a two-core machine are spinning.
  records: { quick: 50_000, full: 4_000_000 },
  messages: { quick: 1_024, full: 204_800 },
  warmUp: { quick: 1, full: 3 },
  rounds: { quick: 1, full: 5 },
} as const;

type Values = ParameterValues<typeof parameters>;

export const experiment: Experiment<typeof parameters> = {
  name: 'one-to-one-mailbox-throughput',
  title: 'Records from one thread to another',
  description: 'Throughput of a mailbox by batch size, compared with postMessage.',
  parameters,
  async run(values, report) {
    const workOf = ({ operations }: Rate) => ({ succeeded: operations, threads: 2 });
    for (const batch of values.batches) {
      const rate = await mailboxRate(values, batch);
      const messages = await messageRate(values, batch);
      report.add(rateResult('mailbox', UNIT, rate, { batch }), workOf(rate));
      report.add(rateResult('postMessage', UNIT, messages, { batch }), workOf(messages));
      const times = (rate.median / messages.median).toFixed(1);
      report.note(`In batches of ${batch}, a mailbox is ${times} times as fast as postMessage.`);
    }
  },
};

async function mailboxRate(values: Values, batch: number): Promise<Rate> {
  await using sink = await startWorker('mailbox sink', values.ringWords);
  return await measureRate(() => sendRecords(sink, values.records, batch), values);
}

/** Sends `count` records, spins until the worker has received all of them, and returns `count`. */
function sendRecords(
  { words, sender, receiver }: BenchWorker,
  count: number,
  batch: number,
): number {
  for (let number = 1; number <= count; number++) {
    let index = sender.claim(RECORD_WORDS);
    if (index < 0) {
      // Publish BEFORE waiting for space, because the worker cannot consume unpublished records.
      sender.publish();
      index = spinForSpace(sender);
    }
    words[index + KIND_WORD] = number === count ? RecordKind.LAST : RecordKind.NOT_LAST;
    for (let word = KIND_WORD + 1; word < RECORD_WORDS; word++) words[index + word] = number;
    if (number % batch === 0) sender.publish();
  }
  sender.publish();
  const received = words[spinForRecord(receiver) + KIND_WORD];
  receiver.release();
  return checkCount(received, count);
}

async function messageRate(values: Values, batch: number): Promise<Rate> {
  await using sink = await startWorker('message sink', values.ringWords);
  return await measureRate(() => postMessages(sink, values.messages, batch), values);
}

async function postMessages(
  { worker }: BenchWorker,
  count: number,
  batch: number,
): Promise<number> {
  const answer = once(worker, 'message');
  let pending: SmallMessage[] = [];
  for (let number = 1; number <= count; number++) {
    const message = messageOf(number, number === count);
    if (batch === 1) {
      worker.postMessage(message);
      continue;
    }
    pending.push(message);
    if (pending.length < batch && number < count) continue;
    worker.postMessage(pending);
    pending = [];
  }
  const [received] = (await answer) as [number];
  return checkCount(received, count);
}

function checkCount(received: number, count: number): number {
  if (received !== count) throw new Error(`records were lost: sent=${count}, received=${received}`);
  return count;
}

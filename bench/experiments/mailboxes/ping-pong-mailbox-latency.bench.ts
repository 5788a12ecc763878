/**
 * Measures the latency of a round trip to another thread.
 *
 *   main thread ── record ──▶ [ outgoing mailbox ] ──▶ worker
 *        ▲                                               │ answers immediately
 *        └── record ◀── [ return mailbox ] ◀─────────────┘
 *
 * Both threads spin. For comparison, it measures postMessage, and a hand-off in which both threads sleep,
 * which shows the cost of one wake-up in each direction.
 */
import type { Histogram } from '../../../shared-memory/histogram.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { latencyResult, recordLatencies, recordWarm } from '../../harness/measure.ts';
import {
  KIND_WORD,
  messageLatency,
  RECORD_WORDS,
  RecordKind,
  spinForRecord,
  spinForSpace,
  startWorker,
  TIMEOUT_MS,
} from './mailbox-bench-protocol.ts';

const parameters = {
  ringWords: { quick: 4096, full: 4096 },
  mailboxRoundTrips: { quick: 1_000, full: 1_000_000 },
  messageRoundTrips: { quick: 200, full: 50_000 },
  batonRoundTrips: { quick: 200, full: 50_000 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'ping-pong-mailbox-latency',
  title: 'Round trips to another thread',
  description: 'Round-trip latency of two mailboxes, of postMessage, and of wait and notify.',
  parameters,
  async run(values, report) {
    const { ringWords, mailboxRoundTrips, messageRoundTrips, batonRoundTrips } = values;
    const add = (name: string, histogram: Histogram): void => {
      const roundTrips = histogram.count;
      report.add(latencyResult(name, histogram, { roundTrips }), {
        succeeded: roundTrips,
        threads: 2,
      });
    };
    add('mailboxes, spinning', await mailboxLatency(ringWords, mailboxRoundTrips));
    add('postMessage', await messageLatency(messageRoundTrips));
    add('wait and notify', await batonLatency(batonRoundTrips));
  },
};

async function mailboxLatency(ringWords: number, count: number): Promise<Histogram> {
  await using echo = await startWorker('mailbox echo', ringWords);
  const { words, sender, receiver } = echo;
  let number = 0;
  const ping = (): void => {
    const index = spinForSpace(sender);
    words[index + KIND_WORD] = RecordKind.NOT_LAST;
    for (let word = KIND_WORD + 1; word < RECORD_WORDS; word++) words[index + word] = number;
    sender.publish();
    const answer = spinForRecord(receiver);
    if (words[answer + RECORD_WORDS - 1] !== number++)
      throw new Error('the echo differs from the sent record');
    receiver.release();
  };
  return await recordWarm(count, (histogram, times) => recordLatencies(histogram, times, ping));
}

async function batonLatency(count: number): Promise<Histogram> {
  await using echo = await startWorker('baton echo');
  const { baton } = echo;
  const ping = (): void => {
    baton.pass(1);
    baton.waitFor(0, TIMEOUT_MS);
  };
  return await recordWarm(count, (histogram, times) => recordLatencies(histogram, times, ping));
}

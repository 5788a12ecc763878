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
import { Baton } from '../../../shared-memory/baton.ts';
import type { Histogram } from '../../../shared-memory/histogram.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { latencyResult, recordLatencies, recordWarm } from '../../harness/measure.ts';
import {
  type BenchWorker,
  KIND_WORD,
  pingMessages,
  RECORD_WORDS,
  RecordKind,
  spinForRecord,
  spinForSpace,
  startWorker,
  TIMEOUT_MS,
  type WorkerMode,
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
    const measure = async (
      name: string,
      mode: WorkerMode,
      roundTrips: number,
      ping: (echo: BenchWorker, histogram: Histogram, count: number) => void | Promise<void>,
    ): Promise<void> => {
      await using echo = await startWorker(mode, ringWords);
      const histogram = await recordWarm(roundTrips, (samples, count) =>
        ping(echo, samples, count),
      );
      report.add(latencyResult(name, histogram, { roundTrips }));
    };
    await measure('mailboxes, spinning', 'mailbox echo', mailboxRoundTrips, pingMailbox);
    await measure('postMessage', 'message echo', messageRoundTrips, pingMessages);
    await measure('wait and notify', 'baton echo', batonRoundTrips, pingBaton);
  },
};

function pingMailbox(
  { words, sender, receiver }: BenchWorker,
  histogram: Histogram,
  count: number,
): void {
  let number = 0;
  recordLatencies(histogram, count, () => {
    const index = spinForSpace(sender);
    words[index + KIND_WORD] = RecordKind.NOT_LAST;
    for (let word = KIND_WORD + 1; word < RECORD_WORDS; word++) words[index + word] = number;
    sender.publish();
    const answer = spinForRecord(receiver);
    if (words[answer + RECORD_WORDS - 1] !== number++)
      throw new Error('the echo differs from the sent record');
    receiver.release();
  });
}

function pingBaton(
  { words, baton: index }: BenchWorker,
  histogram: Histogram,
  count: number,
): void {
  const baton = new Baton(words, index);
  recordLatencies(histogram, count, () => {
    baton.pass(1);
    baton.waitFor(0, TIMEOUT_MS);
  });
}

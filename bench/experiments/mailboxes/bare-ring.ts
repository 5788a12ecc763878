/**
 * Measures round trips through two mailboxes, with a window of requests in flight. The mailboxes are "bare":
 * the worker does not interpret the records, so the rate is an upper limit for requests to an actor.
 *
 *   this thread ── records ──▶ [ mailbox ] ──▶ worker
 *        ▲                                       │ one answer each
 *        └──────────────◀ [ mailbox ] ◀──────────┘
 */
import type { Histogram } from '../../../shared-memory/histogram.ts';
import { NO_RECORD } from '../../../shared-memory/mailbox.ts';
import { measureRate, type Rounds, recordLatencies, recordWarm } from '../../harness/measure.ts';
import {
  type BenchWorker,
  HEADER_RECORDS,
  PUBLISH_EVERY,
  RING_WORDS,
  type RingRecords,
  spinForRecord,
  startWorker,
} from './mailbox-bench-protocol.ts';

/** Makes `count` round trips with `window` in flight, and returns `count`. Blocks by spinning. */
function roundTrips(
  ring: BenchWorker,
  requestWords: number,
  count: number,
  window: number,
): number {
  const { receiver, sender } = ring;
  let sent = 0;
  while (sent < window && sent < count) send(ring, requestWords, sent++);
  sender.publish();
  for (let answered = 0; answered < count;) {
    if (receiver.next() === NO_RECORD) {
      receiver.release();
      if (sender.unpublished) sender.publish();
      spinForRecord(receiver);
    }
    if (sent < count) send(ring, requestWords, sent++);
    if (++answered % PUBLISH_EVERY !== 0) continue;
    receiver.release();
    sender.publish();
  }
  receiver.release();
  return count;
}

function send({ words, sender }: BenchWorker, requestWords: number, number: number): void {
  const index = sender.claim(requestWords);
  if (index === NO_RECORD) throw new Error('the mailbox is full: the window is too large');
  for (let word = 1; word < requestWords; word++) words[index + word] = number;
}

/**
 * Resolves to the round trips per second of the best round, with `perRound` round trips per round. The rate
 * of two spinning threads varies with their relative timing, and a limit should be the best case.
 */
export async function ringRate(
  records: RingRecords,
  { window, perRound }: { readonly window: number; readonly perRound: number },
  rounds: Rounds,
): Promise<number> {
  await using ring = await startWorker('bare ring', RING_WORDS, records);
  const round = () => roundTrips(ring, records.requestWords, perRound, window);
  return (await measureRate(round, rounds)).max;
}

/** The latency between two threads can differ fourfold from one new worker to the next. */
const LATENCY_WORKERS = 3;

/**
 * Measures the latency of `trips` consecutive round trips. Divides `count` samples among three newly
 * started workers, and returns the histogram with the lowest median.
 */
export async function ringLatency(trips: number, count: number): Promise<Histogram> {
  const histograms: Histogram[] = [];
  while (histograms.length < LATENCY_WORKERS) {
    await using ring = await startWorker('bare ring');
    const sample = (): void => {
      for (let trip = 0; trip < trips; trip++) roundTrips(ring, HEADER_RECORDS.requestWords, 1, 1);
    };
    const record = (histogram: Histogram, times: number) =>
      recordLatencies(histogram, times, sample);
    histograms.push(await recordWarm(Math.ceil(count / LATENCY_WORKERS), record));
  }
  return histograms.sort((a, b) => a.percentile(50) - b.percentile(50))[0];
}

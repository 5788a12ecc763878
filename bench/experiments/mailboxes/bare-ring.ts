/**
 * Measures round trips through two mailboxes, with a window of requests in flight. The mailboxes are "bare":
 * the worker does not interpret the records, so the rate is an upper limit for requests to an actor.
 *
 *   this thread ── records ──▶ [ mailbox ] ──▶ worker
 *        ▲                                       │ one answer each
 *        └──────────────◀ [ mailbox ] ◀──────────┘
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { Histogram } from '../../../shared-memory/histogram.ts';
import {
  MailboxReceiver,
  MailboxSender,
  mailboxBytesFor,
  NO_RECORD,
} from '../../../shared-memory/mailbox.ts';
import { measureRate, type Rounds, recordLatencies, recordWarm } from '../../harness/measure.ts';
import { spinForRecord } from './mailbox-bench-protocol.ts';

const WORKER = new URL(
  `./bare-ring-worker${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);
/** The default size of the mailboxes of a log (`MAILBOX_WORDS`). */
const RING_WORDS = 32 * 1024;
/** Both sides publish after this many records, as the host threads of actors do. */
export const PUBLISH_EVERY = 16;

/** The sizes of a request and of its answer in words, including the length word. */
export interface RingRecords {
  readonly requestWords: number;
  readonly answerWords: number;
}

export interface RingTask extends RingRecords {
  readonly buffer: SharedArrayBuffer;
  readonly ringWords: number;
}

export class BareRing implements AsyncDisposable {
  readonly #worker: Worker;
  readonly #sender: MailboxSender;
  readonly #receiver: MailboxReceiver;
  readonly #requestWords: number;
  #number = 0;

  private constructor(worker: Worker, { buffer, ringWords, requestWords }: RingTask) {
    const words = new Int32Array(buffer);
    this.#worker = worker;
    this.#sender = new MailboxSender(words, 0, ringWords);
    this.#receiver = new MailboxReceiver(words, mailboxBytesFor(ringWords), ringWords);
    this.#requestWords = requestWords;
  }

  /** Resolves when the worker is ready. */
  static async start(records: RingRecords): Promise<BareRing> {
    const buffer = new SharedArrayBuffer(2 * mailboxBytesFor(RING_WORDS));
    const task: RingTask = { ...records, buffer, ringWords: RING_WORDS };
    const worker = new Worker(WORKER, { workerData: task });
    await once(worker, 'message');
    return new BareRing(worker, task);
  }

  /** Makes `count` round trips with `window` in flight, and returns `count`. Blocks by spinning. */
  roundTrips(count: number, window: number): number {
    const receiver = this.#receiver;
    const sender = this.#sender;
    let sent = 0;
    for (; sent < window && sent < count; sent++) this.#send();
    sender.publish();
    for (let answered = 0; answered < count; ) {
      if (receiver.next() === NO_RECORD) {
        receiver.release();
        if (sender.unpublished) sender.publish();
        spinForRecord(receiver);
      }
      if (sent < count) {
        this.#send();
        sent++;
      }
      if (++answered % PUBLISH_EVERY !== 0) continue;
      receiver.release();
      sender.publish();
    }
    receiver.release();
    return count;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }

  #send(): void {
    const { words } = this.#sender;
    const index = this.#sender.claim(this.#requestWords);
    if (index === NO_RECORD) throw new Error('the mailbox is full: the window is too large');
    const number = this.#number++ | 0;
    for (let word = 1; word < this.#requestWords; word++) words[index + word] = number;
  }
}

/** Records that are one word shorter than an actor message without a body (`MESSAGE_HEADER_WORDS`). */
export const HEADER_RECORDS: RingRecords = { requestWords: 7, answerWords: 7 };

/**
 * Resolves to the round trips per second of the best round, with `perRound` round trips per round. The rate
 * of two spinning threads varies with their relative timing, and a limit should be the best case.
 */
export async function ringRate(
  records: RingRecords,
  { window, perRound }: { readonly window: number; readonly perRound: number },
  rounds: Rounds,
): Promise<number> {
  await using ring = await BareRing.start(records);
  return (await measureRate(() => ring.roundTrips(perRound, window), rounds)).max;
}

/** The latency between two threads can differ fourfold from one new worker to the next. */
const LATENCY_WORKERS = 3;

/**
 * Measures the latency of `trips` consecutive round trips. Divides `count` samples among three newly
 * started workers, and returns the histogram with the lowest median.
 */
export async function ringLatency(trips: number, count: number): Promise<Histogram> {
  const countPerWorker = Math.ceil(count / LATENCY_WORKERS);
  let best = await latencyWithNewWorker(trips, countPerWorker);
  for (let i = 1; i < LATENCY_WORKERS; i++) {
    const next = await latencyWithNewWorker(trips, countPerWorker);
    if (next.percentile(50) < best.percentile(50)) best = next;
  }
  return best;
}

async function latencyWithNewWorker(trips: number, count: number): Promise<Histogram> {
  await using ring = await BareRing.start(HEADER_RECORDS);
  return await recordWarm(count, (histogram, times) => {
    recordLatencies(histogram, times, () => {
      for (let trip = 0; trip < trips; trip++) ring.roundTrips(1, 1);
    });
  });
}

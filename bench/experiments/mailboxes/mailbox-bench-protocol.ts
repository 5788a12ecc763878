/** Starts the worker of the mailbox experiments, and defines the protocol between it and the main thread. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { BATON_BYTES, Baton } from '../../../shared-memory/baton.ts';
import { type Histogram, recordMs } from '../../../shared-memory/histogram.ts';
import {
  MailboxReceiver,
  MailboxSender,
  mailboxBytesFor,
  NO_RECORD,
} from '../../../shared-memory/mailbox.ts';
import { recordWarm } from '../../harness/measure.ts';

const WORKER = new URL(`./mailbox-bench-worker${extname(import.meta.url)}`, import.meta.url);
/** A generous deadline for the other thread. If it expires, that thread is presumed dead. */
export const TIMEOUT_MS = 10_000;
const SPINS_PER_CLOCK_READ = 100_000;

/**
 * The transport, and whether the worker answers every record (echo) or only the last of a round (sink).
 * `message` means postMessage. A baton is a shared word on which the two threads alternately sleep and wake
 * each other. A bare ring is an echo that publishes in batches (see bare-ring.ts).
 */
export type WorkerMode =
  'mailbox sink' | 'mailbox echo' | 'bare ring' | 'message sink' | 'message echo' | 'baton echo';

/** The sizes of a request and of its answer in words, including the length word. */
export interface RingRecords {
  readonly requestWords: number;
  readonly answerWords: number;
}

/** Records that are one word shorter than an actor message without a body (`MESSAGE_HEADER_WORDS`). */
export const HEADER_RECORDS: RingRecords = { requestWords: 7, answerWords: 7 };
/** Both sides of a bare ring publish after this many records, as the host threads of actors do. */
export const PUBLISH_EVERY = 16;
/** The default size of the mailboxes of a log (`MAILBOX_WORDS`). */
export const RING_WORDS = 32 * 1024;

export interface WorkerTask extends RingRecords {
  readonly mode: WorkerMode;
  /** Contains the outgoing mailbox, the return mailbox and the baton, in that order. */
  readonly buffer: SharedArrayBuffer;
  readonly ringWords: number;
}

/** The size of a record in words, including the length word. */
export const RECORD_WORDS = 8;
/** The index of the word that holds a record's kind or, in a sink's answer, the number of records. */
export const KIND_WORD = 1;
/** Marks the last record of a round, which is the only record that a sink answers. */
export const RecordKind = { NOT_LAST: 0, LAST: 1 } as const;

/** The postMessage equivalent of a record, with the same number of fields. */
export type SmallMessage = ReturnType<typeof messageOf>;

/** The main thread's handle to the worker. */
export type BenchWorker = ReturnType<typeof endOf> & AsyncDisposable & { readonly worker: Worker };

/** Opens one thread's end of the two mailboxes, and the baton. */
export function endOf({ buffer, ringWords }: WorkerTask, isWorker: boolean) {
  const words = new Int32Array(buffer);
  const bytes = mailboxBytesFor(ringWords);
  return {
    words,
    sender: new MailboxSender(words, isWorker ? bytes : 0, ringWords),
    receiver: new MailboxReceiver(words, isWorker ? 0 : bytes, ringWords),
    baton: new Baton(words, (2 * bytes) / Int32Array.BYTES_PER_ELEMENT),
  };
}

/** Starts the worker and resolves when it is ready. */
export async function startWorker(
  mode: WorkerMode,
  ringWords = RING_WORDS,
  records = HEADER_RECORDS,
): Promise<BenchWorker> {
  const buffer = new SharedArrayBuffer(2 * mailboxBytesFor(ringWords) + BATON_BYTES);
  const task: WorkerTask = { mode, buffer, ringWords, ...records };
  const worker = new Worker(WORKER, { workerData: task });
  await once(worker, 'message');
  return {
    ...endOf(task, false),
    worker,
    [Symbol.asyncDispose]: async () => void (await worker.terminate()),
  };
}

export function messageOf(number: number, isLast: boolean) {
  const kind = isLast ? RecordKind.LAST : RecordKind.NOT_LAST;
  return { kind, position: number, epoch: 1, stream: 2, length: 64, first: number, second: number };
}

/** Measures the latency of `count` postMessage round trips with a message the size of a record. */
export async function messageLatency(count: number): Promise<Histogram> {
  await using echo = await startWorker('message echo');
  const message = messageOf(1, false);
  return await recordWarm(count, async (histogram, times) => {
    for (let trip = 0; trip < times; trip++) {
      const startMs = performance.now();
      echo.worker.postMessage(message);
      await once(echo.worker, 'message');
      recordMs(histogram, performance.now() - startMs);
    }
  });
}

/** Spins until a record arrives and returns its index. Throws after `TIMEOUT_MS`. */
export function spinForRecord(receiver: MailboxReceiver): number {
  return spinUntil(() => receiver.next());
}

/** Spins until the ring has space, and returns the index of the claimed record. */
export function spinForSpace(sender: MailboxSender): number {
  return spinUntil(() => sender.claim(RECORD_WORDS));
}

function spinUntil(attempt: () => number): number {
  let deadlineMs = 0;
  for (;;) {
    for (let spin = 0; spin < SPINS_PER_CLOCK_READ; spin++) {
      const index = attempt();
      if (index !== NO_RECORD) return index;
    }
    const now = performance.now();
    if (deadlineMs === 0) deadlineMs = now + TIMEOUT_MS;
    else if (now > deadlineMs)
      throw new Error(`the other thread did not respond within ${TIMEOUT_MS} ms`);
  }
}

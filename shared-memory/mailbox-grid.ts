/**
 * All mailboxes of a log, in one buffer. There is a ring for each ordered pair of threads that includes an
 * actor thread; client threads never send messages to each other. The buffer is allocated up front, but its
 * pages use memory only once they are written.
 */
import { assert } from './assert.ts';
import { MailboxReceiver, MailboxSender, mailboxBytesFor } from './mailbox.ts';
import type { ThreadIndex } from './thread-table.ts';
import { CACHE_LINE_BYTES } from './words.ts';

export interface GridSizes {
  /** Threads [0, actorThreads) host actors. */
  readonly actorThreads: number;
  /** The total number of threads, including the actor threads. */
  readonly threads: number;
  /** The size of one ring in words. Must be a power of two. */
  readonly ringWords: number;
}

export function gridBytesFor({ actorThreads, threads, ringWords }: GridSizes): number {
  const ringBytes = mailboxBytesFor(ringWords);
  assert(ringBytes % CACHE_LINE_BYTES === 0, 'each ring must start on a cache line');
  return 2 * actorThreads * threads * ringBytes;
}

export class MailboxGrid {
  readonly #words: Int32Array;
  readonly #sizes: GridSizes;

  constructor(buffer: SharedArrayBuffer, sizes: GridSizes) {
    assert(
      buffer.byteLength >= gridBytesFor(sizes),
      'the buffer must be large enough for every ring',
    );
    this.#words = new Int32Array(buffer);
    this.#sizes = sizes;
  }

  /** Returns true if the two threads can exchange messages. */
  connects(a: ThreadIndex, b: ThreadIndex): boolean {
    return a !== b && (a < this.#sizes.actorThreads || b < this.#sizes.actorThreads);
  }

  /** Creates the sending end of a mailbox. `from` must be the calling thread. */
  sender(from: ThreadIndex, to: ThreadIndex): MailboxSender {
    return new MailboxSender(this.#words, this.#offset(from, to), this.#sizes.ringWords);
  }

  /** Creates the receiving end of a mailbox. `to` must be the calling thread. */
  receiver(from: ThreadIndex, to: ThreadIndex): MailboxReceiver {
    return new MailboxReceiver(this.#words, this.#offset(from, to), this.#sizes.ringWords);
  }

  /**
   * Returns a ring's byte offset. The rings to actor threads come first, then the rings to client threads.
   */
  #offset(from: ThreadIndex, to: ThreadIndex): number {
    const { actorThreads, threads, ringWords } = this.#sizes;
    assert(this.connects(from, to), `the threads must be connected: from=${from}, to=${to}`);
    const ring = to < actorThreads ? to * threads + from : (actorThreads + from) * threads + to;
    return ring * mailboxBytesFor(ringWords);
  }
}

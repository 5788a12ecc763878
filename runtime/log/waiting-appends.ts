/** Applies the rule of file-space.ts to `log.append`. Entries wait here, in order, while the file grows. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { Completion } from './deferred.ts';
import { UNCLAIMED_BYTES_MAX } from './file-space.ts';
import type { AppendRequest, LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { type Procedure, pause } from './procedure.ts';
import { Queue } from './queue.ts';

const POLL_MS = 1;

interface WaitingAppend {
  readonly entry: AppendRequest;
  readonly completion: Completion<Position>;
  readonly bytes: number;
}

export class WaitingAppends {
  readonly #client: LogAccess;
  readonly #queue = new Queue<WaitingAppend>();
  #isRunning = false;
  /** How many entries have left the queue. */
  #ended = 0;
  /** The bytes that this thread may append before it checks the space again. */
  #credit: number;

  constructor(client: LogAccess) {
    this.#client = client;
    this.#credit = client.fileSpace.isOn ? 0 : Number.POSITIVE_INFINITY;
  }

  get isEmpty(): boolean {
    return !this.#isRunning;
  }

  /** Waits until the entries that are waiting now have been appended or rejected. */
  *untilEarlierEnded(): Procedure<void> {
    const end = this.#ended + this.#queue.length;
    while (this.#isRunning && this.#ended < end) yield* pause(POLL_MS);
  }

  /** Returns true if an entry of `bytes` is known to fit. Otherwise, pass it to add(). */
  tryUseCredit(bytes: number): boolean {
    if (this.#credit < bytes) return false;
    this.#credit -= bytes;
    return true;
  }

  /** Appends an entry once the file has space for it, or fails it with ERR_DISK_FULL. Copies the payload. */
  add(payload: Uint8Array, streams: ArrayLike<number>, completion: Completion<Position>): void {
    const client = this.#client;
    const bytes = client.space.footprint(payload.length, streams.length);
    const entry = { payload, streams, urgent: false, kind: EntryKind.APPLICATION };
    this.#credit = 0;
    if (!this.#isRunning && client.fileSpace.tryClaim(bytes)) {
      const credit = Math.min(UNCLAIMED_BYTES_MAX, client.memory.sizes.entryBytesMax);
      return this.#append({ entry, completion, bytes }, credit);
    }
    const copy = { ...entry, payload: new Uint8Array(payload), streams: Array.from(streams) };
    this.#queue.add({ entry: copy, completion, bytes });
    if (this.#isRunning) return;
    this.#isRunning = true;
    // Close the fast path, so that no later change of an object overtakes the entry.
    client.memory.threads.notice();
    const failed = (error: unknown): void => {
      this.#isRunning = false;
      for (const waiting of this.#queue.takeAll()) waiting.completion.failed(error);
    };
    client.run(this.#run(), { done: () => {}, failed });
  }

  *#run(): Procedure<void> {
    const { fileSpace } = this.#client;
    for (let first = this.#queue.first; first !== undefined; first = this.#queue.first) {
      const error = yield* fileSpace.claimOrWait(first.bytes);
      this.#queue.take();
      this.#ended++;
      if (error === undefined) this.#append(first, 0);
      else first.completion.failed(error);
    }
    this.#isRunning = false;
  }

  /** Appends an entry whose space is claimed, and leaves `credit` for the next entries. */
  #append({ entry, completion, bytes }: WaitingAppend, credit: number): void {
    this.#credit = bytes + credit;
    try {
      this.#client.append(entry.payload, entry.streams, false, completion);
    } finally {
      this.#client.fileSpace.release(bytes);
    }
  }
}

/**
 * A record of one thread's operations, in shared memory that outlives the thread. The thread records each
 * operation BEFORE starting it and the outcome afterwards, and another thread collects the records. The
 * journal is a mailbox of V8-serialized values, because inputs and outputs can have any type and length.
 *
 *     const writer = new JournalWriter(buffer, now);        // in the thread
 *     const number = writer.begin({ type: 'get' });
 *     writer.end(number, now(), 'ok', value);
 *
 *     new JournalReader(buffer).collect();                  // in one other thread
 *
 * A successor may start only AFTER its predecessor has exited and `collectDead()` has been called.
 */
import { deserialize, serialize } from 'node:v8';
import {
  MailboxReceiver,
  MailboxSender,
  mailboxBytesFor,
  NO_RECORD,
} from '../../../shared-memory/mailbox.ts';

/** Returned when the journal is full of uncollected records. The operation must wait. */
export const JOURNAL_FULL = -1;

export type Outcome = 'ok' | 'fail' | 'unknown';

/** An operation that has started. */
export interface StartedOperation {
  readonly call: number;
  readonly input: unknown;
}

/** An operation and its outcome. */
export interface RecordedOperation extends StartedOperation {
  /** Infinity if the thread died before the operation finished. */
  readonly return: number;
  readonly outcome: Outcome;
  readonly output?: unknown;
}

interface JournalRecord {
  readonly number: number;
  readonly time: number;
  readonly input?: unknown;
  /** Absent in the record that starts an operation. */
  readonly outcome?: Outcome;
  readonly output?: unknown;
}

const RING_WORDS = 2 ** 17;
const WORD_BYTES = 4;
/**
 * The header: the record's length in words, as in every mailbox record, and the payload's length in bytes.
 */
const HEAD_WORDS = 2;

export function allocateJournal(): SharedArrayBuffer {
  return new SharedArrayBuffer(mailboxBytesFor(RING_WORDS));
}

/** Writes the journal, in the thread that performs the operations. */
export class JournalWriter {
  readonly #bytes: Buffer;
  readonly #sender: MailboxSender;
  readonly #now: () => number;
  #number = 0;

  /** @param now A clock that all threads share. */
  constructor(buffer: SharedArrayBuffer, now: () => number) {
    this.#bytes = Buffer.from(buffer);
    this.#sender = new MailboxSender(new Int32Array(buffer), 0, RING_WORDS);
    this.#now = now;
  }

  /**
   * Call this BEFORE the operation. Returns its number, or JOURNAL_FULL if the journal is full. Never blocks.
   */
  begin(input: unknown): number {
    const number = this.#number + 1;
    if (!this.#write({ number, time: this.#now(), input })) return JOURNAL_FULL;
    this.#number = number;
    return number;
  }

  /**
   * Call this AFTER the operation, with its end time. Returns false, recording nothing, if the journal is
   * full.
   */
  end(number: number, time: number, outcome: Outcome, output?: unknown): boolean {
    return this.#write({ number, time, outcome, output });
  }

  #write(line: JournalRecord): boolean {
    const bytes = serialize(line);
    const index = this.#sender.claim(HEAD_WORDS + Math.ceil(bytes.length / WORD_BYTES));
    if (index === NO_RECORD) return false;
    this.#sender.words[index + 1] = bytes.length;
    bytes.copy(this.#bytes, (index + HEAD_WORDS) * WORD_BYTES);
    this.#sender.publish();
    return true;
  }
}

/** Reads the journal. Only one thread may read at a time. */
export class JournalReader {
  readonly #bytes: Buffer;
  readonly #receiver: MailboxReceiver;
  readonly #open = new Map<number, StartedOperation>();

  constructor(buffer: SharedArrayBuffer) {
    this.#bytes = Buffer.from(buffer);
    this.#receiver = new MailboxReceiver(new Int32Array(buffer), 0, RING_WORDS);
  }

  /** Returns the operations that have finished since the last call, in completion order. */
  collect(): RecordedOperation[] {
    const ended: RecordedOperation[] = [];
    for (;;) {
      const index = this.#receiver.next();
      if (index === NO_RECORD) break;
      const start = (index + HEAD_WORDS) * WORD_BYTES;
      const length = this.#receiver.words[index + 1];
      const bytes = Buffer.from(this.#bytes.subarray(start, start + length));
      const line: JournalRecord = deserialize(bytes);
      const { number, time, input, outcome, output } = line;
      if (outcome === undefined) {
        this.#open.set(number, { call: time, input });
        continue;
      }
      const begun = this.#open.get(number);
      if (begun === undefined) throw new Error(`an operation ends that never began: ${number}`);
      this.#open.delete(number);
      ended.push({ ...begun, return: time, outcome, output });
    }
    this.#receiver.release();
    return ended;
  }

  /** Like `collect()`, for a thread that has exited. Its unfinished operations get the outcome 'unknown'. */
  collectDead(): RecordedOperation[] {
    const ended = this.collect();
    for (const begun of this.#open.values()) {
      ended.push({ ...begun, return: Number.POSITIVE_INFINITY, outcome: 'unknown' });
    }
    this.#open.clear();
    return ended;
  }

  /** Returns the operations that were in progress at the last `collect()`. */
  open(): StartedOperation[] {
    return [...this.#open.values()];
  }
}

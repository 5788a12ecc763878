/** Messages between actors. To avoid allocation, a thread reuses one Message to receive and one to send. */

export type ActorId = number;

/** The maximum number of words in `extra`, which carries lists such as stream ids or stream headers. */
export const EXTRA_WORDS_MAX = 320;

/**
 * The message types, described in docs/internals/messages.md. Requests are named as verbs and replies in the
 * past tense. A reply's type is its request's type + 1. UNIT_RECLAIM has no reply.
 */
export const MessageType = {
  SEQUENCER_NEXT: 1,
  SEQUENCER_GRANTED: 2,
  SEQUENCER_TAILS: 3,
  SEQUENCER_TOLD_TAILS: 4,
  SEQUENCER_SEAL: 5,
  SEQUENCER_SEALED: 6,
  UNIT_WRITE: 16,
  UNIT_WROTE: 17,
  UNIT_FILL: 18,
  UNIT_FILLED: 19,
  UNIT_TRIM: 20,
  UNIT_TRIMMED: 21,
  UNIT_TRIM_PREFIX: 22,
  UNIT_TRIMMED_PREFIX: 23,
  UNIT_SEAL: 24,
  UNIT_SEALED: 25,
  UNIT_FORGET: 26,
  UNIT_FORGOT: 27,
  UNIT_RECLAIM: 28,
  UNIT_FORWARD: 30,
  UNIT_FORWARDED: 31,
  JOURNAL_SYNC: 32,
  JOURNAL_SYNCED: 33,
  JOURNAL_TRIM: 34,
  JOURNAL_TRIMMED: 35,
  JOURNAL_GROW: 36,
  JOURNAL_GROWN: 37,
  JOURNAL_SPLIT: 38,
  JOURNAL_SPLIT_DONE: 39,
  JOURNAL_ERASE: 40,
  JOURNAL_ERASED: 41,
  GATEWAY_APPEND: 48,
  GATEWAY_APPENDED: 49,
  GATEWAY_TRIM: 50,
  GATEWAY_TRIMMED: 51,
  GATEWAY_SYNC: 52,
  GATEWAY_SYNCED: 53,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/** The outcomes of JOURNAL_ERASE if positions below its own are still in use, and if a segment is damaged. */
export const [STILL_IN_USE, DAMAGED] = [60, 61];

export type RequestHead = Pick<
  Message,
  'from' | 'to' | 'operation' | 'tenant' | 'epoch' | 'position'
>;

export class Message {
  type = 0;
  from: ActorId = 0;
  to: ActorId = 0;
  /** An id that the requester chooses and the reply echoes. */
  operation = 0;
  /**
   * The incarnation of the requesting thread, which the reply echoes. It lets a thread ignore replies to an
   * earlier thread that had the same index.
   */
  tenant = 0;
  epoch = 0;
  /**
   * A position in the log, an address in a unit, or the payload's size in GATEWAY_APPEND. It is a
   * non-negative safe integer.
   */
  position = 0;
  /** The outcome in a reply, or a small argument in a request. */
  outcome = 0;
  /** One 32-bit argument or result, such as the reference to a staged entry. */
  value = 0;
  /** The number of words of `extra` that are in use. */
  extraCount = 0;
  readonly extra: Int32Array = new Int32Array(EXTRA_WORDS_MAX);

  /** Turns this message into a reply to `request`, and clears `value` and `extra`. */
  replyTo(request: RequestHead, type: number, outcome: number): this {
    this.type = type;
    this.from = request.to;
    this.to = request.from;
    this.operation = request.operation;
    this.tenant = request.tenant;
    this.epoch = request.epoch;
    this.position = request.position;
    this.outcome = outcome;
    this.value = 0;
    this.extraCount = 0;
    return this;
  }
}

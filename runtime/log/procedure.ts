/**
 * Resumable procedures: each protocol of the client is written once, as a generator that yields
 * requests and is resumed with the answers. Mailboxes and the simulator drive the same generator.
 */
import type { ActorId, Message, MessageType } from '../../actors/message.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';

/** Answers that no actor gives: the request's fate is unknown. */
export const NO_ANSWER = 64;
/** The actor's thread has exited; the request may or may not have been served. */
export const ACTOR_EXITED = 65;

/** A request to an actor, or to the step that it would take. */
export interface Call {
  /** The caller takes the step on shared memory, whatever its link and whichever threads live. */
  readonly oneSided?: true;
  readonly to: ActorId;
  readonly type: MessageType;
  readonly epoch: number;
  readonly position?: number;
  readonly value?: number;
  readonly extra?: readonly number[] | Int32Array;
}

/** Its outcome: a SlotOutcome, TOO_MANY_STREAMS, NO_ANSWER or ACTOR_EXITED. */
export type Answer = Readonly<Pick<Message, 'outcome' | 'position' | 'value' | 'extra'>>;

/** A request, or a pause: the procedure goes on after at least that long. */
export type Effect = Call | { readonly pauseMs: number };
export type Procedure<T> = Generator<Effect, T, Answer>;

const EMPTY = new Int32Array(0);
export const AFTER_PAUSE: Answer = { outcome: SlotOutcome.OK, position: 0, value: 0, extra: EMPTY };

export function answerOf(message: Message): Answer {
  const { outcome, position, value, extraCount, extra } = message;
  return { outcome, position, value, extra: extraCount === 0 ? EMPTY : extra.slice(0, extraCount) };
}

/** Makes `message` the request, but for its sender. */
export function fillRequest(message: Message, request: Call): Message {
  message.to = request.to;
  message.type = request.type;
  message.epoch = request.epoch;
  message.position = request.position ?? 0;
  message.value = request.value ?? 0;
  message.outcome = 0;
  message.extraCount = request.extra?.length ?? 0;
  for (let i = 0; i < message.extraCount; i++) message.extra[i] = request.extra?.[i] ?? 0;
  return message;
}

/** Sends a request and returns its answer. */
export function* call(request: Call): Procedure<Answer> {
  return yield request;
}

export function* pause(pauseMs: number): Procedure<void> {
  yield { pauseMs };
}

/**
 * Runs `procedure`, and abandons it at a pause if `isCancelled()`. Returns its result; undefined if
 * abandoned.
 */
export function* unlessCancelled<T>(
  procedure: Procedure<T>,
  isCancelled: () => boolean,
): Procedure<T | undefined> {
  try {
    for (let step = procedure.next(AFTER_PAUSE); ; step = procedure.next(yield step.value)) {
      if (step.done) return step.value;
      if (isCancelled()) return undefined;
    }
  } finally {
    procedure.return(undefined as T);
  }
}

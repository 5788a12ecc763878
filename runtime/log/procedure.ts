/**
 * Resumable procedures. An operation that needs several requests, such as a fill or a trim, is written as a
 * generator that yields requests and is resumed with the answers. Async calls, blocking calls and the
 * simulator all drive the same generator.
 */

import type { Condition } from '../../actors/actor.ts';
import type { ActorId, Message, MessageType } from '../../actors/message.ts';
import { withUnknownOutcome } from '../../common/tango-error.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';

/** The outcome of a request that timed out. The request may or may not have been served. */
export const NO_ANSWER = 64;
/** The outcome if the actor's thread has exited. The request may or may not have been served. */
export const ACTOR_EXITED = 65;

/**
 * A request to an actor. On the direct link, the client performs the actor's step itself, unless the request
 * is for the journal or the gateway.
 */
export interface Call {
  /** Makes the client perform the step on shared memory on either link, even if no actor thread is alive. */
  readonly oneSided?: true;
  readonly to: ActorId;
  readonly type: MessageType;
  readonly epoch: number;
  readonly position?: number;
  readonly value?: number;
  readonly extra?: readonly number[] | Int32Array;
}

/** The reply to a request. `outcome` is a SlotOutcome, or a code such as NO_ANSWER or ACTOR_EXITED. */
export type Answer = Readonly<Pick<Message, 'outcome' | 'position' | 'value' | 'extra'>>;

/** What a procedure yields: a request, or a pause of `pauseMs`. Only a pause with `until` can end early. */
export type Effect = Call | { readonly pauseMs: number; readonly until?: Condition };
export type Procedure<T> = Generator<Effect, T, Answer>;

const EMPTY = new Int32Array(0);
/** The empty answer with which a procedure is started, or resumed after a pause. */
export const AFTER_PAUSE: Answer = { outcome: SlotOutcome.OK, position: 0, value: 0, extra: EMPTY };

export function answerOf(message: Message): Answer {
  const { outcome, position, value, extraCount, extra } = message;
  return { outcome, position, value, extra: extraCount === 0 ? EMPTY : extra.slice(0, extraCount) };
}

/**
 * Copies `request` into `message`, and returns `message`. It does not set `from`, `operation` or `tenant`.
 */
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

/** A checkpointer sends its heartbeat from `isCancelled()`, and must not seem stalled while it waits. */
const UNCHECKED_MS_MAX = 10;

/**
 * Runs `procedure`, and checks `isCancelled()` each time it yields. Returns the procedure's result, or
 * undefined if it was cancelled.
 */
export function* unlessCancelled<T>(
  procedure: Procedure<T>,
  isCancelled: () => boolean,
): Procedure<T | undefined> {
  try {
    for (let step = procedure.next(AFTER_PAUSE); ;) {
      if (step.done) return step.value;
      if (isCancelled()) return undefined;
      const effect = step.value;
      const isLongWait = 'until' in effect && effect.pauseMs > UNCHECKED_MS_MAX;
      step = procedure.next(yield isLongWait ? { ...effect, pauseMs: UNCHECKED_MS_MAX } : effect);
    }
  } finally {
    procedure.return(undefined as T);
  }
}

/** Runs a procedure that may fail after it has taken effect. Its errors get the outcome 'unknown'. */
export function* unknownIfFailed<T>(procedure: Procedure<T>): Procedure<T> {
  try {
    return yield* procedure;
  } catch (error) {
    throw withUnknownOutcome(error);
  }
}

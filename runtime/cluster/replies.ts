/** Sends the gateway's replies to the threads of its process. */
import type { ActorContext } from '../../actors/actor.ts';
import { Message, type RequestHead } from '../../actors/message.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { joinWords } from '../../shared-memory/words.ts';
import type { Position } from '../log/log-entry.ts';
import { encodeError, GATEWAY_FAILED } from './gateway-calls.ts';

/** The fields of a request that the gateway retains until it replies. */
export interface PendingRequest extends RequestHead {
  readonly type: number;
  /** The sequence number that the sending thread gave the request. A retry has the same number. */
  readonly sequence: number;
}

/** Copies the request's fields. sendRequest() in gateway-calls.ts puts the sequence number into `extra`. */
export function requestOf(message: Message): PendingRequest {
  const { type, from, to, operation, tenant, epoch, position, extra, extraCount } = message;
  const sequence = joinWords(extra[extraCount - 3], extra[extraCount - 2]);
  return { type, from, to, operation, tenant, epoch, position, sequence };
}

/** The message type of each reply is the type of its request plus one. */
export class Replies {
  readonly #reply = new Message();
  #context: ActorContext | undefined;

  start(context: ActorContext): void {
    this.#context = context;
  }

  done(request: PendingRequest, position: Position): void {
    this.#reply.replyTo(request, request.type + 1, SlotOutcome.OK);
    this.#reply.position = position;
    this.#context?.send(this.#reply);
  }

  /** Replies with an outcome that carries no error, such as GATEWAY_STARTING. */
  rejected(request: PendingRequest, outcome: number): void {
    this.#context?.send(this.#reply.replyTo(request, request.type + 1, outcome));
  }

  failed(request: PendingRequest, error: unknown): void {
    this.#reply.replyTo(request, request.type + 1, GATEWAY_FAILED);
    this.#reply.extraCount = encodeError(error, this.#reply.extra);
    this.#context?.send(this.#reply);
  }
}

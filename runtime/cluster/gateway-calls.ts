/**
 * The requests that a thread sends to its process's gateway to etcd (docs/internals/messages.md). To append,
 * the thread stages the payload in a storage unit's memory, and the gateway copies it from there. No slot
 * ever refers to the staged payload. `extra` is the variable-length part of a message.
 */

import type { ActorContext } from '../../actors/actor.ts';
import { clientActor, type UnitId } from '../../actors/actor-ids.ts';
import { EXTRA_WORDS_MAX, Message, MessageType, type RequestHead } from '../../actors/message.ts';
import { gatewayThread } from '../../actors/placement.ts';
import { Counter } from '../../actors/thread-counters.ts';
import { isError } from '../../common/sandbox.ts';
import { type PlainTangoError, TangoError } from '../../common/tango-error.ts';
import { ENTRY_ALIGNMENT } from '../../shared-memory/entry-layout.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { alignUp, highWord, joinWords, lowWord } from '../../shared-memory/words.ts';
import { appendSystemEntry } from '../log/append-entry.ts';
import { Deadline } from '../log/deadline.ts';
import type { Completion } from '../log/deferred.ts';
import type { AppendRequest, LogAccess, Upstream } from '../log/log-access.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { type Answer, call, NO_ANSWER, type Procedure, pause } from '../log/procedure.ts';
import { trimEntryOf } from './entry-batch.ts';

/** Outcome of any GATEWAY request: it failed, and the error is in the reply's `extra`. */
export const GATEWAY_FAILED = 48;
/** Outcome of GATEWAY_APPEND: the storage unit was replaced before the gateway had copied the payload. */
export const PAYLOAD_GONE = 49;
/** Outcome of GATEWAY_TRIM and GATEWAY_SYNC: the gateway is still starting, and the caller should retry. */
export const GATEWAY_STARTING = 50;

/**
 * The number of words that follow the streams in `extra` of GATEWAY_APPEND: the entry's kind, the unit, and
 * the three words that sendRequest() adds to every request.
 */
export const APPEND_WORDS = 5;

/**
 * The retry interval while the gateway's thread has died, and its replacement (the successor) has not
 * started.
 */
const SUCCESSOR_RETRY_MS = 5;
/** The retry interval after GATEWAY_STARTING. */
const STARTING_RETRY_MS = 20;

interface StagedPayload {
  readonly unit: UnitId;
  readonly offset: number;
}

export function gatewayOf(client: LogClient): Upstream {
  return {
    append: (entry, completion) => append(client, entry, completion),
    *trim(position) {
      yield* sendIdempotent(client, MessageType.GATEWAY_TRIM, position);
    },
    *trimOne(position) {
      yield* appendSystemEntry(client, trimEntryOf(position));
    },
    sync: () => sendIdempotent(client, MessageType.GATEWAY_SYNC),
  };
}

/**
 * Sends GATEWAY_APPEND. The message reuses the general fields: `position` is the payload's length, `value`
 * is the reference to the staged payload, and `extra` holds the streams followed by APPEND_WORDS words.
 */
function append(
  client: LogClient,
  { payload, streams, kind }: AppendRequest,
  completion: Completion<number>,
): void {
  const staged = stage(client, payload);
  if (staged === undefined) {
    const text = 'the log has no free space for the entry; trim the log';
    return completion.failed(new TangoError('ERR_LOG_FULL', text));
  }
  const extra = [...Array.from(streams), kind, staged.unit];
  const value = staged.offset >>> REFERENCE_SHIFT;
  const sequence = client.nextSequence();
  const type = MessageType.GATEWAY_APPEND;
  const request = { type, sequence, position: payload.length, value, extra };
  const bytes = client.space.footprint(payload.length, streams.length);
  client.space.inFlight += bytes;
  client.run(sendStaged(client, staged, request), {
    done: (position) => {
      client.space.inFlight -= bytes;
      client.counters.add(Counter.APPENDS);
      client.counters.add(Counter.APPENDED_BYTES, payload.length);
      completion.done(position);
    },
    failed: (error) => {
      client.space.inFlight -= bytes;
      completion.failed(error);
    },
  });
}

interface Request {
  readonly type: MessageType;
  /** Identifies the request. A retry has the same number. */
  readonly sequence: number;
  readonly position?: Position;
  readonly value?: number;
  readonly extra?: readonly number[];
}

/**
 * Copies the payload into staging memory. Returns undefined if there is no free space. Must run in the same
 * flight as the append.
 */
function stage(client: LogClient, payload: Uint8Array): StagedPayload | undefined {
  const unit = client.map.units()[0];
  const bytes = alignUp(Math.max(1, payload.length), ENTRY_ALIGNMENT);
  const offset = client.staging(unit).take(bytes);
  if (offset === 0) {
    client.staging(unit).yield();
    return undefined;
  }
  client.memory.unit(unit).bytes.set(client.scratch.align(payload), offset);
  return { unit, offset };
}

function* sendStaged(client: LogClient, { unit, offset }: StagedPayload, request: Request) {
  try {
    return yield* sendRequest(client, request);
  } finally {
    client.staging(unit).settle(offset);
  }
}

/** Sends an idempotent request. If the gateway's thread dies, the request is repeated to its successor. */
function* sendIdempotent(client: LogClient, type: MessageType, position = 0): Procedure<Position> {
  const request = { type, position, sequence: client.nextSequence() };
  const deadline = deadlineOf(client);
  for (;;) {
    try {
      return yield* sendRequest(client, request, deadline);
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_ACTOR_EXITED') throw error;
    }
    // A client that is leaving the log also gets ERR_ACTOR_EXITED. Its procedure ends at this pause, so it
    // does not retry forever.
    yield* pauseForGateway(deadline, SUCCESSOR_RETRY_MS);
  }
}

function deadlineOf(client: LogAccess): Deadline {
  return new Deadline(client, client.times.clusterMs);
}

/**
 * Pauses before a retry, or throws ERR_TIMEOUT if the deadline has passed. The sending thread has to check
 * the deadline here, because no running gateway has the request.
 */
function* pauseForGateway(deadline: Deadline, pauseMs: number): Procedure<void> {
  if (deadline.passed) {
    const text = "the gateway's thread died, and its replacement did not reach etcd in time";
    throw new TangoError('ERR_TIMEOUT', text);
  }
  yield* pause(pauseMs);
}

/**
 * Sends a request to the gateway, and repeats it until there is a reply. A running gateway enforces the
 * deadline itself, and recognizes a repeated request by its sequence number.
 *
 * The last words of `extra` hold that number and the incarnation of the gateway. A successor inherits the
 * mailbox, and must ignore the requests to its predecessor: the sender may have seen them fail long ago,
 * and reused the payload's memory.
 */
function* sendRequest(
  client: LogAccess,
  { sequence, ...request }: Request,
  deadline = deadlineOf(client),
): Procedure<Position> {
  const to = clientActor(gatewayThread(client.memory.sizes));
  const { epoch } = client.map;
  let gateway = client.membership.receiverOf(to);
  // If the gateway's thread has died, wait for its successor before sending anything.
  for (; gateway === 0; gateway = client.membership.receiverOf(to)) {
    yield* pauseForGateway(deadline, SUCCESSOR_RETRY_MS);
  }
  const extra = [...(request.extra ?? []), lowWord(sequence), highWord(sequence), gateway];
  for (;;) {
    const reply = yield* call({ to, epoch, ...request, extra });
    if (reply.outcome === SlotOutcome.OK) return reply.position;
    if (reply.outcome === GATEWAY_STARTING) {
      yield* pauseForGateway(deadline, STARTING_RETRY_MS);
      continue;
    }
    // Never repeat the request to a successor, which does not know what its predecessor has appended.
    const isSameGateway = client.membership.receiverOf(to) === gateway;
    if (reply.outcome !== NO_ANSWER || !isSameGateway) throw errorOf(reply, client.tail());
  }
}

/**
 * Converts a failed reply to an error.
 *
 * @param position A lower bound for the entry's position, in case the entry is in the log or still arrives.
 */
function errorOf({ outcome, extra }: Answer, position: Position): TangoError {
  if (outcome === GATEWAY_FAILED) return decodeError(extra);
  if (outcome === PAYLOAD_GONE) {
    const text = 'the entry was not appended because a storage unit was replaced; try again';
    return new TangoError('ERR_TIMEOUT', text);
  }
  const text = "the gateway's thread died, and the entry may or may not be in the log";
  return new TangoError('ERR_ACTOR_EXITED', text, { position, outcome: 'unknown' });
}

const BYTES_MAX = 4 * EXTRA_WORDS_MAX;

interface EncodedError extends Omit<PlainTangoError, 'cause'> {
  readonly cause?: { readonly code?: string | undefined; readonly message: string } | undefined;
}

/**
 * Encodes an error as JSON in `extra`, the variable-length part of a message. Only the code, the message,
 * the position, the outcome, and the code and message of the cause are preserved.
 *
 * Writes the error into `extra`, and returns the number of words used. Long messages are truncated to fit.
 */
export function encodeError(error: unknown, extra: Int32Array): number {
  const { code, message, position, outcome, cause } = TangoError.from(error).toJSON();
  let bytes: Uint8Array;
  let length = BYTES_MAX;
  do {
    const truncate = (text: string): string =>
      text.length > length ? `${text.slice(0, length)}…` : text;
    const causeError = isError(cause) ? (cause as Error & { code?: string }) : undefined;
    const encoded = {
      code,
      message: truncate(message),
      position,
      outcome,
      cause: causeError && { code: causeError.code, message: truncate(causeError.message) },
    };
    bytes = new TextEncoder().encode(JSON.stringify(encoded));
    length /= 2;
  } while (bytes.length > BYTES_MAX);
  const count = Math.ceil(bytes.length / 4);
  const padded = new Uint8Array(4 * count).fill(0x20);
  padded.set(bytes);
  extra.set(new Int32Array(padded.buffer));
  return count;
}

export function decodeError(extra: Int32Array): TangoError {
  const bytes = new Uint8Array(extra.slice().buffer);
  const {
    code,
    message,
    position,
    outcome = 'not-applied',
    cause,
  } = JSON.parse(new TextDecoder().decode(bytes)) as EncodedError;
  const details = position === undefined ? { outcome } : { position, outcome };
  if (cause === undefined) return new TangoError(code, message, details);
  const causeError = new Error(cause.message);
  if (cause.code !== undefined) Object.assign(causeError, { code: cause.code });
  return new TangoError(code, message, { ...details, cause: causeError });
}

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

/**
 * Sends the gateway's replies to the threads of its process.
 *
 * The message type of each reply is the type of its request plus one.
 */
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

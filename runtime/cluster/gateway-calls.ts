/** What a thread asks of its gateway. A payload waits in a unit's memory, and is never published there. */
import { clientActor, type UnitId } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import { gatewayThread } from '../../actors/placement.ts';
import { TangoError } from '../../common/tango-error.ts';
import { ENTRY_ALIGNMENT } from '../../shared-memory/entry-layout.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { alignUp, highWord, lowWord } from '../../shared-memory/words.ts';
import { appendSystemEntry } from '../log/append-entry.ts';
import { Deadline } from '../log/deadline.ts';
import type { Appended, GatewayCalls, LogAccess } from '../log/log-access.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { type Answer, call, NO_ANSWER, type Procedure, pause } from '../log/procedure.ts';
import type { Completion } from '../log/settled.ts';
import { trimEntryOf } from './entry-batch.ts';
import { errorIn } from './error-words.ts';

/** Outcome of any GATEWAY request: the error is in `extra` of the answer. */
export const GATEWAY_FAILED = 48;
/** Outcome of GATEWAY_APPEND: the storage unit was replaced before the gateway had copied the payload. */
export const PAYLOAD_GONE = 49;
/** Outcome of GATEWAY_TRIM and GATEWAY_SYNC: the gateway has only just come, and is not there yet. */
export const GATEWAY_BEGINS = 50;

/** Words after the streams in `extra` of GATEWAY_APPEND: kind, unit, and those of every request. */
export const APPEND_WORDS = 5;

/** The gateway's thread has died: its successor needs some time. */
const SUCCESSOR_MS = 5;
const BEGINS_MS = 20;

interface StagedPayload {
  readonly unit: UnitId;
  readonly offset: number;
}

export function gatewayOf(client: LogClient): GatewayCalls {
  return {
    append: (entry, completion) => append(client, entry, completion),
    *trim(position) {
      yield* askUntilDone(client, MessageType.GATEWAY_TRIM, position);
    },
    *trimOne(position) {
      yield* appendSystemEntry(client, trimEntryOf(position));
    },
    sync: () => askUntilDone(client, MessageType.GATEWAY_SYNC),
  };
}

function append(
  client: LogClient,
  { payload, streams, kind }: Appended,
  completion: Completion<number>,
): void {
  const staged = stage(client, payload);
  if (staged === undefined) {
    const text = 'the log has no room for the entry: trim';
    return completion.failed(new TangoError('ERR_LOG_FULL', text));
  }
  const extra = [...Array.from(streams), kind, staged.unit];
  const value = staged.offset >>> REFERENCE_SHIFT;
  const sequence = client.nextSequence();
  const type = MessageType.GATEWAY_APPEND;
  const request = { type, sequence, position: payload.length, value, extra };
  const bytes = client.space.footprint(payload.length, streams.length);
  client.space.inFlight += bytes;
  client.run(askWith(client, staged, request), {
    done: (position) => {
      client.space.inFlight -= bytes;
      client.counters.appends++;
      client.counters.appendedBytes += payload.length;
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
  /** A request that is repeated has the same. */
  readonly sequence: number;
  readonly position?: Position;
  readonly value?: number;
  readonly extra?: readonly number[];
}

/** In one flight with the append; undefined: there is no room. */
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

function* askWith(client: LogClient, { unit, offset }: StagedPayload, request: Request) {
  try {
    return yield* ask(client, request);
  } finally {
    client.staging(unit).settle(offset);
  }
}

/** What may be done twice: if the gateway's thread dies, its successor is asked. */
function* askUntilDone(client: LogClient, type: MessageType, position = 0): Procedure<Position> {
  const request = { type, position, sequence: client.nextSequence() };
  const deadline = deadlineOf(client);
  for (;;) {
    try {
      return yield* ask(client, request, deadline);
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_ACTOR_EXITED') throw error;
    }
    // A client that is leaving the log is told of exits, too: its procedures end at a pause.
    yield* gatewayLater(deadline, SUCCESSOR_MS);
  }
}

function deadlineOf(client: LogAccess): Deadline {
  return new Deadline(client, client.times.clusterMs);
}

/** While there is no gateway, the thread that asks has to see for itself when it is too late. */
function* gatewayLater(deadline: Deadline, pauseMs: number): Procedure<void> {
  if (deadline.passed) {
    const text = "the gateway's thread has died, and the next one has not reached etcd in time";
    throw new TangoError('ERR_TIMEOUT', text);
  }
  yield* pause(pauseMs);
}

/**
 * Once it has begun, the gateway has deadlines of its own, and takes a repeated request for the same one. The
 * last words of `extra` say which request it is, and of which gateway. For a successor also reads what was
 * meant for the one before, when this thread has long been told of its death and uses the payload's memory
 * again.
 */
function* ask(
  client: LogAccess,
  { sequence, ...request }: Request,
  deadline = deadlineOf(client),
): Procedure<Position> {
  const to = clientActor(gatewayThread(client.memory.sizes));
  const { epoch } = client.map;
  let gateway = client.membership.receiverOf(to);
  // Nothing is sent before there is a successor.
  for (; gateway === 0; gateway = client.membership.receiverOf(to)) {
    yield* gatewayLater(deadline, SUCCESSOR_MS);
  }
  const extra = [...(request.extra ?? []), lowWord(sequence), highWord(sequence), gateway];
  for (;;) {
    const answer = yield* call({ to, epoch, ...request, extra });
    if (answer.outcome === SlotOutcome.OK) return answer.position;
    if (answer.outcome === GATEWAY_BEGINS) {
      yield* gatewayLater(deadline, BEGINS_MS);
      continue;
    }
    // A successor does not know what the one before it has appended.
    const isSame = client.membership.receiverOf(to) === gateway;
    if (answer.outcome !== NO_ANSWER || !isSame) throw errorOf(answer, client.tail());
  }
}

/** `position`: what may be in the log, or still come, is not below it. */
function errorOf({ outcome, extra }: Answer, position: Position): TangoError {
  if (outcome === GATEWAY_FAILED) return errorIn(extra);
  if (outcome === PAYLOAD_GONE) {
    const text = 'a storage unit was replaced, nothing is appended: try again';
    return new TangoError('ERR_TIMEOUT', text);
  }
  const text = "the gateway's thread has died: not known whether the entry is in the log";
  return new TangoError('ERR_ACTOR_EXITED', text, { position });
}

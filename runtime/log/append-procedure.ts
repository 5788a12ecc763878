/**
 * Finishes a disturbed append: the reaction table in docs/internals/messages.md. What an answer means depends
 * on where in the chain it was given; the writer's identity in the entry, never its bytes, tells its own
 * value from another's.
 */

import { unitActor } from '../../actors/actor-ids.ts';
import { knowsTail } from '../../actors/log-memory.ts';
import { MessageType } from '../../actors/message.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import {
  DISK_FAILED,
  DISK_FULL,
  JOURNAL_ENDED,
  SEQUENCER_BUSY,
  STORE_REPLACED,
  TOO_MANY_STREAMS,
  URGENT,
} from '../../actors/sequencer.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { AppendOperation, Disturbance } from './append-operation.ts';
import { completePosition, fillPosition, finishPrefixTrim } from './chain.ts';
import {
  afterRefusal,
  Deadline,
  freeSequencer,
  lateError,
  newerProjection,
  noSequencerError,
  Patience,
} from './deadline.ts';
import { diskError, journalAwayError } from './disk-error.ts';
import { hurryJournal } from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import type { LogEntry } from './log-entry.ts';
import { lostError } from './look.ts';
import { ACTOR_EXITED, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';

/** 'done': at its position on the whole chain. 'lost': another's value, or junk, is there. */
type Fate = 'done' | 'lost';

/** Resumes `append` after `disturbance`; returns when it is in the log, throws when it is not. */
export function* finishAppend(
  client: LogAccess,
  append: AppendOperation,
  disturbance: Disturbance,
): Procedure<void> {
  if (append.isStagingGone) throw noRoom(append);
  const deadline = new Deadline(client);
  for (let answer: Disturbance | undefined = disturbance; ; answer = undefined) {
    // An answer to the request for a token says nothing about a write.
    const answered = append.hasToken ? answer : undefined;
    if (!append.hasToken) yield* takeToken(client, append, deadline, answer);
    if ((yield* writeChain(client, append, deadline, answered)) === 'done') return;
    // The position is lost: the entry needs a new one.
    append.hasToken = false;
  }
}

function* takeToken(
  client: LogAccess,
  append: AppendOperation,
  deadline: Deadline,
  answer: Disturbance | undefined,
): Procedure<void> {
  const patience = new Patience(client);
  for (;;) {
    if (answer !== undefined) yield* reactToRefusal(client, answer, deadline, patience);
    if (answer?.unused !== undefined) yield* giveUp(client, answer.unused);
    const { map } = client;
    if (map.sequencer === NO_SEQUENCER) return takeNext(client, append);
    const { epoch } = map;
    const { outcome, position, extra } = yield* call({
      to: map.sequencer,
      type: MessageType.SEQUENCER_NEXT,
      epoch,
      value: append.urgent ? URGENT : 0,
      extra: append.streams.subarray(0, append.header.streamCount),
    });
    if (outcome !== SlotOutcome.OK) answer = { outcome, epoch };
    // A token is valid for writes in its own epoch only (protocol.md#token).
    else if (client.map !== map) answer = { outcome: SlotOutcome.SEALED, epoch, unused: position };
    else if (append.grant(position, extra)) return;
    else throw noRoom(append);
  }
}

/** What a refused token means: returns when it is worth another try. */
function* reactToRefusal(
  client: LogAccess,
  { outcome, epoch }: Disturbance,
  deadline: Deadline,
  patience: Patience,
): Procedure<void> {
  const { sequencer } = client.memory;
  switch (outcome) {
    case SlotOutcome.SEALED:
    case ACTOR_EXITED:
      return yield* afterRefusal(client, deadline, epoch, outcome, client.map.sequencer);
    case SEQUENCER_BUSY:
      // Only the disk can allow further positions.
      if (sequencer.tail() >= sequencer.grantLimit()) yield* waitForJournal(client);
      return yield* freeSequencer(deadline, patience);
    case SlotOutcome.FULL: {
      const { extents, from } = client.map.active;
      if (extents.some(({ chain }) => chain.length === 0)) throw lostError(client, from);
      if (!client.memory.capabilities.hasDurableMark)
        throw new TangoError('ERR_LOG_FULL', 'the log has no free position: trim it');
      // The journal frees slots by evicting durable positions.
      yield* waitForJournal(client);
      return yield* freeSequencer(deadline, patience);
    }
    case DISK_FULL:
    case DISK_FAILED:
    case JOURNAL_ENDED:
    case STORE_REPLACED:
      throw diskError(outcome, 'nothing was changed');
    case TOO_MANY_STREAMS:
      throw new TangoError('ERR_TOO_MANY_STREAMS', 'the log has no room for more streams');
    case NO_ANSWER:
      if (deadline.passed) throw lateError('a token', 'nothing was appended');
  }
}

function* waitForJournal(client: LogAccess): Procedure<void> {
  if (client.membership.keepsJournalAway?.()) throw journalAwayError('nothing was changed');
  yield* hurryJournal(client);
}

/** Without a sequencer: the first position that is neither written nor tried (protocol.md#no-sequencer). */
function takeNext(client: LogAccess, append: AppendOperation): void {
  if (append.header.streamCount > 0) throw noSequencerError();
  const position = Math.max(client.tail(), append.header.position + 1);
  if (!append.grant(position, new Int32Array(0))) throw noRoom(append);
}

function noRoom(append: AppendOperation): TangoError {
  return append.isStagingGone
    ? new TangoError('ERR_ACTOR_EXITED', 'the storage units that held the entry are gone')
    : new TangoError('ERR_LOG_FULL', 'the log has no room for the entry');
}

/** `answer`: to the write of replica `append.index`, if that was sent already. */
function* writeChain(
  client: LogAccess,
  append: AppendOperation,
  deadline: Deadline,
  answer: Pick<Disturbance, 'outcome'> | undefined,
): Procedure<Fate> {
  const { chain } = append.extent;
  const { position } = append.header;
  /** A write to the head was sent and its fate is not known. */
  let uncertain = false;
  if (chain.length === 0) {
    // A range that lost a chain ends above the tail: positions granted there are not used.
    if (position < client.map.active.from) return 'lost';
    throw lostError(client, position);
  }
  while (append.index < chain.length) {
    const { epoch } = append.header;
    const atHead = append.index === 0;
    const to = unitActor(chain[append.index]);
    if (answer === undefined) {
      const { address, reference: value } = append;
      const type = MessageType.UNIT_WRITE;
      answer = yield* call({ to, type, epoch, position: address, value });
    }
    const { outcome } = answer;
    answer = undefined;
    switch (outcome) {
      case SlotOutcome.OK:
        append.index++;
        break;
      case SlotOutcome.WRITTEN:
        // Below the head it can only be this value: a reader or a filler has copied it.
        if (atHead && !(yield* isOurs(client, append))) return 'lost';
        append.index++;
        break;
      case SlotOutcome.JUNK:
        assert(atHead, 'junk is never below a head that holds a value');
        return 'lost';
      case SlotOutcome.TRIMMED:
        // Below the head: the value was completed by another thread and trimmed; the append took place.
        if (!atHead) append.index++;
        else if (!uncertain) return 'lost';
        else if (client.isEvicted(position)) return yield* settle(client, append, deadline);
        else throw unknownFate(append, 'it was trimmed meanwhile');
        break;
      case SlotOutcome.SEALED:
        if (atHead && !uncertain) {
          yield* newerProjection(client, deadline, epoch);
          yield* giveUp(client, position);
          return 'lost';
        }
        yield* newerProjection(client, deadline, epoch, position);
        return yield* settle(client, append, deadline);
      case SlotOutcome.FULL:
        if (atHead) throw new TangoError('ERR_LOG_FULL', 'the position is outside the memory');
        if (deadline.passed) throw unknownFate(append, 'a storage unit has no slot for it');
        yield* finishPrefixTrim(client, chain, append.index, epoch);
        yield* pause(1);
        break;
      case NO_ANSWER:
        uncertain ||= atHead;
        if (deadline.passed) throw unknownFate(append, 'a storage unit does not answer');
        break;
      case ACTOR_EXITED:
        // The last request may have been served: what the position holds will show.
        yield* afterRefusal(client, deadline, epoch, outcome, to, position);
        return yield* settle(client, append, deadline);
      default:
        assert(false, `a write is answered with a known outcome: ${outcome}`);
    }
  }
  return 'done';
}

/** Makes junk of a position that was granted and will not be written: readers would wait for its writer. */
function* giveUp(client: LogAccess, position: number): Procedure<void> {
  if (client.tail() <= position) return;
  try {
    yield* fillPosition(client, position);
  } catch (error) {
    // The append goes on elsewhere, and a reader of the position fills it.
    if (!(error instanceof TangoError)) throw error;
  }
}

/** Whether the value at the head of the position is this append's own. Completes another's. */
function* isOurs(client: LogAccess, append: AppendOperation): Procedure<boolean> {
  const { header, address } = append;
  const head = append.extent.chain[0];
  const { reader } = client.memory.unit(head);
  const found = client.map.has(head) && client.memory.locate(head, address, header.position);
  if (found === SlotOutcome.WRITTEN) {
    const isOwn =
      reader.writerThread === header.writerThread &&
      reader.writerSequence === header.writerSequence;
    if (reader.confirm(address)) {
      if (!isOwn) yield* completePosition(client, header.position);
      return isOwn;
    }
  }
  if (client.isEvicted(header.position)) {
    return (yield* settle(client, append, new Deadline(client))) === 'done';
  }
  // Trimmed during this look, and written before: there is no telling whose value it was.
  throw unknownFate(append, 'it was trimmed meanwhile');
}

/**
 * A new epoch began, or the unit's thread has exited, while the head may hold this value
 * (protocol.md#unknown-fate). A position at or above the new tail was never reached; below it, filling
 * decides, and the writer's identity shows what was decided.
 */
function* settle(client: LogAccess, append: AppendOperation, deadline: Deadline): Procedure<Fate> {
  const { position, writerThread, writerSequence } = append.header;
  const patience = new Patience(client);
  // The tail of a sequencer means nothing until it is built.
  while (client.map.sequencer !== NO_SEQUENCER && !knowsTail(client.memory, client.map)) {
    if (deadline.passed) throw unknownFate(append, 'the sequencer is not built');
    yield* freeSequencer(deadline, patience);
  }
  if (position >= client.tail()) return 'lost';
  const entry = yield* decided(client, append);
  if (entry.kind === 'trimmed') throw unknownFate(append, 'it was trimmed meanwhile');
  if (entry.kind === 'junk') return 'lost';
  const { writer } = entry;
  return writer.thread === writerThread && writer.sequence === writerSequence ? 'done' : 'lost';
}

/** If the head holds the value while the next replica has no room, the outcome stays unknown. */
function* decided(client: LogAccess, append: AppendOperation): Procedure<LogEntry> {
  try {
    return yield* fillPosition(client, append.header.position);
  } catch (error) {
    const isFull = error instanceof TangoError && error.code === 'ERR_LOG_FULL';
    throw isFull ? unknownFate(append, 'no room to complete it') : error;
  }
}

function unknownFate(append: AppendOperation, why: string): TangoError {
  const { position, epoch } = append.header;
  const text = `not known whether the entry is in the log: position=${position}, ${why}`;
  return new TangoError('ERR_TIMEOUT', text, { position, epoch });
}

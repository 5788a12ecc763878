/**
 * Finishes an append that was interrupted, following the table of reactions in docs/internals/messages.md.
 * The meaning of a reply depends on which replica of the chain sent it. An append recognizes its own entry
 * by the writer id in the header, never by the payload.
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

/** 'done': every replica holds the entry. 'lost': the position holds another entry or junk. */
type Fate = 'done' | 'lost';

/** Resumes `append` after `disturbance`. Returns once the entry is in the log, and throws otherwise. */
export function* finishAppend(
  client: LogAccess,
  append: AppendOperation,
  disturbance: Disturbance,
): Procedure<void> {
  if (append.isStagingGone) throw noRoom(append);
  const deadline = new Deadline(client);
  for (let answer: Disturbance | undefined = disturbance; ; answer = undefined) {
    // Pass the reply to writeChain() only if it answers a write, and not a request for a token.
    const answered = append.hasToken ? answer : undefined;
    if (!append.hasToken) yield* takeToken(client, append, deadline, answer);
    if ((yield* writeChain(client, append, deadline, answered)) === 'done') return;
    // The position went to another entry or was filled, so the append needs a new token.
    append.hasToken = false;
  }
}

/** Obtains a position for the append. `answer` is the reply to an earlier request for a token, if any. */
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
    // A token is valid only in the epoch in which it was granted (protocol.md#token).
    else if (client.map !== map) answer = { outcome: SlotOutcome.SEALED, epoch, unused: position };
    else if (append.grant(position, extra)) return;
    else throw noRoom(append);
  }
}

/** Handles a rejected request for a token. Returns when a retry is worthwhile, and throws otherwise. */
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
      // At the grant limit, the sequencer issues no tokens until the journal has caught up.
      if (sequencer.tail() >= sequencer.grantLimit()) yield* waitForJournal(client);
      return yield* freeSequencer(deadline, patience);
    case SlotOutcome.FULL: {
      const { extents, from } = client.map.active;
      if (extents.some(({ chain }) => chain.length === 0)) throw lostError(client, from);
      if (!client.memory.capabilities.hasDurableMark)
        throw new TangoError('ERR_LOG_FULL', 'the log has no free position; trim the log');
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
      throw new TangoError(
        'ERR_TOO_MANY_STREAMS',
        'the log has reached the maximum number of streams',
      );
    case NO_ANSWER:
      if (deadline.passed) throw lateError('a token', 'nothing was appended');
  }
}

function* waitForJournal(client: LogAccess): Procedure<void> {
  if (client.membership.keepsJournalAway?.()) throw journalAwayError('nothing was changed');
  yield* hurryJournal(client);
}

/**
 * Picks a position without a sequencer: the first that is neither written nor already tried by this append
 * (protocol.md#no-sequencer).
 */
function takeNext(client: LogAccess, append: AppendOperation): void {
  if (append.header.streamCount > 0) throw noSequencerError();
  const position = Math.max(client.tail(), append.header.position + 1);
  if (!append.grant(position, new Int32Array(0))) throw noRoom(append);
}

function noRoom(append: AppendOperation): TangoError {
  return append.isStagingGone
    ? new TangoError('ERR_ACTOR_EXITED', 'the storage units that held the entry are gone')
    : new TangoError('ERR_LOG_FULL', 'the log has no space for the entry');
}

/**
 * Writes the entry to the remaining replicas of its chain, in order.
 *
 * @param answer The reply from replica `append.index`, if that write has already been sent.
 */
function* writeChain(
  client: LogAccess,
  append: AppendOperation,
  deadline: Deadline,
  answer: Pick<Disturbance, 'outcome'> | undefined,
): Procedure<Fate> {
  const { chain } = append.extent;
  const { position } = append.header;
  /** Set once a write to the head got no reply, so that the head may or may not hold the entry. */
  let uncertain = false;
  if (chain.length === 0) {
    // A range that has lost a chain ends above the tail. Tokens for that chain's positions are skipped.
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
        // Past the head, the entry must be this one: a reader or a filler has copied it down the chain.
        if (atHead && !(yield* isOurs(client, append))) return 'lost';
        append.index++;
        break;
      case SlotOutcome.JUNK:
        assert(atHead, 'a replica must not hold junk if its head holds an entry');
        return 'lost';
      case SlotOutcome.TRIMMED:
        // Past the head, another thread has completed the entry and it was then trimmed: the append
        // succeeded.
        if (!atHead) append.index++;
        else if (!uncertain) return 'lost';
        else if (client.isEvicted(position)) return yield* settle(client, append, deadline);
        else throw unknownFate(append, 'the position was trimmed in the meantime');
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
        if (deadline.passed) throw unknownFate(append, 'a storage unit does not respond');
        break;
      case ACTOR_EXITED:
        // The unit may have served the last request before it exited. Check what the position holds.
        yield* afterRefusal(client, deadline, epoch, outcome, to, position);
        return yield* settle(client, append, deadline);
      default:
        assert(false, `unexpected outcome of a write: outcome=${outcome}`);
    }
  }
  return 'done';
}

/** Fills a granted position that this append will not write, so that readers need not wait for it. */
function* giveUp(client: LogAccess, position: number): Procedure<void> {
  if (client.tail() <= position) return;
  try {
    yield* fillPosition(client, position);
  } catch (error) {
    // Ignore the failure: the append continues at another position, and a reader will fill this one.
    if (!(error instanceof TangoError)) throw error;
  }
}

/** Returns whether the head holds this append's entry. If it holds another entry, completes that entry. */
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
  // The position was written, but trimmed during this check, so its writer can no longer be identified.
  throw unknownFate(append, 'the position was trimmed in the meantime');
}

/**
 * Determines the outcome of an append after the epoch has changed or a unit's thread has exited, when the
 * head may hold the entry (protocol.md#unknown-fate). A position at or above the new tail was never
 * written. A position below it is filled, and the writer id then shows whose entry it holds.
 */
function* settle(client: LogAccess, append: AppendOperation, deadline: Deadline): Procedure<Fate> {
  const { position, writerThread, writerSequence } = append.header;
  const patience = new Patience(client);
  // A new sequencer's tail is not valid until its state has been built.
  while (client.map.sequencer !== NO_SEQUENCER && !knowsTail(client.memory, client.map)) {
    if (deadline.passed) throw unknownFate(append, 'the new sequencer is not ready');
    yield* freeSequencer(deadline, patience);
  }
  if (position >= client.tail()) return 'lost';
  const entry = yield* decided(client, append);
  if (entry.kind === 'trimmed')
    throw unknownFate(append, 'the position was trimmed in the meantime');
  if (entry.kind === 'junk') return 'lost';
  const { writer } = entry;
  return writer.thread === writerThread && writer.sequence === writerSequence ? 'done' : 'lost';
}

/** Fills the append's position. If the head has the entry but a replica is full, the outcome is unknown. */
function* decided(client: LogAccess, append: AppendOperation): Procedure<LogEntry> {
  try {
    return yield* fillPosition(client, append.header.position);
  } catch (error) {
    const isFull = error instanceof TangoError && error.code === 'ERR_LOG_FULL';
    throw isFull ? unknownFate(append, 'a replica has no space for it') : error;
  }
}

function unknownFate(append: AppendOperation, why: string): TangoError {
  const { position, epoch } = append.header;
  const text = `the entry may or may not be in the log: position=${position}, ${why}`;
  return new TangoError('ERR_TIMEOUT', text, { position, epoch });
}

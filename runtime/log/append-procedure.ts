/**
 * Finishes an append that was interrupted, following the tables of outcomes in docs/internals/messages.md.
 * The meaning of a reply depends on which replica of the chain sent it. An append recognizes its own entry by
 * the writer id in the header, never by the payload.
 *
 * On the direct link, and without a sequencer, this procedure performs the whole slow-path append.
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
import type { AppendOperation, Interruption } from './append-operation.ts';
import { completePosition, fillPosition, finishPrefixTrim } from './chain.ts';
import {
  Deadline,
  noSequencerError,
  RepairBackoff,
  timeoutError,
  tooManyStreamsError,
  waitBeforeRetry,
  waitForNewProjection,
  waitForSequencer,
} from './deadline.ts';
import { diskError, journalDownError } from './disk-error.ts';
import { wakeJournal } from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import type { LogEntry } from './log-entry.ts';
import { lostError } from './position-reader.ts';
import { ACTOR_EXITED, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';

/**
 * 'done': every replica holds the entry. 'lost': this position does not hold the entry and never will, so the
 * append needs a new token. No data is lost.
 */
type WriteOutcome = 'done' | 'lost';

/** Resumes an interrupted append. Returns once the entry is in the log, and throws otherwise. */
export function* finishAppend(client: LogAccess, append: AppendOperation): Procedure<void> {
  if (append.isStagingGone) throw stagingError(append);
  const deadline = new Deadline(client);
  for (let answer = append.interruption; ; answer = undefined) {
    // Pass the reply to writeChain() only if it answers a write, and not a request for a token.
    const answered = append.hasToken ? answer : undefined;
    if (!append.hasToken) yield* takeToken(client, append, deadline, answer);
    if ((yield* writeChain(client, append, deadline, answered)) === 'done') return;
    // The entry cannot be written at this position, so the append needs a new token.
    append.hasToken = false;
  }
}

/**
 * Resumes an interrupted batch whose entries must get ascending positions (protocol.md#batch). Completes at
 * least one append, in order. The other appends have no token afterwards, and can form a new batch.
 */
export function* finishInOrder(
  client: LogAccess,
  appends: readonly AppendOperation[],
): Procedure<void> {
  let next = 0;
  for (; next < appends.length && appends[next].hasToken; next++) {
    const append = appends[next];
    if ((yield* writeChain(client, append, new Deadline(client), append.interruption)) === 'lost')
      break;
    append.done();
  }
  if (next === appends.length) return;
  const [first, ...later] = appends.slice(next);
  if (first.hasToken) first.interruption = undefined;
  first.hasToken = false;
  // Give up the later positions BEFORE the first entry moves to a position above them.
  for (const append of later) yield* giveUpToken(client, append);
  yield* finishAppend(client, first);
  first.done();
}

/** Makes sure that the append's position will never hold its entry. Throws if it already does. */
function* giveUpToken(client: LogAccess, append: AppendOperation): Procedure<void> {
  const unused = append.hasToken ? append.header.position : append.interruption?.unused;
  if (append.mayBeAtHead) {
    const outcome = yield* resolveOutcome(client, append, new Deadline(client));
    if (outcome === 'done') throw overtakenError(append);
  } else if (unused !== undefined && holdsEntryOf(append, yield* abandonPosition(client, unused))) {
    throw overtakenError(append);
  }
  append.hasToken = false;
  append.interruption = undefined;
}

function overtakenError({ header: { position, epoch } }: AppendOperation): TangoError {
  const text = `an entry was lost with a storage unit, but a later entry is in the log: position=${position}`;
  return new TangoError('ERR_TIMEOUT', text, { position, epoch });
}

/** Obtains a position for the append. `answer` is the reply to an earlier request for a token, if any. */
function* takeToken(
  client: LogAccess,
  append: AppendOperation,
  deadline: Deadline,
  answer: Interruption | undefined,
): Procedure<void> {
  const backoff = new RepairBackoff(client);
  for (;;) {
    if (answer !== undefined) yield* handleTokenRejection(client, answer, deadline, backoff);
    if (answer?.unused !== undefined) yield* abandonPosition(client, answer.unused);
    const { map } = client;
    if (map.sequencer === NO_SEQUENCER) return pickNextPosition(client, append);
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
    else throw stagingError(append);
  }
}

/** Handles a rejected request for a token. Returns when a retry is worthwhile, and throws otherwise. */
function* handleTokenRejection(
  client: LogAccess,
  { outcome, epoch }: Interruption,
  deadline: Deadline,
  backoff: RepairBackoff,
): Procedure<void> {
  const { sequencer } = client.memory;
  switch (outcome) {
    case SlotOutcome.SEALED:
    case ACTOR_EXITED:
      return yield* waitBeforeRetry(client, deadline, {
        epoch,
        outcome,
        actor: client.map.sequencer,
      });
    case SEQUENCER_BUSY:
      // At the grant limit, the sequencer issues no tokens until the journal has caught up.
      if (sequencer.tail() >= sequencer.grantLimit()) yield* waitForJournal(client);
      return yield* waitForSequencer(deadline, backoff);
    case SlotOutcome.FULL: {
      const { extents, from } = client.map.active;
      if (extents.some(({ chain }) => chain.length === 0)) throw lostError(client, from);
      if (!client.memory.capabilities.hasDurableMark)
        throw new TangoError('ERR_LOG_FULL', 'the log has no free position; trim the log');
      // The journal frees slots by evicting durable positions.
      yield* waitForJournal(client);
      return yield* waitForSequencer(deadline, backoff);
    }
    case DISK_FULL:
    case DISK_FAILED:
    case JOURNAL_ENDED:
    case STORE_REPLACED:
      throw diskError(outcome, 'nothing was changed');
    case TOO_MANY_STREAMS:
      throw tooManyStreamsError();
    case NO_ANSWER:
      if (deadline.passed) throw timeoutError('the sequencer', 'nothing was appended');
  }
}

function* waitForJournal(client: LogAccess): Procedure<void> {
  if (client.membership.blocksJournalRestart?.()) throw journalDownError('nothing was changed');
  yield* wakeJournal(client);
}

/**
 * Picks a position without a sequencer: the first that is neither written nor already tried by this append
 * (protocol.md#no-sequencer).
 */
function pickNextPosition(client: LogAccess, append: AppendOperation): void {
  if (append.header.streamCount > 0) throw noSequencerError();
  const position = Math.max(client.tail(), append.header.position + 1);
  // Raised BEFORE the write is sent, which may be served after this thread has died.
  client.memory.sequencer.raiseAttemptLimit(position + 1);
  if (!append.grant(position, new Int32Array(0))) throw stagingError(append);
}

function stagingError(append: AppendOperation): TangoError {
  return append.isStagingGone
    ? new TangoError(
        'ERR_ACTOR_EXITED',
        'the entry was not appended, because the storage units that held it have been removed',
      )
    : new TangoError('ERR_LOG_FULL', 'the log has no space for the entry; trim the log');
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
  answer: Pick<Interruption, 'outcome'> | undefined,
): Procedure<WriteOutcome> {
  const { chain } = append.extent;
  const { position } = append.header;
  /** Set once a write to the head got no reply, so that the head may or may not hold the entry. */
  let uncertain = false;
  if (chain.length === 0) {
    // The lost chain has been replaced, but the new range may begin above the tail. Skip the chain's
    // positions below the new range.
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
        // A later replica can hold only this append's entry, which another thread has copied from the head.
        if (atHead && !(yield* isOurs(client, append))) return 'lost';
        append.index++;
        break;
      case SlotOutcome.JUNK:
        assert(atHead, 'a replica must not hold junk if its head holds an entry');
        return 'lost';
      case SlotOutcome.TRIMMED:
        // At a later replica, the append has succeeded: another thread completed the entry, which was then
        // trimmed.
        if (!atHead) append.index++;
        else if (!uncertain) return (yield* isInFile(client, append)) ? 'done' : 'lost';
        else if (client.isEvicted(position)) return yield* resolveOutcome(client, append, deadline);
        else throw unknownOutcomeError(append, 'the position was trimmed in the meantime');
        break;
      case SlotOutcome.SEALED:
        if (atHead && !uncertain) {
          yield* waitForNewProjection(client, deadline, epoch);
          // The reply may be for a duplicate of the request, and the original may have written the entry.
          return holdsEntryOf(append, yield* abandonPosition(client, position)) ? 'done' : 'lost';
        }
        yield* waitForNewProjection(client, deadline, epoch, position);
        return yield* resolveOutcome(client, append, deadline);
      case SlotOutcome.FULL:
        if (atHead)
          throw new TangoError('ERR_LOG_FULL', 'the log has no free position; trim the log');
        if (deadline.passed) throw unknownOutcomeError(append, 'a storage unit has no slot for it');
        yield* finishPrefixTrim(client, chain, append.index, epoch);
        yield* pause(1);
        break;
      case NO_ANSWER:
        uncertain ||= atHead;
        if (deadline.passed) throw unknownOutcomeError(append, 'a storage unit does not respond');
        break;
      case ACTOR_EXITED:
        // The unit may have served the last request before it exited. Check what the position holds.
        yield* waitBeforeRetry(client, deadline, { epoch, outcome, actor: to, position });
        return yield* resolveOutcome(client, append, deadline);
      default:
        assert(false, `unexpected outcome of a write: outcome=${outcome}`);
    }
  }
  return 'done';
}

/**
 * Fills a granted position that this append will not write, so that readers need not wait for it. Returns
 * what the position holds, or undefined if it was not filled.
 */
function* abandonPosition(client: LogAccess, position: number): Procedure<LogEntry | undefined> {
  if (client.tail() <= position) return undefined;
  try {
    return yield* fillPosition(client, position);
  } catch (error) {
    // Ignore the failure: the append continues at another position, and a reader will fill this one.
    if (!(error instanceof TangoError)) throw error;
    return undefined;
  }
}

function holdsEntryOf({ header }: AppendOperation, entry: LogEntry | undefined): boolean {
  if (entry === undefined || entry.kind === 'junk' || entry.kind === 'trimmed') return false;
  return (
    entry.writer.thread === header.writerThread && entry.writer.sequence === header.writerSequence
  );
}

/**
 * Returns whether the append's entry has been evicted from its position. The head then answers a duplicate of
 * the request as if the position were trimmed.
 */
function* isInFile(client: LogAccess, append: AppendOperation): Procedure<boolean> {
  const { position } = append.header;
  return (
    client.isEvicted(position) && holdsEntryOf(append, yield* abandonPosition(client, position))
  );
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
    return (yield* resolveOutcome(client, append, new Deadline(client))) === 'done';
  }
  // The position was written, but trimmed during this check, so its writer can no longer be identified.
  throw unknownOutcomeError(append, 'the position was trimmed in the meantime');
}

/**
 * Determines the outcome of an append whose entry the head may hold, after the epoch has changed, a unit's
 * thread has exited, or the position was evicted (protocol.md#unknown-fate). A position at or above the new
 * tail was never written, and cannot be if the head is sealed. Any other position is filled, and the writer
 * id then shows whose entry it holds.
 */
function* resolveOutcome(
  client: LogAccess,
  append: AppendOperation,
  deadline: Deadline,
): Procedure<WriteOutcome> {
  const { position, writerThread, writerSequence } = append.header;
  const backoff = new RepairBackoff(client);
  // A new sequencer's tail is not valid until its state has been built.
  while (client.map.sequencer !== NO_SEQUENCER && !knowsTail(client.memory, client.map)) {
    if (deadline.passed) throw unknownOutcomeError(append, 'the new sequencer is not ready');
    yield* waitForSequencer(deadline, backoff);
  }
  if (position >= client.tail() && isWriteSealed(client, append)) return 'lost';
  const entry = yield* fillOwnPosition(client, append);
  if (entry.kind === 'trimmed')
    throw unknownOutcomeError(append, 'the position was trimmed in the meantime');
  if (entry.kind === 'junk') return 'lost';
  const { writer } = entry;
  return writer.thread === writerThread && writer.sequence === writerSequence ? 'done' : 'lost';
}

/**
 * Returns whether the head can no longer accept the append's write. A write outlives the exit of a stand-in,
 * whose successor serves the same mailbox.
 */
function isWriteSealed({ map, memory }: LogAccess, { header, extent }: AppendOperation): boolean {
  const [head] = extent.chain;
  if (map.epoch === header.epoch) return false;
  return !map.has(head) || memory.unit(head).slots.sealedEpoch() >= header.epoch;
}

/**
 * Fills the append's position. ERR_LOG_FULL becomes ERR_TIMEOUT (outcome unknown), because the head may hold
 * the entry even though another replica has no space for it.
 */
function* fillOwnPosition(client: LogAccess, append: AppendOperation): Procedure<LogEntry> {
  try {
    return yield* fillPosition(client, append.header.position);
  } catch (error) {
    const isFull = error instanceof TangoError && error.code === 'ERR_LOG_FULL';
    throw isFull ? unknownOutcomeError(append, 'a replica has no space for it') : error;
  }
}

function unknownOutcomeError(append: AppendOperation, why: string): TangoError {
  const { position, epoch } = append.header;
  const text = `the entry may or may not be in the log, because ${why}: position=${position}`;
  return new TangoError('ERR_TIMEOUT', `${text}; read that position before you retry`, {
    position,
    epoch,
  });
}

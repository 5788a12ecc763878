/** Deadlines and retry waits for log operations, and the errors that they throw when time runs out. */
import type { ActorId } from '../../actors/message.ts';
import { TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { hasActorThreads } from './client-options.ts';
import type { LogAccess } from './log-access.ts';
import { closedError } from './open-state.ts';
import { ACTOR_EXITED, type Procedure, pause } from './procedure.ts';

/**
 * The first pause while waiting for a new projection or a busy sequencer. The pause then doubles: a
 * reconfiguration takes only a few hundred microseconds, but many operations may be polling at once.
 */
const FIRST_PAUSE_MS = 0.05;
const PAUSE_MS_MAX = 1.6;

/** The time by which an operation must complete, on the client's clock. */
export class Deadline {
  readonly #client: LogAccess;
  readonly #endMs: number;

  constructor(client: LogAccess, ms = client.times.operationMs) {
    this.#client = client;
    this.#endMs = client.context.now() + ms;
  }

  get passed(): boolean {
    return this.#client.context.now() >= this.#endMs;
  }
}

/**
 * Exponential backoff for an operation that waits for the log to be repaired. If no other thread has
 * repaired the log after `takeoverMs`, this thread does so itself.
 */
export class RepairBackoff {
  readonly #client: LogAccess;
  #endMs: number;
  #pauseMs = FIRST_PAUSE_MS;

  constructor(client: LogAccess) {
    this.#client = client;
    this.#endMs = client.context.now() + client.times.takeoverMs;
  }

  /**
   * Whether waiting would deadlock: this thread is in a blocking call, and holds the sequencer's lock because
   * it is migrating the log to etcd.
   */
  get wouldDeadlock(): boolean {
    return this.#client.isBlocked && this.#client.isMigrating;
  }

  /** Pauses once. Repairs the log first if the other threads have had enough time to do so. */
  *pause(): Procedure<void> {
    const { memory } = this.#client;
    // Detect that the owner has closed the log. A blocked thread gets no event for that.
    if (memory.threads.closed() && !hasActorThreads(memory)) throw interruptedError();
    // A log that has moved to etcd is closed only after its pools, whose tasks may be waiting here.
    if (memory.sequencer.isLockedPermanently()) throw withUnknownOutcome(closedError());
    if (this.#client.context.now() >= this.#endMs) {
      // Postpone the next repair FIRST, so that other threads get another chance during and after this
      // repair.
      this.#endMs = this.#client.context.now() + 2 * this.#client.times.takeoverMs;
      try {
        yield* this.#client.repair();
      } catch (error) {
        // A failed repair does not fail the operation, which keeps waiting until its own deadline.
        if (!(error instanceof TangoError)) throw error;
      }
    }
    yield* pause(this.#pauseMs);
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
  }
}

/**
 * Waits until the client has a projection above `epoch`. If none arrives in time, finishes the
 * reconfiguration itself, because the thread that sealed the epoch may have died.
 *
 * @param position The position at which the caller may have written an entry. It is added to the error.
 * @param canStop Ends the wait without a new projection once it returns true.
 */
export function* waitForNewProjection(
  client: LogAccess,
  deadline: Deadline,
  epoch: number,
  position?: number,
  canStop = () => false,
): Procedure<void> {
  const backoff = new RepairBackoff(client);
  while (client.map.epoch <= epoch && !client.refreshProjection() && !canStop()) {
    if (deadline.passed) {
      const text = `the log is sealed and was not reconfigured in time: epoch=${epoch}; try again later`;
      const details = position === undefined ? { epoch } : { epoch, position };
      throw new TangoError('ERR_SEALED', text, details);
    }
    yield* backoff.pause();
  }
}

interface FailedRequest {
  /** The epoch in which the request was sent. */
  readonly epoch: number;
  /** SEALED or ACTOR_EXITED. */
  readonly outcome: number;
  /** The receiver of the request. */
  readonly actor: ActorId;
  /** The position at which the caller may have written an entry. It is added to a timeout error. */
  readonly position?: number | undefined;
}

/**
 * Waits until a request that failed with SEALED or ACTOR_EXITED is worth retrying. After an exit, another
 * thread has to host `actor`. That usually comes with a projection above `epoch`, but an actor can also
 * move without one, so the wait ends in either case.
 */
export function* waitBeforeRetry(
  client: LogAccess,
  deadline: Deadline,
  { epoch, outcome, actor, position }: FailedRequest,
): Procedure<void> {
  if (outcome !== ACTOR_EXITED)
    return yield* waitForNewProjection(client, deadline, epoch, position);
  if (client.map.epoch <= epoch && !client.refreshProjection()) {
    if (deadline.passed)
      throw timeoutError('an actor', 'the threads that host it keep exiting', position);
    // Pause at least once. LogClient.leave() answers every request with ACTOR_EXITED, and can stop a
    // procedure only while it pauses.
    yield* pause(FIRST_PAUSE_MS);
  }
  const isServed = (): boolean => client.membership.receiverOf(actor) !== 0;
  yield* waitForNewProjection(client, deadline, epoch, position, isServed);
}

/**
 * Waits briefly for a sequencer that is busy or being built. If the sequencer stays unavailable, `backoff`
 * repairs the log, which replaces a broken sequencer.
 */
export function* waitForSequencer(deadline: Deadline, backoff: RepairBackoff): Procedure<void> {
  if (deadline.passed) throw timeoutError('the sequencer', 'it is not serving requests');
  if (backoff.wouldDeadlock)
    throw timeoutError('the sequencer', 'this thread is blocked while it migrates the log');
  yield* backoff.pause();
}

/** Returns the ERR_TIMEOUT error for a wait for `what`. `state` gives the cause, the effect or the remedy. */
export function timeoutError(what: string, state: string, position?: number): TangoError {
  const where = position === undefined ? '' : `: position=${position}`;
  const details = position === undefined ? {} : { position };
  return new TangoError('ERR_TIMEOUT', `timed out waiting for ${what}${where}; ${state}`, details);
}

export function noSequencerError(): TangoError {
  const text = 'streams require a sequencer, and this log has none';
  return new TangoError(
    'ERR_UNSUPPORTED',
    `${text}; call log.reconfigure({ sequencer: 'replace' })`,
  );
}

export function interruptedError(): TangoError {
  const text = 'the log was closed before the operation completed';
  return new TangoError('ERR_ACTOR_EXITED', text, { outcome: 'unknown' });
}

export function tooManyStreamsError(): TangoError {
  const text = 'the log has reached the maximum number of streams; use fewer streams or objects';
  return new TangoError('ERR_TOO_MANY_STREAMS', text);
}

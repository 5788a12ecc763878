/** How long an operation may go on, and the errors that end it. */
import type { ActorId } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogAccess } from './log-access.ts';
import { hasThreads } from './membership.ts';
import { ACTOR_EXITED, type Procedure, pause } from './procedure.ts';

/**
 * Until the first look for a newer projection, or at a busy sequencer. Later looks are ever less frequent: a
 * reconfiguration takes a few hundred microseconds, and many operations may be waiting.
 */
const FIRST_PAUSE_MS = 0.05;
const PAUSE_MS_MAX = 1.6;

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

/** How long a thread waits for others to repair the log before it does so itself. */
export class Patience {
  readonly #client: LogAccess;
  #endMs: number;
  #pauseMs = FIRST_PAUSE_MS;

  constructor(client: LogAccess) {
    this.#client = client;
    this.#endMs = client.context.now() + client.times.takeoverMs;
  }

  /** The sequencer is free once the thread does something else. */
  get isInVain(): boolean {
    return this.#client.isBlocked && this.#client.isMoving;
  }

  /** Pauses, and repairs the log once the other threads have had their chance. */
  *pause(): Procedure<void> {
    const { memory } = this.#client;
    // The owner has closed the log, and a blocked thread has no other way to learn of it.
    if (memory.threads.closed() && !hasThreads(memory)) {
      throw new TangoError('ERR_ACTOR_EXITED', 'the log was closed before the operation had ended');
    }
    if (this.#client.context.now() >= this.#endMs) {
      // FIRST: during this repair and after it, the others get another chance.
      this.#endMs = this.#client.context.now() + 2 * this.#client.times.takeoverMs;
      try {
        yield* this.#client.repair();
      } catch (error) {
        // An error in the repair does not decide the fate of the operation.
        if (!(error instanceof TangoError)) throw error;
      }
    }
    yield* pause(this.#pauseMs);
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
  }
}

/**
 * Waits until the client acts under a projection above `epoch`, the one that was refused; takes over
 * the reconfiguration if it is not finished in time (the sealer may have died). `position`: where the
 * caller may have left an entry, for the error. Ends without one as soon as `isEnough()`.
 */
export function* newerProjection(
  client: LogAccess,
  deadline: Deadline,
  epoch: number,
  position?: number,
  isEnough = () => false,
): Procedure<void> {
  const patience = new Patience(client);
  while (client.map.epoch <= epoch && !client.refreshProjection() && !isEnough()) {
    if (deadline.passed) {
      const text = `no projection follows the sealed one: epoch=${epoch}`;
      const details = position === undefined ? { epoch } : { epoch, position };
      throw new TangoError('ERR_SEALED', text, details);
    }
    yield* patience.pause();
  }
}

/**
 * After SEALED or ACTOR_EXITED: waits until it is worth asking again. When its thread has exited, another one
 * has to serve `actor`. That usually takes a projection above `epoch`; but actors also move between threads
 * without one, and then none may ever come.
 */
export function* afterRefusal(
  client: LogAccess,
  deadline: Deadline,
  epoch: number,
  outcome: number,
  actor: ActorId,
  position?: number,
): Procedure<void> {
  if (outcome !== ACTOR_EXITED) return yield* newerProjection(client, deadline, epoch, position);
  if (client.map.epoch <= epoch && !client.refreshProjection()) {
    if (deadline.passed) throw lateError('an actor', 'its threads keep exiting', position);
    // A client that is leaving the log is told of exits, too: its procedures end at a pause.
    yield* pause(FIRST_PAUSE_MS);
  }
  const isServed = (): boolean => client.membership.receiverOf(actor) !== 0;
  yield* newerProjection(client, deadline, epoch, position, isServed);
}

/** Waits a little for a sequencer that is busy, being built, or broken: then it is replaced. */
export function* freeSequencer(deadline: Deadline, patience: Patience): Procedure<void> {
  if (deadline.passed) throw lateError('the sequencer', 'it serves no requests');
  if (patience.isInVain) throw lateError('the sequencer', 'this thread moves the log, and blocks');
  yield* patience.pause();
}

export function lateError(what: string, state: string, position?: number): TangoError {
  const where = position === undefined ? '' : `: position=${position}`;
  const details = position === undefined ? {} : { position };
  return new TangoError('ERR_TIMEOUT', `${what} took too long, ${state}${where}`, details);
}

export function noSequencerError(): TangoError {
  const text = 'streams need a sequencer, and the log works without one';
  return new TangoError('ERR_UNSUPPORTED', text);
}

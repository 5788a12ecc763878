/**
 * The housekeeper: the background work that keeps a log whole. One actor, on a thread of its own that hosts
 * nothing else while other threads live:
 *
 *   monitor      notices threads that are dead or stalled, and reconfigures at once
 *   restorer     moves actors to idle threads, fills up short chains, rebuilds their past
 *   filler       decides every position below the tail of one round earlier
 *   checkpoints  of the stream state, into the log
 *   warmer       touches memory before it is written to
 *
 * All of it works on shared memory with a client of its own. Its death only delays things, and every other
 * client can do the monitor's part.
 */
import { parentPort } from 'node:worker_threads';
import type { Actor, ActorContext } from '../../actors/actor.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { Message } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes } from '../log/client-options.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Procedure } from '../log/procedure.ts';
import { clientOn } from '../log/thread-client.ts';
import { ChunkWarmer } from './chunk-warmer.ts';
import { HoleFiller } from './hole-filler.ts';
import { Monitor } from './monitor.ts';
import { repair } from './repair.ts';
import { restore } from './restore.ts';
import { warmUpScan } from './sequencer-build.ts';
import { checkpointStreams } from './stream-checkpointer.ts';
import type { StalledMessage } from './supervision.ts';

/** Deaths are dealt with as soon as they are noticed; this is for stalls, and for deaths that were not. */
const MONITOR_MS = 100;
const RESTORE_MS = 100;
const CHECKPOINT_MS = 100;
const WARM_MS = 50;

/** A part of the housekeeping: a round, and a pause after it. */
interface Chore {
  readonly everyMs: number;
  readonly round: () => Procedure<void>;
  isRunning?: boolean;
  /** Something happened during the round: another one follows immediately. */
  again?: boolean;
}

/** The housekeeper of a log, for the one thread that loads this, with the client that it works with. */
export function housekeeperOn(
  thread: ThreadIndex,
  memory: LogMemory,
  flight: Flight,
  times: ClientTimes,
): Housekeeper {
  const client = clientOn({ memory, flight, thread, times, repair });
  const onStalled = (stalled: number, incarnation: number): void => {
    const message: StalledMessage = { stalled, incarnation };
    parentPort?.postMessage(message);
  };
  return new Housekeeper(client, new Monitor({ client, thread, onStalled }));
}

export class Housekeeper implements Actor {
  readonly role = 'housekeeper';
  readonly #client: LogClient;
  readonly #chores: readonly Chore[];
  #isScanWarm = false;

  constructor(client: LogClient, monitor: Monitor) {
    this.#client = client;
    const filler = new HoleFiller(client);
    const warmer = new ChunkWarmer(client);
    this.#chores = [
      { everyMs: MONITOR_MS, round: () => monitor.round() },
      { everyMs: RESTORE_MS, round: () => restore(client) },
      { everyMs: client.times.holeFillMs, round: () => filler.round() },
      { everyMs: CHECKPOINT_MS, round: () => this.#checkpoint() },
      { everyMs: WARM_MS, round: () => warmer.round() },
    ];
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    for (const [index, { everyMs }] of this.#chores.entries()) context.after(everyMs, -1 - index);
  }

  receive(message: Message): void {
    this.#client.receive(message);
  }

  /** The chores' timers are below zero, those of the client are not. */
  onTimer(timer: number): void {
    if (timer >= 0) this.#client.onTimer(timer);
    else this.#run(this.#chores[-1 - timer]);
  }

  /** Threads have joined or exited: the monitor looks immediately. */
  onMembership(): void {
    this.#client.onMembership();
    this.#run(this.#chores[0]);
  }

  /** A log that has needed a checkpoint is busy enough to prepare for a failover. */
  *#checkpoint(): Procedure<void> {
    yield* checkpointStreams(this.#client);
    if (this.#isScanWarm || this.#client.memory.sequencer.checkpointPosition() === 0) return;
    this.#isScanWarm = true;
    warmUpScan(this.#client);
  }

  #run(chore: Chore): void {
    chore.again = chore.isRunning === true;
    if (chore.again) return;
    chore.isRunning = true;
    const ended = (): void => {
      chore.isRunning = false;
      const delayMs = chore.again ? 0 : chore.everyMs;
      this.#client.context.after(delayMs, -1 - this.#chores.indexOf(chore));
    };
    this.#client.run(chore.round(), {
      done: ended,
      failed: (error) => {
        // The log cannot do it now (it is full, or others are faster): another round follows.
        if (!(error instanceof TangoError)) throw error;
        ended();
      },
    });
  }
}

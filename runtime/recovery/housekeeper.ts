/**
 * The housekeeper is the actor that does the log's background work. It has its own thread, the last actor
 * thread, which hosts the sequencer or units only while no other thread can. These are its periodic tasks:
 *
 *   monitor       detects dead and stalled threads, and reconfigures the log
 *   restorer      moves actors to idle threads, and replaces lost replicas with spares
 *   filler        fills the holes that were below the tail one round earlier
 *   checkpointer  writes the sequencer's stream state to the log
 *   warmer        pre-faults memory before it is written
 *
 * All tasks work on shared memory, through the housekeeper's own client. If the housekeeper dies, this work
 * is only delayed, and any other client can do the monitor's repairs.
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

/** The monitor's poll interval. An exit triggers it at once; polling finds stalls and missed exits. */
const MONITOR_MS = 100;
/** The intervals of the restorer, the checkpointer and the warmer. */
const RESTORE_MS = 100;
const CHECKPOINT_MS = 100;
const WARM_MS = 50;

/** A periodic task: round() runs, and runs again `everyMs` after it has completed. */
interface PeriodicTask {
  readonly everyMs: number;
  readonly round: () => Procedure<void>;
  isRunning?: boolean;
  /** Set if the task was triggered while it was running. The next round then starts immediately. */
  isTriggered?: boolean;
  /** Whether the task's timer is pending. A round that was triggered early must not start a second one. */
  hasTimer?: boolean;
}

/** Creates the housekeeper and its log client. */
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
  readonly #tasks: readonly PeriodicTask[];
  #isScanWarm = false;

  constructor(client: LogClient, monitor: Monitor) {
    this.#client = client;
    const filler = new HoleFiller(client);
    const warmer = new ChunkWarmer(client);
    this.#tasks = [
      { everyMs: MONITOR_MS, round: () => monitor.round() },
      { everyMs: RESTORE_MS, round: () => restore(client) },
      { everyMs: client.times.holeFillMs, round: () => filler.round() },
      // With a shared store, the maintainer writes the checkpoints, and the units hold too few entries to
      // need warming.
      ...(client.memory.sizes.isShared
        ? []
        : [
            { everyMs: CHECKPOINT_MS, round: () => this.#checkpoint() },
            { everyMs: WARM_MS, round: () => warmer.round() },
          ]),
    ];
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    for (const task of this.#tasks) this.#schedule(task);
  }

  receive(message: Message): void {
    this.#client.receive(message);
  }

  /** Negative timer numbers belong to the periodic tasks, and the other numbers to the client. */
  onTimer(timer: number): void {
    if (timer >= 0) return this.#client.onTimer(timer);
    const task = this.#tasks[-1 - timer];
    task.hasTimer = false;
    this.#run(task);
  }

  /** Called when threads have joined or exited. Runs the monitor immediately. */
  onMembership(): void {
    this.#client.onMembership();
    this.#run(this.#tasks[0]);
  }

  /**
   * Checkpoints the stream state if that is due. After the first checkpoint, it also calls warmUpScan() once.
   * Until then, the log has so few entries to scan that warming up is not worthwhile.
   */
  *#checkpoint(): Procedure<void> {
    yield* checkpointStreams(this.#client);
    if (this.#isScanWarm || this.#client.memory.sequencer.checkpointPosition() === 0) return;
    this.#isScanWarm = true;
    warmUpScan(this.#client);
  }

  #schedule(task: PeriodicTask): void {
    task.hasTimer = true;
    this.#client.context.after(task.everyMs, -1 - this.#tasks.indexOf(task));
  }

  #run(task: PeriodicTask): void {
    task.isTriggered = task.isRunning === true;
    if (task.isTriggered) return;
    task.isRunning = true;
    const ended = (): void => {
      task.isRunning = false;
      if (task.isTriggered) this.#run(task);
      else if (!task.hasTimer) this.#schedule(task);
    };
    this.#client.run(task.round(), {
      done: ended,
      failed: (error) => {
        // A TangoError is expected, as when the log is full or a race was lost. The next round retries.
        if (!(error instanceof TangoError)) throw error;
        ended();
      },
    });
  }
}

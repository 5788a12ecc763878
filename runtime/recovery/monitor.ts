/**
 * Detects dead threads from the thread table, and stalled threads from their heartbeats. It then
 * reconfigures the log without them.
 */
import { ioThread } from '../../actors/placement.ts';
import { actorStallDetector, type StallDetector } from '../../shared-memory/stalls.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Procedure } from '../log/procedure.ts';
import { reconfigure } from './reconfigure.ts';
import { diagnose, isSealed, repair } from './repair.ts';

/** The minimum time between two polls of the heartbeats. A thread is stalled if it misses several polls. */
const HEARTBEAT_POLL_MS = 250;

interface MonitorOptions {
  readonly client: LogAccess;
  /** The thread that runs the monitor. */
  readonly thread: ThreadIndex;
  /** Called for a thread that is presumed dead and should be terminated. */
  readonly onStalled: (thread: ThreadIndex, incarnation: number) => void;
}

export class Monitor {
  readonly #options: MonitorOptions;
  readonly #stalls: StallDetector;
  #heartbeatsPolledMs = Number.NEGATIVE_INFINITY;
  /** The last epoch that was found sealed, and the time at which that was first observed. */
  #sealedEpoch = 0;
  #sealedMs = 0;
  /** Whether a thread has missed the last poll of the heartbeats. Read-only outside this class. */
  hasMissedHeartbeat = false;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#stalls = actorStallDetector(options.client.memory.threads);
  }

  /** Checks all actor threads once, and reconfigures the log if necessary. */
  *round(): Procedure<void> {
    const { client } = this.#options;
    this.#pollHeartbeats();
    yield* reconfigure(client, diagnose);
    if (this.#isSealedForLong()) yield* repair(client);
  }

  #pollHeartbeats(): void {
    const { client, thread: own } = this.#options;
    const now = client.context.now();
    if (now - this.#heartbeatsPolledMs < HEARTBEAT_POLL_MS) return;
    this.#heartbeatsPolledMs = now;
    this.hasMissedHeartbeat = false;
    const { threads, sizes } = client.memory;
    for (let thread = 0; thread < sizes.actorThreads; thread++) {
      // Skip the thread of the journal, the maintainer or the gateway: slow I/O would make it look stalled.
      // A stand-in stalls whenever the application blocks the owner.
      if (thread === ioThread(sizes) || threads.hasStandIn(thread)) continue;
      if (thread !== own && threads.state(thread) === ThreadState.ALIVE)
        this.#checkHeartbeat(thread);
      else client.suspects.delete(thread);
    }
  }

  #checkHeartbeat(thread: ThreadIndex): void {
    const { client, onStalled } = this.#options;
    const incarnation = client.memory.threads.incarnation(thread);
    const status = this.#stalls.poll(thread, incarnation);
    if (status === 'alive') client.suspects.delete(thread);
    else this.hasMissedHeartbeat = true;
    if (status !== 'stalled') return;
    client.suspects.add(thread);
    onStalled(thread, incarnation);
  }

  /**
   * Returns whether the current epoch has been sealed for `takeoverMs`. The thread that sealed it is then
   * assumed to have died or given up, and the monitor must finish the reconfiguration.
   */
  #isSealedForLong(): boolean {
    const { client } = this.#options;
    if (!isSealed(client)) return false;
    const now = client.context.now();
    const { epoch } = client.map;
    if (this.#sealedEpoch !== epoch) {
      this.#sealedEpoch = epoch;
      this.#sealedMs = now;
    }
    return now - this.#sealedMs >= client.times.takeoverMs;
  }
}

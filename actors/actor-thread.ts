/** The main loop of an actor thread. The thread's entry module (a `*-worker.ts`) supplies the actors. */
import type { MessagePort } from 'node:worker_threads';
import { Flight } from '../shared-memory/flight.ts';
import { Idle, type PollTask } from '../shared-memory/idle.ts';
import { performance, setImmediate, setTimeout } from '../shared-memory/real-time.ts';
import type { ThreadIndex, ThreadTable } from '../shared-memory/thread-table.ts';
import type { Actor } from './actor.ts';
import { ActorHost } from './actor-host.ts';
import { exposeControl } from './control.ts';
import type { LogBuffers, LogMemory } from './log-memory.ts';
import type { ActorId } from './message.ts';
import { hostLookupOf } from './placement.ts';
import { Counter, Tally } from './thread-counters.ts';

/**
 * How long an actor thread dozes after a message. A client that shares its core with other threads can take
 * milliseconds to send the next request. For the gain, see `tangolog bench overhead`, row "transactions".
 */
const DOZE_MS = 5;

/** The `workerData` of an actor thread. The port is transferred, and everything else is cloned. */
export interface ActorThreadData {
  readonly buffers: LogBuffers;
  readonly thread: ThreadIndex;
  readonly control: MessagePort;
  /** The thread's incarnation. If the index has a stand-in, the thread is not the tenant until takeOver(). */
  readonly incarnation: number;
}

/**
 * Statistics of one of the log's internal threads, which run the sequencer, storage units and other actors.
 */
export interface ActorThreadStats {
  /** The number of messages that the thread has received since it started. */
  readonly received: number;
  /** The total time, in milliseconds, for which the thread's event loop has been active rather than idle. */
  readonly busyMs: number;
}

export interface ActorThreadControl {
  /** Resolves once all actors have started, the thread accepts messages, and the monitor is watching it. */
  ready(): Promise<void>;
  stats(): ActorThreadStats;
  /** Injects a fault for experiments: blocks the thread for `ms` milliseconds. */
  stall(ms: number): void;
  /** Stops the loop and closes the control port, after which the thread exits by itself. */
  stop(): void;
}

interface ResidentActor extends Actor {
  onMembership?(): void;
}

/** The actors of a thread and their hooks, as supplied by the thread's entry module. */
export interface HostedActors {
  /** The actors that start with the thread. */
  readonly specs: readonly { readonly id: ActorId; readonly actor: ResidentActor }[];
  /** Creates an actor when its first message arrives. Returns undefined if this thread cannot host it. */
  readonly adopt: (id: ActorId) => Actor | undefined;
  /** Resolves once this thread has registered with the monitor. */
  readonly watched?: Promise<void>;
  /** Called in a flight when the log is closed, BEFORE the thread exits. */
  readonly finish?: () => void;
  /** Releases the files of a stand-in. The files of a thread are closed when it exits. */
  readonly release?: () => void;
  /**
   * If true, the thread yields to its event loop after work, and sleeps as soon as it is idle. The gateway to
   * etcd sets it, and so do the maintainer and the housekeeper of a shared store.
   */
  readonly servesIo?: boolean;
  /** Receives the host, for actors that send messages or set timers outside of ActorHost.poll(). */
  readonly hosted?: (host: Pick<ActorHost, 'flush' | 'msUntilTimer'>) => void;
}

/**
 * Takes over from the stand-in, if there is one. Resolves to false if the log is closed first, and the thread
 * must then exit.
 *
 * @param isPrepared Returns whether the thread can serve as the tenant. Until then, the stand-in continues.
 */
export async function takeOver(
  { thread, incarnation }: ActorThreadData,
  threads: ThreadTable,
  isPrepared: () => boolean,
): Promise<boolean> {
  while (
    threads.hasStandIn(thread) &&
    !(isPrepared() && threads.tryTakeOver(thread, incarnation))
  ) {
    if (threads.isStandInClosed(thread)) return false;
    await new Promise<void>((resolve) => setTimeout(resolve, 1));
  }
  return true;
}

/** Creates the host for the index of `flight`, and starts the actors. */
export function startActors(memory: LogMemory, flight: Flight, actors: HostedActors): ActorHost {
  const { specs, adopt, hosted } = actors;
  const host = new ActorHost({
    thread: flight.thread,
    threads: memory.threads,
    grid: memory.grid(),
    threadOfActor: hostLookupOf(memory.hosts),
    flight,
    adopt,
    onMembership: () => {
      for (const { actor } of specs) actor.onMembership?.();
    },
  });
  flight.enter();
  for (const { id, actor } of specs) host.add(id, actor);
  flight.leave();
  hosted?.(host);
  return host;
}

/** Starts running this thread's actors, and returns immediately. They run until the owner calls stop(). */
export function runActorThread(
  data: ActorThreadData,
  memory: LogMemory,
  createActors: (flight: Flight) => HostedActors,
): void {
  const flight = new Flight(memory.threads, data.thread);
  const actors = createActors(flight);
  const { watched, finish, servesIo = false } = actors;
  const host = startActors(memory, flight, actors);
  let stopped = false;
  const counters = new Tally(memory.counters.recordOf(data.thread));
  const task: PollTask = {
    poll: () => {
      const hasWorked = host.poll();
      if (hasWorked) counters.set(Counter.RECEIVED, host.received);
      // Record a heartbeat after any work, so that a busy thread does not seem stalled. An idle thread
      // records one whenever it wakes.
      if (hasWorked) memory.threads.beat(data.thread);
      return hasWorked;
    },
    shouldContinue: () => !stopped,
    msUntilTimer: () => host.msUntilTimer(),
    yieldsAfterWork: () => servesIo,
    received: () => host.received,
    dozeMs: () => (servesIo ? 0 : DOZE_MS),
    onSleepChange: (isAsleep) => {
      if (isAsleep) counters.add(Counter.SLEEPS);
    },
  };
  const control: ActorThreadControl = {
    ready: async () => watched,
    stats: () => {
      return { received: host.received, busyMs: performance.eventLoopUtilization().active };
    },
    stall: (ms) => {
      const end = performance.now() + ms;
      while (performance.now() < end);
    },
    stop: () => {
      if (!stopped && finish !== undefined) {
        flight.enter();
        finish();
        flight.leave();
      }
      stopped = true;
      memory.threads.wake(data.thread);
      setImmediate(() => data.control.close());
    },
  };
  exposeControl(control, data.control);
  new Idle(memory.threads, data.thread).run(task);
}

/** What every actor thread does; its entry (a `*-worker.ts`) says which actors live there. */
import type { MessagePort } from 'node:worker_threads';
import { Flight } from '../shared-memory/flight.ts';
import { type Duty, Idle } from '../shared-memory/idle.ts';
import { performance, setImmediate } from '../shared-memory/real-time.ts';
import type { ThreadIndex } from '../shared-memory/thread-table.ts';
import type { Actor } from './actor.ts';
import { ActorHost } from './actor-host.ts';
import { exposeControl } from './control.ts';
import { type LogBuffers, LogMemory } from './log-memory.ts';
import type { ActorId } from './message.ts';
import { directoryOf } from './placement.ts';
import { newTally } from './thread-counters.ts';

/** The startup message: everything a thread needs, structured-cloneable but for the port. */
export interface ActorThreadData {
  readonly buffers: LogBuffers;
  readonly thread: ThreadIndex;
  readonly control: MessagePort;
}

export interface ActorThreadStats {
  readonly received: number;
  /** Milliseconds the thread's event loop was not waiting. */
  readonly busyMs: number;
}

export interface ActorThreadControl {
  /** Answered once every actor is started, the thread takes messages, and its death would be noticed. */
  ready(): Promise<void>;
  stats(): ActorThreadStats;
  /** A fault for experiments: the thread does nothing else for `ms` milliseconds. */
  stall(ms: number): void;
  /** Ends the loop; the thread exits by itself once its port is closed. */
  stop(): void;
}

interface ResidentActor extends Actor {
  onMembership?(): void;
}

export interface HostedActors {
  readonly specs: readonly { readonly id: ActorId; readonly actor: ResidentActor }[];
  readonly adopt: (id: ActorId) => Actor | undefined;
  /** Settles once the monitor knows of this thread. */
  readonly watched?: Promise<void>;
  /** Called in flight when the log is closed, BEFORE the thread ends. */
  readonly finish?: () => void;
  /** An actor that speaks to other processes. */
  readonly isForIo?: boolean;
  /** Given the host, for what an actor does outside of its turns. */
  readonly hosted?: (host: Pick<ActorHost, 'flush' | 'untilTimer'>) => void;
}

/** Runs the actors of this thread until the owner says stop. Returns at once. */
export function runActorThread(
  data: ActorThreadData,
  actorsOn: (memory: LogMemory, flight: Flight) => HostedActors,
): void {
  const memory = new LogMemory(data.buffers);
  const flight = new Flight(memory.threads, data.thread);
  const { specs, adopt, watched, finish, hosted, isForIo = false } = actorsOn(memory, flight);
  const host = new ActorHost({
    thread: data.thread,
    threads: memory.threads,
    grid: memory.grid(),
    directory: directoryOf(memory.homes),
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
  let stopped = false;
  const counters = newTally(memory.counters.recordOf(data.thread));
  const duty: Duty = {
    turn: () => {
      const hasWorked = host.turn();
      if (hasWorked) counters.received = host.received;
      // A thread that works is not taken for stalled, however long its turns are. One that does not sleeps.
      if (hasWorked) memory.threads.beat(data.thread);
      return hasWorked;
    },
    wanted: () => !stopped,
    untilTimer: () => host.untilTimer(),
    yieldsAfterWork: () => isForIo,
    isForIo,
    resting: (isAsleep) => {
      if (isAsleep) counters.sleeps++;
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
      memory.threads.ring(data.thread);
      setImmediate(() => data.control.close());
    },
  };
  exposeControl(control, data.control);
  new Idle(memory.threads, data.thread).run(duty);
}

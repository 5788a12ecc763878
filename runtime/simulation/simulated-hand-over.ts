/**
 * Simulates how actor threads take over from the owner's stand-ins (protocol.md#stand-ins), through the real
 * thread table. Each thread starts at a random time, or never. It may fail to start, or die at any step:
 *
 *   created ──▶ loads its code ──▶ exchange ──▶ becomes the tenant ──▶ starts its actors
 *
 * A stand-in cannot die. If a fault kills one of its actors, that stands for an exception, after which the
 * stand-in does nothing, and the owner starts all threads.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { Random } from '../../actors/simulation/random.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { assert } from '../../shared-memory/assert.ts';
import { ThreadTable } from '../../shared-memory/thread-table.ts';
import { replace } from './simulated-memory.ts';
import type { Supervisor } from './simulated-supervisor.ts';
import type { SimulatedThread } from './simulated-thread.ts';

const FAULTS = [
  'thread could not be created',
  'thread died before the exchange',
  'thread died before it became the tenant',
  'thread died before it started its actors',
] as const;
type Fate = (typeof FAULTS)[number] | 'thread took over';

/** The marks that a few seeds must produce together. */
export const HAND_OVER_EVENTS = [
  ...FAULTS,
  'thread took over',
  'stand-in was running',
  'stand-in failed',
];

const START_MS_MAX = 300;
const LOAD_MS_MAX = 20;
/** The pause of takeOver() in actor-thread.ts. */
const RETRY_MS = 1;

/** The part of the log that the hand-over uses. */
interface HandedOverLog {
  readonly world: Simulation;
  readonly memory: LogMemory;
  readonly buffers: { readonly threads: SharedArrayBuffer };
  readonly supervisor: Supervisor;
  addSuccessor(index: number, incarnation: number): SimulatedThread;
  startActors(thread: SimulatedThread): void;
}

export class HandOver {
  readonly #log: HandedOverLog;
  readonly #random: Random;
  readonly #standIns: SimulatedThread[] = [];
  /** The stand-ins whose threads have been requested. */
  readonly #requested = new Set<SimulatedThread>();
  /** The probability that an attempt to start a thread meets a fault. */
  #faultRate: number;
  #isClosed = false;

  constructor(log: HandedOverLog, random: Random) {
    this.#log = log;
    this.#random = random;
    this.#faultRate = random.pick([0, 0.3, 0.6]);
  }

  /** Makes a new thread a stand-in. Call it BEFORE its actors start. */
  beginStandIn(standIn: SimulatedThread): void {
    const { memory, world } = this.#log;
    standIn.isStandIn = true;
    memory.threads.beginStandIn(standIn.index);
    this.#standIns.push(standIn);
    if (this.#random.chance(0.2)) return;
    world.schedule(this.#random.logarithmic(0.1, START_MS_MAX), () => this.#request(standIn));
  }

  /** Called by the supervisor once an actor of a stand-in has been killed. */
  onFailure(standIn: SimulatedThread): void {
    const { world } = this.#log;
    world.mark('stand-in failed');
    for (const id of standIn.hosted) world.kill(id);
    standIn.steps.stalled = 0;
    standIn.leaveIfIdle();
    for (const one of this.#standIns) this.#request(one);
  }

  stopFaults(): void {
    this.#faultRate = 0;
  }

  /** Ends the stand-ins, like StandIn.close(). Call it between two steps. */
  close(): void {
    const { memory, world } = this.#log;
    this.#isClosed = true;
    for (const { index } of this.#standIns) {
      if (!memory.threads.tryEnterStandIn(index)) continue;
      memory.threads.leaveStandIn(index, true);
      world.mark('closed with a stand-in');
    }
  }

  #request(standIn: SimulatedThread): void {
    if (this.#requested.has(standIn)) return;
    this.#requested.add(standIn);
    this.#start(standIn);
  }

  #start(standIn: SimulatedThread): void {
    const [{ memory, world }, random] = [this.#log, this.#random];
    if (this.#isClosed) return;
    const fate: Fate = random.chance(this.#faultRate) ? random.pick(FAULTS) : 'thread took over';
    const incarnation =
      fate === 'thread could not be created' ? 0 : memory.threads.issueIncarnation();
    world.schedule(random.logarithmic(0.1, LOAD_MS_MAX), () => {
      if (fate !== 'thread could not be created' && fate !== 'thread died before the exchange')
        return this.#takeOver(standIn, incarnation, fate);
      world.mark(fate);
      // The thread may have registered with the monitor, which then reports its exit.
      if (incarnation !== 0) memory.threads.markExited(standIn.index, incarnation);
      assert(
        memory.threads.tenant(standIn.index) === standIn.incarnation,
        'the stand-in continues',
      );
      this.#start(standIn);
    });
  }

  #takeOver(standIn: SimulatedThread, incarnation: number, planned: Fate): void {
    const { buffers, supervisor, world } = this.#log;
    // The faults may have ended since this one was planned.
    const fate = this.#faultRate === 0 ? 'thread took over' : planned;
    const threads = new ThreadTable(buffers.threads);
    if (fate === 'thread died before it became the tenant')
      replace(threads, 'completeTakeOver', () => () => {});
    if (!threads.tryTakeOver(standIn.index, incarnation)) {
      if (threads.isStandInClosed(standIn.index)) return;
      world.mark('stand-in was running');
      return world.schedule(RETRY_MS, () => this.#takeOver(standIn, incarnation, fate));
    }
    assert(!standIn.isInStep, 'a thread takes over only from an idle stand-in');
    assert(!this.#isClosed, 'no thread takes over after close()');
    world.mark(fate);
    // The messages in the stand-in's mailboxes go to the successor, and its timers are dropped.
    for (const id of standIn.hosted) world.remove(id);
    const successor = this.#log.addSuccessor(standIn.index, incarnation);
    if (fate === 'thread took over') this.#log.startActors(successor);
    else supervisor.kill(successor);
    // The owner may be blocked, and notice the hand-over only after it has reported the successor's exit.
    world.schedule(this.#random.logarithmic(0.1, LOAD_MS_MAX), () => {
      assert(!this.#log.memory.threads.tryEnterStandIn(standIn.index), 'the stand-in has ended');
      assert(!threads.isAlive(standIn.incarnation), 'the stand-in is no longer the tenant');
      supervisor.announceEnd(standIn.incarnation);
    });
  }
}

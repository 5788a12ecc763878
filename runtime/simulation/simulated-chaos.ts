/**
 * Injects log-specific faults in addition to the simulator's own: threads die, stall or are falsely
 * suspected, unit memories are lost and return empty or stale, clocks jump, and several clients reconfigure
 * at once. As in swarm testing, each seed enables a random subset of the faults.
 */
import { clientActor, hostIndexOf, unitActor, unitIndexOf } from '../../actors/actor-ids.ts';
import { ProjectionMap } from '../../actors/projection.ts';
import type { Random } from '../../actors/simulation/random.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { Quiescence } from '../../shared-memory/quiescence.ts';
import type { LogClient } from '../log/log-client.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { applyProjectionChange, type ProjectionChange } from '../recovery/projection-change.ts';
import { repair } from '../recovery/repair.ts';
import type { SimulatedLog } from './simulated-log.ts';
import type { Observer } from './simulated-observer.ts';
import { HOUSEKEEPER, type SimulatedThread } from './simulated-thread.ts';

const STALL_LEAST_MS = 1;
const STALL_LONGEST_MS = 100_000;
const JUMP_LONGEST_MS = 10_000;
/** The maximum number of side effects that a thread performs before a scheduled kill. */
const EFFECTS_MAX = 40;
const NEVER = Number.MAX_SAFE_INTEGER;

/** The faults that a seed injects. */
export interface ChaosPlan {
  readonly threadKills: number;
  readonly clientKills: number;
  readonly stalls: number;
  readonly suspicions: number;
  readonly lostMemories: number;
  readonly jumps: number;
  readonly reconfigurers: number;
  readonly losesSequencer: boolean;
  /** Whole chains may be lost. */
  readonly mayLose: boolean;
  /** The mean time until each fault, in milliseconds. */
  readonly meanMs: number;
}

/** Picks about half of the fault kinds, each to occur up to three times. */
export function drawChaos(random: Random): ChaosPlan {
  const mayLose = random.chance(0.05);
  const some = (): number => (random.chance(0.5) ? 0 : 1 + random.below(3));
  return {
    threadKills: some(),
    clientKills: random.chance(0.3) ? 1 : 0,
    stalls: some(),
    suspicions: some(),
    lostMemories: random.chance(0.25) ? 1 + random.below(2) : 0,
    jumps: random.chance(0.2) ? 1 : 0,
    reconfigurers: random.chance(0.3) ? 2 + random.below(2) : 0,
    // Never lose both a chain and the sequencer's memory, because the tail could not be recovered.
    losesSequencer: !mayLose && random.chance(0.1),
    mayLose,
    meanMs: random.logarithmic(3, 300),
  };
}

export class Chaos {
  /** Returns whether a checkpoint of the stream state is in progress. */
  isCheckpointing = (): boolean => false;
  readonly #world: Simulation;
  readonly #log: SimulatedLog;
  readonly #plan: ChaosPlan;
  readonly #random: Random;
  /** The number of clients that faults may affect. */
  readonly #faultableClients: number;
  #over = false;
  /** The indexes of unit memories that have left the projection and still hold their old data. */
  readonly #stale = new Set<number>();

  constructor(log: SimulatedLog, observer: Observer, plan: ChaosPlan, random: Random) {
    this.#log = log;
    this.#world = log.world;
    this.#plan = plan;
    this.#random = random;
    this.#faultableClients = log.clients.length;
    if (plan.losesSequencer) observer.onRequired = () => this.#loseSequencer(observer);
    observer.onProjection = (before, after) => {
      this.#empty(new ProjectionMap(before), new ProjectionMap(after));
    };
  }

  /** Schedules all faults. Clients added later are not affected. */
  begin(): void {
    const { threadKills, clientKills, stalls, suspicions, lostMemories, jumps } = this.#plan;
    this.#scheduleFaults(threadKills, () => this.#killThread());
    this.#scheduleFaults(clientKills, () => this.#killClient());
    this.#scheduleFaults(stalls, () => this.#stall());
    this.#scheduleFaults(suspicions, () => this.#suspect());
    this.#scheduleFaults(lostMemories, () => this.#loseMemory());
    this.#scheduleFaults(jumps, () => this.#jump());
    if (this.#plan.reconfigurers > 0) this.#scheduleFaults(1, () => this.#reconfigure());
  }

  end(): void {
    this.#over = true;
    for (const thread of this.#log.threads) {
      thread.stalledUntil = 0;
      for (const id of thread.hosted) if (!thread.dead) this.#world.killAtEffect(id, NEVER);
    }
  }

  #scheduleFaults(count: number, action: () => void): void {
    for (let i = 0; i < count; i++) {
      this.#world.schedule(this.#random.exponential(this.#plan.meanMs), () => {
        if (!this.#over) action();
      });
    }
  }

  #actorThread(): SimulatedThread | undefined {
    const { threads, memory } = this.#log;
    const alive = threads.slice(0, memory.sizes.actorThreads).filter((one) => !one.dead);
    return alive.length === 0 ? undefined : this.#random.pick(alive);
  }

  #killThread(): void {
    const thread = this.#actorThread();
    if (thread === undefined) return;
    const hosted = [...thread.hosted];
    if (hosted.length === 0 || this.#random.chance(0.3)) return this.#log.supervisor.kill(thread);
    const effects = 1 + this.#random.below(EFFECTS_MAX);
    this.#world.killAtEffect(this.#random.pick(hosted), effects);
  }

  #killClient(): void {
    const client = clientActor(this.#random.below(this.#faultableClients));
    this.#world.killAtEffect(client, 1 + this.#random.below(EFFECTS_MAX));
  }

  #stall(): void {
    const client = this.#log.threadOf(this.#random.below(this.#faultableClients));
    const thread = this.#random.chance(0.5) ? client : this.#actorThread();
    if (thread === undefined || thread.dead) return;
    const durationMs = this.#random.logarithmic(STALL_LEAST_MS, STALL_LONGEST_MS);
    thread.stalledUntil = this.#world.now() + durationMs;
    for (const id of thread.hosted) this.#world.stall(id, durationMs);
    this.#world.mark('thread stalled');
  }

  /** Falsely suspects a live thread of being dead. */
  #suspect(): void {
    const thread = this.#actorThread();
    if (thread === undefined) return;
    const { housekeeping, clients } = this.#log;
    const isWatched = housekeeping !== undefined && this.#world.isAlive(HOUSEKEEPER);
    const index = this.#random.below(this.#faultableClients);
    const client = isWatched ? housekeeping : clients[index];
    client.suspects.add(thread.index);
    this.#world.mark('thread suspected falsely');
    this.#world.schedule(this.#random.exponential(100), () => client.suspects.delete(thread.index));
    if (!isWatched) return void this.#log.run(index, repair);
    this.#world.actAfter(HOUSEKEEPER, 0, () => {
      this.#log.hosted(HOUSEKEEPER)?.within(() => client.run(repair(client)));
    });
  }

  /** Marks a unit's memory as lost. With `mayLose`, all replicas of a chain are lost. */
  #loseMemory(): void {
    const { memory } = this.#log;
    const map = this.#log.map();
    const units = map.units();
    if (units.length === 0) return;
    const unit = this.#random.pick(units);
    const chains = map.projection.ranges.flatMap(({ extents }) => extents.map((one) => one.chain));
    const own = chains.filter((chain) => chain.includes(unit));
    if (this.#plan.mayLose) {
      for (const one of own[0]) memory.unit(one).markLost();
    } else {
      const isHeld = (chain: readonly number[]): boolean =>
        chain.some((one) => one !== unit && !memory.unit(one).lost());
      // A reconfiguration in progress may have chosen this replica as the only survivor.
      const isChanging = units.some((one) => memory.unit(one).slots.sealedEpoch() >= map.epoch);
      if (isChanging || !own.every(isHeld)) return;
      memory.unit(unit).markLost();
    }
    this.#world.mark('memory lost');
    // The thread that detects the loss reports it, and any thread may then repair the log.
    const thread = this.#log.threads[memory.hosts.hostOf(hostIndexOf(unitActor(unit)))];
    if (thread !== undefined && this.#random.chance(0.5)) this.#log.supervisor.kill(thread);
    this.#log.run(this.#random.below(this.#faultableClients), repair);
  }

  /** Wipes some of the unit memories that leave the projection. The others keep their stale data. */
  #empty(before: ProjectionMap, after: ProjectionMap): void {
    const { memory } = this.#log;
    const indexes = new Set(after.units().map((unit) => unitIndexOf(unitActor(unit))));
    for (const index of indexes) {
      if (this.#stale.delete(index)) this.#world.mark('memory came back stale');
    }
    for (const unit of before.units()) {
      const index = unitIndexOf(unitActor(unit));
      if (indexes.has(index)) continue;
      this.#stale.add(index);
      if (!this.#random.chance(0.3)) continue;
      const quiescence = new Quiescence(memory.threads);
      quiescence.begin();
      const tenancy = memory.unit(index).tenancy();
      const poll = (): void => {
        if (memory.unit(index).tenancy() !== tenancy) return;
        if (memory.unit(index).claimant() !== 0) return;
        if (!quiescence.passed()) return this.#world.schedule(1, poll);
        this.#clear(index);
      };
      this.#world.schedule(1, poll);
    }
  }

  #clear(index: number): void {
    const { slots, chunks } = this.#log.memory.unit(index);
    this.#stale.delete(index);
    slots.wipe(slots.watermark());
    chunks.wipe();
    this.#world.mark('memory came back empty');
  }

  /**
   * Simulates the loss of the sequencer's memory by lowering its tail. The rebuild must get the tail from
   * the chain heads.
   */
  #loseSequencer(observer: Observer): void {
    const { sequencer } = this.#log.memory;
    if (sequencer.builtEpoch() >= sequencer.requiredBuildEpoch()) return;
    // The checkpoint would list grants that are then repeated. A real loss ends the checkpoint's process too.
    if (this.isCheckpointing()) return;
    const known = Math.max(sequencer.trimMark(), sequencer.decidedMark());
    const least = Math.max(this.#log.map().active.from, known);
    const tail = Math.max(least, sequencer.tail() - 1 - this.#random.below(8));
    if (tail >= sequencer.tail()) return;
    sequencer.setTail(tail);
    observer.forgetGrants(tail);
    this.#world.mark('sequencer memory lost');
  }

  #jump(): void {
    const id = this.#random.chance(0.5)
      ? HOUSEKEEPER
      : clientActor(this.#random.below(this.#faultableClients));
    const hosted = this.#log.hosted(id);
    if (hosted === undefined) return;
    hosted.skewMs += this.#random.logarithmic(1, JUMP_LONGEST_MS);
    this.#world.mark('clock jumped');
  }

  /** Makes several clients reconfigure at once. */
  #reconfigure(): void {
    for (let i = 0; i < this.#plan.reconfigurers; i++) {
      this.#log.run(this.#random.below(this.#faultableClients), this.change());
    }
  }

  /** Returns a random projection change of the kind that an application might request. */
  change(): (client: LogClient) => Procedure<unknown> {
    const random = this.#random;
    const { replicas } = this.#log;
    const units = this.#log.map().units();
    // If a memory can be lost, the removed unit might be the last replica.
    const mayRemove = units.length > 0 && this.#plan.lostMemories === 0;
    const remove = mayRemove ? { remove: random.pick(units) } : {};
    const change = random.pick<ProjectionChange>([
      { sequencer: 'replace' },
      // Without a sequencer, no client knows which positions a lost chain may have held.
      { sequencer: random.chance(0.5) || this.#plan.mayLose ? 'replace' : 'none' },
      { add: replicas },
      remove,
      remove,
      { ...remove, sequencer: 'replace' },
    ]);
    return function* (client) {
      if (!client.isCurrent) yield* pause(0);
      yield* applyProjectionChange(client, change);
    };
  }
}

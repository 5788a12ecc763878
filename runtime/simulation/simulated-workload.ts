/**
 * Runs one seed of the log simulation. Clients append, read, fill, trim, play streams and reconfigure while
 * the simulator delays, reorders and drops messages, stalls and kills threads, and loses memories. Then the
 * faults stop: every pending operation must complete, every position is decided, and the history is checked
 * against the log's contract. Throws at the first violation.
 */

import { clientActor, unitActor } from '../../actors/actor-ids.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { Random } from '../../actors/simulation/random.ts';
import type { CreateSimulation } from '../../actors/simulation/simulate-seeds.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { assert } from '../../shared-memory/assert.ts';
import { fillPosition } from '../log/chain.ts';
import type { LinkKind } from '../log/client-options.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Procedure } from '../log/procedure.ts';
import { trimPrefix } from '../log/trims.ts';
import { applyProjectionChange } from '../recovery/projection-change.ts';
import { repair } from '../recovery/repair.ts';
import { restore } from '../recovery/restore.ts';
import type { MidStepStalls } from './hosted-actor.ts';
import { auditLog } from './log-audit.ts';
import { checkLog, type FinalState, type LoggedOperation } from './log-checker.ts';
import { Chaos, type ChaosPlan, drawChaos } from './simulated-chaos.ts';
import { SimulatedClients, STREAMS } from './simulated-clients.ts';
import { Invariants } from './simulated-invariants.ts';
import { SEQUENCER, SimulatedLog, type SimulatedLogOptions } from './simulated-log.ts';
import { Observer } from './simulated-observer.ts';
import { HOUSEKEEPER } from './simulated-thread.ts';

/** The faults end at this time, or earlier if the clients finish first. */
const FAULTS_END_MS = 4000;
const STEPS_MAX = 200_000;
/** After the faults end, every operation must complete within this time. */
const LIVENESS_MS = 5000;
const OWN_REPAIR_MS = 20;
/** The maximum delay of a duplicated message or of a step deferred by priority. */
const LATE_MS_MAX = 400;
/** How long to wait for trimmed memory to be reclaimed. */
const RECLAIM_MS = 20;
const HELD_BACK_MS_MAX = 200;
const CHUNKS_LEAST = 3;
const CHUNKS_PLENTY = 64;

interface Shape extends SimulatedLogOptions {
  readonly chains: number;
  readonly slots: number;
  readonly clients: number;
  readonly chunks: number;
  readonly housekeeper: boolean;
  /** Whether clients occasionally reconfigure. */
  readonly reconfigures: boolean;
  readonly midStepStallRate: number;
  readonly ownRepairs: boolean;
}

/** Runs one seed and throws if anything is wrong. */
export function simulateLog(seed: number, createSimulation: CreateSimulation): undefined {
  simulate(new Random(seed).fork('shape'), createSimulation);
}

/** Like simulateLog(), for a log that starts with stand-ins (simulated-hand-over.ts). */
export function simulateHandOver(seed: number, createSimulation: CreateSimulation): undefined {
  const random = new Random(seed);
  simulate(random.fork('shape with stand-ins'), createSimulation, random.fork('hand-over'));
}

function simulate(random: Random, createSimulation: CreateSimulation, standIns?: Random): void {
  const shape = { ...drawShape(random), standIns };
  const chaos = drawChaos(random.fork('chaos'));
  const killable = drawKillable(random, shape);
  const world = createSimulation({
    faults: { killable, killsMax: 1 + random.below(3), stallMaxMs: 200 },
    stepsMax: STEPS_MAX,
  });
  new Seed(world, shape, chaos, random.fork('faults')).run();
}

function drawShape(random: Random): Shape {
  const links: LinkKind[][] = [['mailbox'], ['direct'], ['mailbox', 'direct']];
  // In some seeds, appends run without other events between their steps.
  const isPaced = random.chance(0.8);
  return {
    chains: 1 + random.below(2),
    replicas: random.chance(0.1) ? 1 : 2 + random.below(2),
    clients: 2 + random.below(3),
    spares: random.chance(0.8) ? 1 + random.below(4) : 0,
    actorThreads: 2 + random.below(4),
    slots: random.chance(0.2) ? 16 : 64,
    chunks: drawChunks(random.fork('room')),
    links: random.pick(links),
    isPaced: () => isPaced,
    repairs: true,
    housekeeper: random.chance(0.7),
    reconfigures: random.chance(0.5),
    midStepStallRate: random.chance(0.5) ? random.logarithmic(0.002, 0.2) : 0,
    ownRepairs: random.chance(0.5),
  };
}

/** Picks the number of chunks. In some seeds, the log is too small for all entries. */
function drawChunks(random: Random): number {
  return random.chance(0.25) ? CHUNKS_LEAST + random.below(6) : CHUNKS_PLENTY;
}

/** Picks the actors that the simulator may kill: none, clients, service actors, or both. */
function drawKillable(random: Random, { clients, housekeeper }: Shape): number[] {
  const some = Array.from({ length: clients }, (_, i) => clientActor(i));
  const actors = housekeeper ? [SEQUENCER, HOUSEKEEPER] : [SEQUENCER];
  const drawn = random.below(4);
  if (drawn === 0) return [];
  if (drawn === 1) return some;
  return drawn === 2 ? actors : [...some, ...actors];
}

class Seed {
  readonly #world: Simulation;
  readonly #log: SimulatedLog;
  readonly #observer: Observer;
  readonly #clients: SimulatedClients;
  readonly #chaos: Chaos;
  readonly #plan: ChaosPlan;
  readonly #shape: Shape;
  readonly #midStepStalls: MidStepStalls;
  /** The index of the client that acts as the owner. Faults never affect it. */
  readonly #owner: number;

  constructor(world: Simulation, shape: Shape, plan: ChaosPlan, random: Random) {
    this.#world = world;
    this.#shape = shape;
    this.#plan = plan;
    const observer = new Observer(world);
    this.#observer = observer;
    this.#midStepStalls = {
      random: random.fork('tears'),
      rate: shape.midStepStallRate,
      longestMs: 100,
    };
    this.#log = new SimulatedLog(world, {
      ...shape,
      tears: this.#midStepStalls,
      wrap: observer.wrap,
      notes: observer,
      onClient: observer.onClient,
    });
    observer.watch(this.#log);
    this.#log.onExited = (id) => this.#exited(id);
    const invariants = new Invariants(this.#log);
    this.#chaos = new Chaos(this.#log, observer, plan, random);
    this.#clients = new SimulatedClients(this.#log, observer, invariants, {
      plays: !plan.losesSequencer,
      // The mutants that only rare seeds catch depend on the other remainders, which have no batches.
      batches: this.#log.world.seed % 4 === 2,
      change: shape.reconfigures ? () => this.#chaos.change() : undefined,
    });
    this.#chaos.isCheckpointing = () => this.#clients.checkpoints > 0;
    this.#owner = this.#log.addClient('mailbox');
    const { supervisor } = this.#log;
    supervisor.repairer = (then) => this.#log.run(this.#owner, repair, then);
    if (shape.ownRepairs) supervisor.ownRepairMs = OWN_REPAIR_MS;
  }

  run(): void {
    const world = this.#world;
    this.#clients.begin();
    this.#chaos.begin();
    if (world.random.chance(0.3)) this.#holdBack();
    world.run({ untilMs: FAULTS_END_MS, until: () => this.#clients.allEnded() });
    this.#chaos.end();
    this.#log.handOver?.stopFaults();
    this.#midStepStalls.rate = 0;
    const { duplicateRate, lagMs } = world.faults;
    world.stopFaults();
    this.#log.supervisor.ownRepairMs = OWN_REPAIR_MS;
    // Liveness: after the faults end, every pending operation completes.
    const end = world.now() + LIVENESS_MS;
    const areQuiet = (): boolean => this.#clients.allEnded() && this.#clients.areQuiet();
    world.run({ untilMs: end - LIVENESS_MS / 2, until: areQuiet });
    // A checkpoint waits for the sequencer's lock until the lock's dead owner is replaced. Without a
    // housekeeper, the owner has to do that repair.
    const waits = this.#clients.checkpoints > 0 && !this.#shape.housekeeper;
    if (waits) this.#log.run(this.#owner, repair);
    world.run({ untilMs: end, until: areQuiet });
    this.#clients.checkAllEnded();
    // Let late messages arrive now, so that they cannot change the log during the audit.
    if (duplicateRate > 0 || lagMs > 0) world.run({ untilMs: world.now() + LATE_MS_MAX });
    this.#restore();
    if (this.#shape.chunks !== CHUNKS_PLENTY) this.#complete();
    this.#check();
  }

  #exited(id: number): void {
    const client = this.#log.clients[id - clientActor(0)];
    if (client !== undefined) this.#observer.clientDied(client.incarnation);
  }

  /** Keeps a thread in flight for a while, which delays seals and the reuse of trimmed memory. */
  #holdBack(): void {
    const { random } = this.#world;
    const { flight } = this.#log.threads[this.#log.bystander];
    const begin = random.exponential(10);
    this.#world.schedule(begin, () => flight.enter());
    const end = begin + Math.min(random.exponential(50), HELD_BACK_MS_MAX);
    this.#world.schedule(end, () => flight.leave());
  }

  /** Restores full replication, as the housekeeper would. */
  #restore(): void {
    const log = this.#log;
    const world = this.#world;
    const middle = world.now() + LIVENESS_MS / 2;
    const end = world.now() + LIVENESS_MS;
    const isOver = (): boolean => log.isHealthy && log.areAllExitsDetected;
    for (;;) {
      world.run({ untilMs: Math.min(end, world.now() + 50), until: isOver });
      // The most recent thread death may still block the reconfiguring client.
      const outcome = isOver() ? log.end(log.run(this.#owner, repairAndRestore)) : undefined;
      if (outcome?.kind === 'done') break;
      assert(world.now() < end, 'the log is whole again');
      if (outcome?.code === 'ERR_LOG_FULL' || world.now() > middle) this.#freeSpace();
      if (!this.#shape.housekeeper) log.end(log.run(this.#owner, repairAndRestore));
    }
    if (log.map().sequencer !== NO_SEQUENCER) return;
    const addSequencer = () =>
      log.run(this.#owner, (client) => applyProjectionChange(client, { sequencer: 'replace' }));
    // A new sequencer completes partial writes, for which a full log has no space.
    const first = addSequencer();
    const outcome = log.end(first);
    const isFull = outcome.kind === 'failed' && outcome.code === 'ERR_LOG_FULL';
    if (isFull) this.#freeSpace();
    log.value(isFull ? addSequencer() : first);
  }

  /** Trims the log, because a full log has no capacity for copying entries. */
  #freeSpace(): void {
    const { chunks, chains, slots } = this.#shape;
    if (chunks === CHUNKS_PLENTY && this.#log.tail < chains * slots) return;
    this.#world.mark('trim freed space for a copy');
    this.#trimAll();
  }

  /** Completes partially written positions, and trims the log if it is too full for that. */
  #complete(): void {
    const log = this.#log;
    for (let position = 0; position < log.tail; position++) {
      const outcome = log.end(log.run(this.#owner, (one) => fillPosition(one, position)));
      const isFull = outcome.kind === 'failed' && outcome.code === 'ERR_LOG_FULL';
      if (isFull) return this.#freeSpace();
    }
  }

  /** Trims the whole log and waits until the memory is reclaimed. */
  #trimAll(): void {
    const log = this.#log;
    // Make the clients go idle, as their hosts do after a period of inactivity (client-host.ts).
    for (const [index, client] of log.clients.entries())
      log.act(index, () => client.releaseChunks());
    log.end(log.run(this.#owner, (client) => trimPrefix(client, log.tail)));
    // Unused chunks leased by dead threads need a reclaim, which a trim of an empty log does not trigger.
    const owner = log.clients[this.#owner];
    log.act(this.#owner, () => {
      for (const unit of log.map().units()) owner.requestReclaim(unitActor(unit));
    });
    log.world.run({ untilMs: log.world.now() + RECLAIM_MS });
  }

  #check(): void {
    if (this.#log.map().epoch > 2) this.#world.mark('epochs changed');
    const mayLose = this.#plan.mayLose && this.#plan.lostMemories > 0;
    const final = auditLog(this.#log, this.#owner, {
      players: this.#clients.players,
      grants: this.#observer.grants,
      streams: STREAMS,
      mayLose,
      grantsAnew: this.#plan.losesSequencer,
    });
    const history = this.#clients.history();
    this.#markUnknownOutcomes(history, final);
    const violations = checkLog(history, final).filter(
      // The tail may decrease if the sequencer's memory is lost.
      ({ rule }) => !(this.#plan.losesSequencer && 'efg'.includes(rule)),
    );
    if (violations.length > 0) {
      const [{ rule, text }] = violations;
      throw new Error(`rule ${rule} of the log is broken: ${text}`);
    }
    this.#checkServes(mayLose);
  }

  /** Marks whether appends with an unknown outcome ended up in the log. */
  #markUnknownOutcomes(history: readonly LoggedOperation[], final: readonly FinalState[]): void {
    const there = new Set(final.map((one) => (typeof one === 'string' ? '' : one.value)));
    // A trimmed value is unknown unless it was read earlier.
    for (const { outcome, value } of history) if (outcome === 'value') there.add(value);
    const isTrimmed = final.includes('trimmed');
    for (const { kind, outcome, value } of history) {
      if (kind !== 'append' || outcome !== 'unknown') continue;
      if (there.has(value)) this.#world.mark('unknown outcome: it is in the log');
      else if (!isTrimmed) this.#world.mark('unknown outcome: it is not in the log');
    }
  }

  /** Checks that the repaired log accepts an append, after a complete trim if it is full. */
  #checkServes(mayLose: boolean): void {
    const end = this.#world.now() + LIVENESS_MS;
    let append = this.#log.append(this.#owner, 'in the end');
    let outcome = this.#log.end(append);
    while (outcome.kind === 'failed' && outcome.code === 'ERR_LOG_FULL') {
      assert(this.#world.now() < end, 'a trimmed log accepts appends');
      this.#trimAll();
      append = this.#log.append(this.#owner, 'after the trim');
      outcome = this.#log.end(append);
      if (outcome.kind === 'done') this.#world.mark('final trim freed space');
    }
    if (outcome.kind === 'done') return;
    assert(mayLose && outcome.code === 'ERR_CORRUPT', `the log serves: ${append.reason}`);
  }
}

function* repairAndRestore(client: LogClient): Procedure<void> {
  yield* repair(client);
  yield* restore(client);
}

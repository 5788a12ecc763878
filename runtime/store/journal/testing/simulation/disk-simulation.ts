/**
 * Simulates an on-disk log for one seed. The log has several runs, each in a new Simulation, on the disk
 * that the previous run left. A run can end at any moment, even during a write or sync, by power loss or
 * process exit. During a run, threads die and the disk is slow or fails.
 */

import { clientActor } from '../../../../../actors/actor-ids.ts';
import { LatestProjection } from '../../../../../actors/layout-store.ts';
import { DISK_FAILED } from '../../../../../actors/sequencer.ts';
import { Random } from '../../../../../actors/simulation/random.ts';
import type { CreateSimulation } from '../../../../../actors/simulation/simulate-seeds.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import { Deadline } from '../../../../log/deadline.ts';
import { isSealed } from '../../../../recovery/repair.ts';
import { buildSequencer } from '../../../../recovery/sequencer-build.ts';
import { SEQUENCER, SimulatedLog } from '../../../../simulation/simulated-log.ts';
import { HOUSEKEEPER, JOURNAL } from '../../../../simulation/simulated-thread.ts';
import { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { smallShape } from '../../../testing/store-entries.ts';
import { DiskLogClients } from './disk-log-clients.ts';
import { type Content, DurabilityChecker, type LogContents } from './durability-checker.ts';
import { LogDisk } from './log-disk.ts';

const RUNS = 4;
const RUN_MS = 300;
/** How long threads keep running after the log is closed. */
const AFTERWARDS_MS = 20;
const LIVENESS_MS = 5000;
const STEPS_MAX = 400_000;
const CLIENTS = 3;

export function simulateDiskLog(seed: number, createSimulation: CreateSimulation): undefined {
  new Seed(new Random(seed).fork('kept'), createSimulation, false).run();
}

/** Like simulateDiskLog(), but each run starts with stand-ins (simulated-hand-over.ts). */
export function simulateDiskHandOver(seed: number, createSimulation: CreateSimulation): undefined {
  new Seed(new Random(seed).fork('hand-over'), createSimulation, true).run();
}

class Seed {
  readonly #random: Random;
  readonly #createWorld: CreateSimulation;
  readonly #history = new DurabilityChecker();
  readonly #shape;
  readonly #chains: number;
  readonly #replicas: number;
  readonly #hasStandIns: boolean;
  #disk: SimulatedDisk;

  constructor(random: Random, createSimulation: CreateSimulation, hasStandIns: boolean) {
    this.#hasStandIns = hasStandIns;
    this.#random = random;
    this.#createWorld = createSimulation;
    this.#shape = smallShape(random.pick([512, 1024, 4096]));
    this.#chains = 1 + random.below(2);
    this.#replicas = 1 + random.below(2);
    this.#disk = new SimulatedDisk(random.pick([512, 4096]));
  }

  run(): void {
    for (let runNumber = 1; runNumber <= RUNS; runNumber++)
      this.#runOnce(runNumber, this.#random.fork(`life ${runNumber}`));
  }

  #runOnce(runNumber: number, random: Random): void {
    const killable = [JOURNAL, SEQUENCER, HOUSEKEEPER, clientActor(1)].filter(() =>
      random.chance(0.5),
    );
    const world = this.#createWorld({
      faults: { killable, killsMax: 1 + random.below(4), stallMaxMs: 100 },
      stepsMax: STEPS_MAX,
    });
    const disk = this.#disk;
    const logDisk = new LogDisk(disk, world, this.#shape, random.fork('disk'));
    const log = new SimulatedLog(world, {
      ...{ kept: logDisk, chains: this.#chains, replicas: this.#replicas, clients: CLIENTS },
      ...{ spares: 1, actorThreads: 5 },
      ...{ slots: 256, chunks: 256, repairs: true, housekeeper: true },
      links: random.pick([['direct'], ['mailbox'], ['direct', 'mailbox']]),
      standIns: this.#hasStandIns ? random.fork('hand-over') : undefined,
    });
    this.#history.begin(contentsOf(log));
    // Check what a reader on another thread would see just before an eviction.
    logDisk.beforeEviction = (end) => {
      const { sequencer } = log.memory;
      for (let position = sequencer.memoryMark(); position < end; position++) {
        this.#history.checkRead(position, log.at(position).at(-1) ?? 'lost', sequencer.trimMark());
      }
    };
    while (log.end(log.run(0, (one) => buildSequencer(one, new Deadline(one)))).kind !== 'done');
    const clients = new DiskLogClients(
      log,
      logDisk,
      this.#history,
      random.fork('clients'),
      runNumber,
    );
    clients.begin();
    const endMs = world.now() + random.logarithmic(1, RUN_MS);
    const fails = random.chance(0.2);
    if (fails) {
      const call = 1 + random.below(20);
      disk.calls.fail({ code: random.pick(['EIO', 'ENOSPC']), call, calls: ['write', 'sync'] });
    }
    const end = (isWhole = false): void => {
      this.#history.end(contentsOf(log), isWhole);
      const isPower = random.chance(0.7);
      world.mark(isPower ? 'power lost' : 'process ended');
      this.#disk = isPower ? disk.crashed(random) : disk.restarted();
    };
    const isCalm = !fails && random.chance(0.3);
    const closes = random.chance(0.3);
    if (isCalm || closes) world.run({ untilMs: endMs });
    if (isCalm) this.#endAll(log, clients, logDisk);
    if (closes) {
      log.handOver?.close();
      const isClosed = logDisk.finish();
      if (isClosed && !fails) rejectAppendsAndCheckFlushed(log);
      end(isClosed && isCalm);
      if (isClosed) {
        world.mark(isCalm ? 'log closed' : 'log closed while it was used');
        world.run({ untilMs: world.now() + AFTERWARDS_MS });
      }
    } else {
      // The run may end in the middle of a write or sync.
      world.schedule(Math.max(0, endMs - world.now()), () => {
        end();
        clients.isOver = true;
      });
      world.run({ until: () => clients.isOver });
    }
    clients.isOver = true;
    assert(
      fails || log.memory.sequencer.rejectReason() !== DISK_FAILED,
      'a healthy disk does not fail',
    );
    if (clients.acknowledged > 0) world.mark('changes acknowledged');
    if (this.#history.lost > 0) world.mark('unacknowledged changes lost');
  }

  /** Stops all faults and checks that every pending operation completes. */
  #endAll({ world, handOver }: SimulatedLog, clients: DiskLogClients, logDisk: LogDisk): void {
    handOver?.stopFaults();
    logDisk.slowness = 0;
    logDisk.kills = 0;
    world.stopFaults();
    clients.isStopping = true;
    const untilMs = world.now() + LIVENESS_MS;
    world.run({ untilMs, until: () => clients.busy.length === 0 });
    assert(clients.busy.length === 0, `every operation ends: clients ${clients.busy}`);
    world.mark('all operations ended');
  }
}

/** During a reconfiguration the journal cannot fill holes, and close() rejects instead. */
function rejectAppendsAndCheckFlushed({ memory, tail }: SimulatedLog): void {
  const map = new LatestProjection(memory.layoutStore).map();
  if (map.epoch > 1 || isSealed({ map, memory })) return;
  assert(memory.sequencer.durableMark() >= tail, 'a closed log is durable up to its tail');
}

function contentsOf(log: SimulatedLog): LogContents {
  const trimMark = log.memory.sequencer.trimMark();
  const { tail } = log;
  const byPosition = new Map<number, Content>();
  for (let position = trimMark; position < tail; position++) {
    byPosition.set(position, log.at(position).at(-1) ?? 'lost');
  }
  const { epoch, active } = log.map();
  // A rebuild fills the padding with junk, and may then merge the range that ended with it.
  const isPadded = tail === active.from || (epoch > 1 && byPosition.get(tail - 1) === 'junk');
  const aboveLimit = Math.max(0, tail - log.memory.sequencer.grantLimit());
  const padding = isPadded ? Math.min(aboveLimit, active.extents.length - 1) : 0;
  return { trimMark, tail, padding, byPosition };
}

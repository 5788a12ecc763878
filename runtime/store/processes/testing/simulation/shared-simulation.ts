/**
 * Simulates a store that processes share, for one seed. The machine has several runs, each on the disk that
 * the previous run left. A run ends when the power fails, or when all processes are killed or have left.
 */
import { Random } from '../../../../../actors/simulation/random.ts';
import type { Marks } from '../../../../../actors/simulation/simulate-seeds.ts';
import { TangoError } from '../../../../../common/tango-error.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import { Flight } from '../../../../../shared-memory/flight.ts';
import { DEFAULT_TIMES } from '../../../../log/client-options.ts';
import { clientOn } from '../../../../log/log-client.ts';
import { type GivenSizes, smallLog } from '../../../../simulation/small-log.ts';
import { beginAppends } from '../../../begin-appends.ts';
import { fillFrom } from '../../../disk-store.ts';
import { FileReader } from '../../../file-reader.ts';
import { STORE_NAME } from '../../../files/file-system.ts';
import { Mark, writeMark } from '../../../format/header-marks.ts';
import { openStore, type StoreFile } from '../../../format/store-file.ts';
import { StoreScanner, type StoreVisitor } from '../../../format/store-scanner.ts';
import type { StoreShape } from '../../../format/store-shape.ts';
import { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { createStore, smallShape } from '../../../testing/store-entries.ts';
import { MachineRun } from './machine-run.ts';
import { type Recorder, SimulatedMachine } from './simulated-machine.ts';
import type { SimulatedProcess } from './simulated-process.ts';
import { StoreHistory } from './store-history.ts';
import { contentAt } from './store-operations.ts';

const RUNS = 3;
const STEPS_MAX = 400;
/** How many of the last steps a failure shows. */
const TRACE_LINES = process.env.SEED === undefined ? 0 : 400;
/** With a visitor, recovery verifies every segment that is in use. */
const IGNORES_RECORDS: StoreVisitor = { begin() {}, entry() {}, absent() {}, trimmed() {} };

export function simulateSharedStore(seed: number): Marks {
  return simulate(new Seed(new Random(seed).fork('shared store'), false));
}

/** Like simulateSharedStore(), but the maintainer of each process starts as a stand-in. */
export function simulateSharedHandOver(seed: number): Marks {
  return simulate(new Seed(new Random(seed).fork('hand-over'), true));
}

function simulate(simulation: Seed): Marks {
  try {
    simulation.run();
  } catch (error) {
    if (error instanceof Error) error.message = [error.message, ...simulation.lines].join('\n');
    throw error;
  }
  return simulation.marks;
}

class Seed implements Recorder {
  readonly marks = new Map<string, number>();
  readonly lines: string[] = [];
  readonly #random: Random;
  readonly #history = new StoreHistory();
  readonly #shape: StoreShape;
  readonly #sizes: GivenSizes;
  readonly #hasStandIns: boolean;
  #disk: SimulatedDisk;

  constructor(random: Random, hasStandIns: boolean) {
    this.#hasStandIns = hasStandIns;
    const replicas = 1 + random.below(2);
    this.#random = random;
    this.#shape = smallShape(random.pick([512, 1024, 4096]));
    this.#sizes = {
      ...{ storageUnits: replicas, replicas, actorThreads: 3, attachMax: 3, isKept: true },
      // The grant window is an eighth of the slots. With few chunks, entries often do not fit in memory.
      ...{ slots: random.pick([32, 128]), chunks: random.pick([4, 64]), epochsMax: 64 },
      // This size only makes the maintainer's reserve half a segment, as in a real store.
      logBytes: 32 * this.#shape.segmentBytes,
    };
    this.#disk = new SimulatedDisk(random.pick([512, 512, 4096]));
    createStore(this.#disk, this.#shape);
  }

  trace(line: string): void {
    if (this.lines.push(line) > TRACE_LINES) this.lines.shift();
  }

  mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }

  run(): void {
    for (let number = 1; number <= RUNS; number++) {
      this.#runMachine(this.#random.fork(`run ${number}`));
      if (number === RUNS || this.#random.chance(0.3)) this.#openAlone();
    }
    if (this.#history.lost > 0) this.mark('unsynced entries lost');
  }

  #runMachine(random: Random): void {
    const machine = new SimulatedMachine(this.#disk, random, this);
    const processes = new Set<SimulatedProcess>();
    const [shape, sizes, hasStandIns] = [this.#shape, this.#sizes, this.#hasStandIns];
    const setup = { machine, shape, sizes, hasStandIns, processes };
    const run = new MachineRun(setup, this.#history);
    run.run(Math.floor(random.logarithmic(10, STEPS_MAX)));
    if (run.crashed === undefined && random.chance(0.3)) {
      const range = run.checkLiveness();
      if (range !== undefined) this.#checkDamage(range, random);
    }
    if (random.chance(0.25)) run.closeAll();
    if (run.crashed === undefined && random.chance(0.8)) run.cutPower();
    run.killAll();
    this.mark(run.crashed === undefined ? 'all processes exited' : 'power failed');
    this.#disk = run.crashed ?? this.#disk.restarted();
  }

  /** Recovers the store as a process without `processes` does, and reads all of it. */
  #openAlone(): void {
    const history = this.#history;
    const store = storeOn(this.#disk);
    const { memory } = smallLog(this.#sizes);
    this.trace('a process opens the store alone');
    beginAppends(store, fillFrom(store, memory), memory);
    memory.file = new FileReader(memory, store.file);
    const thread = memory.threads.claim(0, 1);
    const flight = new Flight(memory.threads, thread);
    const client = clientOn({ memory, flight, thread, times: DEFAULT_TIMES });
    const [tail, trimMark] = [memory.sequencer.tail(), memory.sequencer.trimMark()];
    history.recovered(tail);
    const before = history.returned();
    for (let at = trimMark; at < tail; at++)
      history.checkRead(at, contentAt(client, at)[0], trimMark, before);
    history.durable = tail;
    this.mark('store recovered without processes');
  }

  /** Flips a bit of a batch that was synced before the next one was written, in a copy of the disk. */
  #checkDamage([start, end]: readonly [number, number], random: Random): void {
    const disk = this.#disk.restarted();
    disk.flip(STORE_NAME, start + random.below(end - start), random.below(8));
    const { file, shape } = storeOn(disk);
    // The header of the next batch must be proof enough.
    writeMark(file, Mark.DURABLE, 0);
    try {
      new StoreScanner(file, STORE_NAME, shape).scan(IGNORES_RECORDS);
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_CORRUPT') throw error;
      return this.mark('damage detected');
    }
    assert(false, `damage to a durable batch is detected: offset=${start}`);
  }
}

function storeOn(disk: SimulatedDisk): StoreFile {
  const store = openStore(disk);
  assert(store !== undefined, 'the store exists');
  return store;
}

/**
 * Modelled loads on a register: clients read their views while one client writes.
 *
 * T2 and similar labels name the experiments in docs/internals/papers.md.
 */

import { closedLoop, pacedRate, SUCCEEDED } from './closed-loop.ts';
import { measureUs } from './log-loads.ts';
import { ModelLog } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import type { Commit } from './played-views.ts';
import { nodesOf, type TangoNode } from './tango-node.ts';

const REGISTER = 0;
/**
 * The maximum number of operations in flight for a client with a target rate. The reader in T3 always has
 * this many reads in flight, which is about the latency multiplied by the rate in the paper.
 */
const IN_FLIGHT = 32;

/**
 * T2: one client has `window` operations in flight, and a fraction of them are writes. Returns the
 * operations per second. The latency is the window divided by that rate.
 */
export function rateOfOneView(
  load: { readonly units: number; readonly window: number; readonly writeRatio: number },
  parameters: ModelParameters,
): number {
  const { units, window, writeRatio } = load;
  const log = new ModelLog({ units, clients: 1 }, parameters);
  const nodes = nodesOf(log, () => [REGISTER]);
  const batcher = new WriteBatcher(nodes[0], parameters.recordsPerEntry);
  return closedLoop(log, nodes, window, (node, done) => {
    if (log.random.chance(writeRatio)) batcher.write(() => done(SUCCEEDED));
    else node.read(() => done(SUCCEEDED));
  }).completed;
}

/** Collects the writes that arrive while the client's processor is busy, and appends several per entry. */
class WriteBatcher {
  readonly #node: TangoNode;
  readonly #recordsMax: number;
  #waiting: (() => void)[] = [];

  constructor(node: TangoNode, recordsMax: number) {
    this.#node = node;
    this.#recordsMax = recordsMax;
  }

  write(done: () => void): void {
    if (this.#waiting.push(done) === 1) this.#node.client.work(0, () => this.#append());
  }

  #append(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (let first = 0; first < waiting.length; first += this.#recordsMax) {
      const records = waiting.slice(first, first + this.#recordsMax);
      this.#node.commit(registerWrites(records.length), () => {
        for (const done of records) done();
      });
    }
  }
}

/** T3: one client writes at a fixed rate, and another reads at full speed. Returns the reads per second. */
export function readRateOfSecondView(
  units: number,
  writesPerS: number,
  parameters: ModelParameters,
): number {
  const log = new ModelLog({ units, clients: 2 }, parameters);
  const [writer, reader] = nodesOf(log, () => [REGISTER]);
  writePaced(log, writer, writesPerS, parameters.recordsPerEntry);
  return closedLoop(log, [reader], IN_FLIGHT, (node, done) => node.read(() => done(SUCCEEDED)))
    .completed;
}

/** T3: converts the result of `readRateOfSecondView` to a latency in microseconds, by Little's law. */
export function latencyOfSecondView(readsPerS: number): number {
  return (IN_FLIGHT / readsPerS) * 1e6;
}

export interface RegisterLoad {
  readonly units: number;
  readonly readers: number;
  /** The target rates of each reader and of the single writer. */
  readonly readsPerS: number;
  readonly writesPerS: number;
}

/** T4: one writer, and readers with one view each. Returns the total reads per second. */
export function readRateOfRegister(load: RegisterLoad, parameters: ModelParameters): number {
  const { units, readers, readsPerS, writesPerS } = load;
  const log = new ModelLog({ units, clients: readers + 1 }, parameters);
  const [writer, ...others] = nodesOf(log, () => [REGISTER]);
  writePaced(log, writer, writesPerS, parameters.recordsPerEntry);
  let reads = 0;
  for (const reader of others) {
    const read = (done: () => void): void =>
      reader.read(() => {
        reads++;
        done();
      });
    runPaced(log, readsPerS, read);
  }
  return pacedRate(log, () => reads);
}

/** T13: returns the time for a new client to play `entries` entries, in microseconds. */
export function catchUpLatency(
  units: number,
  entries: number,
  parameters: ModelParameters,
): number {
  const log = new ModelLog({ units, clients: 2 }, parameters);
  const [writer, reader] = nodesOf(log, () => [REGISTER]);
  const { time } = log;
  let written = 0;
  const next = (): void => {
    if (written < entries) writer.commit(registerWrites(parameters.recordsPerEntry), () => next());
    written++;
  };
  next();
  time.run(Number.POSITIVE_INFINITY, () => written > entries);
  return measureUs(log, (done) => reader.read(done));
}

/** Returns `count` writes of the register, for one entry. */
function registerWrites(count: number): Commit[] {
  const write = { reads: [], writes: [{ object: REGISTER, key: 0 }], needsDecision: false };
  return Array.from({ length: count }, () => write);
}

function writePaced(log: ModelLog, node: TangoNode, perS: number, perEntry: number): void {
  const entry = registerWrites(perEntry);
  runPaced(log, perS / perEntry, (done) => node.commit(entry, done));
}

/** Starts `operation` `perS` times per second, but skips a start while IN_FLIGHT operations are in flight. */
function runPaced({ time }: ModelLog, perS: number, operation: (done: () => void) => void): void {
  if (perS === 0) return;
  let inFlight = 0;
  const tick = (): void => {
    time.after(1000 / perS, tick);
    if (inFlight === IN_FLIGHT) return;
    inFlight++;
    operation(() => inFlight--);
  };
  tick();
}

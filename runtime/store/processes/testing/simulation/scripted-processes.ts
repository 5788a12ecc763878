/** Sets up simulated processes for tests that script each step. */
import { Random } from '../../../../../actors/simulation/random.ts';
import { EntryKind } from '../../../../../shared-memory/entry-layout.ts';
import { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { createStore, smallShape } from '../../../testing/store-entries.ts';
import { SimulatedMachine } from './simulated-machine.ts';
import { type ProcessSetup, SimulatedProcess } from './simulated-process.ts';

export function newSetup(segmentBytes: number): ProcessSetup {
  const [disk, shape] = [new SimulatedDisk(), smallShape(segmentBytes)];
  createStore(disk, shape);
  const machine = new SimulatedMachine(disk, new Random(1), { trace() {}, mark() {} });
  const sizes = { storageUnits: 1, replicas: 1, actorThreads: 3, attachMax: 2, isKept: true };
  return { machine, shape, sizes, processes: new Set() };
}

/** Opens the store in a new process, whose maintainer never runs. */
export function opened(setup: ProcessSetup): SimulatedProcess {
  const process = new SimulatedProcess(setup, 'process');
  process.open(1);
  return process;
}

export function appendIn({ threads }: SimulatedProcess): number {
  return threads[1].file.tryAppend(new Uint8Array(8), [], EntryKind.APPLICATION);
}

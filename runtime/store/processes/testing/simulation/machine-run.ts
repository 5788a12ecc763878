/** One run of the simulated machine. Processes join, work, freeze, die and leave, until the run ends. */
import type { Random } from '../../../../../actors/simulation/random.ts';
import { TangoError } from '../../../../../common/tango-error.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import type { Procedure } from '../../../../log/procedure.ts';
import { STORE_NAME } from '../../../files/file-system.ts';
import { StoreScanner } from '../../../format/store-scanner.ts';
import type { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { LEASE_FAULTS } from './simulated-leases.ts';
import type { MachineThread, SimulatedMachine } from './simulated-machine.ts';
import { type ClientThread, type ProcessSetup, SimulatedProcess } from './simulated-process.ts';
import type { StoreHistory } from './store-history.ts';
import { OPERATIONS, type OperationName, StoreOperations } from './store-operations.ts';

const PROCESSES_MAX = 3;
/** The most steps that other threads make while a joining process pauses. */
const WAIT_STEPS_MAX = 12;
/** How many steps an operation may need once the faults have stopped. */
const LIVENESS_STEPS = 2000;
/** These points are rare, so a fault is more likely at each of them, by this factor. */
const POINT_WEIGHTS: Readonly<Record<string, number>> = {
  'a new segment': 5,
  'the rest of a write': 3,
  raiseWindowMark: 3,
  truncate: 10,
};
const DISK_ERRORS = ['ERR_DISK_FAILED', 'ERR_DISK_FULL'];

export class MachineRun {
  /** The state of the disk after the power has failed. */
  crashed: SimulatedDisk | undefined;
  readonly #setup: ProcessSetup;
  readonly #machine: SimulatedMachine;
  readonly #history: StoreHistory;
  readonly #random: Random;
  /** The operations to choose from. A more frequent operation is listed more often. */
  readonly #operations: OperationName[];
  readonly #stepMs: number;
  /** The probability that a frozen process continues when it is chosen for a step. */
  readonly #thawChance: number;
  /** The probabilities of the faults at a point, and of `freeze` and `exit` in a step. */
  #chances: Record<'interrupt' | 'stall' | 'kill' | 'power' | 'freeze' | 'exit', number>;
  #isCalm = false;
  #started = 0;
  /** Nested steps count too. Otherwise they would multiply with each level. */
  #stepsLeft = 0;

  constructor(setup: ProcessSetup, history: StoreHistory) {
    const { machine } = setup;
    const { random } = machine;
    /** Each kind of fault is disabled in about half of the runs. */
    const sometimes = (chance: number): number => random.pick([0, chance]);
    this.#setup = setup;
    this.#machine = machine;
    this.#history = history;
    this.#random = random;
    this.#operations = OPERATIONS.flatMap((name) => Array(random.pick([0, 1, 1, 4])).fill(name));
    this.#operations.push('append', 'append', 'read', 'trim');
    this.#stepMs = random.pick([0.3, 3, 30]);
    this.#thawChance = random.pick([0.01, 0.05]);
    this.#chances = {
      interrupt: random.pick([0, 0.01, 0.05]),
      stall: sometimes(0.001),
      kill: sometimes(0.003),
      power: sometimes(0.0005),
      freeze: sometimes(0.02),
      exit: sometimes(0.02),
    };
    machine.faults = {
      shortWrite: sometimes(0.3),
      failedWrite: sometimes(sometimes(0.02)),
      failedSync: sometimes(sometimes(0.03)),
    };
    machine.leases.fault = random.pick([undefined, ...LEASE_FAULTS]);
    machine.leases.pauseChance = random.pick([0, 0, 0, 0.02]);
    machine.onPoint = (thread, point) => this.#atPoint(thread, point);
    // In some runs, a process may have another lock page, or none.
    const pageNumbers = random.pick([[1], [1], [1, 1, 2], [1, 1, 2, 0]]);
    machine.pageNumberFor = () => random.pick(pageNumbers);
    machine.onWait = () => {
      for (let steps = random.below(WAIT_STEPS_MAX); steps > 0; steps--) this.#step();
    };
    machine.locks.onNoWriters = () => history.beginRecovery(this.#windowEnd());
  }

  /** Runs `count` steps, or fewer if the power fails. */
  run(count: number): void {
    const [machine, random] = [this.#machine, this.#random];
    const fillsDisk = random.chance(0.25);
    const isCopyOnWrite = random.fork('disk').chance(0.25);
    machine.rejectsOverwrites = isCopyOnWrite && random.chance(0.7);
    for (this.#stepsLeft = count; this.#stepsLeft > 0 && this.crashed === undefined;) {
      if (fillsDisk && random.chance(0.03)) {
        const size = machine.disk.contents(STORE_NAME).length;
        machine.fileBytesMax = random.pick([size + random.below(1000), Number.POSITIVE_INFINITY]);
      }
      if (isCopyOnWrite && random.chance(0.03)) machine.rejectsOverwrites = random.chance(0.4);
      // A file shrinks only after it has been mostly free for a second.
      machine.nowMs += random.chance(0.02) ? 1000 : random.exponential(this.#stepMs);
      this.#step();
    }
  }

  cutPower(): void {
    this.killAll();
    this.#machine.recorder.trace('the power fails');
    this.#history.powerFailed();
    this.crashed ??= this.#machine.disk.crashed(this.#random);
  }

  killAll(): void {
    this.#recordDurable();
    for (const process of this.#setup.processes) process.kill();
  }

  closeAll(): void {
    for (const process of this.#setup.processes) this.#close(process);
  }

  /**
   * Stops the faults, and checks that every process can still append and read. Returns the file range of a
   * batch that was synced before the next batch was written, or undefined if the disk has failed.
   */
  checkLiveness(): [start: number, end: number] | undefined {
    const { machine, processes } = this.#setup;
    this.#isCalm = true;
    machine.onPoint = () => {};
    machine.faults = { shortWrite: 0, failedWrite: 0, failedSync: 0 };
    machine.fileBytesMax = Number.POSITIVE_INFINITY;
    machine.rejectsOverwrites = false;
    for (const process of processes) process.isFrozen = false;
    const isIdle = () => [...processes].every(({ threads }) => threads.every((t) => !t.isBusy));
    this.#runUntil(isIdle);
    let range: [number, number] | undefined;
    for (const process of processes) {
      const own = process.threads[1];
      this.#begin(process, own, function* (operations) {
        yield* operations.append();
        const { offset, endOffset } = own.file.cursor;
        own.file.tryWrite();
        yield* operations.append();
        yield* operations.readAll();
        yield* operations.readStream();
        range = [offset, endOffset];
      });
      range = undefined;
      this.#runUntil(isIdle);
      assert(range !== undefined || machine.hasFailed, 'every process recovers from the faults');
    }
    return range;
  }

  #runUntil(isDone: () => boolean): void {
    for (let steps = 0; !isDone(); steps++) {
      assert(steps < LIVENESS_STEPS, 'every operation ends');
      this.#machine.nowMs += 2;
      this.#step();
    }
  }

  #step(): void {
    const [random, chances] = [this.#random, this.#chances];
    const all = [...this.#setup.processes];
    // No process opens the store while the first one does, or while only joining processes are left.
    const isBusy = !all.every(({ isOpen, isJoiningLater }) => isOpen || isJoiningLater);
    const hasMembers = all.length === 0 || all.some(({ number }) => number > 0);
    const mayJoin = all.length < PROCESSES_MAX && !isBusy && hasMembers;
    this.#stepsLeft--;
    if (this.crashed !== undefined) return;
    if (!this.#isCalm && mayJoin && random.chance(all.length === 0 ? 1 : 0.1)) return this.#join();
    if (all.length === 0) return;
    const process = random.pick(all);
    if (!process.isOpen) return;
    if (process.isFrozen) {
      if (!process.isOnStack && random.chance(this.#thawChance)) process.isFrozen = false;
      return;
    }
    if (!this.#isCalm && !process.isOnStack) {
      const hasFailed = process.memory.sequencer.rejectReason() !== 0;
      if (random.chance(hasFailed ? 0.2 : chances.exit)) return this.#close(process);
      if (random.chance(chances.freeze)) return this.#freeze(process);
    }
    if (random.chance(0.3)) process.watch();
    if (random.chance(0.3)) this.#machine.leases.checkStates(process);
    if (!process.owner.isOnStack) process.owner.runEvents();
    this.#startThread(process);
    this.#runThread(process, random.pick(process.threads));
    this.#recordDurable();
  }

  /** Sometimes lets a thread try to take over from the stand-in, which may be interrupted at a point. */
  #startThread(process: SimulatedProcess): void {
    const [{ standIn }, random, { recorder }] = [process, this.#random, this.#machine];
    if (standIn === undefined || !random.chance(standIn.thread.isOnStack ? 0.5 : 0.03)) return;
    const dies = !this.#isCalm && random.chance(0.3);
    if (!process.tryTakeOver(standIn, dies)) return recorder.mark('stand-in was running');
    recorder.trace(`${standIn.thread.name}: a thread takes over`);
    recorder.mark(dies ? 'thread died after the hand-over' : 'thread took over');
  }

  #runThread(process: SimulatedProcess, own: ClientThread): void {
    if (own.thread.isOnStack || !process.isOpen) return;
    if (own.thread.isDead) return process.replaceThread(own);
    process.runEvents(own);
    if (own.isBusy || this.#isCalm || own === process.threads[0] || own.thread.isDead) return;
    const name = this.#random.pick(this.#operations);
    this.#machine.recorder.trace(`${own.thread.name}: ${name}`);
    this.#begin(process, own, (operations) => operations[name]());
    own.thread.runEvents();
  }

  #begin(
    process: SimulatedProcess,
    thread: ClientThread,
    operation: (operations: StoreOperations) => Procedure<void>,
  ): void {
    const { recorder } = this.#machine;
    const procedure = operation(new StoreOperations(this.#setup, this.#history, process, thread));
    const done = (): void => {
      thread.isBusy = false;
    };
    const failed = (error: unknown): void => {
      thread.thread.checkAlive();
      if (!(error instanceof TangoError)) throw error;
      const isDiskError = this.#machine.hasFailed && DISK_ERRORS.includes(error.code);
      if (!isDiskError && error.code !== 'ERR_TIMEOUT') throw error;
      recorder.trace(`${thread.thread.name}: ${error.message}`);
      recorder.mark(`failed: ${error.code}`);
      done();
    };
    thread.isBusy = true;
    thread.thread.after(0, () => thread.client.run(procedure, { done, failed }));
  }

  #join(): void {
    const { recorder } = this.#machine;
    const isFirst = this.#setup.processes.size === 0;
    const process = new SimulatedProcess(this.#setup, `p${++this.#started}`);
    recorder.trace(`${process.name} opens the store`);
    this.#asOwner(process, () => process.open(1 + this.#random.below(2)));
    if (!process.isOpen) return process.kill();
    recorder.mark(isFirst ? 'store recovered with processes' : 'process joined');
    if (process.isUnrecorded)
      recorder.mark(`opened on a full disk, ${isFirst ? 'first' : 'later'}`);
    if (isFirst) this.#history.recovered(process.memory.sequencer.tail(), process.isUnrecorded);
    this.#begin(process, process.threads[1], (operations) => operations.readAll());
  }

  /** Returns the end of the grant window that the store records. */
  #windowEnd(): number {
    const file = this.#machine.disk.open(STORE_NAME);
    assert(file !== undefined, 'the store exists');
    const { end, window } = new StoreScanner(file, STORE_NAME, this.#setup.shape).scan();
    file.close();
    return end.mark + window;
  }

  #close(process: SimulatedProcess): void {
    this.#machine.recorder.trace(`${process.name} closes the store`);
    this.#asOwner(process, () => {
      process.close();
      this.#recordDurable(process);
      this.#machine.recorder.mark('process left');
    });
    process.kill();
  }

  /** Runs `body` on the owner's thread. A system error ends it, as it rejects open() or close(). */
  #asOwner(process: SimulatedProcess, body: () => void): void {
    try {
      process.owner.act(body);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    }
  }

  #freeze(process: SimulatedProcess): void {
    this.#machine.recorder.trace(`${process.name} freezes`);
    process.isFrozen = true;
    this.#machine.leases.passTime(this.#random.chance(0.2) ? 1 : undefined);
  }

  #atPoint(thread: MachineThread, point: string): void {
    const [random, chances, { recorder }] = [this.#random, this.#chances, this.#machine];
    const happens = (chance: number) => random.chance(chance * (POINT_WEIGHTS[point] ?? 1));
    const process = [...this.#setup.processes].find(({ name }) =>
      thread.name.startsWith(`${name}.`),
    );
    assert(process !== undefined, 'a live thread has a process');
    if (happens(chances.power)) return this.cutPower();
    if (happens(chances.kill)) return this.#kill(process, thread, point);
    if (this.#stepsLeft <= 0) return;
    const stalls = happens(chances.stall);
    if (!stalls && !happens(chances.interrupt)) return;
    recorder.trace(`${thread.name}: is interrupted at ${point}`);
    recorder.mark(`interrupted at ${point}`);
    const { isFrozen } = process;
    if (stalls) this.#freeze(process);
    for (let steps = 1 + random.below(stalls ? 60 : 3); steps > 0; steps--) {
      if (stalls) this.#machine.nowMs += random.exponential(30);
      this.#step();
    }
    process.isFrozen = isFrozen;
    recorder.trace(`${thread.name}: continues`);
  }

  #kill(process: SimulatedProcess, thread: MachineThread, point: string): void {
    const { recorder } = this.#machine;
    const isOwner = thread === process.owner || thread === process.standIn?.thread;
    const isWholeProcess = isOwner || this.#random.chance(0.4);
    recorder.trace(`${isWholeProcess ? process.name : thread.name} dies at ${point}`);
    recorder.mark(`died at ${point}`);
    this.#recordDurable();
    if (isWholeProcess) return process.kill();
    const { client } = process.threads.find((one) => one.thread === thread) ?? {};
    if (process.memory.sequencer.lockOwner() === client?.incarnation)
      recorder.mark("thread died with the sequencer's lock");
    thread.isDead = true;
  }

  /** Records the durable marks of the open processes, and of a process that has just been closed. */
  #recordDurable(closed?: SimulatedProcess): void {
    for (const process of this.#setup.processes) {
      if (!process.isOpen && process !== closed) continue;
      // An unrecorded process cannot repair an earlier failed sync, and acknowledges no change.
      if (process.isUnrecorded) continue;
      const mark = process.memory.sequencer.durableMark();
      this.#history.durable = Math.max(this.#history.durable, mark);
    }
  }
}

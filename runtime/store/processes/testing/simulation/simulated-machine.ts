/**
 * The machine on which simulated processes share a store: a clock, a scheduler, the locks, and each
 * thread's descriptor of the file. It lasts until the power fails or the run ends.
 *
 * All threads share one stack. At each *point*, such as a file call, other threads may run nested inside the
 * current thread, which may also die there. A dead thread unwinds by an exception, and changes nothing more.
 */
import type { Random } from '../../../../../actors/simulation/random.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import { type OpenFile, STORE_NAME } from '../../../files/file-system.ts';
import type { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { SimulatedLeases } from './simulated-leases.ts';
import { SimulatedLocks } from './simulated-locks.ts';

/** How many threads can be interrupted at once. */
const DEPTH_MAX = 3;
const KILLED = new Error('the simulated thread has died');

/** Receives the steps of a seed for its trace, and the situations that the test expects to occur. */
export interface Recorder {
  trace(line: string): void;
  mark(name: string): void;
}

export class MachineThread {
  readonly name: string;
  isDead = false;
  /** Whether the thread is running, or is interrupted by the thread that is running. */
  isOnStack = false;
  /** Whether the thread's next sync reports a failure that another descriptor has reported already. */
  hasSyncError = false;
  readonly #machine: SimulatedMachine;
  #events: { readonly atMs: number; readonly run: () => void }[] = [];

  constructor(machine: SimulatedMachine, name: string) {
    this.#machine = machine;
    this.name = name;
  }

  after(delayMs: number, run: () => void): void {
    this.#events.push({ atMs: this.#machine.nowMs + delayMs, run });
  }

  /** Runs the timers and messages that are due. */
  runEvents(): void {
    const { nowMs } = this.#machine;
    const due = this.#events.filter(({ atMs }) => atMs <= nowMs);
    this.#events = this.#events.filter(({ atMs }) => atMs > nowMs);
    for (const { run } of due) this.act(run);
  }

  /** Runs `body` on this thread, unless the thread is dead. */
  act(body: () => void): void {
    if (this.isDead) return;
    assert(!this.isOnStack, 'a thread does one thing at a time');
    this.isOnStack = true;
    try {
      body();
    } catch (error) {
      if (error !== KILLED) throw error;
    } finally {
      this.isOnStack = false;
    }
  }

  /** Unwinds the stack if the thread has died. */
  checkAlive(): void {
    if (this.isDead) throw KILLED;
  }
}

export class SimulatedMachine {
  readonly disk: SimulatedDisk;
  readonly recorder: Recorder;
  readonly random: Random;
  nowMs = 0;
  /** The size beyond which the file cannot grow. */
  fileBytesMax = Number.POSITIVE_INFINITY;
  /** Whether even overwrites fail, as on a full copy-on-write disk. */
  rejectsOverwrites = false;
  /** The probabilities that a write stops early, that a write fails, and that a sync fails. */
  faults = { shortWrite: 0, failedWrite: 0, failedSync: 0 };
  /** Whether a write or sync has failed. */
  hasFailed = false;
  /** Called at each point. It may run other threads, kill any thread, or cut the power. */
  onPoint: (thread: MachineThread, point: string) => void = () => {};
  /** Called while a joining process waits. It may run other threads. */
  onWait: () => void = () => {};
  /** Chooses the lock page of a new process. With 0, each of its threads has a private page. */
  pageNumberFor: () => number = () => 1;
  readonly locks = new SimulatedLocks(this);
  readonly leases: SimulatedLeases;
  readonly #threads: MachineThread[] = [];
  #depth = 0;

  constructor(disk: SimulatedDisk, random: Random, recorder: Recorder) {
    this.disk = disk;
    this.random = random;
    this.recorder = recorder;
    this.leases = new SimulatedLeases(random.fork('leases'), (name) => recorder.mark(name));
  }

  newThread(name: string): MachineThread {
    const thread = new MachineThread(this, name);
    this.#threads.push(thread);
    return thread;
  }

  point(thread: MachineThread, name: string): void {
    thread.checkAlive();
    if (this.#depth === DEPTH_MAX) return;
    this.#depth++;
    try {
      this.onPoint(thread, name);
    } finally {
      this.#depth--;
    }
    thread.checkAlive();
  }

  /** Opens the store's file for `thread`. */
  fileOf(thread: MachineThread): OpenFile & { growTo(bytes: number): void } {
    const file = this.disk.open(STORE_NAME);
    assert(file !== undefined, 'the store exists');
    const at = <T>(point: string, call: () => T): T => {
      this.point(thread, point);
      return call();
    };
    // The point of a write depends on the previous write, so that a fault can aim at the gap between them.
    let nextWrite = 'write';
    return {
      size: () => at('size', () => file.size()),
      read: (bytes, offset) => at('read', () => file.read(bytes, offset)),
      write: (bytes, offset) => {
        this.point(thread, nextWrite);
        nextWrite = 'write';
        const count = this.#write(thread, file, bytes, offset);
        if (count < bytes.length) nextWrite = 'the rest of a write';
        else if (count === 8 && bytes.every((byte) => byte === 0)) nextWrite = 'a new segment';
        return count;
      },
      sync: () => {
        at('sync', () => this.#sync(thread, file));
        this.point(thread, 'the return of a sync');
      },
      truncate: (size) => {
        at('truncate', () => file.truncate(size));
        this.recorder.mark('file shrunk');
      },
      growTo: (size) => {
        while (at('size', () => file.size()) < size)
          this.#write(thread, file, new Uint8Array(size - file.size()), file.size());
      },
      close: () => file.close(),
    };
  }

  #write(thread: MachineThread, file: OpenFile, bytes: Uint8Array, offset: number): number {
    const { random, faults, disk } = this;
    const wanted = random.chance(faults.shortWrite) ? 1 + random.below(bytes.length) : bytes.length;
    const end = this.rejectsOverwrites ? 0 : Math.max(this.fileBytesMax, file.size());
    const count = Math.min(wanted, end - offset);
    if (count <= 0 || random.chance(faults.failedWrite)) {
      const code = count <= 0 || random.chance(0.8) ? 'ENOSPC' : 'EIO';
      this.hasFailed = true;
      this.recorder.trace(`${thread.name}: ${code} at ${offset}`);
      disk.calls.fail({ code, call: 1, calls: ['write'] });
    } else this.recorder.trace(`${thread.name}: writes ${count} of ${bytes.length} at ${offset}`);
    return file.write(bytes.subarray(0, count), offset);
  }

  /** As in Linux, each descriptor that is open when a sync fails reports the failure once. */
  #sync(thread: MachineThread, file: OpenFile): void {
    const { hasSyncError } = thread;
    const fails = hasSyncError || this.random.chance(this.faults.failedSync);
    this.recorder.trace(`${thread.name}: ${fails ? 'fails to sync' : 'syncs'}`);
    if (fails && !hasSyncError) {
      for (const other of this.#threads) other.hasSyncError = true;
      this.hasFailed = true;
      this.recorder.mark('sync failed');
      this.disk.calls.fail({ code: 'EIO', call: 1, calls: ['sync'] });
    }
    thread.hasSyncError = false;
    file.sync();
    if (fails)
      throw Object.assign(new Error('EIO: simulated'), { code: 'EIO', syscall: 'fdatasync' });
  }
}

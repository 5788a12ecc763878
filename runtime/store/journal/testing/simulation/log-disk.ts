/**
 * Connects a simulated disk to a simulated log. Writes and syncs take simulated time, during which other
 * actors run and the holder of the write lock may be killed. Recovery and the journal use the production
 * code.
 */

import type { Actor } from '../../../../../actors/actor.ts';
import type { LogMemory } from '../../../../../actors/log-memory.ts';
import type { ActorId } from '../../../../../actors/message.ts';
import type { Random } from '../../../../../actors/simulation/random.ts';
import type { Simulation } from '../../../../../actors/simulation/simulation.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import type { InlineSync } from '../../../../log/durable-results.ts';
import type { LogClient } from '../../../../log/log-client.ts';
import type { DiskParts } from '../../../../simulation/simulated-log.ts';
import { replace } from '../../../../simulation/simulated-memory.ts';
import { JOURNAL } from '../../../../simulation/simulated-thread.ts';
import { beginAppends, type OpenedStore } from '../../../begin-appends.ts';
import { fillFrom } from '../../../disk-store.ts';
import { FileReader } from '../../../file-reader.ts';
import type { ReadableFile } from '../../../files/file-system.ts';
import { openStore } from '../../../format/store-file.ts';
import type { StoreShape } from '../../../format/store-shape.ts';
import type { SimulatedDisk } from '../../../testing/simulated-disk.ts';
import { createStore } from '../../../testing/store-entries.ts';
import { CallerStep } from '../../caller-step.ts';
import { Journal, type WaitForWake } from '../../journal.ts';

const SHORTEST_MS = 0.05;
const LONGEST_MS = 50;
/** The shared-memory methods through which a writer affects other threads. It may be killed before each. */
const CHANGES = ['raiseDurableMark', 'raiseGrantLimit', 'setRejectReason', 'transfer', 'setEnd'];
/**
 * The window and the backlog are measured in MiB, and a simulated log has a few KiB. So each byte counts this
 * many times. With 1, only the number of slots bounds the window.
 */
const BYTE_WEIGHTS = [1, 2048, 65_536];

export class LogDisk implements DiskParts {
  /** The probability that a disk call takes time. */
  slowness: number;
  /** The remaining number of kills during a disk call. */
  kills = 2;
  /** Called just before the window mark is raised to `position`. */
  beforeEviction: (position: number) => void = () => {};
  byteWeight: number;
  /** Stays open, like the owner's descriptor. */
  #file: ReadableFile | undefined;
  /** The end of the file after opening. The journal's stand-in continues from it without reading the file. */
  #opened: OpenedStore | undefined;
  readonly #disk: SimulatedDisk;
  readonly #world: Simulation;
  readonly #shape: StoreShape;
  /** The most recently started journal. */
  #journal: Journal | undefined;
  /** Set while the journal sleeps. It gets the current wake-up count. */
  #wakeJournal: ((wakeCount: number) => void) | undefined;
  /** The actor that is making disk calls. */
  #writer: ActorId = JOURNAL;

  constructor(disk: SimulatedDisk, world: Simulation, shape: StoreShape, random: Random) {
    this.#disk = disk;
    this.#world = world;
    this.#shape = shape;
    this.slowness = random.pick([0, 0.1, 1]);
    this.byteWeight = random.pick(BYTE_WEIGHTS);
    disk.calls.before = (call) => {
      if (call !== 'write' && call !== 'sync') return;
      const writer = this.#writer;
      world.effect(writer);
      if (!random.chance(this.slowness)) return;
      const ms = random.logarithmic(SHORTEST_MS, LONGEST_MS);
      if (this.kills > 0 && random.chance(writer === JOURNAL ? 0.1 : 0.3)) {
        this.kills--;
        world.schedule(random.next() * ms, () => world.kill(writer));
      }
      this.#as(JOURNAL, () => world.block(writer, ms));
      if (world.isAlive(writer)) return;
      world.mark(`${writer === JOURNAL ? 'journal' : 'caller'} killed while the disk worked`);
      // In half of the cases, the call still takes effect after the kill.
      if (random.chance(0.5)) world.effect(writer);
    };
  }

  fill(memory: LogMemory): void {
    const store = openStore(this.#disk) ?? createStore(this.#disk, this.#shape);
    this.#opened = beginAppends(store, fillFrom(store, memory), memory);
    this.#file = store.file;
    memory.file = new FileReader(memory, store.file);
  }

  /** With the real reserve, the first append of a run would wait for hundreds of segments. */
  scale({ space }: LogClient): void {
    Object.assign(space, { reserveBytes: this.#shape.segmentBytes / 2 });
  }

  attach(memory: LogMemory, actor: ActorId): void {
    assert(this.#file !== undefined, 'the log was filled');
    const { sequencer, usage, views } = memory;
    const world = this.#world;
    memory.file = new FileReader(memory, this.#file);
    // The journal subtracts this count from the free bytes of the file, which have no weight.
    if (actor !== JOURNAL)
      replace(
        usage,
        'bytesSince',
        (since) => (position) => Number(since(position)) * this.byteWeight,
      );
    replace(
      usage,
      'positionBefore',
      (before) => (bytes) => before(Number(bytes) / this.byteWeight),
    );
    replace(views, 'wakeWaiters', (wake) => (wakeMask) => {
      wake(wakeMask);
      this.#wakeJournal?.(views.prepareToWait(0));
    });
    replace(sequencer, 'pauseUntilDurable', (pause) => (position) => {
      world.effect(actor);
      pause(position);
      world.mark('appends paused for the disk');
    });
    replace(sequencer, 'raiseWindowMark', (raise) => (position) => {
      this.beforeEviction(Number(position));
      world.effect(actor);
      raise(position);
      assert(
        sequencer.windowMark() <= sequencer.durableMark(),
        'only durable positions are evicted',
      );
      world.mark('positions evicted');
      // The thread may also die before it has notified the units.
      world.effect(actor);
    });
  }

  journal(client: LogClient): Actor {
    this.#mayDie(client, JOURNAL);
    // The wait of a previous journal has ended with its thread.
    this.#wakeJournal = undefined;
    const waitForWake: WaitForWake = (wakeCount, woken) => {
      this.#wakeJournal = (count) => {
        if (count === wakeCount) return;
        this.#wakeJournal = undefined;
        this.#world.actAfter(JOURNAL, 0, woken);
      };
    };
    const isStandIn = client.memory.threads.hasStandIn(client.flight.thread);
    const opened = isStandIn ? this.#opened : undefined;
    this.#journal = new Journal(client, this.#disk, () => true, waitForWake, opened);
    return this.#journal;
  }

  ownStep(client: LogClient, actor: ActorId): InlineSync {
    this.#mayDie(client, actor);
    const step = new CallerStep(client, this.#disk, () => true);
    replace(step, 'tryWrite', (tryWrite) => () => this.#as(actor, tryWrite));
    return step;
  }

  #as(writer: ActorId, calls: () => void): void {
    const before = this.#writer;
    this.#writer = writer;
    try {
      calls();
    } finally {
      this.#writer = before;
    }
  }

  #mayDie({ memory }: LogClient, actor: ActorId): void {
    for (const name of CHANGES) {
      const part = name in memory.sequencer ? memory.sequencer : memory.writeLock;
      replace(part, name, (change) => (...values) => {
        this.#world.effect(actor);
        return change(...values);
      });
    }
  }

  /** Flushes the closed log. Returns false if the journal's thread was killed before it finished. */
  finish(): boolean {
    this.#world.act(JOURNAL, () => this.#journal?.finish());
    return this.#world.isAlive(JOURNAL);
  }
}

/**
 * The disk of a log in the simulator. Writes and syncs take time, in which the other actors go on, and the
 * thread with the pen may be killed. All else is as in production: the log is filled, and the journal goes on
 * after a death, with the same code.
 */

import type { Actor } from '../../../../actors/actor.ts';
import type { LogMemory } from '../../../../actors/log-memory.ts';
import type { ActorId } from '../../../../actors/message.ts';
import type { Random } from '../../../../actors/testing/simulation/random.ts';
import type { World } from '../../../../actors/testing/simulation/world.ts';
import type { OwnStep } from '../../../log/kept.ts';
import type { LogClient } from '../../../log/log-client.ts';
import { JOURNAL } from '../../../testing/simulation/routes.ts';
import type { KeptParts } from '../../../testing/simulation/simulated-log.ts';
import { replace } from '../../../testing/simulation/simulated-memory.ts';
import { CallerStep } from '../../caller-step.ts';
import { Journal } from '../../journal.ts';
import { beginAppends, fillFrom } from '../../kept-store.ts';
import { openStore } from '../../store-file.ts';
import type { StoreShape } from '../../store-shape.ts';
import type { SimulatedDisk } from '../simulated-disk.ts';
import { createStore } from '../store-entries.ts';

const SHORTEST_MS = 0.05;
const LONGEST_MS = 50;
/** What others see the journal do, beside messages. */
const CHANGES = ['raiseDurableMark', 'grantBelow', 'refuse', 'pass', 'setEnd'];

export class KeptDisk implements KeptParts {
  /** How often a call takes its time. */
  slowness: number;
  /** How often a thread may still be killed in the middle of such a call. */
  kills = 2;
  readonly #disk: SimulatedDisk;
  readonly #world: World;
  readonly #shape: StoreShape;
  /** The latest. */
  #journal: Journal | undefined;
  /** The thread that calls the disk. */
  #writer: ActorId = JOURNAL;

  constructor(disk: SimulatedDisk, world: World, shape: StoreShape, random: Random) {
    this.#disk = disk;
    this.#world = world;
    this.#shape = shape;
    this.slowness = random.pick([0, 0.1, 1]);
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
      // Else the system goes through with the call.
      if (random.chance(0.5)) world.effect(writer);
    };
  }

  fill(memory: LogMemory): void {
    const store = openStore(this.#disk) ?? createStore(this.#disk, this.#shape);
    beginAppends(store, fillFrom(store, memory), memory);
    store.file.close();
  }

  journal(client: LogClient): Actor {
    this.#mayDie(client, JOURNAL);
    this.#journal = new Journal(client, this.#disk, () => true);
    return this.#journal;
  }

  ownStep(client: LogClient, actor: ActorId): OwnStep {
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
      const part = name in memory.sequencer ? memory.sequencer : memory.journalPen;
      replace(part, name, (change) => (...values) => {
        this.#world.effect(actor);
        return change(...values);
      });
    }
  }

  /** The log is closed. False: the journal's thread was killed before it had ended that. */
  finish(): boolean {
    this.#world.act(JOURNAL, () => this.#journal?.finish());
    return this.#world.isAlive(JOURNAL);
  }
}

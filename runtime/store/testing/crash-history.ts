/**
 * Successive runs on one store. Each run ends normally, is killed at a disk call, or fails with an error.
 * Before every call, a power loss is also simulated on copies of the disk (crash images). Every image must
 * open and contain all synced data.
 */
import { Random } from '../../../actors/simulation/random.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { STORE_NAME } from '../files/file-system.ts';
import type { StoreShape } from '../format/store-shape.ts';
import { SimulatedDisk } from './simulated-disk.ts';
import { smallShape } from './store-entries.ts';
import { StoreModel } from './store-model.ts';
import { StoreRun } from './store-run.ts';

const RUNS = 6;
const WRITES_MAX = 12;
/** If a call has more possible images than this, a random sample of this size is checked. */
const IMAGES_PER_CALL = 16;

class Killed extends Error {}

export class CrashHistory {
  /** The number of crash images checked. */
  images = 0;
  /** How many images had a torn batch, and how many had an intact unsynced batch. */
  readonly found = { cut: 0, unsynced: 0 };
  readonly #random: Random;
  readonly #shape: StoreShape;
  #disk: SimulatedDisk;
  readonly #model = new StoreModel();
  #isCreated = false;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.#shape = smallShape(this.#random.pick([256, 512, 1000, 2048, 4096, 6000]));
    this.#disk = new SimulatedDisk(this.#random.pick([512, 4096]));
  }

  run(): void {
    const random = this.#random;
    for (let runs = RUNS; runs > 0; runs--) {
      this.#runOnce();
      this.#disk = random.chance(0.5) ? this.#disk.restarted() : this.#disk.crashed(random);
    }
  }

  #runOnce(): void {
    const random = this.#random;
    const { calls } = this.#disk;
    if (random.chance(0.3)) calls.shortWrites = random.fork('short writes');
    killAt(this.#disk, random.chance(0.5) ? 1 + random.below(40) : 0, () => this.#losePower());
    const run = new StoreRun(this.#disk, this.#model, this.#shape);
    untilKilledOrFailed(() => {
      run.open();
      this.#isCreated = true;
      for (let writes = random.below(WRITES_MAX); writes > 0; writes--) {
        const faulty = random.pick(['write', 'write', 'sync'] as const);
        if (random.chance(0.2)) calls.fail({ code: 'EIO', call: 1, calls: [faulty] });
        writeAgain(run, random);
      }
    });
  }

  #losePower(): void {
    const disk = this.#disk;
    const isFew = disk.crashCount() <= IMAGES_PER_CALL;
    const images = isFew
      ? disk.everyCrash()
      : Array.from({ length: IMAGES_PER_CALL }, () => disk.crashed(this.#random));
    for (const image of images) this.#examine(image);
  }

  #examine(image: SimulatedDisk): void {
    this.images++;
    const random = this.#random;
    const isThere = image.has(STORE_NAME);
    assert(isThere || !this.#isCreated, 'a created store still exists');
    if (!isThere) return;
    const before = random.chance(0.2) ? image.restarted() : undefined;
    const model = this.#model.copy();
    const run = new StoreRun(image, model, this.#shape);
    const { cutBytes } = run.open();
    if (cutBytes > 0) this.found.cut++;
    if (model.synced !== this.#model.synced) this.found.unsynced++;
    if (before !== undefined) this.#openTwice(before, model.copy());
    if (random.chance(0.2)) this.#writeAndCrash(image, run, model);
  }

  /** Kills the first recovery partway through, then recovers again. */
  #openTwice(image: SimulatedDisk, model: StoreModel): void {
    const random = this.#random;
    killAt(image, 1 + random.below(12));
    untilKilledOrFailed(() => new StoreRun(image, model, this.#shape).open());
    this.#openAfterCrash(image, model);
  }

  /** Writes a few more batches, then simulates another power loss. */
  #writeAndCrash(image: SimulatedDisk, run: StoreRun, model: StoreModel): void {
    const random = this.#random;
    killAt(image, 1 + random.below(8));
    untilKilledOrFailed(() => {
      for (;;) run.writeAny(random);
    });
    this.#openAfterCrash(image, model);
  }

  #openAfterCrash(image: SimulatedDisk, model: StoreModel): void {
    this.images++;
    new StoreRun(image.crashed(this.#random), model, this.#shape).open();
  }
}

/** Kills the process before the `call`th disk call from now, not counting reads. 0 disables the kill. */
function killAt(disk: SimulatedDisk, call: number, before = (): void => {}): void {
  let left = call;
  disk.calls.before = (made) => {
    if (made === 'read') return;
    before();
    if (--left === 0) throw new Killed();
  };
}

/** Writes a random batch. If a write call fails, retries once with another batch. */
function writeAgain(run: StoreRun, random: Random): void {
  try {
    run.writeAny(random);
  } catch (error) {
    if (syscallOf(error) !== 'write') throw error;
    run.writeAny(random);
  }
}

function untilKilledOrFailed(live: () => void): void {
  try {
    live();
  } catch (error) {
    if (!(error instanceof Killed) && syscallOf(error) === undefined) throw error;
  }
}

function syscallOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).syscall;
}

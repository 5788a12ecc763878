/** Tests that a store's file shrinks, and that no crash or failure during shrinking loses data. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { DAMAGED } from '../../actors/message.ts';
import { Random } from '../../actors/simulation/random.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import { Erasure } from './file-vacuum.ts';
import { STORE_NAME } from './files/file-system.ts';
import { BATCH_HEADER_BYTES } from './format/batch.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { segmentOffset } from './format/segments.ts';
import { SHAPE_BYTES } from './format/store-shape.ts';
import { type FileStep, isWorthShrinking, ShrinkSchedule, shrinkStep } from './shrinking.ts';
import { SimulatedDisk } from './testing/simulated-disk.ts';
import { entryWith, payloadFor, smallShape } from './testing/store-entries.ts';
import { StoreModel } from './testing/store-model.ts';
import { StoreRun } from './testing/store-run.ts';

const SHAPE = smallShape(2048);
const SEEDS = amount('SEEDS', { short: 2, long: 30 });
const IMAGES_PER_CALL = 4;

const shrinking = suite('shrinking');

interface Store {
  readonly disk: SimulatedDisk;
  readonly model: StoreModel;
  readonly run: StoreRun;
}

function opened(disk = new SimulatedDisk(), model = new StoreModel()): Store {
  const run = new StoreRun(disk, model, SHAPE);
  run.open();
  return { disk, model, run };
}

/** Writes batches of one entry each, and then trims all but the last `retained` of them. */
function fill({ run }: Store, random: Random, batches: number, retained: number): void {
  for (let i = 0; i < batches; i++) {
    run.write([entryWith(run.writer.mark, new Uint8Array(200 + random.below(500)).fill(i))]);
  }
  run.write([], { trimMark: run.writer.mark - retained });
}

function mostlyFree(random: Random): Store {
  const store = opened();
  fill(store, random, 50, 10);
  assert.ok(isWorthShrinking(store.run.writer.segments));
  return store;
}

/** Shrinks the file, with random batches written between the steps. */
function shrink({ run, model }: Store, random: Random, step: FileStep<boolean> = shrinkStep): void {
  const writeEmpty = (beginsSegment: boolean): void => {
    const batch = new BatchWriter(BATCH_HEADER_BYTES);
    const { trimMark } = model.synced;
    const begun = model.begin({ contents: [], trimmed: [], trimMark, window: 0 });
    run.writer.write(batch, { trimMark, threads: begun.serial, window: 0 }, beginsSegment);
    model.settle(begun);
  };
  while (!step(run.writer, { writeEmpty, blocking: (call) => call() })) {
    if (random.chance(0.3)) run.write([entryWith(run.writer.mark, new Uint8Array(900))]);
  }
}

/** Opens and verifies the store, shrinks it or reuses its segments, then crashes and verifies again. */
function recover(disk: SimulatedDisk, model: StoreModel, random: Random): void {
  const store = opened(disk, model.copy());
  if (random.chance(0.5)) shrink(store, random);
  else fill(store, random, 12, 20);
  opened(disk.crashed(random), store.model);
}

shrinking('leaves the segments in use and two more, also if they were moved before', () => {
  const random = new Random(1);
  const store = opened();
  fill(store, random, 200, 60);
  for (const retained of [60, 15, 0]) {
    const { writer } = store.run;
    store.run.write([], { trimMark: Math.max(writer.trimMark, writer.mark - retained) });
    shrink(store, random);
    const { segments } = opened(store.disk.crashed(random), store.model.copy()).run.writer;
    assert.ok(segments.count <= segments.usedCount + 2);
    assert.is(
      store.disk.contents(STORE_NAME).length,
      segmentOffset(segments.count, SHAPE.segmentBytes),
    );
  }
});

shrinking('does not slow down a recovery after the moved segments have been trimmed', () => {
  const random = new Random(1);
  const store = opened();
  fill(store, random, 600, 200);
  shrink(store, random);
  const { writer } = store.run;
  store.run.write([], { trimMark: writer.mark, window: 1 });
  const disk = store.disk.restarted();
  opened(disk, store.model);
  // Listing a segment takes two reads, and searching it for later batches takes two more.
  const { count } = writer.segments;
  assert.ok(count > 50 && disk.calls.counts.read < 3 * count, `${disk.calls.counts.read}/${count}`);
});

shrinking('loses nothing in a crash before any call', () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) {
    const random = new Random(seed);
    const store = mostlyFree(random);
    const { disk, model } = store;
    disk.calls.shortWrites = seed % 2 === 0 ? random.fork('short writes') : undefined;
    disk.calls.before = () => {
      recover(disk.restarted(), model, random);
      for (let i = 0; i < IMAGES_PER_CALL; i++) recover(disk.crashed(random), model, random);
    };
    shrink(store, random);
    assert.is(disk.calls.counts.truncate, 1);
  }
});

/** Runs the steps with which a vacuum shrinks and erases the file. Returns their outcome. */
function erase(store: Store, random: Random): number | undefined {
  const erasure = new Erasure();
  let outcome: number | undefined;
  shrink(store, random, (writer, calls) => (outcome = erasure.step(writer, calls)) !== undefined);
  return outcome;
}

shrinking(
  'a vacuum erases all trimmed segments, and loses nothing in a crash before any call',
  () => {
    for (let seed = SEED; seed < SEED + SEEDS; seed++) {
      const random = new Random(seed);
      const store = opened();
      const { disk, model } = store;
      fill(store, random, 24, 8);
      disk.calls.before = () => {
        for (let i = 0; i < IMAGES_PER_CALL; i++) recover(disk.crashed(random), model, random);
      };
      assert.is(erase(store, random), SlotOutcome.OK);
      const bytes = Buffer.from(disk.crashed(random).contents(STORE_NAME)).subarray(SHAPE_BYTES);
      const [{ first }] = store.run.writer.segments.used;
      assert.ok(first > 8);
      for (let i = 1; i < first; i++) assert.not(bytes.includes(Buffer.alloc(8, i)), `entry=${i}`);
    }
  },
);

shrinking('a vacuum does not erase the batches after a damaged header', () => {
  const random = new Random(1);
  const store = opened();
  fill(store, random, 12, 12);
  const { file, segments } = store.run.writer;
  file.write(Uint8Array.of(1, 2, 3, 4), segmentOffset(segments.used[0].index, SHAPE.segmentBytes));
  assert.is(erase(store, random), DAMAGED);
  assert.ok(Buffer.from(store.disk.contents(STORE_NAME)).includes(Buffer.alloc(200, 1)));
});

shrinking('loses nothing if any call fails', () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) {
    for (let call = 1, hasFailed = true; hasFailed; call++) {
      const random = new Random(seed);
      const store = mostlyFree(random);
      store.disk.calls.fail({ code: 'EIO', call });
      try {
        shrink(store, random);
        hasFailed = false;
      } catch (error) {
        assert.is((error as NodeJS.ErrnoException).code, 'EIO');
      }
      for (let i = 0; i < IMAGES_PER_CALL; i++)
        recover(store.disk.restarted(), store.model, random);
      recover(store.disk.crashed(random), store.model, random);
    }
  }
});

shrinking('stops under a steady workload, and resumes when the file is nearly empty', () => {
  const schedule = new ShrinkSchedule();
  let [count, nowMs] = [0, 0];
  const shrinksAt: number[] = [];
  const step = (usedCount: number): void => {
    count = Math.max(count, usedCount + 1);
    nowMs += 1000;
    if (!schedule.isDue({ count, usedCount }, nowMs)) return;
    count = usedCount + 2;
    schedule.finished({ count, usedCount });
    shrinksAt.push(nowMs);
  };
  for (let cycle = 0; cycle < 100; cycle++) for (let used = 20; used < 80; used++) step(used);
  assert.ok(shrinksAt.length <= 3, `shrinks at ${shrinksAt}`);
  for (let i = 0; i < 2; i++) step(3);
  assert.is(count, 5);
});

shrinking('stops if each checkpoint regrows the file', () => {
  const schedule = new ShrinkSchedule();
  const [usedCount, kept] = [20, 24];
  let [count, shrinks] = [0, 0];
  for (let second = 0; second < 1000; second++) {
    const isCheckpoint = second % 10 === 0;
    if (isCheckpoint) count = 3 * usedCount;
    const segments = { count, usedCount: isCheckpoint ? 2 * usedCount : usedCount };
    if (!schedule.isDue(segments, 1000 * second, false, kept)) continue;
    count = usedCount + 2 + kept;
    schedule.finished({ count, usedCount });
    shrinks++;
  }
  assert.is(shrinks, 2);
});

shrinking('is not needed to write a batch without entries on a full disk', () => {
  const { disk, model, run } = opened();
  const largest = entryWith(0, new Uint8Array(payloadFor(SHAPE.segmentBytes - BATCH_HEADER_BYTES)));
  run.write([largest]);
  disk.calls.fail({ code: 'ENOSPC', calls: ['write'], call: 1 });
  assert.throws(() => run.write([largest]), /ENOSPC/);
  disk.calls.fail({ code: 'ENOSPC', calls: ['write'], call: 1 });
  run.write([]);
  assert.is(run.writer.segments.count, 2);
  assert.ok(run.writer.left < SHAPE.segmentBytes - 2 * BATCH_HEADER_BYTES, 'a reserve remains');
  opened(disk.restarted(), model);
});

shrinking.run();

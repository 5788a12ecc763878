import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SlotOutcome } from './slots-layout.ts';
import { Staging } from './staging.ts';
import {
  allocateUnit,
  growableSizes,
  UNIT_BYTES_MAX,
  UnitMemory,
  type UnitSizes,
  unitBytesFor,
  unitSizes,
} from './unit-memory.ts';

const { OK, WRITTEN, TRIMMED, UNWRITTEN } = SlotOutcome;
const SIZES: UnitSizes = {
  streamHeaderWords: 3,
  slotCount: 64,
  chunkBytes: 1024,
  chunkCount: 4,
};
const REFERENCE = 4096;
const [ANNE, BERTA] = [11, 12];

const unitMemory = suite('unit memory');

function fresh(): UnitMemory {
  return new UnitMemory(allocateUnit(SIZES));
}

unitMemory('divides its bytes so that two chunks fit the largest entry', () => {
  for (const bytes of [64 * 1024, 1024 * 1024, 256 * 1024 * 1024]) {
    for (const footprint of [64, 4096, 16_000]) {
      const sizes = unitSizes(bytes, footprint);
      assert.ok(unitBytesFor(sizes) <= bytes, 'it fits');
      assert.ok(sizes.chunkBytes >= footprint && sizes.chunkCount >= 2);
    }
  }
  assert.throws(() => unitSizes(64 * 1024, 40_000), /at least two chunks/);
});

unitMemory(
  'grows when its chunks are in use, and another thread reads beyond its first views',
  () => {
    const sizes = growableSizes(unitSizes(2 ** 28, 4096), 1024, UNIT_BYTES_MAX);
    assert.ok(unitBytesFor(sizes) <= UNIT_BYTES_MAX && unitBytesFor(sizes) > 0.99 * UNIT_BYTES_MAX);
    const buffer = allocateUnit(sizes);
    const [writer, reader] = [new UnitMemory(buffer), new UnitMemory(buffer)];
    const [first, chunks] = [buffer.byteLength, writer.chunks.allocated()];
    assert.ok(first < 16 * 2 ** 20);
    let chunk = 0;
    for (let i = 0; i <= chunks; i++) chunk = writer.chunks.lease(1, 64);
    assert.is(chunk, chunks);
    const offset = writer.chunks.chunkOffset(chunk);
    assert.ok(offset >= first && buffer.byteLength > first);
    // An entry without a payload: its first word is its position.
    writer.words[offset / 4] = 5;
    writer.slots.tryWrite(5, offset >>> 3);
    assert.ok(reader.reader.find(5, 5));
    assert.is(reader.reader.entryOffset, offset);
  },
);

unitMemory('has chunks of twice the largest entry only where it holds several of them', () => {
  const footprint = 64 * 2 ** 20 + 40;
  assert.is(unitSizes(2 ** 30, footprint).chunkBytes, 128 * 2 ** 20);
  const { chunkBytes, chunkCount } = unitSizes(256 * 2 ** 20, footprint);
  assert.equal([chunkBytes, chunkCount], [64 * 2 ** 20 + 64, 3]);
});

unitMemory('is unclaimed, trusted and of the first tenancy in fresh memory', () => {
  const unit = fresh();
  assert.equal([unit.tenancy(), unit.claimant(), unit.lost()], [0, 0, false]);
});

unitMemory('has one claimant until the claim is released', () => {
  const unit = fresh();
  assert.ok(unit.claim(0, ANNE));
  assert.not(unit.claim(0, BERTA));
  assert.not(unit.claim(0, ANNE), 'not twice either');
  assert.is(unit.claimant(), ANNE);
  unit.unclaim(BERTA);
  assert.is(unit.claimant(), ANNE, 'no thread ends the claim of another');
  unit.unclaim(ANNE);
  assert.is(unit.claimant(), 0);
  assert.ok(unit.claim(0, BERTA));
});

unitMemory('is taken over from a claimant that has died, by one successor', () => {
  const unit = fresh();
  const [CARLA, ANY] = [13, 14];
  unit.claim(0, ANNE);
  assert.ok(unit.claim(ANNE, BERTA));
  assert.not(unit.claim(ANNE, CARLA), 'it is not the claim that was seen');
  unit.unclaim(ANNE);
  assert.is(unit.claimant(), BERTA);
  unit.unclaim(BERTA);
  assert.not(unit.claim(BERTA, ANY));
});

unitMemory('shows its words to every view', () => {
  const buffer = allocateUnit(SIZES);
  const [one, other] = [new UnitMemory(buffer), new UnitMemory(buffer)];
  one.claim(0, ANNE);
  one.markLost();
  assert.equal([other.claimant(), other.lost()], [ANNE, true]);
  one.wipe(3, 2);
  assert.equal([other.tenancy(), other.lost(), other.claimant()], [1, false, ANNE]);
});

unitMemory('is an empty unit after a wipe, from a watermark on, for epochs above one', () => {
  const unit = fresh();
  const { slots, chunks } = unit;
  const staging = new Staging(chunks, ANNE);
  for (let address = 0; address < 30; address++) {
    assert.is(slots.tryWrite(address, REFERENCE), OK);
  }
  staging.willPublish(staging.take(64), 29);
  slots.raiseWatermark(5);
  slots.reclaimSlots(5);
  slots.seal(2);
  unit.markLost();
  unit.claim(0, BERTA);
  assert.is(unit.wipe(20, 7), 1);
  assert.is(unit.tenancy(), 1);
  assert.not(unit.lost(), 'the contents are valid again');
  assert.is(unit.claimant(), BERTA, 'a wipe does not end the claim');
  assert.is(slots.sealedEpoch(), 7);
  assert.equal([slots.watermark(), slots.writtenLimit(), slots.addressLimit()], [20, 20, 84]);
  assert.is(chunks.freeCount(), SIZES.chunkCount, 'whichever thread leased one');
  assert.is(slots.stateOf(19), TRIMMED);
  for (let address = 20; address < 84; address++) assert.is(slots.stateOf(address), UNWRITTEN);
  assert.is(slots.tryWrite(83, REFERENCE), OK);
});

unitMemory('never lowers the sealed epoch when it is wiped', () => {
  const unit = fresh();
  unit.slots.seal(9);
  unit.wipe(0, 4);
  assert.is(unit.slots.sealedEpoch(), 9);
});

unitMemory('counts its tenants, including the tenants of a claimant that was taken over', () => {
  const unit = fresh();
  for (let tenancy = 1; tenancy <= 5; tenancy++) {
    unit.slots.tryWrite(unit.slots.watermark(), REFERENCE);
    assert.is(unit.wipe(10 * tenancy, tenancy), tenancy);
    assert.is(unit.slots.stateOf(10 * tenancy), UNWRITTEN);
  }
});

unitMemory('lets readers of the previous unit detect a wipe before anything is cleared', () => {
  const unit = fresh();
  const { slots } = unit;
  slots.tryWrite(3, REFERENCE);
  const { store, add } = Atomics;
  const events: string[] = [];
  const noted = (what: string) => {
    if (events.at(-1) !== what) events.push(what);
  };
  Atomics.add = ((...args: [Int32Array, number, number]): number => {
    if (unit.tenancy() === 0) noted('tenancy');
    return add(...args);
  }) as typeof Atomics.add;
  Atomics.store = ((...args: [Int32Array, number, number]): number => {
    noted('wiped');
    assert.is(unit.tenancy(), 1);
    return store(...args);
  }) as typeof Atomics.store;
  try {
    assert.is(slots.stateOf(3), WRITTEN);
    unit.wipe(0, 1);
  } finally {
    Atomics.store = store;
    Atomics.add = add;
  }
  assert.equal(events, ['tenancy', 'wiped']);
});

unitMemory.run();

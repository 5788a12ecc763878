/** The upgrade of a store's format survives every crash and every failed or torn write. */
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { type OpenFile, STORE_NAME } from '../files/file-system.ts';
import { SimulatedDisk } from '../testing/simulated-disk.ts';
import { smallShape } from '../testing/store-entries.ts';
import { encodeShape, FORMAT, readHeader, upgradeFormat } from './store-shape.ts';

const SHAPE = smallShape(512);
const UPGRADED = encodeShape(SHAPE);

const storeShape = suite('store shape');

function headerOf(format: number): Buffer {
  const block = Buffer.from(UPGRADED);
  block.writeUInt32LE(format, 12);
  block.writeUInt32LE(crc32(block.subarray(12)), 8);
  return block;
}

function diskWith(header: Uint8Array): SimulatedDisk {
  const disk = new SimulatedDisk();
  disk.put(STORE_NAME, header);
  return disk;
}

function fileOn(disk: SimulatedDisk): OpenFile {
  return disk.open(STORE_NAME) as OpenFile;
}

/** Checks that the store opens and that the next upgrade completes. */
function checkRecovers(disk: SimulatedDisk): void {
  const file = fileOn(disk);
  assert.equal(readHeader(file, STORE_NAME).shape, SHAPE);
  upgradeFormat(file);
  for (const crashed of disk.everyCrash()) {
    assert.is(Buffer.compare(crashed.contents(STORE_NAME), UPGRADED), 0);
  }
}

storeShape('an upgrade is durable when it returns, and changes only the format number', () => {
  const disk = diskWith(headerOf(1));
  assert.is(readHeader(fileOn(disk), STORE_NAME).format, 1);
  checkRecovers(disk);
  assert.is(readHeader(fileOn(disk), STORE_NAME).format, FORMAT);
});

storeShape('a store opens whichever bytes of an upgrade were written', () => {
  // Each version may have been interrupted in its upgrade, so each byte may be of any format. Only the
  // checksum and the first byte of the number differ between formats.
  const headers = Array.from({ length: FORMAT }, (_, i) => headerOf(i + 1));
  for (let mix = 0; mix < FORMAT ** 5; mix++) {
    const torn = headerOf(1);
    for (let i = 0; i < 5; i++)
      torn[8 + i] = headers[Math.floor(mix / FORMAT ** i) % FORMAT][8 + i];
    checkRecovers(diskWith(torn));
  }
});

storeShape('a store opens after any call of an upgrade has failed', () => {
  let failures = 0;
  for (const code of ['ENOSPC', 'EIO']) {
    for (let call = 1; call <= 10; call++) {
      const disk = diskWith(headerOf(1));
      const file = fileOn(disk);
      disk.calls.shortWrites = new Random(call);
      disk.calls.fail({ code, calls: ['write', 'sync'], call });
      try {
        upgradeFormat(file);
      } catch (error) {
        assert.is((error as NodeJS.ErrnoException).code, code);
        failures++;
      }
      for (const later of [...disk.everyCrash(), disk.restarted()]) checkRecovers(later);
    }
  }
  assert.ok(failures >= 4, 'a write and a sync have failed with each code');
});

storeShape('damage is still detected after an interrupted upgrade', () => {
  const torn = headerOf(1);
  torn[12] = FORMAT;
  torn[30] ^= 1;
  assert.throws(() => readHeader(fileOn(diskWith(torn)), STORE_NAME), /the store is damaged/);
});

storeShape('a later format is rejected', () => {
  const file = fileOn(diskWith(headerOf(FORMAT + 1)));
  assert.throws(() => readHeader(file, STORE_NAME), /a later version of tangolog/);
});

storeShape.run();

/**
 * Tests that a store contains all synced data after a power loss, whichever unsynced writes survive.
 * IMAGES=n sets the number of crash images, and SEED=n repeats one history.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { CrashHistory } from './crash-history.ts';

const IMAGES = amount('IMAGES', { short: 2000, long: 100_000 });

const crashImages = suite('crash images');

function run(seed: number): CrashHistory {
  const history = new CrashHistory(seed);
  try {
    history.run();
  } catch (error) {
    const again = `repeat: SEED=${seed} node ${process.argv[1]}`;
    throw new Error(`${(error as Error).message}\n${again}`, { cause: error });
  }
  return history;
}

crashImages('contain all synced data and nothing that was never written', () => {
  if (process.env.SEED !== undefined) return void run(SEED);
  let images = 0;
  const found = { cut: 0, unsynced: 0 };
  for (let seed = SEED; images < IMAGES; seed++) {
    const history = run(seed);
    images += history.images;
    found.cut += history.found.cut;
    found.unsynced += history.found.unsynced;
  }
  assert.ok(found.cut > IMAGES / 100, `some have a torn batch: ${found.cut}`);
  assert.ok(found.unsynced > IMAGES / 100, `some have one that was not synced: ${found.unsynced}`);
});

crashImages.run();

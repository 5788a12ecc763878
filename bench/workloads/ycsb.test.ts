import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { randomOf } from '../harness/random.ts';
import { openMapThread, startMapThread } from '../stores/map-thread.ts';
import type { Calls } from '../stores/store.ts';
import {
  AcknowledgedRecords,
  keyOf,
  MIXES,
  scrambledOf,
  YcsbClient,
  type YcsbPlan,
} from './clients/ycsb-client.ts';
import { Resources } from './module-calls.ts';
import { STORES, ycsb } from './object-workloads.ts';
import { rejectionReason, runTiny } from './testing/tiny-trial.ts';

const test = suite('ycsb');
const SEED = Number(process.env.SEED ?? 1);
const DRAWS = 100_000;

/** Asserts that `choose` returns `record` with the expected probability. */
function assertShare(choose: (uniform: number) => number, record: number, share: number): void {
  const drawn = Array.from({ length: DRAWS }, randomOf(SEED)).map(choose);
  const found = drawn.filter((number) => number === record).length / DRAWS;
  assert.ok(Math.abs(found - share) < 0.1 * share, `SEED=${SEED}: ${record} has share ${found}`);
}

/** Runs 1,000 operations on a table whose calls `replace` may override, and verifies them. */
async function runMix(mix: YcsbPlan['mix'], replace?: (own: Calls) => Partial<Calls>) {
  await using resources = new Resources();
  const store = resources.use(openMapThread(resources.use(startMapThread('records')).next()));
  const calls = store.awaited as Calls;
  const insertsPath = join(temporaryDirectory(), 'inserts');
  const plan = { mix, records: 200, window: 1, client: 0, clients: 1, insertsPath };
  using client = new YcsbClient({ ...store, awaited: { ...calls, ...replace?.(calls) } }, plan);
  await client.load();
  for (let i = 0; i < 1000; i++) await client.operate();
  await client.verify();
  return client.counts;
}

test('has the keys of YCSB, and scatters the popular records by the same hash', () => {
  assert.equal([0, 1].map(keyOf), ['user6284781860667377211', 'user8517097267634966620']);
  assertShare(scrambledOf(1e6), 377_211, 1 / 26.469);
  assertShare(scrambledOf(1e6), 966_620, 2 ** -0.99 / 26.469);
});

test('prefers the latest acknowledged inserts of all clients', () => {
  const path = join(temporaryDirectory(), 'inserts');
  using one = new AcknowledgedRecords(path, 998);
  using other = new AcknowledgedRecords(path, 998);
  other.add(2000);
  one.add(1500);
  // The weights of 1,000 ranks add up to 7.729.
  assertShare((uniform) => one.latest(uniform), 1500, 1 / 7.729);
  assertShare((uniform) => one.latest(uniform), 2000, 2 ** -0.99 / 7.729);
});

test('runs the operations of each mix in their defined shares', async () => {
  const seconds = { a: 500, b: 50, c: 0, d: 50, e: 50, f: 500 };
  for (const mix of ['a', 'b', 'c', 'd', 'e', 'f'] as const) {
    const count = (await runMix(mix))[MIXES[mix].second];
    assert.ok(Math.abs(count - seconds[mix]) <= 3 * Math.sqrt(seconds[mix]), `${mix}: ${count}`);
  }
});

test('fails if the store does not do the work', async () => {
  const fails = async (message: RegExp, ...run: Parameters<typeof runMix>) =>
    assert.match(String(await runMix(...run).catch(String)), message);
  await fails(/update was lost/, 'f', () => ({ setField() {} }));
  await fails(/missing or incomplete/, 'd', () => ({ put() {} }));
  await fails(/wrong length/, 'e', ({ scan }) => ({ scan: (key) => scan(key, 1) }));
  await fails(/out of order/, 'e', ({ scan }) => ({ scan: (_, count) => scan('', count) }));
});

for (const store of STORES) {
  for (const knobs of [
    { mix: 'e', window: 4 },
    { mix: 'f', durability: 'later', clientsAs: 'processes' },
    { mix: 'f', window: 4 },
  ]) {
    const point = { ...knobs, store, clients: 2, records: 100 };
    // Skips the stores that are not installed or do not support the point.
    const define = rejectionReason(ycsb, point) === undefined ? inLongRun(test) : test.skip;
    define(`passes its checks: ${JSON.stringify(point)}`, async () => {
      assert.is((await runTiny(ycsb, point, { seconds: 0.05 })).figures.failed, 0);
    });
  }
}

test.run();

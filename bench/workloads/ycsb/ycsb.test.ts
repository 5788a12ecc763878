import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { randomOf } from '../../harness/random.ts';
import { openMapThread, startMapThread } from '../../stores/map-thread.ts';
import type { Calls, Fields } from '../../stores/store.ts';
import { YcsbClient } from '../clients/ycsb-client.ts';
import { Resources } from '../module-calls.ts';
import { STORES } from '../object-workloads.ts';
import { rejectionReason, runTiny } from '../testing/tiny-trial.ts';
import { type CoreProperties, DEFAULTS, MIXES } from './core-properties.ts';
import { AcknowledgedRecords, chooserOf, keyOf, scrambledOf } from './record-choice.ts';
import { ycsb } from './ycsb.ts';

const test = suite('ycsb');
const SEED = Number(process.env.SEED ?? 1);
const DRAWS = 100_000;
/** All five operations, with weights that add up to 20. They also read and update inserted records. */
const ALL_FIVE = {
  readproportion: 8,
  updateproportion: 6,
  scanproportion: 3,
  insertproportion: 2,
  readmodifywriteproportion: 1,
  maxscanlength: 7,
  requestdistribution: 'latest',
} as const;
const ZIPFIAN: CoreProperties = { ...DEFAULTS, recordcount: 200, requestdistribution: 'zipfian' };

/** Asserts that `choose` returns `record` with the expected probability. */
function assertShare(choose: (uniform: number) => number, record: number, share: number): void {
  const drawn = Array.from({ length: DRAWS }, randomOf(SEED)).map(choose);
  const found = drawn.filter((number) => number === record).length / DRAWS;
  assert.ok(Math.abs(found - share) < 0.1 * share, `SEED=${SEED}: ${record} has share ${found}`);
}

/** Runs 1,000 operations on a table whose calls `replace` may override, and verifies them. */
async function runMix(mix: Partial<CoreProperties>, replace?: (own: Calls) => Partial<Calls>) {
  await using resources = new Resources();
  const store = resources.use(openMapThread(resources.use(startMapThread('records')).next()));
  const calls = store.awaited as Calls;
  const insertsPath = join(temporaryDirectory(), 'inserts');
  const plan = {
    ...DEFAULTS,
    recordcount: 200,
    ...mix,
    window: 1,
    client: 0,
    clients: 1,
    insertsPath,
  };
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

test('zipfian uses no further random numbers without inserts', () => {
  using acknowledged = new AcknowledgedRecords(join(temporaryDirectory(), 'inserts'), 200);
  const choose = chooserOf(ZIPFIAN, acknowledged, () => assert.unreachable() as never);
  const uniforms = Array.from({ length: 1000 }, randomOf(SEED));
  assert.equal(uniforms.map(choose), uniforms.map(scrambledOf(200)));
});

test('zipfian chooses the acknowledged inserts of all clients, however many there are', () => {
  const path = join(temporaryDirectory(), 'inserts');
  using one = new AcknowledgedRecords(path, 200);
  using other = new AcknowledgedRecords(path, 200);
  const random = randomOf(SEED);
  let calls = 0;
  const choose = chooserOf(ZIPFIAN, one, () => ++calls && random());
  let next = 200;
  for (const records of [202, 400, 402, 1500]) {
    // The inserts of a third client are never acknowledged.
    for (; one.numbers.length < records; next += 3) {
      other.add(next + 1);
      one.add(next);
    }
    calls = 0;
    const counts = new Array<number>(next).fill(0);
    for (let i = 0; i < DRAWS; i++) counts[choose(random())]++;
    const what = `SEED=${SEED}, records=${records}`;
    const chosen = [...counts.keys()].filter((number) => counts[number] > 0);
    assert.equal(
      chosen,
      [...one.numbers].sort((a, b) => a - b),
      what,
    );
    const loaded = counts.slice(0, 200);
    assert.ok(Math.abs(loaded.reduce((a, b) => a + b) / DRAWS - 200 / records) < 0.03, what);
    assert.is(loaded.indexOf(Math.max(...loaded)), scrambledOf(200)(0), what);
    assert.ok(calls < 5 * DRAWS, what);
  }
});

test('starts scans of workload E at inserted records too', async () => {
  const starts = new Set<string>();
  await runMix({ ...MIXES.e, maxscanlength: 1 }, (own) => ({
    scan: (key, count) => starts.add(key) && own.scan(key, count),
  }));
  for (let number = 0; number < 200; number++) starts.delete(keyOf(number));
  assert.ok(starts.size > 10);
});

test('chooses uniformly among the initial records, or within the hot and the cold set', () => {
  using acknowledged = new AcknowledgedRecords(join(temporaryDirectory(), 'inserts'), 10);
  const percents = (properties: Partial<CoreProperties>): number[] => {
    const choose = chooserOf(
      { ...DEFAULTS, recordcount: 5, ...properties },
      acknowledged,
      randomOf(SEED),
    );
    const counts = [0, 0, 0, 0, 0];
    for (let i = 0; i < 100; i++) counts[choose((i + 0.5) / 100)]++;
    return counts;
  };
  const hotspot = (hotspotdatafraction: number, hotspotopnfraction: number) =>
    percents({ requestdistribution: 'hotspot', hotspotdatafraction, hotspotopnfraction });
  assert.equal(percents({}), [20, 20, 20, 20, 20]);
  assert.equal(percents({ requestdistribution: 'hotspot' }), [80, 5, 5, 5, 5]);
  assert.equal(hotspot(0.5, 0.7), [35, 35, 10, 10, 10]);
  assert.equal(hotspot(0.4, 1), [50, 50, 0, 0, 0]);
  assert.equal(hotspot(0.2, 0), [0, 25, 25, 25, 25]);
});

test('runs the operations of each mix in their defined shares', async () => {
  for (const [mix, expected] of [
    [MIXES.a, { read: 500, update: 500 }],
    [MIXES.b, { read: 950, update: 50 }],
    [MIXES.c, { read: 1000 }],
    [MIXES.d, { read: 950, insert: 50 }],
    [MIXES.e, { scan: 950, insert: 50 }],
    [MIXES.f, { read: 500, read_modify_write: 500 }],
    [ALL_FIVE, { read: 400, update: 300, scan: 150, insert: 100, read_modify_write: 50 }],
  ] as const) {
    const counts = await runMix(mix);
    assert.equal(Object.keys(counts), Object.keys(expected));
    for (const [kind, count] of Object.entries(expected))
      assert.ok(Math.abs(counts[kind] - count) <= 3 * Math.sqrt(count), JSON.stringify(counts));
  }
});

for (const [fieldcount, fieldlength] of [
  [1, 1],
  [12, 8],
  [3, 28],
  [1, 70_000],
]) {
  test(`follows fieldcount=${fieldcount}, fieldlength=${fieldlength} and maxscanlength`, async () => {
    const [counts, lengths, scans] = [new Set(), new Set(), new Set()];
    await runMix({ ...ALL_FIVE, recordcount: 1, fieldcount, fieldlength }, (own) => ({
      put(key, fields) {
        counts.add(Object.keys(fields as Fields).length);
        for (const value of Object.values(fields as Fields)) lengths.add(Buffer.byteLength(value));
        return own.put(key, fields);
      },
      setField: (key, field, value) =>
        lengths.add(Buffer.byteLength(value)) && own.setField(key, field, value),
      scan: (key, count) => scans.add(count) && own.scan(key, count),
    }));
    assert.equal([...counts, ...lengths], [fieldcount, fieldlength]);
    assert.equal([...scans].sort(), [1, 2, 3, 4, 5, 6, 7]);
  });
}

const fails = async (message: RegExp, ...run: Parameters<typeof runMix>) =>
  assert.match(String(await runMix(...run).catch(String)), message);

test('fails if the store does not do the work', async () => {
  await fails(/update was lost/, MIXES.f, () => ({ setField() {} }));
  await fails(/missing or incomplete/, MIXES.d, () => ({ put() {} }));
  await fails(/wrong length/, MIXES.e, ({ scan }) => ({ scan: (key) => scan(key, 1) }));
  await fails(/out of order/, MIXES.e, ({ scan }) => ({ scan: (_, count) => scan('', count) }));
  for (const fieldlength of [12, 100])
    await fails(/missing or incomplete/, { fieldlength }, ({ get }) => ({
      get: () => get(keyOf(0)),
    }));
});

test('detects a lost update of a short field, of an updated field and of an inserted record', async () => {
  await fails(/update was lost/, { fieldlength: 1 }, () => ({ setField() {} }));
  let updates = 0;
  await fails(/update was lost/, { recordcount: 1, fieldcount: 1, fieldlength: 3 }, (own) => ({
    setField: (...update) => updates++ === 0 && own.setField(...update),
  }));
  await fails(/update was lost/, { ...ALL_FIVE, recordcount: 1 }, (own) => ({
    setField: (key, ...rest) => key === keyOf(0) && own.setField(key, ...rest),
  }));
});

test('sends its updates through the mailboxes of every replica', async () => {
  const messagesPerUpdate = async (replicas: number): Promise<number> => {
    const knobs = { records: 100, link: 'mailbox', replicas, units: replicas };
    const { figures } = await runTiny(ycsb, knobs, { needs: ['update_p90_us'] });
    return (figures.messages_per_operation * figures.succeeded) / figures.update_count;
  };
  assert.ok((await messagesPerUpdate(1)) >= 1);
  assert.ok((await messagesPerUpdate(8)) >= 8);
});

for (const store of STORES) {
  for (const knobs of [
    { mix: 'e', window: 4 },
    { mix: 'f', durability: 'later', clientsAs: 'processes' },
    { mix: 'f', window: 4 },
    { mix: 'custom' },
  ]) {
    const point = { ...knobs, store, clients: 2, records: 100 };
    // Skips the stores that are not installed or do not support the point.
    const define = rejectionReason(ycsb, point) === undefined ? inLongRun(test) : test.skip;
    define(`passes its checks: ${JSON.stringify(point)}`, async () => {
      const scanproportion = store === 'zookeeper' ? 0 : 1;
      const properties =
        knobs.mix === 'custom' ? { ...ALL_FIVE, scanproportion, fieldcount: 12 } : {};
      assert.is((await runTiny(ycsb, point, { seconds: 0.05, properties })).figures.failed, 0);
    });
  }
}

test.run();

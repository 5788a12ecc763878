/** Compares the indexed queries of table-backed maps with the queries of small maps, on real logs. */
import { deepStrictEqual } from 'node:assert';
import { setImmediate } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import type { MapOptions, ValueCodec } from '../map/map-options.ts';
import type { TangoMap } from '../map/tango-map.ts';
import { TangoSortedMap } from '../map/tango-sorted-map.ts';
import type { ViewEntries } from '../tables/table-access.ts';
import type { Tango } from '../tango.ts';
import { atLocation, LogLocations } from '../testing/contract/places.ts';
import {
  ITEM_INDEXES,
  type Item,
  randomItem,
  randomQuery,
  withoutWriteChecks,
} from '../testing/support/index-queries.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 8 * MIB, attachMax: 16, link: 'direct' });
const locations = new LogLocations();
const indexedTables = logs.suite('indexed tables');
const RUNS = amount('RUNS', { short: 2, long: 10 });
const ROUNDS = 5;
const STEPS_PER_ROUND = 40;
const KEYS = 48;
const HOUR_MS = 3_600_000;
const ROLLBACK = new Error('roll back');
const CODEC: ValueCodec<Item> = {
  encode: (item) => encodeValue(item, 'the item'),
  decode: (bytes) => decodeValue(bytes) as Item,
};

indexedTables.after(() => locations.close());

type ItemMap = TangoMap<number, Item> | TangoSortedMap<number, Item>;
type Kind = 'map' | 'sortedMap';

/** One of the two logs. `readers` collects the queries that were started on its map. */
interface Side {
  readonly tango: Tango;
  map: ItemMap;
  readonly readers: (() => unknown)[];
}

type Step = (side: Side) => void;

/** Without a `place`, the log of the short run has no registries, so its clients share no cache. */
async function openLog(tableBytes: number, place?: string): Promise<Tango> {
  const before = process.env.TANGOLOG_TEST_TABLE_BYTES;
  process.env.TANGOLOG_TEST_TABLE_BYTES = String(tableBytes);
  try {
    return await (place ? logs.openWithThreads(await locations.newLog(place)) : logs.open());
  } finally {
    process.env.TANGOLOG_TEST_TABLE_BYTES = before ?? '';
  }
}

function tableOf(map: ItemMap): unknown {
  return (map as unknown as { stored: ViewEntries<number, unknown> }).stored.rows?.table;
}

function randomStep(random: Random, depth = 0): Step {
  const key = random.below(KEYS);
  const what = random.below(100);
  if (what < 35) {
    const item = randomItem(random, 1 / KEYS);
    return ({ map }) => map.setSync(key, item);
  }
  if (what < 45) return ({ map }) => map.deleteSync(key);
  if (what < 50) return ({ map }) => map.touchSync(key, HOUR_MS);
  if (what < 53) {
    return ({ map }) => {
      if (map instanceof TangoSortedMap) map.clearSync({ gte: key, lt: key + 8 });
    };
  }
  if (what < 54 && depth > 0) return ({ map }) => map.clearSync();
  if (what < 64 && depth < 2) return randomTransaction(random, depth + 1);
  const query = randomQuery(random);
  return ({ map, readers }) => readers.push(query(map));
}

function randomTransaction(random: Random, depth: number): Step {
  const steps = Array.from({ length: 6 }, () => randomStep(random, depth));
  const isRolledBack = random.chance(0.5);
  return (side) => {
    const { length } = side.readers;
    try {
      side.tango.transactSync(() => {
        // Over etcd, a function that has thrown may run again. Discard the queries of the earlier attempt.
        side.readers.length = length;
        for (const step of steps) step(side);
        if (isRolledBack) throw ROLLBACK;
      });
    } catch (error) {
      if (error !== ROLLBACK) throw error;
    }
  };
}

/** Returns the number of different tables that the queries ran on. */
async function run(kind: Kind, random: Random, hasCodec: boolean, place?: string): Promise<number> {
  const options: MapOptions<number, Item> = {
    indexes: ITEM_INDEXES,
    codec: hasCodec ? CODEC : undefined,
  };
  const openMap = async (tango: Tango): Promise<ItemMap> =>
    withoutWriteChecks(
      await (kind === 'map' ? tango.map('items', options) : tango.sortedMap('items', options)),
    );
  const sides: Side[] = [];
  for (const tango of [await openLog(512, place), await openLog(64 * MIB)])
    sides.push({ tango, map: await openMap(tango), readers: [] });
  const [large, small] = sides;
  const tables = new Set<unknown>();
  for (let round = 0; round < ROUNDS; round++) {
    // Some rounds leave so few entries that the map returns to the heap.
    if (random.chance(0.15))
      for (const { map } of sides) for (let key = 2; key < KEYS; key++) map.deleteSync(key);
    // The others start with enough entries for a table.
    else if (small.map.size < 0.75 * KEYS) {
      for (let i = 0; i < KEYS; i++) {
        const [key, item] = [random.below(KEYS), randomItem(random, 1 / KEYS)];
        for (const { map } of sides) map.setSync(key, item);
      }
    }
    // The changes run beside the checkpoint and the rebase that follows it.
    const checkpoint = large.tango.checkpoint();
    for (let i = 0; i < STEPS_PER_ROUND; i++) {
      const step = randomStep(random);
      for (const side of sides) step(side);
      tables.add(tableOf(large.map));
      if (random.chance(0.5)) await setImmediate();
    }
    await checkpoint;
    const restored = await openMap(await logs.attach(large.tango));
    for (let i = 0; i < 5; i++) {
      const query = randomQuery(random);
      deepStrictEqual(
        query(restored)(),
        query(small.map)(),
        `a new client differs: round=${round}`,
      );
    }
  }
  assert.is(tableOf(small.map), undefined);
  assert.is(large.readers.length, small.readers.length);
  for (const [i, read] of large.readers.entries()) deepStrictEqual(read(), small.readers[i]());
  tables.delete(undefined);
  return tables.size;
}

for (const kind of ['map', 'sortedMap'] as const) {
  for (const place of [undefined, 'in memory', 'over etcd']) {
    const where = place ?? 'without caches';
    atLocation(where, indexedTables)(
      `a table-backed ${kind} answers like a small one, ${where}`,
      async () => {
        let tables = 0;
        for (let seed = SEED; seed < SEED + RUNS; seed++) {
          try {
            tables += await run(kind, new Random(seed), seed % 2 === 0, place);
          } catch (cause) {
            throw new Error(`again with: SEED=${seed} RUNS=1 node ${process.argv[1]}\n${cause}`);
          }
          await logs.close();
        }
        // A rebase runs in the background, so a single run may end before it does.
        assert.ok(tables > RUNS, `the map must have been rebased: tables=${tables}`);
      },
    );
  }
}

indexedTables('an index reports the key -0 as 0, with and without a table', async () => {
  const tango = await openLog(1);
  const options = { indexes: { same: (value: string) => value } };
  const map = await tango.map<number, string>('zero', options);
  await map.set(-0, 'zero');
  deepStrictEqual(map.find('same', 'zero'), [[0, 'zero']]);
  await tango.checkpoint();
  const restored = await (await logs.attach(tango)).map<number, string>('zero', options);
  deepStrictEqual(restored.find('same', 'zero'), [[0, 'zero']]);
});

indexedTables.run();

/**
 * Checks that every store behaves as the workload expects. Otherwise their results would not be comparable.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../../index.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { type ObjectCalls, objectOf } from '../workloads/clients/object-client.ts';
import { Resources } from '../workloads/module-calls.ts';
import { objects, STORES } from '../workloads/object-workloads.ts';
import { rejectionReason, runTiny, withStore } from '../workloads/testing/tiny-trial.ts';
import { openStore } from './open-store.ts';
import { startStore } from './start-store.ts';
import type { Calls, ObjectKind, StoreName } from './store.ts';

type Use = (one: ObjectCalls, other: ObjectCalls) => Promise<void>;

const TEST_MS_MAX = 60_000;
const WRITES = 100;
const AT_ONCE = 10;

const stores = suite('stores');

for (const store of STORES) {
  const test = withStore(store, stores, stores);

  test(`${store}: every client reads the writes of all clients`, async () => {
    await withTwo(store, 'map', async (one, other) => {
      for (let number = 0; number < WRITES; number++) {
        const [writer, reader] = number % 2 === 0 ? [one, other] : [other, one];
        await writer.write(number % 3, number);
        const read = [await reader.read(number % 3), await writer.read(number % 3)];
        assert.equal(read, [number, number]);
      }
    });
  });

  test(`${store}: every second write to a set is a deletion`, async () => {
    await withTwo(store, 'set', async (one, other) => {
      for (const number of [0, 1, 2, 3]) {
        await one.write(7, number);
        const found = await other.read(7);
        assert.is(found !== undefined && found !== false, number % 2 === 0);
      }
    });
  });

  // Some stores reject certain object kinds or the disk.
  const canDo = (knobs: object): boolean =>
    rejectionReason(objects, { store, ...knobs }) === undefined;

  if (canDo({ object: 'counter' })) {
    stores(`${store}: a counter loses no concurrent increments`, async () => {
      await withTwo(store, 'counter', async (one, other) => {
        for (let made = 0; made < WRITES; made += 2 * AT_ONCE) {
          const calls = Array.from({ length: AT_ONCE }, () => [one.write(0, 0), other.write(0, 0)]);
          await Promise.all(calls.flat());
        }
        assert.equal([await one.read(0), await other.read(0)], [WRITES, WRITES]);
      });
    });
  }

  if (canDo({ object: 'queue' })) {
    stores(`${store}: a list, a queue and a sorted map preserve their order`, async () => {
      await withTwo(store, 'list', async (one, other) => {
        for (const number of [5, 6, 7]) await one.write(0, number);
        assert.equal([await other.read(0), await other.read(2)], [5, 7]);
      });
      await withTwo(store, 'queue', async (one, other) => {
        for (const number of [5, 6]) await one.write(0, number);
        assert.equal(
          [await other.read(0), await one.read(0), await other.read(0)],
          [5, 6, undefined],
        );
      });
      await withTwo(store, 'sorted-map', async (one, other) => {
        for (const key of [3, 1, 2]) await one.write(key, key);
        const found = (await other.read(2)) as object[];
        assert.equal(
          found.map((entry) => Object.values(entry)[0]),
          [2, 3],
        );
      });
    });
  }

  if (canDo({ object: 'lock' })) {
    stores(`${store}: two clients can both acquire a lock`, async () => {
      await withTwo(store, 'lock', async (one, other) => {
        const calls = Array.from({ length: AT_ONCE }, () => [one.write(0, 0), other.write(0, 0)]);
        await Promise.all(calls.flat());
      });
    });
  }

  if (canDo({ durability: 'disk' })) {
    inLongRun(stores)(`${store}: runs in threads with durable writes`, async () => {
      const knobs = { store, durability: 'disk', clients: 2, keys: WRITES };
      const { notes } = await runTiny(objects, knobs);
      assert.match(notes[1], /durable before an operation completes/);
    });
  }
}

/** Runs `use` with two clients of the same object. */
async function withTwo(store: StoreName, object: ObjectKind, use: Use): Promise<void> {
  const tried = async (): Promise<void> => {
    await using resources = new Resources();
    const tango = (store === 'tangolog' && resources.use(await open())) as Tango;
    const next = await startStore({ knobs: { store, object }, tango, use: resources.use });
    const connect = async (): Promise<ObjectCalls> => {
      const { awaited, blocking } = resources.use(await openStore(next(), object));
      return objectOf(object, (awaited ?? blocking) as Calls);
    };
    await use(await connect(), await connect());
  };
  await within(TEST_MS_MAX, `the calls of ${store}`, tried());
}

stores.run();

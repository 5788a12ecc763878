/** Tests that checkpoints store an index, and that a stored index is used only while it is right. */
import { deepStrictEqual, rejects } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until } from '../../shared-memory/testing/within.ts';
import type { TangoMap } from '../map/tango-map.ts';
import { attach, type Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import {
  ITEM_INDEXES,
  type Item,
  randomItem,
  randomQuery,
  withoutWriteChecks,
} from '../testing/support/index-queries.ts';
import { viewsOf } from '../testing/support/opened-logs.ts';
import { filled, indexed, isBuilt, KEYS, withStore } from '../testing/support/stored-index.ts';
import { warningsOf } from '../testing/support/warnings.ts';
import type { IndexDefinition } from './index-definition.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = withCaseFilter(suite('stored indexes'));

test('a restart uses the stored index, but only with the option', async () => {
  const directory = await filled();
  assert.not(await isBuilt(directory));
  assert.ok(await isBuilt(directory, { stored: false }));
});

test('another version is built once, and replaces the stored version', async () => {
  const directory = await filled();
  assert.ok(await isBuilt(directory, { version: 2, divisor: 50 }));
  assert.not(await isBuilt(directory, { version: 2, divisor: 50 }));
  assert.ok(await isBuilt(directory, { version: 3, divisor: 50 }));
});

test('a function that has changed without its version causes a warning and one rebuild', async () => {
  const directory = await filled();
  const warnings = await warningsOf('TANGO_INDEX_CHANGED', async () => {
    assert.ok(await isBuilt(directory, { divisor: 50 }));
    assert.not(await isBuilt(directory, { divisor: 50 }));
  });
  assert.is(warnings.length, 1);
});

test('a change of the function that only a later sample shows rebuilds every row', async () => {
  // The two functions differ only from the value 395 on.
  const [directory, options] = [await filled({ divisor: KEYS.length }), { divisor: 395 }];
  await withStore(directory, async (tango) => {
    const { map, counts } = await indexed(tango, options);
    assert.ok(counts.calls < 100);
    const warnings = await warningsOf('TANGO_INDEX_CHANGED', async () => {
      // With 424 entries, the sample includes entry 397.
      await tango.transact(() => KEYS.slice(0, 24).map((n) => map.setSync(400 + n, 100)));
      await tango.checkpoint();
      await until('the rebase', () => !viewsOf(tango).compaction.isBusy);
    });
    assert.is(warnings.length, 1);
    assert.equal([...map.keys({ index: 'rest', equals: '<rest 4>' })], [4, 399]);
    await tango.checkpoint();
  });
  assert.not(await isBuilt(directory, options));
});

test('a writer without the function retains the index only if the map is unchanged', async () => {
  const directory = await filled();
  await withStore(directory, (tango) => tango.vacuum());
  assert.not(await isBuilt(directory));
  await withStore(directory, async (tango) => {
    await (await tango.map('items')).set(8, 7);
    await tango.checkpoint();
  });
  assert.ok(await isBuilt(directory));
  assert.not(await isBuilt(directory));
});

test('a renamed map retains its index, and a new map of the old name has its own', async () => {
  const directory = await filled();
  await withStore(directory, (tango) => tango.rename('items', 'renamed'));
  assert.not(await isBuilt(directory, { name: 'renamed' }));
  await withStore(directory, async (tango) => {
    const [old, next] = [await indexed(tango, { name: 'renamed' }), await indexed(tango)];
    await tango.rename('renamed', 'third');
    await Promise.all([old.map.set(8, 7), ...KEYS.map((n) => next.map.set(n, n + 1))]);
    await tango.checkpoint();
  });
  for (const name of ['third', 'items']) assert.not(await isBuilt(directory, { name }), name);
});

for (const hasFunction of [true, false]) {
  test(`a vacuum ${hasFunction ? 'with' : 'without'} the function erases old index values`, async () => {
    const removals: ((map: TangoMap<number, number>) => Promise<unknown>)[] = [
      (map) => map.delete(7),
      (map) => map.set(7, 9),
      (map) => map.touch(7, 1).then(() => until('the expiry', () => !map.has(7))),
    ];
    for (const remove of removals) {
      const options = { divisor: KEYS.length };
      const directory = await filled(options);
      const has = (text: string): boolean => readFileSync(join(directory, 'log')).includes(text);
      assert.ok(has('<rest 7>'));
      await withStore(directory, async (tango) => {
        await remove(hasFunction ? (await indexed(tango, options)).map : await tango.map('items'));
        await tango.vacuum();
      });
      assert.equal([has('<rest 7>'), has('<rest 8>')], [false, hasFunction], String(remove));
    }
  });
}

const LIMITED = { logBytes: 2 ** 22, storageUnits: 1, replicas: 1 };

test('a missing index is stored although the history may need all the space', async () => {
  const directory = await filled({ stored: false }, LIMITED);
  await withStore(directory, indexed, { historyBytes: LIMITED.logBytes });
  assert.not(await isBuilt(directory));
});

test('an index that does not fit causes no checkpoint at a start', async () => {
  // The first index is too large by itself, and the second beside the values of another map.
  for (const [padding, valueLength] of [
    [3000, 0],
    [2000, 40_000],
  ]) {
    const options = { divisor: KEYS.length, padding };
    const directory = await filled({ stored: false }, LIMITED);
    await withStore(directory, async (tango) => {
      const other = await tango.map('other', { values: 'log' });
      for (const n of KEYS.slice(0, 10)) await other.set(n, 'x'.repeat(valueLength));
      await tango.vacuum();
    });
    const tail = () => withStore(directory, async (tango) => tango.log.tail());
    const before = await tail();
    assert.ok(await isBuilt(directory, options));
    assert.is(await tail(), before);
  }
});

test('an index that fits only without its checksums causes no checkpoint at a start', async () => {
  const directory = await filled({ stored: false }, LIMITED);
  const tail = () => withStore(directory, async (tango) => tango.log.tail());
  const before = await tail();
  // Shrink the index, in steps that are smaller than its checksums, until a start writes a checkpoint.
  const paddingMax = 2581;
  const options = { divisor: KEYS.length, padding: paddingMax };
  while ((await isBuilt(directory, options)) && (await tail()) === before) options.padding -= 2;
  assert.ok(options.padding < paddingMax);
  assert.not(await isBuilt(directory, options), 'the checkpoint has stored the index');
});

test('an index does not reduce the space for other objects', async () => {
  const capacityWith = async (stored: boolean): Promise<number> => {
    const options = { divisor: KEYS.length, padding: 2000, stored };
    const directory = await filled(options, LIMITED);
    assert.is(await isBuilt(directory, options), !stored);
    return withStore(directory, async (tango) => {
      const [{ check }, list] = [await indexed(tango, options), await tango.list('other')];
      await rejects(
        async () => {
          for (;;) await list.push('x'.repeat(50_000));
        },
        { code: 'ERR_LOG_FULL' },
      );
      check();
      return [...list].length;
    });
  };
  await warningsOf('TANGO_NEARLY_FULL', async () => {
    assert.is(await capacityWith(true), await capacityWith(false));
  });
});

test('a checkpoint omits the index once other objects have grown, and then stores it again', async () => {
  const options = { divisor: KEYS.length, padding: 2000 };
  const directory = await filled(options, LIMITED);
  for (const length of [400_000, 0]) {
    await withStore(
      directory,
      async (tango) => {
        await indexed(tango, options);
        await (await tango.register('other')).set('x'.repeat(length));
        await tango.checkpoint();
      },
      { compaction: false },
    );
    assert.is(await isBuilt(directory, options), length > 0);
  }
});

test('a measurement counts the stored index without building it', async () => {
  const options = { divisor: KEYS.length, padding: 1000 };
  await withStore(await filled(options), async (tango) => {
    const { map, counts } = await indexed(tango, options);
    await map.set(0, 1);
    counts.calls = 0;
    const [{ bytes }] = await tango.objects();
    assert.ok(Number(bytes) > KEYS.length * options.padding);
    assert.is(counts.calls, 0);
  });
});

for (const kind of ['map', 'sortedMap'] as const) {
  test(`the stored indexes of a ${kind} agree with built indexes, SEED=${SEED}`, async () => {
    const [directory, random] = [temporaryDirectory(), new Random(SEED, kind)];
    const stored = Object.entries(ITEM_INDEXES).map(([name, index]) => [
      name,
      { ...(typeof index === 'function' ? { by: index } : index), version: 'a', stored: true },
    ]);
    const round = async (tango: Tango): Promise<void> => {
      await using other = await attach(tango.handle);
      const map = await tango[kind as 'map']<number, Item>('items', {
        indexes: Object.fromEntries(stored),
      });
      withoutWriteChecks(map);
      const built = await other[kind as 'map']<number, Item>('items', { indexes: ITEM_INDEXES });
      const change = (key: number): unknown =>
        random.chance(0.2) ? map.deleteSync(key) : map.setSync(key, randomItem(random, 0.1));
      for (const count of [0, 300, 5]) {
        await tango.transact(() => KEYS.slice(0, count).map(() => change(random.pick(KEYS))));
        const rolledBack = tango.transact(() => {
          change(random.pick(KEYS));
          throw new Error('rolled back');
        });
        await rejects(rolledBack, /rolled back/);
        if (count === 300) await tango.checkpoint();
        for (const query of KEYS.slice(0, 20).map(() => randomQuery(random)))
          deepStrictEqual(query(map)(), query(built)());
      }
    };
    const warnings = await warningsOf('TANGO_INDEX_CHANGED', async () => {
      for (let i = amount('ROUNDS', { short: 3, long: 12 }); i > 0; i--)
        await withStore(directory, round);
    });
    assert.equal(warnings, []);
  });
}

test('rejects a stored index without a version', () =>
  withStore(temporaryDirectory(), async (tango) => {
    for (const options of [{ stored: true }, { version: 1, stored: 1 }]) {
      const index = { by: String, ...options } as IndexDefinition<unknown, unknown>;
      await rejects(tango.map('items', { indexes: { index } }), { code: 'ERR_INVALID_ARGUMENT' });
    }
  }));

test.run();

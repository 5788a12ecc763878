/** Tests edits of an index function that keep its version, and that no sample can detect. */
import { deepEqual } from 'node:assert/strict';
import type { MapOptions } from '../map/map-options.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { KEYS, SAMPLED_MAX, withStore } from '../testing/support/stored-index.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite('edited indexes');

type Options = MapOptions<number, number>;

let calls = 0;
function counted(n: number): number {
  calls++;
  return n;
}

const STORED = { version: 1, stored: true };
const plain: Options = { indexes: { n: { by: counted, ...STORED } } };
const edited: Options = { indexes: { n: { by: (n) => counted(n || 1), ...STORED } } };
const encode = (n: number): Uint8Array => Buffer.from(`${n}`);

/** After each edit, entry 0 has the index value 1. */
const EDITS: Record<string, [Options, Options]> = {
  by: [plain, edited],
  each: [
    { indexes: { n: { each: (n) => [counted(n)], ...STORED } } },
    { indexes: { n: { each: (n) => [counted(n || 1)], ...STORED } } },
  ],
  codec: [
    { ...plain, codec: { encode, decode: (bytes) => Number(`${Buffer.from(bytes)}`) } },
    { ...plain, codec: { encode, decode: (bytes) => Number(`${Buffer.from(bytes)}`) || 1 } },
  ],
};

async function fill(tango: Tango, options: Options): Promise<void> {
  const map = await tango.map('items', options);
  await Promise.all(KEYS.map((n) => map.set(n, n)));
  await tango.checkpoint();
}

async function query(tango: Tango, options: Options): Promise<number[]> {
  return [...(await tango.map('items', options)).keys({ index: 'n', equals: 1 })];
}

/** Runs a program that queries and changes the map. */
async function start(options: Options) {
  calls = 0;
  const [keys, { counters }] = await withStore(logs.directory, async (tango) => {
    const keys = await query(tango, options);
    await (await tango.map('items', options)).set(5, 5);
    return [keys, viewsOf(tango).client.memory] as const;
  });
  return { keys, isBuilt: calls > 4 * SAMPLED_MAX, checkpoints: counters.sumOf('checkpoints') };
}

for (const [name, [before, after]] of Object.entries(EDITS)) {
  test(`an edit is built and stored once, and the replaced text causes no checkpoint: ${name}`, async () => {
    await withStore(logs.directory, (tango) => fill(tango, before));
    deepEqual(await start(after), { keys: [0, 1], isBuilt: true, checkpoints: 1 });
    deepEqual(await start(before), { keys: [1], isBuilt: true, checkpoints: 0 });
    deepEqual(await start(after), { keys: [0, 1], isBuilt: false, checkpoints: 0 });
    await withStore(logs.directory, (tango) => query(tango, before).then(() => tango.checkpoint()));
    deepEqual(await start(before), { keys: [1], isBuilt: false, checkpoints: 0 });
  });
}

test('threads with different texts do not share a stored index', async () => {
  const tango = await logs.openWithThreads();
  await fill(tango, {});
  deepEqual(await query(await logs.attach(tango), plain), [1]);
  deepEqual(await query(await logs.attach(tango), edited), [0, 1]);
});

test.run();

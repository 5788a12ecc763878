/** Tests the public API with iterator helpers, `using`, `file:` URLs and JSON. `npm run types` checks it. */
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { BUILT_IN_TYPES } from '../../built-in-types.ts';
import type { ReplicatedMap } from '../../map/replicated-map.ts';
import { open } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const test = logs.suite('language features');

test('every iterator has the helpers and can be disposed of', async () => {
  const tango = await logs.open();
  const indexes = { self: (value: number) => value };
  const maps: ReplicatedMap<number, number, string>[] = [
    await tango.map<number, number>('map', { indexes }),
    await tango.map<number, number>('log', { indexes, values: 'log' }),
    await tango.sortedMap<number, number>('sorted', { indexes }),
  ];
  const [set, list] = [await tango.set<number>('set'), await tango.list<number>('list')];
  const queue = await tango.queue<number>('queue');
  await Promise.all([...maps.map((map) => map.set(7, 7)), set.add(7), list.push(7), queue.push(7)]);
  const second = ([, value]: [number, number]): number => value;
  const iterators = [
    ...maps.flatMap((map) => [
      ...[map.entries(), map[Symbol.iterator](), map.range({ index: 'self' })].map((pairs) =>
        pairs.map(second),
      ),
      ...[map.keys(), map.keys({ index: 'self' }), map.keys({ index: 'self', equals: 7 })],
      map.values(),
    ]),
    ...[set, list, queue].flatMap((one) => [one.values(), one[Symbol.iterator]()]),
    ...[set.keys(), set.entries().map(second), list.entries().map(second)],
  ];
  for (const one of iterators) {
    using iterator = one;
    deepEqual(iterator.take(2).toArray(), [7]);
  }
  deepEqual([...(maps[0] satisfies ReadonlyMap<number, number>)], [[7, 7]]);
  await using lines = tango.export();
  ok((await lines.next()).value.startsWith('{"tangolog"'));
});

test('a bound may be the start of a tuple', async () => {
  const map = await (await logs.open()).sortedMap<[string, string, number], number>('map');
  for (const bucket of ['a', 'b', 'c']) await map.set([bucket, 'path', 1], 0);
  const buckets = map.keys({ gte: ['b'], lt: ['c', 'path'] }).map(([bucket]) => bucket);
  deepEqual(buckets.toArray(), ['b']);
  deepEqual([map.floor(['b'])?.[0][0], map.ceiling(['b'])?.[0][0]], ['a', 'b']);
  // @ts-expect-error: the first element is a string
  throws(() => map.count({ gt: [1] }), /expected=string/);
  // @ts-expect-error: a key must be whole
  map.get(['a']);
  await map.clear({ gt: [], lte: ['b', 'path'] });
  equal(map.size, 2);
});

test('`await using` ends a feed and its waiting iterators', async () => {
  const tango = await logs.open();
  for (const create of [() => tango.changes(), () => tango.log.entries()]) {
    let waiting: Promise<IteratorResult<unknown>>;
    {
      await using feed = create();
      waiting = feed[Symbol.asyncIterator]().next();
    }
    ok((await within(10_000, 'the end of the feed', waiting)).done);
  }
});

test('a directory may be a file: URL, or its text', async () => {
  for (const asGiven of [(url: URL) => url, String]) {
    const parent = temporaryDirectory();
    const at = (name: string) => asGiven(pathToFileURL(join(parent, `${name} é #1 100%/`)));
    {
      await using tango = await open({ directory: at('store'), processes: true });
      await (await tango.map('map')).set('key', 1);
      mkdirSync(new URL(at('steps')));
      await tango.backup(at('steps'), { incremental: true });
    }
    await using reader = await open({ directory: at('store'), readOnly: true });
    await reader.backup(at('copy'));
    await using copy = await open({ directory: at('copy') });
    equal((await copy.map('map')).get('key'), 1);
    deepEqual(
      readdirSync(parent),
      ['copy', 'steps', 'store'].map((name) => `${name} é #1 100%`),
    );
  }
});

test('a URL that names no local directory is rejected', async () => {
  const tango = await logs.open();
  const urls = ['https://127.0.0.1/data', 'file:///a%2Fb', 'file:///a%00b'];
  for (const directory of [...urls.map((url) => new URL(url)), urls[1]]) {
    await rejects(open({ directory }), { code: 'ERR_INVALID_ARGUMENT' });
    await rejects(tango.backup(directory), { code: 'ERR_INVALID_ARGUMENT' });
  }
});

test('an existing directory whose relative path looks like a URL is still used', async () => {
  const [cwd, elsewhere] = [process.cwd(), join(temporaryDirectory(), 'data')];
  const text = pathToFileURL(elsewhere).href;
  const tango = await logs.open();
  process.chdir(temporaryDirectory());
  try {
    mkdirSync(text, { recursive: true });
    await tango.backup(text);
    deepEqual([readdirSync(text), existsSync(elsewhere)], [['log'], false]);
  } finally {
    process.chdir(cwd);
  }
});

test('JSON has no internal field', async () => {
  class Own extends TangoObject {
    total = 3;
    protected apply(): void {}
    protected checkpoint(): void {}
    protected restore(): void {}
  }
  const tango = await logs.open();
  const objects: unknown[] = [tango, tango.log, tango.changes(), await tango.lock('lock')];
  for (const { type, preview } of BUILT_IN_TYPES)
    if (preview !== undefined) objects.push(await tango.object(type, type.name));
  const indexed = await tango.map('indexed', { indexes: { name: 'name' } });
  await indexed.set(1, { name: 'ann' }, { ttlMs: 3_600_000 });
  await using snapshot = await tango.at(await tango.sync());
  objects.push(indexed, snapshot, await snapshot.map('indexed'));
  for (const object of objects) equal(JSON.stringify(object), '{}');
  equal(JSON.stringify(await tango.object(Own, 'own')), '{"total":3}');
});

test.run();

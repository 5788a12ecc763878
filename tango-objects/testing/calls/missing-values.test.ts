/** A missing value never widens a call (docs/reference/objects.md#arguments). */
import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango.ts';
import { MAP_KINDS, openMap } from '../support/map-kinds.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('missing values');

const missing = undefined as never;

async function rejects(name: string, call: () => unknown): Promise<void> {
  const { code, message } = await errorOf(call);
  equal(code, 'ERR_INVALID_ARGUMENT');
  match(message, new RegExp(`${name}=undefined; .*(omit|without)`));
}

test('open() rejects a missing directory or etcd, and creates nothing', async () => {
  const directory = join(temporaryDirectory(), 'store');
  await rejects('directory', () => open({ directory: missing }));
  await rejects('directory', () => open({ directory: missing, processes: true }));
  await rejects('etcd', () => open({ etcd: missing }));
  await rejects('etcd', () => open({ directory, etcd: missing }));
  equal(existsSync(directory), false);
});

test('clear() rejects every missing option, and a missing argument', async () => {
  const tango = await logs.open();
  const map = await tango.sortedMap<string, number>('map');
  const others = [
    await tango.map('m'),
    await tango.set('s'),
    await tango.list('l'),
    await tango.queue('q'),
  ];
  await map.set('b', 1);
  const tail = await tango.sync();
  for (const name of ['gt', 'gte', 'lt', 'lte', 'prefix', 'limit', 'offset', 'reverse', 'index']) {
    for (const options of [
      { [name]: missing },
      { gte: 'a', [name]: missing },
      Object.create({ [name]: missing }),
    ]) {
      await rejects(name, () => map.clear(options));
      await rejects(name, () => tango.transact(() => map.clearSync(options)));
    }
  }
  for (const object of [map, ...others])
    for (const clear of [object.clear, object.clearSync])
      await rejects('argument', () => Reflect.apply(clear, object, [missing]));
  equal(await tango.sync(), tail);
  await map.clear({});
  equal(map.size, 0);
});

test('a read rejects a missing selector, but accepts missing bounds', async () => {
  const tango = await logs.open();
  const page = { gt: missing, lte: missing, after: missing, offset: missing, limit: missing };
  for (const kind of MAP_KINDS) {
    const map = await openMap(tango, kind);
    await map.set('a', 'x');
    for (const read of [map.range, map.count, map.keys] as ((options: never) => unknown)[]) {
      for (const options of [{}, { index: 'value' }, { index: 'value', equals: 'x' }])
        await rejects('prefix', () => read.call(map, { ...options, prefix: missing } as never));
      await rejects('index', () => read.call(map, { index: missing, gte: 'x' } as never));
    }
    deepEqual([...map.keys({ index: 'value', ...page })], ['a']);
    deepEqual([...map.keys({ index: 'value', equals: missing })], []);
  }
  const jobs = await tango.jobs('jobs');
  await rejects('group', () => jobs.list('waiting', { group: missing }));
  await rejects('objects', () => tango.changes({ objects: missing }));
  await rejects('objects', () => tango.export({ objects: missing }));
  await rejects('streams', () => tango.log.entries({ streams: missing }));
});

test.run();

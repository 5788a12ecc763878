/** Test cases for what abstract-level's own suite does not cover: multiple threads, the log, and failures. */
import assert from 'node:assert/strict';
import { TangoLevel } from '../abstract-level.ts';
import { type Cases, letsEventLoopRun } from './contract.ts';

const put = (key: string) => ({ type: 'put', key, value: key }) as const;

export const levelCases: Cases = {
  async 'level: another thread finds keys in the order of their bytes'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map((map) => new TangoLevel(map));
    // As JavaScript strings, the last two sort the other way round.
    const keys = ['', 'a', 'ü', '\uffff', '😀'];
    await one.batch(keys.toReversed().map(put));
    await one.close();
    assert.deepEqual(await other.keys().all(), keys);
    await other.clear({ lt: '😀', reverse: true, limit: 2 });
    await one.open();
    assert.deepEqual(await one.values({ gt: '' }).all(), ['a', '😀']);
  },

  async 'level: an iterator reads a snapshot, even after a seek'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map((map) => new TangoLevel(map));
    await one.batch(['a', 'b', 'c'].map(put));
    const keys = one.keys();
    // Over etcd, the iterator's snapshot is fixed only once the cluster has replied.
    if (!one.supports.implicitSnapshots) await keys.next().then(() => keys.seek('a'));
    await other.clear();
    assert.equal(await one.get('b'), undefined);
    assert.deepEqual(await keys.nextv(9), ['a', 'b', 'c']);
    keys.seek('b');
    assert.deepEqual(await keys.all(), ['b', 'c']);
  },

  async 'level: many iterators can read any range of one snapshot'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map((map) => new TangoLevel(map));
    await one.batch(['', 'a', 'c', 'e'].map(put));
    const lows = [{}, { gt: '' }, { gte: 'a' }, { gt: 'b' }, { gt: 'e' }];
    const highs = [{}, { lt: '' }, { lte: 'c' }, { lt: 'c' }, { lte: 'd' }];
    const ranges = lows.flatMap((low) =>
      highs.flatMap((high) => [false, true].map((reverse) => ({ ...low, ...high, reverse }))),
    );
    const read = async (options: object): Promise<string[][]> => {
      const keys = one.keys(options);
      const all = await keys.nextv(9);
      keys.seek('c');
      return [all, await keys.all()];
    };
    const before = await Promise.all(ranges.map(read));
    const snapshot = one.snapshot();
    await other.batch([put('b'), { type: 'del', key: 'a' }]);
    assert.deepEqual(
      await Promise.all(ranges.map((range) => read({ ...range, snapshot }))),
      before,
    );
    assert.deepEqual(await one.getMany(['a', 'b'], { snapshot }), ['a', undefined]);
    await one.clear({ snapshot, limit: 3 });
    assert.deepEqual(await other.keys().all(), ['b', 'e']);
  },

  async 'level: the event loop runs during a scan or a loop of reads'({ sortedMaps }) {
    const database = new TangoLevel((await sortedMaps())[0]);
    await database.batch(Array.from({ length: 50 }, (_, i) => put(`${i}`)));
    const [entries, keys] = [database.iterator(), database.keys()];
    for (const step of [() => entries.next(), () => keys.nextv(1), () => database.get('1')]) {
      assert.ok(await letsEventLoopRun(step));
    }
  },

  async 'level: a signal aborts all() in progress'({ sortedMaps }) {
    const database = new TangoLevel((await sortedMaps())[0]);
    await database.batch(['a', 'b'].map(put));
    const controller = new AbortController();
    const all = database.values({ signal: controller.signal }).all();
    controller.abort();
    await assert.rejects(all, { name: 'AbortError', code: 'LEVEL_ABORTED' });
  },

  async 'level: a batch that fails changes nothing'({ sortedMaps }) {
    const [one, other] = (await sortedMaps()).map((map) => new TangoLevel(map));
    await assert.rejects(one.batch(['a', 'long'.repeat(20_000)].map(put)), { name: 'TangoError' });
    assert.deepEqual(await other.keys().all(), []);
  },

  async 'level: opens when the promise of a map resolves, and rejects other objects'({ tango }) {
    const database = new TangoLevel(tango.sortedMap('promised'));
    await database.put('a', 'b');
    assert.equal(database.getSync('a'), 'b');
    const wrong = new TangoLevel(tango.map('unsorted') as never);
    await assert.rejects(wrong.open(), ({ cause }: Error) => /sortedMap/.test(String(cause)));
  },
};

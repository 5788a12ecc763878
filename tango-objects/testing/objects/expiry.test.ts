/**
 * Tests expiring entries under a clock that the test controls. The sweep runs only while a test awaits, so
 * deletions by a read or a transaction are checked without awaiting.
 */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { incarnationOf } from '../../../runtime/objects/sessions/own-session.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { EXPIRE } from '../../map/map-operation.ts';
import { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { heapBytes } from '../support/heap-bytes.ts';
import { type AnyMap, changesOf, MAP_KINDS, type MapKind, openMap } from '../support/map-kinds.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 8 * 2 ** 20, link: 'direct' });
const expiry = logs.suite('expiry');
const TTL = { ttlMs: 100 };
const realNow = Date.now;
let now = realNow();
/** Each read of the clock removes the first of these callbacks and runs it. */
let onClockReads: (() => void)[] = [];

expiry.before(() => {
  Date.now = () => {
    onClockReads.shift()?.();
    return now;
  };
});
expiry.after(() => {
  Date.now = realNow;
});

/** `same` is the same map, opened in the client `other`. */
type Fixture = { tango: Tango; other: Tango; map: AnyMap; same: AnyMap; kind: MapKind };

function inEachMap(name: string, test: (fixture: Fixture) => unknown): void {
  for (const link of LINKS) {
    expiry(`${name}, ${link}`, async () => {
      const tango = await logs.open({ link });
      const other = await logs.attach(tango);
      for (const kind of MAP_KINDS) {
        const [map, same] = [await openMap(tango, kind), await openMap(other, kind)];
        await test({ tango, other, map, same, kind });
      }
    });
  }
}

function fill(tango: Tango, map: AnyMap, count: number): void {
  tango.transactSync(() => {
    for (let key = 0; key < count; key++) map.setSync(key, key, TTL);
  });
}

class ExposedMap extends TangoMap {
  expire(key: unknown, deadline: number): Promise<void> {
    return this.write([EXPIRE, key, deadline], [key]);
  }

  sweep(): Promise<boolean> | undefined {
    return this.expiry?.sweep();
  }
}

const storedSize = TangoMap.storedCountOf;

inEachMap(
  'every read deletes expired entries, and setting the clock back revives none',
  ({ map, same }) => {
    const key = ['a', 1];
    const reads = [
      () => map.get(key),
      () => map.has(key),
      () => map.versionOf(key),
      () => map.expiresAt(key),
      () => map.getMany([key])[0],
      () => map.find('value', 1)[0],
      () => [...map][0],
      () => [...map.keys()][0],
      () => [...map.values()][0],
      () => [...map.range({ index: 'value' })][0],
    ];
    for (const read of reads) {
      same.setSync(key, 1, TTL);
      now += 99;
      assert.ok(read(), String(read));
      now += 1;
      assert.equal([storedSize(map), map.size, map.count({ index: 'value' })], [1, 0, 0]);
      assert.not.ok(read(), String(read));
      now -= 100;
      assert.equal([storedSize(map), same.has(key)], [0, false], String(read));
    }
  },
);

inEachMap('counts leave out the entries that are due', async ({ tango, map }) => {
  for (let key = 0; key < 300; key++) map.setSync(key, key % 10, key % 3 === 0 ? {} : TTL);
  const counts = () => [
    map.size,
    map.count({ index: 'value' }),
    map.count({ index: 'value', equals: 3 }),
    map.count({ index: 'value', gte: 5, reverse: true, offset: 45, limit: 10 }),
  ];
  assert.equal(counts(), [300, 300, 30, 10]);
  now += 100;
  assert.equal(tango.transactSync(counts, { readOnly: true }), [100, 100, 10, 5]);
  assert.equal([counts(), storedSize(map)], [[100, 100, 10, 5], 300]);
  assert.equal(tango.transactSync(counts), [100, 100, 10, 5]);
  assert.ok(storedSize(map) < 300, 'a transaction that has left entries out logs an expiry');
});

inEachMap('set replaces or removes the deadline, and update keeps it', async ({ map }) => {
  const count = () => map.update('a', (n = 0) => Number(n) + 1, TTL);
  assert.is(await count(), 1);
  now += 60;
  assert.equal([await count(), await map.update('a', () => null), await count()], [2, null, 1]);
  assert.is(map.expiresAt('a'), now + 40);
  now += 40;
  assert.equal([await count(), map.expiresAt('a')], [1, now + 100]);
  await map.set('a', 5, { ttlMs: 0.5 });
  assert.is(map.expiresAt('a'), now + 1);
  await map.set('a', 5);
  assert.equal([await count(), map.expiresAt('a')], [6, undefined]);
});

inEachMap('touch moves the deadline and changes nothing else', async ({ map }) => {
  await Promise.all([map.set('a', 1, TTL), map.set('b', 1)]);
  const seen = () => [map.versionOf('a'), [...map], [...map.range({ index: 'value' })]];
  const before = seen();
  assert.equal(
    [await map.touch('a', 300), map.touchSync('b', 200), await map.touch('c', 1)],
    [true, true, false],
  );
  now += 199;
  assert.equal(seen(), before);
  now += 1;
  assert.equal([...map.range({ index: 'value' })], [['a', 1]]);
});

inEachMap('a conditional change treats an expired key as absent', async ({ tango, map, same }) => {
  const changes: [(version?: number) => unknown, boolean][] = [
    [() => map.setIfAbsent('a', 2), true],
    [() => map.setIfAbsentSync('a', 2, TTL), true],
    [() => tango.transact(() => map.setIfAbsentSync('a', 2)), true],
    [() => map.setIfVersion('a', 2, undefined, TTL), true],
    [(version) => map.setIfVersionSync('a', 2, version), false],
    [() => map.touch('a', 100), false],
    [() => map.delete('a'), false],
  ];
  for (const [change, isDone] of changes) {
    same.setSync('a', 1, TTL);
    const version = same.versionOf('a');
    now += 100;
    assert.equal(
      [await change(version), storedSize(same)],
      [isDone, Number(isDone)],
      String(change),
    );
    assert.is(same.get('a'), isDone ? 2 : undefined);
  }
});

inEachMap('a renewal that comes first in the log wins', async ({ tango, map, same, kind }) => {
  map.setSync('a', 1, TTL);
  now += 100;
  const renew = (): void => {
    now -= 1;
    assert.ok(same.touchSync('a', 100));
    now += 1;
  };
  // The read checks the clock first. Its transaction checks it again after taking its snapshot.
  onClockReads = [() => {}, renew];
  assert.is(map.get('a'), 1);
  assert.equal((await changesOf(tango, kind)).slice(1), [{ touch: 'a', expiresAt: now + 99 }]);
});

expiry('apply() expires an entry only if its deadline matches', async () => {
  const map = await (await logs.open()).object(ExposedMap, 'm');
  const sets = [map.set('a', 1, TTL), map.set('b', 1, TTL)];
  await Promise.all([...sets, map.expire('a', now + 99), map.expire('b', now + 100)]);
  assert.equal([...map.keys()], ['a']);
});

inEachMap('the clock is frozen during a transaction', ({ tango, map }) => {
  map.setSync('a', 1, TTL);
  const seen = tango.transactSync(() => {
    now += 500;
    map.setSync('b', 2, TTL);
    return [map.get('a'), [...map.keys()], map.expiresAt('b')];
  });
  assert.equal(seen, [1, ['a', 'b'], now - 400]);
});

inEachMap(
  'a transaction that saw an entry and one that saw it expired do not both commit',
  (fixture) => {
    const { tango, other, map, same } = fixture;
    const firstKeyInNestedRead = () =>
      other.transactSync(() => same.keys().next(), { readOnly: true });
    const cases: [count: number, read: () => unknown][] = [
      [1, () => same.get(0)],
      [3, () => [...same]],
      [1100, () => same.keys().next()],
      // A read records 1,024 due entries. The transaction replaces the last of them, and then all of them.
      [1100, () => [firstKeyInNestedRead(), same.setSync(1023, 0)]],
      [1100, () => [firstKeyInNestedRead(), fill(other, same, 1024)]],
    ];
    for (const [count, read] of cases) {
      fill(tango, map, count);
      const seen: boolean[] = [];
      tango.transactSync(() => {
        if (seen.push(map.has(count - 1)) > 1) return;
        map.setSync('seen', 1);
        now += 100;
        other.transactSync(read);
      });
      assert.equal(seen, [true, false], String(read));
      map.clearSync();
    }
  },
);

inEachMap('a read-only transaction hides expired entries and changes nothing', ({ tango, map }) => {
  map.setSync('a', 1, TTL);
  now += 100;
  const seen = tango.transactSync(() => [map.get('a'), [...map]], { readOnly: true });
  assert.equal([seen, storedSize(map)], [[undefined, []], 1]);
});

inEachMap(
  'a commit deletes the expired entries that a nested transaction found',
  ({ tango, map }) => {
    fill(tango, map, 2);
    now += 100;
    tango.transactSync(() => {
      tango.transactSync(() => map.get(0), { readOnly: true });
      assert.throws(() => map.updateSync(1, () => JSON.parse('')), /JSON/);
    });
    assert.is(storedSize(map), 0);
  },
);

inEachMap(
  'feeds report each expiry once, and history shows the entry until then',
  async (fixture) => {
    const { tango, map, same, kind } = fixture;
    const expiresAt = now + 100;
    await map.set('a', 1, TTL);
    await map.setIfAbsent('b', 2, TTL);
    await map.setIfVersion('c', 3, undefined, TTL);
    const position = await tango.sync();
    now += 100;
    assert.equal([...map, ...same, storedSize(map)], [0]);
    assert.equal(await changesOf(tango, kind), [
      { set: 'a', value: 1, expiresAt },
      { set: 'b', value: 2, ifAbsent: true, expiresAt },
      { set: 'c', value: 3, ifVersion: undefined, expiresAt },
      ...['a', 'b', 'c'].map((key) => ({ delete: key, expired: true })),
    ]);
    const past = await openMap(await tango.at(position), kind);
    assert.equal(
      [past.get('a'), past.expiresAt('a'), [...past.values()]],
      [1, expiresAt, [1, 2, 3]],
    );
    assert.is(await codeOf(() => past.touch('a', 1)), 'ERR_UNSUPPORTED');
    assert.is((await openMap(await tango.at(await tango.sync()), kind)).size, 0);
  },
);

expiry('checkpoints include deadlines, even for relocated values', async () => {
  const tango = await logs.open({ logBytes: 2 ** 20, entryBytesMax: 2 ** 14 });
  for (const kind of MAP_KINDS) await (await openMap(tango, kind)).set('a', 1, TTL);
  const filler = await tango.register('filler');
  for (let i = 0; i < 300; i++) await filler.set(new Uint8Array(8000));
  const late = await logs.attach(tango);
  const maps = await Promise.all(MAP_KINDS.map((kind) => openMap(late, kind)));
  for (const map of maps) assert.equal([map.get('a'), map.expiresAt('a')], [1, now + 100]);
  now += 100;
  for (const map of maps) assert.is(map.get('a'), undefined);
});

expiry('an idle thread sweeps, in slices, the entries that an exited thread set', async () => {
  const tango = await logs.open();
  const maps = await Promise.all(MAP_KINDS.map((kind) => openMap(tango, kind)));
  const other = await logs.attach(tango);
  for (const kind of MAP_KINDS) {
    const map = await openMap(other, kind);
    fill(other, map, 300);
    map.touchSync(7, 101);
  }
  await other.close();
  const tail = tango.log.tailSync();
  now += 100;
  await until('three slices of each map are in the log', () => tango.log.tailSync() >= tail + 9);
  for (const map of maps) assert.equal([storedSize(map), map.get(7)], [1, 7]);
});

expiry(
  'a thread yields to another sweeping thread, and takes over if that thread stops',
  async () => {
    const tango = await logs.open();
    const map = await tango.object(ExposedMap, 'm');
    const same = await (await logs.attach(tango)).object(ExposedMap, 'm');
    fill(tango, map, 600);
    now += 100;
    const swept = [map, same, map, same, same, map].map((one) => {
      const before = storedSize(one);
      void one.sweep();
      return storedSize(one) < before;
    });
    assert.equal(swept, [true, false, true, false, true, false]);
  },
);

expiry('an expiry does not hide a lost session from the application', async () => {
  const tango = await logs.open();
  const map = await openMap(tango, 'map');
  const { session = 0 } = await tango.namespace('to know the session');
  await (await tango.lock('l')).acquire();
  map.setSync('a', 1, TTL);
  const { threads, views } = new LogMemory(tango.handle.buffers);
  for (let thread = 0; thread < threads.count; thread++) {
    if (threads.incarnation(thread) === incarnationOf(session))
      views.endSession(thread, views.beats(thread));
  }
  now += 100;
  assert.equal([map.get('a'), storedSize(map)], [undefined, 0]);
  assert.is(await codeOf(() => map.setSync('b', 1)), 'ERR_SESSION_EXPIRED');
});

expiry(
  'ranks count expired entries, but offsets, limits and neighbour lookups do not',
  async () => {
    const map = await (await logs.open()).sortedMap<number, number>('m');
    const cases: [() => unknown, unknown][] = [
      [() => [map.rank(4), map.rank(5), map.count({ lt: 4 }), map.size], [undefined, 2, 2, 4]],
      [
        () => [map.first(), map.last(), map.floor(4), map.ceiling(6)].map((one) => one?.[0]),
        [1, 7, 3, 7],
      ],
      [() => [...map.range({ offset: 2, limit: 1 }), storedSize(map)], [[5, 5], 6]],
      [
        () => [map.clearSync({ reverse: true, offset: 1, limit: 2 }), ...map.keys()],
        [undefined, 1, 7],
      ],
    ];
    for (const [read, expected] of cases) {
      for (let key = 0; key < 9; key++) map.setSync(key, key, key % 2 === 0 ? TTL : {});
      now += 100;
      assert.equal(read(), expected, String(read));
    }
  },
);

inEachMap('rejects an invalid TTL before appending anything', async ({ tango, map }) => {
  const tail = tango.log.tailSync();
  const times = [0, -1, Number.NaN, Number.POSITIVE_INFINITY, '5', null, 5n];
  const calls: Promise<unknown>[] = [...times, undefined].map((ms) => map.touch('a', ms as never));
  for (const bad of [5, null, { ttl: 5 }, ...times.map((ttlMs) => ({ ttlMs }))] as never[]) {
    calls.push(
      map.set('a', 1, bad),
      map.setIfAbsent('a', 1, bad),
      map.update('a', () => 1, bad),
    );
    calls.push(
      map.setIfVersion('a', 1, undefined, bad),
      tango.transact(() => void map.set('a', 1, bad)),
    );
  }
  const codes = await Promise.all(calls.map((call) => codeOf(() => call)));
  assert.equal([...new Set(codes), tango.log.tailSync()], ['ERR_INVALID_ARGUMENT', tail]);
});

inLongRun(expiry)(
  'a log that is full of small entries has free space again once they expire',
  async () => {
    const map = await (await logs.open({ logBytes: 2 ** 20 })).map('m');
    let keys = 0;
    const add = () =>
      Promise.all(Array.from({ length: 100 }, () => map.set(`192.168.100.${keys++}`, 1, TTL)));
    while ((await codeOf(add)) !== 'ERR_LOG_FULL');
    now += 100;
    await until('all are swept', () => storedSize(map) === 0);
    await add();
  },
);

inLongRun(expiry)(
  'a deadline costs only a few bytes, and a backlog of expired entries is never visible',
  async () => {
    const COUNT = 50_000;
    const tango = await logs.open({ logBytes: 2 ** 28 });
    for (const kind of ['map', 'sorted map'] as const) {
      const map = await openMap(tango, kind, {});
      const [plain, expiring] = [{}, TTL].map((options) => {
        for (let key = 0; key < COUNT; key++) map.setSync(key, key, options);
        return heapBytes();
      });
      assert.ok(expiring - plain < 16 * COUNT, `${kind}: ${(expiring - plain) / COUNT} bytes more`);
      now += 100;
      assert.equal([...map, map.get(COUNT - 1)], [undefined]);
      assert.ok(storedSize(map) > COUNT - 2000, 'a read leaves the backlog to the sweep');
      await until('the backlog is swept', () => storedSize(map) === 0);
    }
  },
);

expiry('the sweep uses smaller slices if a full slice exceeds the transaction limit', async () => {
  const map = await (await logs.open({ entryBytesMax: 128 })).map('small');
  for (let key = 0; key < 200; key++) map.setSync(`session ${key}`, key, TTL);
  now += 100;
  await until('all are swept', () => storedSize(map) === 0);
});

expiry.run();

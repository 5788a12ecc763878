/** Tests objects and transactions with two clients that alternate on one thread. */

import * as assert from 'uvu/assert';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;
const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct', compaction: false });
const objects = logs.suite('objects');

/** Opens two clients with separate views. */
async function openTwo(options: OpenOptions = {}): Promise<[Tango, Tango]> {
  const tango = await logs.open(options);
  return [tango, await logs.attach(tango)];
}

async function twoMaps(options?: OpenOptions) {
  const [tango, other] = await openTwo(options);
  const map = await tango.map<unknown, unknown>('map');
  const same = await other.map<unknown, unknown>('map');
  return { tango, other, map, same };
}

objects('keys can be any value and are compared structurally', async () => {
  const { tango, map, same } = await twoMaps();
  const keys = [
    1,
    '1',
    true,
    undefined,
    Number.NaN,
    5n,
    new Date(5),
    { a: [1] },
    new Map([[1, 2]]),
  ];
  for (const key of keys) map.setSync(key, key);
  assert.is(same.size, keys.length);
  for (const key of keys) assert.equal(same.get(structuredClone(key)), key);
  assert.equal([...same.keys()], keys);
  map.setSync({ a: [1] }, 'again');
  assert.equal(
    [same.size, same.get({ a: [1] }), same.has({ a: [2] })],
    [keys.length, 'again', false],
  );
  tango.transactSync(() => {
    assert.is(map.deleteSync({ a: [1] }), true);
    map.setSync({ a: [2] }, 1);
    assert.equal([map.has({ a: [1] }), map.get({ a: [2] })], [false, 1]);
    map.setSync({ a: [1] }, 2);
    assert.is(map.get({ a: [1] }), 2);
  });
  assert.equal([same.get({ a: [1] }), map.get({ a: [2] })], [2, 1]);
  assert.is(await map.delete({ a: [1] }), true);
  assert.equal([same.has({ a: [1] }), map.deleteSync({ a: [1] })], [false, false]);
});

objects('changes made in one tick share an entry and keep their order', async () => {
  const { tango, map, same } = await twoMaps();
  const before = tango.log.tailSync();
  await Promise.all(Array.from({ length: 100 }, (_, i) => map.set(i % 10, i)));
  assert.is(tango.log.tailSync(), before + 1);
  assert.equal([...same.values()], [90, 91, 92, 93, 94, 95, 96, 97, 98, 99]);
});

objects('two clients that create one name concurrently get the same object', async () => {
  const [tango, other] = await openTwo();
  const [one, two] = await Promise.all([tango.counter('jobs'), other.counter('jobs')]);
  await one.add(1);
  assert.is(await two.add(1), 2);
  assert.is(await tango.counter('jobs'), one, 'the same each time');
  assert.is(await codeOf(() => other.map('jobs')), 'ERR_TYPE_MISMATCH');
  assert.is(await codeOf(() => tango.map(5 as unknown as string)), 'ERR_INVALID_ARGUMENT');
});

objects('a commit aborts iff what it has read was changed in between', async () => {
  const { tango, other, map, same } = await twoMaps();
  map.setSync('x', 1);
  let runs = 0;
  const run = (meanwhile: () => void): unknown =>
    tango.transactSync(() => {
      const x = map.get('x');
      if (runs++ === 0) meanwhile();
      map.setSync('result', [x, runs]);
      return map.get('result');
    });
  assert.equal(
    run(() => same.setSync('x', 2)),
    [2, 2],
    'another has changed the key',
  );
  runs = 0;
  assert.equal(
    run(() => same.setSync('y', 2)),
    [2, 1],
    'another key',
  );
  runs = 0;
  const third = await logs.attach(tango);
  const seen = await third.map('map');
  const aborts = (): void => {
    let isFirst = true;
    // This transaction aborts because its read is overwritten, so its own change never takes effect.
    const code = other.transactSync(() => {
      same.get('z');
      if (isFirst) seen.setSync('z', 1);
      if (!isFirst) return 'gave up';
      isFirst = false;
      same.setSync('x', 3);
      return 'changed';
    });
    assert.is(code, 'gave up');
  };
  assert.equal(run(aborts), [2, 1], 'the change of an aborted transaction');
  runs = 0;
  assert.equal(
    run(() => same.setSync('x', 2)),
    [2, 2],
    'the same value is a change',
  );
  runs = 0;
  assert.equal(
    run(() => same.clearSync()),
    [undefined, 2],
    'the whole object',
  );
});

objects('using the result of a change in a transaction reads its key', async () => {
  const { tango, map, same } = await twoMaps();
  map.setSync('x', 1);
  let runs = 0;
  const wasThere = tango.transactSync(() => {
    const found = map.deleteSync('x');
    if (runs++ === 0) same.deleteSync('x');
    map.setSync('found', found);
    return found;
  });
  assert.equal([wasThere, runs, same.get('found')], [false, 2, false]);
});

objects('transactions of one thread never conflict with each other', async () => {
  const { tango, map, same } = await twoMaps();
  map.setSync('n', 0);
  const runs = [0, 0, 0, 0];
  const add = (i: number): Promise<void> =>
    tango.transact(() => {
      runs[i]++;
      map.setSync('n', ((map.get('n') as number) ?? 0) + 1);
    });
  await Promise.all([0, 1, 2, 3].map(add));
  assert.equal([map.get('n'), same.get('n')], [4, 4]);
  assert.equal(runs, [1, 1, 1, 1]);
});

objects('a read-only transaction appends nothing, and a stale read plays nothing', async () => {
  const { tango, map, same } = await twoMaps();
  same.setSync('x', 1);
  const before = tango.log.tailSync();
  assert.is(
    tango.transactSync(() => map.get('x'), { readOnly: true }),
    1,
  );
  assert.is(tango.log.tailSync(), before, 'nothing is appended');
  same.setSync('x', 2);
  assert.is(
    tango.transactSync(() => map.get('x'), { stale: true }),
    1,
    'the log is not read',
  );
  assert.is(
    tango.transactSync(() => map.get('x')),
    2,
  );
  same.setSync('y', 3);
  assert.is(
    tango.transactSync(() => map.has('y'), { stale: true }),
    false,
    'nothing was played',
  );
  assert.is(map.get('y'), 3);
  assert.is(
    await codeOf(() => tango.transactSync(() => map.setSync('x', 9), { readOnly: true })),
    'ERR_INVALID_ARGUMENT',
  );
  assert.is(map.get('x'), 2);
});

objects('a read-write transaction on a stale snapshot is retried', async () => {
  const { tango, map, same } = await twoMaps();
  map.setSync('x', 1);
  same.setSync('x', 5);
  let runs = 0;
  tango.transactSync(
    () => {
      runs++;
      map.setSync('x', (map.get('x') as number) + 1);
    },
    { stale: true },
  );
  assert.equal([runs, same.get('x')], [2, 6]);
});

objects(
  'a transaction sees its own changes in every read, and they are rolled back if it throws',
  async () => {
    const { tango, map } = await twoMaps();
    for (const key of ['a', 'b', 'c']) map.setSync(key, key);
    const before = [...map];
    assert.throws(
      () =>
        tango.transactSync(() => {
          map.deleteSync('a');
          map.setSync('b', 'B');
          map.setSync('d', 'd');
          map.setSync('a', 'again');
          assert.equal(
            [...map],
            [
              ['b', 'B'],
              ['c', 'c'],
              ['d', 'd'],
              ['a', 'again'],
            ],
          );
          map.clearSync();
          assert.is(map.size, 0);
          map.setSync('e', 1);
          assert.equal([...map], [['e', 1]]);
          throw new Error('thrown by the transaction function');
        }),
      /thrown by the transaction function/,
    );
    assert.equal([...map], before);
    assert.is(tango.log.tailSync(), 4, 'the name and three keys');
  },
);

objects('async changes in a transaction resolve and are sent with the commit', async () => {
  const { tango, map } = await twoMaps();
  const counter = await tango.counter('c');
  let result: Promise<number> | undefined;
  tango.transactSync(() => {
    void map.set('x', 1);
    result = counter.add(2);
  });
  assert.is(await result, 2);
  assert.is(map.get('x'), 1);
});

objects('a nested transaction is part of the outer transaction', async () => {
  const { tango, map, same } = await twoMaps();
  tango.transactSync(() => {
    map.setSync('outer', 1);
    assert.throws(
      () =>
        tango.transactSync(() => {
          map.setSync('inner', 1);
          assert.is(map.get('inner'), 1);
          throw new Error('inner');
        }),
      /^inner$/,
    );
    assert.is(map.has('inner'), false, 'a call that threw has no effect');
    assert.is(map.get('outer'), 1);
    tango.transactSync(() => map.setSync('joined', map.size));
    map.updateSync('outer', (value) => (value as number) + 1);
  });
  assert.equal(
    [...same],
    [
      ['outer', 2],
      ['joined', 1],
    ],
  );
});

objects(
  'rejects a transaction that exhausts its retries, is async or has invalid options',
  async () => {
    const { tango, map, same } = await twoMaps();
    let runs = 0;
    const body = (): void => {
      map.get('x');
      same.setSync('x', runs++);
      map.setSync('y', 1);
    };
    assert.is(await codeOf(() => tango.transactSync(body, { retries: 3 })), 'ERR_CONFLICT');
    assert.is(runs, 4);
    assert.is(map.has('y'), false);
    assert.is(await codeOf(() => tango.transact(body, { retries: 0 })), 'ERR_CONFLICT');
    const awaits = async (): Promise<void> => map.setSync('y', 1);
    assert.is(await codeOf(() => tango.transact(awaits)), 'ERR_ASYNC_TRANSACTION');
    assert.is(await codeOf(() => tango.transactSync(awaits)), 'ERR_ASYNC_TRANSACTION');
    assert.is(map.has('y'), false);
    const signal = AbortSignal.abort();
    assert.is(await codeOf(() => tango.transact(() => 1, { signal })), 'ERR_ABORTED');
    for (const options of [{ retries: -1 }, { retry: 1 }, { stale: 1 }, { readOnly: 'yes' }]) {
      const code = await codeOf(() => tango.transact(() => 1, options as object));
      assert.is(code, 'ERR_INVALID_ARGUMENT', JSON.stringify(options));
    }
    assert.is(await codeOf(() => tango.transact(5 as never)), 'ERR_INVALID_ARGUMENT');
  },
);

objects('rejects too many objects or too many bytes before appending anything', async () => {
  const tango = await logs.open({ entryBytesMax: 4096 });
  const counters = await Promise.all(Array.from({ length: 33 }, (_, i) => tango.counter(`c${i}`)));
  const map = await tango.map('m');
  const before = tango.log.tailSync();
  const addAll = (): void => {
    for (const one of counters) void one.add(1);
  };
  assert.is(await codeOf(() => tango.transactSync(addAll)), 'ERR_TOO_MANY_STREAMS');
  assert.is(await codeOf(() => map.set('k', 'x'.repeat(3_000_000))), 'ERR_ENTRY_TOO_LARGE');
  assert.is(await codeOf(() => map.set('k', () => {})), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => counters[0].add(1.5)), 'ERR_INVALID_ARGUMENT');
  assert.is(tango.log.tailSync(), before);
  assert.is(counters[0].value, 0);
  await Promise.all(counters.map((one) => one.add(1)));
  assert.is(tango.log.tailSync(), before + 2, '33 objects, at most 32 an entry');
});

objects('a full log rejects changes and still serves reads', async () => {
  const tango = await logs.open({ logBytes: 64 * 1024, entryBytesMax: 1024 });
  const map = await tango.map<number, string>('m');
  let set = 0;
  const fill = async (): Promise<void> => {
    for (; ; set++) await map.set(set, 'x'.repeat(500));
  };
  assert.is(await codeOf(fill), 'ERR_LOG_FULL');
  assert.ok(set > 10);
  assert.is(map.size, set);
  assert.is(await codeOf(() => map.setSync(set, 'x'.repeat(500))), 'ERR_LOG_FULL');
});

objects("application entries in an object's stream are not applied to the object", async () => {
  const { tango, map, same } = await twoMaps();
  map.setSync('x', 1);
  const [, entry] = [tango.log.readSync(0), tango.log.readSync(tango.log.tailSync() - 1)];
  assert.is(entry.kind, 'data');
  const streams = entry.kind === 'data' ? entry.streams : [];
  const payload = entry.kind === 'data' ? entry.payload : new Uint8Array();
  tango.log.appendSync(payload, { streams });
  tango.log.appendSync(Uint8Array.of(1, 2, 3), { streams });
  map.setSync('y', map.versionOf('x'));
  assert.equal([...same.keys()], ['x', 'y']);
  assert.is(same.versionOf('x'), entry.position);
});

objects(
  'live views survive a trim without a checkpoint, but new views get ERR_TRIMMED',
  async () => {
    const { tango, map, same } = await twoMaps({ holeFillMs: 20 });
    map.setSync('x', 1);
    assert.is(map.get('x'), 1);
    await tango.log.trimPrefix(tango.log.tailSync());
    assert.is(map.get('x'), 1, 'what a view has, it has');
    same.setSync('y', 1);
    assert.is(map.get('y'), 1);
    assert.is(await codeOf(() => tango.counter('late')), 'none', 'nothing of it was trimmed');
    const third = await logs.attach(tango);
    assert.is(await codeOf(() => third.map('map')), 'ERR_TRIMMED');
  },
);

class Ledger extends TangoObject<number | 'fail' | 'promise'> {
  #sum = 0;

  get sum(): number {
    return this.query(() => this.#sum);
  }

  add(n: number | 'fail' | 'promise'): Promise<number> {
    return this.update(n);
  }

  protected apply(n: number | 'fail' | 'promise'): unknown {
    if (n === 'fail') throw new Error('apply has failed');
    if (n === 'promise') return Promise.resolve(1);
    // Inside `apply()`, the object's own reads see the current view without syncing.
    this.#sum = this.sum + n;
    return this.#sum;
  }

  protected checkpoint(): unknown {
    return this.#sum;
  }

  protected restore(state: unknown): void {
    this.#sum = state as number;
  }
}

for (const failure of ['fail', 'promise'] as const) {
  objects(
    `a failing apply() is reported with object and position, and other objects continue: ${failure}`,
    async () => {
      const { tango, map } = await twoMaps();
      const ledger = await tango.object(Ledger, 'broken');
      await ledger.add(1);
      const at = tango.log.tailSync();
      assert.is(await codeOf(() => ledger.add(failure)), 'ERR_CORRUPT');
      const { code, object, position, cause } = await errorOf(() => ledger.sum);
      assert.equal([code, object, position], ['ERR_CORRUPT', 'broken', at]);
      assert.instance(cause, Error);
      map.setSync('x', 1);
      assert.is(map.get('x'), 1);
    },
  );
}

objects('close() settles pending calls and rejects later calls', async () => {
  const tango = await logs.open({ link: 'mailbox' });
  const map = await tango.map<string, number>('m');
  const pending = map.set('x', 1);
  const closing = tango.close();
  const settled = await within(
    DEADLINE_MS,
    'the change ends',
    codeOf(() => pending),
  );
  assert.ok(['none', 'ERR_CLOSED'].includes(settled), settled);
  await closing;
  for (const call of [
    () => map.get('x'),
    () => map.set('x', 2),
    () => map.setSync('x', 2),
    () => tango.map('m'),
    () => tango.transact(() => 1),
    () => tango.transactSync(() => 1),
    () => tango.sync(),
  ]) {
    assert.is(await codeOf(call), 'ERR_CLOSED', String(call));
  }
});

for (const link of LINKS) {
  objects(`close() waits for earlier changes, small and large: ${link}`, async () => {
    const { tango, map } = await twoMaps({ link, entryBytesMax: 4096 });
    const changes = [map.set('small', 1), map.set('large', new Uint8Array(500_000))];
    const closed = tango.close();
    await within(DEADLINE_MS, 'the changes', Promise.all(changes));
    await within(DEADLINE_MS, 'the end', closed);
    assert.is(await codeOf(() => map.set('late', 1)), 'ERR_CLOSED');
  });
}

for (const link of LINKS) {
  objects(
    `a thousand concurrent transactions of one thread on one key all commit: ${link}`,
    async () => {
      const { map, same } = await twoMaps({ link, logBytes: 16 * MIB });
      const add = (one: TangoMap<unknown, unknown>): Promise<unknown> =>
        one.update('n', (value) => ((value as number) ?? 0) + 1);
      await Promise.all(Array.from({ length: 1000 }, (_, i) => add(i % 10 === 0 ? same : map)));
      assert.is(map.get('n'), 1000);
    },
  );
}

objects('a failed async change inside a transaction fails the transaction', async () => {
  const { tango, map } = await twoMaps();
  const counter = await tango.counter('c');
  const failing: [string, () => unknown][] = [
    ['ERR_INVALID_ARGUMENT', () => map.set('bob', () => 30)],
    ['ERR_INVALID_ARGUMENT', () => counter.add(Number.NaN)],
    ['ERR_ASYNC_TRANSACTION', () => tango.transact(async () => {})],
    ['ERR_INVALID_ARGUMENT', () => tango.transact(() => map.set('bob', 1), { readOnly: true })],
  ];
  for (const [code, change] of failing) {
    const body = (): void => {
      map.setSync('alice', 70);
      void change();
    };
    assert.is(await codeOf(() => tango.transact(body)), code);
    assert.is(map.size, 0, 'nothing of it');
  }
});

inLongRun(objects)(
  'each transaction takes effect exactly once when the sequencer is killed',
  async () => {
    const { tango, other, map, same } = await twoMaps({ link: 'mailbox', actorThreads: 2 });
    const counter = await tango.counter('c');
    const add = (view: TangoMap<unknown, unknown>, by: Tango): Promise<void> =>
      by.transact(() => view.setSync('n', ((view.get('n') as number) ?? 0) + 1));
    const work = async (): Promise<void> => {
      for (let i = 0; i < 40; i++) {
        await Promise.all([add(map, tango), add(same, other), counter.add(1)]);
      }
    };
    const working = work();
    for (let i = 0; i < 3; i++) await tango.kill('sequencer').catch(() => {});
    await within(DEADLINE_MS, 'the transactions', working);
    assert.equal([map.get('n'), same.get('n'), counter.value], [80, 80, 40]);
  },
);

objects.run();

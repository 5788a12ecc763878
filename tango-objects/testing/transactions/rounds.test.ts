/** Transactions in flight share entries, and otherwise behave as if each were committed alone. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import type { TangoEvents } from '../../../runtime/log/events.ts';
import { TimeSlice } from '../../../runtime/log/time-slices.ts';
import { Playback } from '../../../runtime/objects/playback/playback.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { amount, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import { attach, type Tango } from '../../tango.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const locations = new LogLocations();
const test = logs.suite('rounds of transactions');
// The length of a round must not depend on the speed of the machine.
const { isOver } = TimeSlice.prototype;
test.before(() => {
  TimeSlice.prototype.isOver = () => false;
});
test.after(() => {
  TimeSlice.prototype.isOver = isOver;
  return locations.close();
});

interface Scene {
  readonly tango: Tango;
  readonly map: TangoMap<string, number>;
  /** The same map in another client. */
  readonly foreign: TangoMap<string, number>;
  /** The attempt number of each conflict event. */
  readonly conflicts: number[];
}

type Body = (run: number) => unknown;

/** Runs the functions as one round. Returns each result or error, and how often each function ran. */
async function inOneRound(
  tango: Tango,
  bodies: readonly Body[],
  retries = 3,
): Promise<{ results: unknown[]; runs: number[] }> {
  const store = new AsyncLocalStorage<number>();
  const runs = bodies.map(() => 0);
  const order: number[] = [];
  // A pending change makes the transactions wait in the call queue.
  const pending = (await tango.counter('pending')).add(1);
  const calls = bodies.map((body, i) => {
    const run = (): unknown => {
      assert.is(store.getStore(), i);
      return body(++runs[i]);
    };
    return store
      .run(i, () => tango.transact(run, { retries }))
      .catch((error) => error.code ?? error.message)
      .finally(() => order.push(i));
  });
  const [results] = await Promise.all([Promise.all(calls), pending]);
  assert.equal(order, [...bodies.keys()]);
  return { results, runs };
}

function fail(): never {
  throw new Error('thrown');
}

const increment = (map: Scene['map'], key: string) => () => map.updateSync(key, (n = 0) => n + 1);

const CASES: Record<string, (scene: Scene) => Promise<void>> = {
  async 'each function runs once, sees the earlier changes, and is one item of a feed'({
    tango,
    map,
    conflicts,
  }) {
    const from = await tango.sync();
    const [a, b] = [increment(map, 'a'), increment(map, 'b')];
    const nested = (): unknown => {
      map.setSync('c', 1);
      assert.throws(() => tango.transactSync(() => [b(), fail()]), /thrown/);
      return [...map].join(' ');
    };
    assert.equal(
      await inOneRound(tango, [a, a, () => [a(), fail()], () => map.get('a'), b, nested]),
      {
        results: [1, 2, 'thrown', 2, 1, 'a,2 b,1 c,1'],
        runs: [1, 1, 1, 1, 1, 1],
      },
    );
    const changes = [];
    for await (const one of tango.changes({ from, to: await tango.sync(), objects: [map.name] }))
      changes.push(one);
    assert.equal(
      changes.map(({ updates }) => updates.map(({ keys }) => keys).join()),
      ['a', 'a', 'b', 'c'],
    );
    assert.is(new Set(changes.map(({ position }) => position)).size, 1);
    assert.equal(conflicts, []);
  },

  async 'a transaction that always conflicts does not affect its neighbours'({
    tango,
    map,
    foreign,
    conflicts,
  }) {
    const n = increment(map, 'n');
    const loser: Body = (run) => [increment(map, 'x')(), foreign.setSync('x', -run)];
    assert.equal(await inOneRound(tango, [n, loser, n, () => map.get('n'), n]), {
      results: [1, 'ERR_CONFLICT', 2, 2, 3],
      runs: [1, 4, 1, 1, 1],
    });
    assert.equal([map.get('n'), map.get('x'), conflicts], [3, -4, [1, 2, 3, 4]]);
  },

  async 'no result depends on a change that did not take effect'({ tango, map, foreign }) {
    const loser: Body = (run) => {
      if (run > 1) fail();
      map.setSync('y', map.get('x') ?? 50);
      foreign.setSync('x', 1);
    };
    const copy = () => map.setSync('z', map.get('y') ?? 0);
    const { results } = await inOneRound(tango, [
      loser,
      () => map.get('y'),
      copy,
      increment(map, 'z'),
    ]);
    assert.equal(results, ['thrown', undefined, undefined, 1]);
  },

  async 'later transactions neither overtake a retry nor miss a change'({ tango, map, foreign }) {
    const retried: Body = (run) => {
      map.setSync('last', map.get('x') ?? 0);
      if (run > 1) return map.setSync('new', 7);
      for (const key of ['x', 'y']) foreign.setSync(key, 10);
    };
    const bodies = [
      retried,
      () => map.get('new'),
      () => map.setSync('last', 99),
      increment(map, 'y'),
      increment(map, 'new'),
    ];
    assert.equal((await inOneRound(tango, bodies)).results, [undefined, 7, undefined, 11, 8]);
    assert.is(map.get('last'), 99);
  },

  async 'a transaction without changes runs again if it is outdated, without a conflict'({
    tango,
    map,
    foreign,
    conflicts,
  }) {
    const read =
      (key: string): Body =>
      (run) => {
        if (run === 1) foreign.setSync(key, 1);
        return map.get(key) ?? fail();
      };
    assert.equal(await inOneRound(tango, [increment(map, 'a'), read('x')]), {
      results: [1, 1],
      runs: [1, 2],
    });
    // A linked record validates the short key, and the thread itself validates the long key.
    for (const key of ['y', 'y'.repeat(200)]) {
      const bodies = [() => map.setSync('a', 0), read(key), () => map.setSync(key, 2)];
      assert.equal(await inOneRound(tango, bodies), {
        results: [undefined, 1, undefined],
        runs: [1, 2, 1],
      });
    }
    assert.equal(conflicts, []);
  },

  async 'a change that a retry makes effective is not lost'({ tango, map, foreign }) {
    const other = await tango.map('changed by the retry');
    const retried: Body = (run) => {
      increment(map, 'x')();
      (run === 1 ? foreign : other).setSync('x', 10);
    };
    await inOneRound(tango, [retried, () => other.clearSync()]);
    assert.is(other.size, 0);
  },

  async "a transaction's own changes follow the earlier changes"({ tango, map }) {
    const second = () => [map.setSync('a', 5), map.get('b'), map.get('a')][2];
    assert.equal((await inOneRound(tango, [increment(map, 'a'), second])).results, [1, 5]);
  },

  async 'versions and nodes show the positions of earlier transactions'({ tango, map, conflicts }) {
    const nodes = await tango.namespace('nodes');
    const bodies = [
      increment(map, 'a'),
      () => map.versionOf('a'),
      () => nodes.createSync('/a'),
      () => nodes.get('/a'),
    ];
    const { results } = await inOneRound(tango, bodies);
    assert.equal([results, conflicts], [[1, map.versionOf('a'), '/a', nodes.get('/a')], []]);
  },

  async 'a change that an earlier transaction makes effective is not lost'({ tango, map }) {
    await inOneRound(tango, [increment(map, 'a'), () => map.clearSync()]);
    assert.is(map.size, 0);
  },

  async 'large transactions and many objects are spread over entries'({ tango }) {
    const names = Array.from({ length: 35 }, (_, i) => `register ${i}`);
    const all = await Promise.all(names.map((name) => tango.register<string>(name)));
    const bodies = all.map(
      (one, i) => () => one.setSync((all[i - 1]?.get() ?? '') + 'x'.repeat(i === 33 ? 2e6 : 1)),
    );
    assert.equal((await inOneRound(tango, bodies)).runs, Array(35).fill(1));
    assert.is(all[34].get()?.length, 2e6 + 34);
  },

  async 'a slice depends on the elements that earlier transactions have appended'({
    tango,
    map,
    foreign,
  }) {
    const list = await tango.list('sliced');
    await list.push('a');
    const retried: Body = (run) => {
      increment(map, 'x')();
      if (run === 1) foreign.setSync('x', 10);
      else list.setSync(1, 'c');
    };
    const { results } = await inOneRound(tango, [
      () => list.appendSync('b'),
      retried,
      () => list.slice(0, 2),
    ]);
    assert.equal(results[2], ['a', 'c']);
  },

  async 'a signal cancels a transaction that waits for a retry'({
    tango,
    map,
    foreign,
    conflicts,
  }) {
    const stop = new AbortController();
    const retried = () => (increment(map, 'x')() === 1 ? foreign.setSync('x', 10) : stop.abort());
    const earlier = [map.set('a', 1), tango.transact(retried)];
    const code = await codeOf(() => tango.transact(increment(map, 'a'), { signal: stop.signal }));
    await Promise.all(earlier);
    assert.equal([code, map.get('a'), conflicts], ['ERR_ABORTED', 1, [1]]);
  },

  async 'a drop and an aborted signal affect the later calls'({ tango, map }) {
    const stop = new AbortController();
    const calls = [
      map.set('a', 1),
      tango.transact(() => stop.abort()),
      tango.transact(fail, { signal: stop.signal }),
      tango.drop(map.name),
      tango.transact(() => map.setSync('a', 2)),
    ];
    const codes = await Promise.all(
      calls.map((call) =>
        call.then(
          () => 'ok',
          ({ code }) => code,
        ),
      ),
    );
    assert.equal(codes, ['ok', 'ok', 'ERR_ABORTED', 'ok', 'ERR_DROPPED']);
  },

  async 'close() completes the transactions in flight'({ tango, map }) {
    const calls = [1, 2, 3, 4].map(() => tango.transact(increment(map, 'a')));
    await tango.close();
    assert.equal(await Promise.all(calls), [1, 2, 3, 4]);
  },
};

for (const place of LOCATIONS) {
  atLocation(place, test)(`are not noticeable ${place}`, async () => {
    // A transaction function may use another client only if both have the same owner.
    const other = await logs.openWithThreads(await locations.newLog(place));
    const tango = logs.add(await attach(other.handle, { link: 'mailbox' }));
    for (const [name, check] of Object.entries(CASES)) {
      const [map, foreign] = [
        await tango.map<string, number>(name),
        await other.map<string, number>(name),
      ];
      const conflicts: number[] = [];
      const listener = (event: unknown): void => {
        const { attempt, reads } = event as TangoEvents['conflict'];
        if (reads[0].object === name) conflicts.push(attempt);
      };
      subscribe('tangolog:conflict', listener);
      await check({ tango, map, foreign, conflicts })
        .catch((error) =>
          Promise.reject(Object.assign(error, { message: `${name}: ${error.message}` })),
        )
        .finally(() => unsubscribe('tangolog:conflict', listener));
    }
  });
}

async function inMemory(options?: OpenOptions) {
  const other = await logs.openWithThreads(options);
  const tango = logs.add(await attach(other.handle, { link: 'mailbox' }));
  const [map, foreign] = [await tango.map('map'), await other.map('map')];
  return { tango, map, foreign };
}

inLongRun(test)(
  'attempts run again if too many changes have been played to validate them',
  async () => {
    const { tango, map, foreign } = await inMemory();
    const retried: Body = (run) => {
      map.setSync('a', map.has('x'));
      if (run === 1) foreign.setSync('x', new Uint8Array(5e6));
    };
    assert.equal((await inOneRound(tango, [retried, () => map.has('x')])).results, [
      undefined,
      true,
    ]);
  },
);

inLongRun(test)('later transactions see a retry that has not been played', async () => {
  // The large changes would start a checkpoint, which may play the retry.
  const { tango, map, foreign } = await inMemory({ compaction: false });
  const retried: Body = (run) => {
    // The retry reads nothing, so it needs no verdict. A large change prevents playback within the append.
    if (run === 1) map.setSync('a', map.has('x'));
    else map.setSync('b', 1);
    foreign.setSync('x', new Uint8Array(2e6));
  };
  assert.equal((await inOneRound(tango, [retried, () => map.get('b')])).results, [undefined, 1]);
  await map.set('b', 0);
  await inOneRound(tango, [retried, () => map.setSync('copy', map.get('b'))]);
  assert.is(map.get('copy'), 1);
});

test('a call that is made while a round catches up sees the changes before it', async () => {
  const { tango, map, foreign } = await inMemory();
  const read = () => tango.transact(() => map.get('x'));
  let late: Promise<unknown> | undefined;
  const beforeRound = (): void => {
    foreign.setSync('x', 1);
    const { tryPlayTo } = Playback.prototype;
    Playback.prototype.tryPlayTo = function (end) {
      Playback.prototype.tryPlayTo = tryPlayTo;
      const hasPlayed = this.tryPlayTo(end);
      foreign.setSync('x', 2);
      late = read();
      return hasPlayed;
    };
  };
  await Promise.all([map.set('x', 0), tango.transact(beforeRound, { retries: 0 }), read(), read()]);
  assert.is(await late, 2);
});

/** Returns, for each type, calls that take a small number and a unique value. */
async function callsOn(tango: Tango): Promise<((n: number, value: number) => unknown)[][]> {
  const [list, queue] = [await tango.list('list'), await tango.queue('queue')];
  const map = await tango.sortedMap<number, number>('sorted', { indexes: { odd: (v) => v % 2 } });
  return [
    [(_, v) => list.appendSync(v), () => list.clearSync(), (n) => list.at(n - 1)],
    [
      (_, v) => list.appendSync(v),
      (n, v) => list.setSync(n, v),
      (n) => list.deleteSync(n),
      (n) => list.slice(0, n),
    ],
    [
      (_, v) => queue.pushSync(v),
      () => queue.shiftSync(),
      () => queue.peek(),
      () => queue.clearSync(),
    ],
    [
      (n, v) => map.setSync(n, v),
      (n) => map.deleteSync(n),
      (n) => map.floor(n),
      (n) => map.clearSync({ gte: n }),
      (n) => map.find('odd', n),
    ],
  ];
}

test(`random rounds with retries give the results of serial calls, SEED=${SEED}`, async () => {
  const { tango, map, foreign } = await inMemory();
  const serial = await logs.open();
  const [calls, serialCalls] = [await callsOn(tango), await callsOn(serial)];
  const step = fc.tuple(fc.nat(59), fc.nat(2), fc.nat());
  const plan = fc.record({ first: step, retry: fc.option(step, { freq: 2 }) });
  const numRuns = amount('RUNS', { short: 40, long: 400 });
  const rounds = await fc.sample(fc.array(plan, { minLength: 8, maxLength: 8 }), {
    seed: SEED,
    numRuns,
  });
  for (const [round, plans] of rounds.entries()) {
    const perform = (all: typeof calls, [call, n, value]: number[]): unknown => {
      const ofType = all[round % all.length];
      return ofType[call % ofType.length](n, value);
    };
    const bodies = plans.map(
      ({ first, retry }, i): Body =>
        (run) => {
          if (retry === null || run > 1) return perform(calls, retry ?? first);
          map.setSync(i, map.has(i));
          foreign.setSync(i, 0);
          try {
            return perform(calls, first);
          } catch {
            return 'the retry follows';
          }
        },
    );
    const expected = plans.map(({ first, retry }) =>
      serial.transact(() => perform(serialCalls, retry ?? first)).catch(({ code }) => code),
    );
    assert.equal((await inOneRound(tango, bodies)).results, await Promise.all(expected));
  }
});

test('at the data limit, only the transaction that exceeds it fails', async () => {
  const tango = await logs.openWithThreads({ link: 'mailbox', logBytes: 2 ** 21 });
  const map = await tango.map('map');
  await tango.counter('pending');
  const fill = async (): Promise<void> => {
    for (let key = 0; ; key++) await map.set(key, 'x'.repeat(5000));
  };
  assert.is(await codeOf(fill), 'ERR_LOG_FULL');
  const { results } = await inOneRound(tango, [
    () => map.deleteSync(0),
    () => map.setSync('large', 'x'.repeat(25_000)),
    () => map.deleteSync(map.has('large') ? 1 : 2),
    () => map.deleteSync(3),
  ]);
  assert.equal(results, [true, 'ERR_LOG_FULL', true, true]);
  assert.equal(
    [0, 1, 2, 3, 'large'].filter((key) => map.has(key)),
    [1],
  );
});

test.run();

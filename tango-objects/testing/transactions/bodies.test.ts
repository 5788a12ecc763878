/**
 * Tests which changes a transaction function may make, how many, and the cost of rolling some of them back.
 */

import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { nestable, type Undo, UndoScopes } from '../../../runtime/objects/base/undo-scopes.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { CONTRACTS } from '../contract/contracts.ts';
import { Caller } from '../contract/object-contract.ts';
import { countCalls } from '../support/call-counts.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const bodies = logs.suite('transaction functions');

/** Opens a log with a counter, and a second log. */
async function twoLogs() {
  const [tango, other] = [await logs.open(), await logs.open()];
  return { tango, other, own: await tango.counter('own') };
}

bodies('a transaction can read but not change an object of another log', async () => {
  const { tango, other, own } = await twoLogs();
  for (const contract of CONTRACTS) {
    const caller = await Caller.open(contract, other, contract.name);
    const before = caller.observe();
    const tail = other.log.tailSync();
    const calls = await fc.sample(contract.calls, { numRuns: 30, seed: 1 });
    for (const one of calls.filter((each) => caller.isPlainChange(each))) {
      for (const method of [one[0], `${one[0]}Sync`]) {
        const code = await codeOf(() =>
          tango.transact(() => {
            own.addSync(1);
            Reflect.apply(Reflect.get(caller.object, method), caller.object, one.slice(1));
          }),
        );
        const isRejected = code === 'ERR_UNSUPPORTED' || contract.errors?.includes(code) === true;
        assert.ok(isRejected, `${contract.name}.${method}: ${code}`);
      }
    }
    assert.equal(
      tango.transactSync(() => caller.observe()),
      before,
      `${contract.name}, read in a body`,
    );
    assert.is(other.log.tailSync(), tail, contract.name);
  }
  assert.is(own.value, 0);
});

bodies("a transaction nested in another log's transaction can only read", async () => {
  const { tango, other, own } = await twoLogs();
  const hits = await other.map<string, number>('hits');
  const queue = await other.queue<number>('queue');
  const lock = await other.lock('lock');
  hits.setSync('ann', 1);
  const tail = other.log.tailSync();
  const forbiddenCalls: Readonly<Record<string, () => unknown>> = {
    transactSync: () => other.transactSync(() => hits.setSync('ann', 2)),
    transact: () => other.transact(() => hits.setSync('ann', 2)),
    'the outer log in the inner body': () => other.transactSync(() => own.addSync(1)),
    update: () => hits.update('ann', () => 2),
    until: () => other.until(() => 1),
    take: () => queue.take(),
    acquire: () => lock.acquire(),
    tryAcquire: () => lock.tryAcquire(),
    object: () => other.map('new'),
    drop: () => other.drop('hits'),
  };
  for (const [name, call] of Object.entries(forbiddenCalls)) {
    const code = await codeOf(() => tango.transact(() => void [own.addSync(1), call()]));
    assert.is(code, 'ERR_UNSUPPORTED', name);
  }
  assert.equal([own.value, hits.get('ann'), other.log.tailSync()], [0, 1, tail]);
  const sum = await tango.transact(() => {
    return own.addSync(1) + other.transactSync(() => hits.get('ann') ?? 0);
  });
  assert.is(sum, 2);
  await hits.set('ann', 3);
});

bodies('two threads that wait for a job with the documented pattern append nothing', async () => {
  const tango = await logs.open();
  const waiting = await Promise.all(
    [tango, await logs.attach(tango)].map(async (client) => {
      const queue = await client.queue<string>('waiting');
      let runs = 0;
      const job = client.until(() => {
        runs++;
        return client.transactSync(() => queue.shiftSync());
      });
      return { job, runs: () => runs };
    }),
  );
  const tail = tango.log.tailSync();
  // Each append makes both threads rerun their callback.
  for (let i = 0; i < 5; i++) {
    const before = waiting.map(({ runs }) => runs());
    tango.log.appendSync(new Uint8Array(1));
    await until('both callbacks run', () => waiting.every(({ runs }, one) => runs() > before[one]));
  }
  assert.is(tango.log.tailSync(), tail + 5);
  await (await tango.queue<string>('waiting')).push('one', 'two');
  assert.equal((await Promise.all(waiting.map(({ job }) => job))).sort(), ['one', 'two']);
});

/** Returns a change for each kind of object that can be repeated within one transaction. */
async function changesOf(tango: Tango): Promise<Readonly<Record<string, (i: number) => unknown>>> {
  const register = await tango.register<number>('register');
  const counter = await tango.counter('counter');
  const map = await tango.map<number, number>('map', { indexes: { value: (value) => value } });
  const logMap = await tango.map<number, number>('log map', { values: 'log' });
  const sortedMap = await tango.sortedMap<number, number>('sorted map');
  const set = await tango.set<number>('set');
  const list = await tango.list<number>('list');
  const queue = await tango.queue<number>('queue');
  const nodes = await tango.namespace<number>('nodes');
  const ledgers = await tango.ledgers('ledgers');
  const lock = await tango.lock('lock');
  return {
    register: (i) => [register.setSync(i), register.get()],
    counter: () => counter.addSync(1),
    map: (i) => [map.setSync(i, i), map.find('value', i)],
    logMap: (i) => [logMap.setSync(i, i), logMap.get(i)],
    sortedMap: (i) => [sortedMap.setSync(i, i), sortedMap.last()],
    set: (i) => set.addSync(i),
    list: (i) => list.pushSync(i),
    queue: (i) => [queue.pushSync(i), queue.length],
    nodes: (i) => [nodes.createSync(`/${i}`, i), nodes.get(`/${i}`)],
    ledgers: () => ledgers.createSync(),
    lock: () => lock.tryAcquireSync()?.releaseSync(),
  };
}

const NESTED_ERROR = new Error('of the part');
const OUTER_ERROR = new Error('of the body');

function isOf(expected: Error): (error: unknown) => boolean {
  return (error) => error === expected;
}

bodies(
  'the cost of rolling back a nested transaction depends only on its own changes',
  async () => {
    const tango = await logs.open();
    await countCalls(UndoScopes.prototype, 'applySpeculatively', async (made) => {
      for (const [name, change] of Object.entries(await changesOf(tango))) {
        const madeBy = [10, 200].map((others) => {
          let before = 0;
          const body = (): void => {
            for (let i = 0; i < others; i++) change(i);
            before = made();
            const part = (): void => {
              change(others);
              tango.transactSync(() => change(others + 1));
              throw NESTED_ERROR;
            };
            assert.throws(() => tango.transactSync(part), isOf(NESTED_ERROR));
            change(others);
            throw OUTER_ERROR;
          };
          assert.throws(() => tango.transactSync(body), isOf(OUTER_ERROR));
          return made() - before;
        });
        assert.ok(madeBy[0] > 0 && madeBy[0] === madeBy[1], `${name}: ${madeBy.join(', ')}`);
      }
    });
  },
);

/** An object that rejects negative numbers. */
class Numbers extends TangoObject<number> {
  static readonly typeName = 'numbers';
  #all: readonly number[] = [];

  get all(): readonly number[] {
    return this.query(() => this.#all);
  }

  add(number: number): void {
    this.updateSync(number);
  }

  protected apply(number: number): TangoError | undefined {
    if (number < 0) return new TangoError('ERR_INVALID_ARGUMENT', 'below 0');
    this.#all = [...this.#all, number];
    return undefined;
  }

  protected checkpoint(): unknown {
    return this.#all;
  }

  protected restore(state: unknown): void {
    this.#all = state as number[];
  }

  protected override tryOut(): Undo {
    const all = this.#all;
    return nestable(() => {
      this.#all = all;
    });
  }
}

bodies(
  'a nested transaction with a rejected change leaves nothing behind for the next one',
  async () => {
    const tango = await logs.open();
    const numbers = await tango.object(Numbers, 'numbers');
    const seen = tango.transactSync(() => {
      for (const [committed, lost] of [
        [1, -1],
        [2, 3],
      ]) {
        numbers.add(committed);
        const part = (): void => {
          if (lost < 0) assert.throws(() => numbers.add(lost), /below 0/);
          else numbers.add(lost);
          throw NESTED_ERROR;
        };
        assert.throws(() => tango.transactSync(part), isOf(NESTED_ERROR));
      }
      return numbers.all;
    });
    assert.equal(seen, [1, 2]);
    assert.equal(numbers.all, [1, 2]);
  },
);

bodies('a change made on a stale view applies to the state at commit time', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const [queue, same] = [await tango.queue<number>('queue'), await other.queue<number>('queue')];
  const stale = { stale: true };
  await same.push(1, 2);
  assert.is(await tango.transact(() => queue.shiftSync(), stale), 1);
  await same.push(3);
  tango.transactSync(() => queue.clearSync(), stale);
  assert.equal([...same], []);
  const tail = tango.log.tailSync();
  assert.is(await tango.transact(() => queue.shiftSync(), stale), undefined);
  assert.is(tango.log.tailSync(), tail);
});

bodies(
  'compareAndSet in a transaction ignores the prototype, realm and symbols of the expected value',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const [register, same] = [await tango.register('register'), await other.register('register')];
    const made = [
      Object.assign(Object.create(null), { city: 'Oslo' }),
      runInNewContext('({ city: "Oslo" })'),
      { city: 'Oslo', [Symbol('of the caller')]: 1 },
    ];
    for (const expected of made) {
      register.setSync({ city: 'Oslo' });
      assert.ok(tango.transactSync(() => register.compareAndSetSync(expected, 'Bergen')));
      assert.equal([register.get(), same.get()], ['Bergen', 'Bergen']);
    }
  },
);

bodies('a transaction throws as soon as its changes exceed the size limit', async () => {
  const tango = await logs.open();
  const map = await tango.map<number, string>('map');
  const tail = tango.log.tailSync();
  const text = 'x'.repeat(100_000);
  let made = 0;
  const tooMuch = (): void => {
    for (made = 0; made < 1000; made++) map.setSync(made, text);
  };
  const error = await errorOf(tango.transact(tooMuch));
  assert.is(error.code, 'ERR_ENTRY_TOO_LARGE');
  assert.match(error.message, '16777216');
  assert.is(made, Math.floor(2 ** 24 / 100_030));
  // Rolled-back changes do not count towards the limit.
  tango.transactSync(() => {
    for (let i = 0; i < 3; i++) assert.throws(() => tango.transactSync(tooMuch), /16777216/);
    map.setSync(0, 'one');
  });
  assert.equal([[...map], tango.log.tailSync()], [[[0, 'one']], tail + 1]);
});

inLongRun(bodies)(
  'after many nested transactions, only those that were not rolled back have an effect',
  async () => {
    const tango = await logs.open();
    const [map, set] = [await tango.map<number, number>('map'), await tango.set<number>('set')];
    const expected = new Map<number, number>();
    tango.transactSync(() => {
      for (let part = 0; part < 40; part++) {
        const shouldCommit = part % 3 !== 1;
        const count = 7 + part ** 2;
        const body = (): void => {
          for (let i = 0; i < count; i++) {
            map.setSync(i, part);
            set.addSync(part * 2000 + i);
            if (shouldCommit) expected.set(i, part);
          }
          if (!shouldCommit) throw NESTED_ERROR;
        };
        if (shouldCommit) tango.transactSync(body);
        else assert.throws(() => tango.transactSync(body), isOf(NESTED_ERROR));
        if (part % 7 === 0) assert.equal([...map], [...expected], `after part ${part}`);
      }
    });
    assert.equal([...map], [...expected]);
    assert.not([...set].some((value) => Math.floor(value / 2000) % 3 === 1));
  },
);

bodies.run();

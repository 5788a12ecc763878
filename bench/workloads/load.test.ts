import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { thrownBy } from '../../shared-memory/testing/fixtures.ts';
import type { Client } from '../define-workload.ts';
import { type LoadTime, paceOf, runLoad, ThreadTime } from './load.ts';
import type { LoadRecord } from './load-record.ts';

const load = suite('load');

/** A fake clock that advances only when a call works or waits. */
class FakeTime implements LoadTime {
  ms = 0;
  turns = 0;

  now(): number {
    return this.ms;
  }

  async yieldToEventLoop(): Promise<void> {
    this.turns++;
  }

  async wait(untilMs: number): Promise<void> {
    this.ms = Math.max(this.ms, untilMs);
  }
}

type Row = readonly [fromMs: number, beganMs: number, endedMs: number];

/** Returns a fake record that stores the times passed to it. */
function recorder(): { rows: Row[]; record: LoadRecord } {
  const rows: Row[] = [];
  const record = {
    add: (beganMs: number, endedMs: number) => rows.push([beganMs, beganMs, endedMs]),
    addPaced: (...row: Row) => rows.push([row[0], row[1], row[2]]),
    addBacklog: () => {},
  };
  return { rows, record: record as unknown as LoadRecord };
}

/** Returns a client whose call i takes `costs[i]` ms. The last cost applies to all later calls. */
function blockingClient(time: FakeTime, costs: readonly number[]): Client {
  let calls = 0;
  return {
    callSync: () => {
      time.ms += costs[Math.min(calls++, costs.length - 1)];
    },
  };
}

/** A store whose calls stay pending until the test completes them. */
class PendingStore {
  readonly waiting: (() => void)[] = [];
  most = 0;
  inFlight = 0;

  readonly client: Client = {
    call: async () => {
      this.most = Math.max(this.most, ++this.inFlight);
      await new Promise<void>((resolve) => this.waiting.push(resolve));
      this.inFlight--;
    },
  };
}

async function microtasks(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

load('starts each call when the previous one completes, until the time is up', async () => {
  const time = new FakeTime();
  const { rows, record } = recorder();
  await runLoad(blockingClient(time, [30]), { endMs: 100, window: 1 }, record, time);
  assert.equal(rows, [
    [0, 0, 30],
    [30, 30, 60],
    [60, 60, 90],
    [90, 90, 120],
  ]);
  assert.ok(time.turns > 1, 'the load yields to the event loop');
});

for (const pace of [undefined, { firstMs: 0, everyMs: 30 }]) {
  const how = pace === undefined ? 'unpaced' : 'paced';
  load(`does not count excluded time, ${how}`, async () => {
    let ms = 0;
    const time = new ThreadTime(() => ms);
    const { rows, record } = recorder();
    const client: Client = {
      callSync: () => {
        ms += 10;
        time.runUntimed(() => {
          ms += 1000;
        });
        ms += 20;
      },
    };
    await runLoad(client, { endMs: 90, window: 1, pace }, record, time);
    assert.equal(rows, [
      [0, 0, 30],
      [30, 30, 60],
      [60, 60, 90],
    ]);
  });
}

load('the clock includes untimed work only on request, and always adds it up', () => {
  let ms = 0;
  const time = new ThreadTime(() => ms);
  const durations = [true, false].map((isIncluded) => {
    time.includeUntimed(isIncluded);
    const startMs = time.now();
    ms += 10;
    time.runUntimed(() => {
      ms += 1000;
    });
    return time.now() - startMs;
  });
  assert.equal([durations, time.untimedMs], [[1010, 10], 2000]);
});

load('measures latency from the scheduled start, and skips no call after a stall', async () => {
  const time = new FakeTime();
  const { rows, record } = recorder();
  const pace = { firstMs: 0, everyMs: 10 };
  const client = blockingClient(time, [1, 35, 1]);
  await runLoad(client, { endMs: 70, window: 1, pace }, record, time);
  assert.equal(rows, [
    [0, 0, 1],
    [10, 10, 45],
    [20, 45, 46],
    [30, 46, 47],
    [40, 47, 48],
    [50, 50, 51],
    [60, 60, 61],
  ]);
});

load('stops on time when it has fallen behind', async () => {
  const time = new FakeTime();
  const { rows, record } = recorder();
  const pace = { firstMs: 0, everyMs: 10 };
  await runLoad(blockingClient(time, [20]), { endMs: 100, window: 1, pace }, record, time);
  assert.equal(rows.length, 5);
  assert.equal(rows[4], [40, 80, 100]);
});

for (const pace of [undefined, { firstMs: 0, everyMs: 1 }]) {
  const how = pace === undefined ? 'unpaced' : 'paced';
  load(`has as many calls in flight as the window allows, ${how}`, async () => {
    const time = new FakeTime();
    const { rows, record } = recorder();
    const store = new PendingStore();
    const ended = runLoad(store.client, { endMs: 100, window: 4, pace }, record, time);
    await microtasks();
    assert.is(store.inFlight, 4);
    store.waiting.shift()?.();
    await microtasks();
    assert.is(store.inFlight, 4, 'the next call starts');
    time.ms = 100;
    for (const end of store.waiting.splice(0)) end();
    await ended;
    assert.equal([store.most, store.inFlight, rows.length], [4, 0, 5]);
    // The fifth call was scheduled for 4 ms, and started when the window had space.
    if (pace !== undefined) assert.equal(rows[4][0], 4);
  });

  load(`rejects with the error of a failed call, ${how}`, async () => {
    const call = async (): Promise<void> => {
      throw new Error('the store failed');
    };
    const client: Client = { call };
    const plan = { endMs: 100, window: 2, pace };
    const error = await thrownBy(runLoad(client, plan, recorder().record, new FakeTime()));
    assert.is((error as Error).message, 'the store failed');
  });
}

load('interleaves the clients at equal intervals', () => {
  const share = { perSecond: 1000, clients: 2 };
  assert.equal(paceOf({ ...share, client: 0 }, 50), { firstMs: 50, everyMs: 2 });
  assert.equal(paceOf({ ...share, client: 1 }, 50), { firstMs: 51, everyMs: 2 });
  assert.equal(paceOf({ ...share, client: 1 }, 50, 100), { firstMs: 150, everyMs: 200 });
});

load.run();

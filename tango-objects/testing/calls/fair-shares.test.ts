/** Tests that consumers make progress beside a producer that never pauses. */
import { stat } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { LogLocations } from '../contract/places.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const TIMEOUT_MS = 60_000;
/** A consumer has to make STEPS steps before the producer has made this many changes for each step. */
const [STEPS, CHANGES_PER_STEP_MAX] = [1000, 25];

/** Calls `step` for each item that it consumes, until the signal is aborted. */
type Consumer = (tango: Tango, step: () => void, signal: AbortSignal) => Promise<unknown>;

const CONSUMERS: Record<string, Consumer> = {
  'take()': async (tango, step, signal) => {
    for (const queue = await tango.queue('queue'); ; step()) await queue.take({ signal });
  },
  'work()': async (tango, step, signal) => (await tango.jobs('jobs')).work(step, { signal }),
  'a feed': async (tango, step, signal) => {
    for await (const _ of tango.changes({ signal })) step();
  },
  'until()': async (tango, step, signal) => {
    const queue = await tango.queue('queue');
    for (let seen = 0; ; seen++, step()) {
      await tango.until(() => queue.length > seen || undefined, { signal });
    }
  },
  'two waiters for a lock': async (tango, step, signal) => {
    const lock = await tango.lock('lock');
    const loop = async (): Promise<never> => {
      for (; ; step()) await (await lock.acquire({ signal })).release();
    };
    await Promise.allSettled([loop(), loop()]);
  },
};

const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1, link: 'direct' });
const test = logs.suite('fair shares');
const places = new LogLocations();

test.after(() => places.close());

for (const place of ['in memory', 'on disk', 'in a shared directory']) {
  for (const [name, consume] of Object.entries(CONSUMERS)) {
    const isShort = place === 'in memory' && ['take()', 'work()'].includes(name);
    (isShort ? test : inLongRun(test))(`${name} beside a loop of changes, ${place}`, async () => {
      const options = await places.newLog(place);
      const durability = place === 'in memory' ? {} : ({ durability: 'later' } as const);
      const tango = await logs.openWithThreads({ ...options, ...durability });
      const [queue, jobs] = [await tango.queue('queue'), await tango.jobs('jobs')];
      const stop = new AbortController();
      let [steps, changes] = [0, 0];
      const consuming = consume(tango, () => void steps++, stop.signal).catch((error) => {
        if (error.code !== 'ERR_ABORTED') throw error;
      });
      // A feed delivers only durable changes, so its start depends on the disk and not on the thread.
      const isFeedOnDisk = name === 'a feed' && place !== 'in memory';
      if (isFeedOnDisk) {
        await Promise.all(Array.from({ length: 2 * STEPS }, () => queue.push(0)));
        await until('the first change', () => steps > 0);
      }
      for (; steps < STEPS && changes < STEPS * CHANGES_PER_STEP_MAX; changes++) {
        await (name === 'work()' ? jobs.add(changes) : queue.push(changes));
      }
      const stepsMeanwhile = steps;
      stop.abort();
      await within(TIMEOUT_MS, 'the end of the consumer', consuming);
      assert.ok(stepsMeanwhile >= STEPS, `steps=${stepsMeanwhile}, changes=${changes}`);
    });
  }
}

test('timers and I/O run, and two loops of changes both make progress', async () => {
  const queue = await (await logs.open()).queue('queue');
  let isWaiting = true;
  const counts = [0, 0];
  const loop = async (index: number): Promise<void> => {
    for (; isWaiting || Math.min(...counts) < STEPS; counts[index]++) await queue.push(index);
  };
  const loops = [loop(0), setTimeout(1).then(() => loop(1))];
  await stat('.');
  isWaiting = false;
  await within(TIMEOUT_MS, 'the loops', Promise.all(loops));
  assert.is(queue.length, counts[0] + counts[1]);
});

for (const kind of ['shiftSync()', 'shift()', 'take()', 'work()'] as const) {
  test(`a thread that falls behind in ${kind} makes only the producers of its queue yield`, async () => {
    const owner = await logs.open();
    const clients = [owner, await logs.attach(owner), await logs.attach(owner)];
    const [producer, consumer, otherConsumer] = await Promise.all(
      clients.map(async (tango) => {
        const [queue, jobs] = [await tango.queue('queue'), await tango.jobs('jobs')];
        const work = (stop = new AbortController()) =>
          jobs.work(() => stop.abort(), { signal: stop.signal });
        const calls = {
          'shiftSync()': () => queue.length > 0 && queue.shiftSync(),
          'shift()': () => queue.length > 0 && queue.shift(),
          'take()': () => queue.take(),
          'work()': work,
        };
        const add = () => (kind === 'work()' ? jobs.addSync(0) : queue.pushSync(0));
        return { add, remove: calls[kind], priority: viewsOf(tango).priority };
      }),
    );
    const bystander = await logs.attach(owner);
    await (await bystander.counter('counter')).add();
    for (let i = 0; i < 10; i++) producer.add();
    await otherConsumer.remove();
    assert.not(producer.priority.mustYield, 'a small backlog');
    for (let i = 0; i < 100; i++) producer.add();
    await consumer.remove();
    // Stay a consumer, however long this test takes.
    otherConsumer.priority.onConsume(Number.POSITIVE_INFINITY);
    const priorities = [producer.priority, otherConsumer.priority, viewsOf(bystander).priority];
    assert.equal(
      priorities.map(({ mustYield }) => mustYield),
      [true, false, false],
    );
    producer.add();
    assert.not(
      producer.priority.mustYield,
      'the producer revokes the priority of an idle consumer',
    );
  });
}

test.run();

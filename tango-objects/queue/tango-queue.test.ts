/** Tests what the shared object contract does not cover for queues: waiting, and threads that die. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { FIRST_OBJECT_ID } from '../../runtime/objects/base/checkpoint-index.ts';
import { IS_LONG, inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { attach, type Tango } from '../tango.ts';
import {
  END_MARK,
  type QueueRole,
  type QueueWorkerData,
  READY,
} from '../testing/objects/queue-worker.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { feedOf } from '../testing/support/readers.ts';
import { attachScripted, updateOf } from '../testing/support/scripted-tango.ts';
import { TangoQueue } from './tango-queue.ts';

const DEADLINE_MS = 30_000;
const WORKER = new URL(
  `../testing/objects/queue-worker${extname(import.meta.filename)}`,
  import.meta.url,
);

const queues = suite('queue');
const logs = new OpenedLogs({ logBytes: 2 ** 22, compaction: false, link: 'direct' });
let tango: Tango;
let other: Tango;
let names = 0;

queues.before(async () => {
  tango = await logs.openWithThreads();
  other = logs.add(await attach(tango.handle, { link: 'mailbox' }));
});

queues.after(() => logs.close());

/** Opens a new queue in both clients. */
async function twoQueues<T = number>() {
  const name = `q${++names}`;
  return { queue: await tango.queue<T>(name), same: await other.queue<T>(name) };
}

queues('take() waits, and receives the elements of another client in order', async () => {
  const { queue, same } = await twoQueues();
  const takes = [queue.take(), queue.take(), queue.take()];
  await same.push(1);
  assert.is(await within(DEADLINE_MS, 'the first', takes[0]), 1);
  await same.push(2, 3, 4);
  assert.equal(await within(DEADLINE_MS, 'the others', Promise.all(takes)), [1, 2, 3]);
  assert.is(await queue.take(), 4, 'there already');
  assert.equal([queue.length, same.length], [0, 0]);
});

queues('accepts undefined as an element', async () => {
  const { queue, same } = await twoQueues<number | undefined>();
  await same.push(undefined, 1);
  assert.equal([queue.length, queue.peek(), [...queue]], [2, undefined, [undefined, 1]]);
  assert.is(await within(DEADLINE_MS, 'it', queue.take()), undefined);
  assert.equal([same.length, await same.take()], [1, 1]);
});

queues('the takes of one thread send no more shifts than there are elements', async () => {
  const { queue, same } = await twoQueues();
  const from = tango.log.tailSync();
  const count = 30;
  const takes = Array.from({ length: count }, () => same.take());
  for (let i = 0; i < count; i += 3) await queue.push(i, i + 1, i + 2);
  const taken = await within(DEADLINE_MS, 'all', Promise.all(takes));
  assert.equal(taken, Array.from(taken.keys()));
  const reported = await feedOf(tango, queue.name, from);
  assert.is(reported.filter((one) => 'shift' in (one as object)).length, count);
});

queues('does not claim an element that another take of the thread has claimed', async () => {
  const { queue, same } = await twoQueues();
  await queue.push(0);
  const from = tango.log.tailSync();
  // Stalling the sequencer keeps requests over the mailbox link in flight.
  const stalled = tango.stall('sequencer', 300);
  await tango.actorStats();
  const takes = Array.from({ length: 5 }, () => same.take());
  assert.is(await within(DEADLINE_MS, 'the first', takes[0]), 0);
  await within(DEADLINE_MS, 'the sequencer', stalled);
  await queue.push(1, 2, 3, 4);
  assert.equal(await within(DEADLINE_MS, 'the others', Promise.all(takes)), [0, 1, 2, 3, 4]);
  const reported = await feedOf(tango, queue.name, from);
  assert.is(reported.filter((one) => 'shift' in (one as object)).length, 5);
});

queues('an aborted take removes no element', async () => {
  const { queue, same } = await twoQueues();
  const controller = new AbortController();
  const waits = codeOf(() => queue.take({ signal: controller.signal }));
  const patient = queue.take();
  await queue.push();
  controller.abort();
  assert.is(await within(DEADLINE_MS, 'the end', waits), 'ERR_ABORTED');
  await same.push(1, 2);
  assert.is(await within(DEADLINE_MS, 'the other', patient), 1);
  assert.is(await codeOf(() => queue.take({ signal: controller.signal })), 'ERR_ABORTED');
  assert.equal([...same], [2]);
});

queues('a take can be aborted while it is queued behind another take', async () => {
  const { queue, same } = await twoQueues();
  const controller = new AbortController();
  const first = queue.take();
  const second = codeOf(() => queue.take({ signal: controller.signal }));
  const third = queue.take();
  controller.abort();
  assert.is(await within(DEADLINE_MS, 'the one that leaves', second), 'ERR_ABORTED');
  await same.push(1, 2);
  assert.equal(await within(DEADLINE_MS, 'the others', Promise.all([first, third])), [1, 2]);
});

queues('a take that loses an element to another thread waits for the next element', async () => {
  const { queue, same } = await twoQueues();
  const rounds = 80;
  let late = 0;
  for (let round = 0; round < rounds; round++) {
    await queue.push(round);
    const taken = queue.take();
    // Vary the delay, so that the shift comes before, during or after the take's own shift.
    for (let turns = round >> 1; turns > 0; turns--) await null;
    const isLate = (round % 2 === 0 ? same : queue).shiftSync() === round;
    if (isLate) {
      late++;
      await same.push(-round);
    }
    assert.is(await within(DEADLINE_MS, 'the take', taken), isLate ? -round : round);
  }
  assert.ok(late > 0 && late < rounds, `each of the two is faster sometimes: late=${late}`);
});

queues(
  'delivers each element once or leaves it queued, whenever the signal is aborted',
  async () => {
    const { queue, same } = await twoQueues();
    const count = 200;
    const given: number[] = [];
    const takes: Promise<string>[] = [];
    for (let i = 0; i < count; i++) {
      const controller = new AbortController();
      const taker = i % 2 === 0 ? queue : same;
      takes.push(
        codeOf(async () => {
          given.push(await taker.take({ signal: controller.signal }));
        }),
      );
      const pushed = i % 3 === 0 ? same.push(i) : queue.push(i);
      // Abort after a varying number of microtasks.
      for (let turns = i % 25; turns > 0; turns--) await null;
      controller.abort();
      await pushed;
    }
    const ends = await within(DEADLINE_MS, 'the takes', Promise.all(takes));
    assert.equal(new Set(ends), new Set(['none', 'ERR_ABORTED']), 'both happen');
    const all = [...given, ...queue].sort((a, b) => a - b);
    assert.equal(all, Array.from(all.keys()));
    assert.is(all.length, count);
  },
);

queues('closing the log rejects a waiting take and removes no element', async () => {
  const { queue } = await twoQueues();
  const third = await logs.attach(tango);
  const same = await third.queue<number>(queue.name);
  const waits = codeOf(() => same.take());
  await queue.push();
  await third.close();
  assert.is(await within(DEADLINE_MS, 'the end', waits), 'ERR_CLOSED');
  await queue.push(1);
  assert.is(queue.length, 1);
});

queues('completes a shift that was called before close()', async () => {
  const { queue } = await twoQueues();
  const third = await logs.attach(tango);
  const same = await third.queue<number>(queue.name);
  await queue.push(1);
  const shifted = same.shift();
  await third.close();
  assert.is(await within(DEADLINE_MS, 'it', shifted), 1);
});

queues('notices a signal that is aborted during a claim that another thread wins', async () => {
  const own = await logs.open();
  const queue = await own.queue<number>('q');
  const client = logs.add(await attachScripted(own.handle));
  const same = await client.queue<number>('q');
  const stop = new AbortController();
  const takes = [same.take({ signal: stop.signal }), same.take()];
  const before = (): void => {
    queue.shiftSync();
    stop.abort();
  };
  client.aroundAppend(FIRST_OBJECT_ID, { before });
  await queue.push(1);
  assert.is(
    await within(
      DEADLINE_MS,
      'the abort',
      codeOf(() => takes[0]),
    ),
    'ERR_ABORTED',
  );
  await queue.push(2);
  assert.is(await within(DEADLINE_MS, 'the next', takes[1]), 2);
  const last = codeOf(() => same.take());
  client.write(updateOf(FIRST_OBJECT_ID, null));
  assert.is(await within(DEADLINE_MS, 'the end', last), 'ERR_UNSUPPORTED', 'its view has failed');
});

queues('rejects take() in a transaction and in a snapshot', async () => {
  const { queue } = await twoQueues();
  const body = (): void => {
    queue.pushSync(1);
    void queue.take();
  };
  assert.is(await codeOf(() => tango.transactSync(body)), 'ERR_UNSUPPORTED');
  assert.is(await codeOf(() => tango.transact(body)), 'ERR_UNSUPPORTED');
  assert.is(queue.length, 0, 'the transaction has failed');
  await queue.push(1);
  const past = await (await tango.at(tango.log.tailSync())).queue(queue.name);
  assert.is(past.length, 1);
  assert.is(await codeOf(() => past.take()), 'ERR_UNSUPPORTED');
  for (const options of [{ sginal: 1 }, { signal: 1 }, 1]) {
    assert.is(await codeOf(() => queue.take(options as never)), 'ERR_INVALID_ARGUMENT');
  }
});

queues('pushes and shifts many elements, also speculatively', async () => {
  const { queue, same } = await twoQueues();
  let pushed = 0;
  let shifted = 0;
  const push = (): void => queue.pushSync(pushed++);
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 150; i++) push();
    for (let i = 0; i < 60; i++) assert.is(same.shiftSync(), shifted++);
    const [first, next] = [shifted, pushed];
    const body = (end: () => void) => (): void => {
      [shifted, pushed] = [first, next];
      for (let i = 0; i < 70; i++) assert.is(queue.shiftSync(), shifted++);
      for (let i = 0; i < 70; i++) push();
      assert.is(queue.length, pushed - shifted);
      end();
    };
    const abandon = (): void => {
      throw new Error('given up');
    };
    assert.throws(() => tango.transactSync(body(abandon)), /given up/);
    tango.transactSync(body(() => {}));
    assert.equal([queue.length, same.peek()], [pushed - shifted, shifted]);
  }
  const rest = Array.from({ length: pushed - shifted }, (_, i) => shifted + i);
  assert.equal([...same], rest);
});

queues('reports only effective pushes, shifts and clears in a feed', async () => {
  const { queue } = await twoQueues();
  const from = tango.log.tailSync();
  queue.pushSync(1, 2);
  queue.shiftSync();
  queue.clearSync();
  assert.is(queue.shiftSync(), undefined);
  queue.clearSync();
  const reported = await feedOf(tango, queue.name, from);
  assert.equal(reported, [{ push: [1, 2] }, { shift: true }, { clear: true }]);
  assert.equal(TangoQueue.describe([2]), { clear: true });
});

/** A worker thread that uses the queue, and the elements that it has reported. */
class QueueWorker {
  readonly reported: number[] = [];
  readonly ready: Promise<unknown>;
  readonly exit: Promise<unknown>;
  readonly role: QueueRole;
  isKilled = false;
  readonly #worker: Worker;

  constructor(workerData: QueueWorkerData, onReport: (from: QueueWorker) => void) {
    this.role = workerData.role;
    this.#worker = new Worker(WORKER, { workerData });
    this.ready = once(this.#worker, 'message');
    this.exit = once(this.#worker, 'exit');
    this.#worker.on('message', (element: number) => {
      if (element === READY) return;
      this.reported.push(element);
      onReport(this);
    });
  }

  /** Terminates the worker at whatever point it has reached. */
  kill(): void {
    this.isKilled = true;
    void this.#worker.terminate();
  }
}

inLongRun(queues)(
  'neither loses nor duplicates elements when producers and consumers are killed',
  async () => {
    const { queue } = await twoQueues();
    const moved = await tango.map<number, number>('moved by workers');
    const COUNT = IS_LONG ? 150 : 30;
    const data = { handle: tango.handle, queue: queue.name, moved: moved.name };
    let workerCount = 0;
    const startWorker = (
      role: QueueRole,
      first: number,
      onReport: (from: QueueWorker) => void,
    ): QueueWorker => {
      const link = workerCount++ % 2 === 0 ? 'mailbox' : 'direct';
      return new QueueWorker({ ...data, link, role, first, end: first + COUNT }, onReport);
    };
    const consumer = (role: QueueRole): QueueWorker => startWorker(role, 0, () => {});
    const consumers = [consumer('taker'), consumer('taker'), consumer('mover')];
    await within(DEADLINE_MS, 'the consumers', Promise.all(consumers.map(({ ready }) => ready)));
    let acknowledgements = 0;
    const producers = [0, 1, 2, 3].map((i) =>
      startWorker('producer', i * COUNT, (from) => {
        if (from.reported.length === [COUNT / 3, 0.6 * COUNT][i]) from.kill();
        const victim = [undefined, (2 * COUNT) / 3, (4 * COUNT) / 3].indexOf(++acknowledgements);
        if (victim < 0) return;
        consumers[victim].kill();
        consumers.push(consumer(consumers[victim].role));
      }),
    );
    await within(DEADLINE_MS, 'the producers', Promise.all(producers.map(({ exit }) => exit)));
    const living = consumers.filter(({ isKilled }) => !isKilled);
    await queue.push(...living.map(() => END_MARK));
    await within(DEADLINE_MS, 'the consumers', Promise.all(living.map(({ exit }) => exit)));

    assert.equal([...queue], []);
    // `moved` may be empty if the takers were faster than the movers.
    assert.ok(
      [...moved.values()].every((times) => times === 1),
      'each is moved once',
    );
    const takers = consumers.filter(({ role }) => role === 'taker');
    const given = [...takers.flatMap(({ reported }) => reported), ...moved.keys()];
    assert.is(new Set(given).size, given.length, 'each is given once');
    const acknowledged = producers.flatMap(({ reported }) => reported);
    const found = new Set(given);
    const lost = acknowledged.filter((element) => !found.has(element));
    assert.ok(lost.length <= 1, `only the killed taker may lose an element: ${lost}`);
    // A push that was in flight when its producer died may have reached the log.
    assert.ok(found.size - (acknowledged.length - lost.length) <= 2, 'one for each producer');
    for (const { reported } of consumers) {
      for (let i = 0; i < 4; i++) {
        const ofOne = reported.filter((element) => Math.floor(element / COUNT) === i);
        assert.equal(
          ofOne,
          ofOne.slice().sort((a, b) => a - b),
          'in the order of its producer',
        );
      }
    }
    const sizes = [...producers, ...consumers].map(({ isKilled }) => isKilled);
    assert.equal(sizes.filter(Boolean).length, 4, 'four threads were killed');
  },
);

queues.run();

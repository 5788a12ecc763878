import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Idle, type PollTask, SpinPolicy } from './idle.ts';
import { within } from './testing/within.ts';
import { allocateThreadTable, ThreadTable } from './thread-table.ts';
import { DOORBELL_OFFSET, THREAD_TABLE_HEADER_BYTES } from './thread-table-layout.ts';
import { WORD_BYTES } from './words.ts';

const THREAD = 0;
const LATEST_MS = 8000;
/**
 * An uninterrupted sleep lasts 500 ms, so this many would exceed LATEST_MS. A test that finishes in time
 * therefore proves that the thread was woken.
 */
const SLEEPS = 20;

const idle = suite('idle');

/** A Duty that is idle by default, and records the calls that it receives. */
class TestDuty implements PollTask {
  turns = 0;
  rests = 0;
  turnsAsleep = 0;
  asleep = false;
  stopped = false;
  yieldsAfterWork = (): boolean => false;
  /** The body of a poll. Returns true if it did any work. */
  work = (): boolean => false;
  timerMs = Number.POSITIVE_INFINITY;
  onRest = (): void => {};

  poll(): boolean {
    this.turns++;
    if (this.asleep) this.turnsAsleep++;
    return this.work();
  }

  shouldContinue(): boolean {
    return !this.stopped;
  }

  msUntilTimer(): number {
    return this.timerMs;
  }

  onSleepChange(asleep: boolean): void {
    this.asleep = asleep;
    if (!asleep) return;
    this.rests++;
    this.onRest();
  }
}

interface Bench {
  readonly buffer: SharedArrayBuffer;
  readonly threads: ThreadTable;
  readonly loop: Idle;
  readonly duty: TestDuty;
}

function fresh(): Bench {
  const buffer = allocateThreadTable(2);
  const threads = new ThreadTable(buffer);
  return { buffer, threads, loop: new Idle(threads, THREAD), duty: new TestDuty() };
}

/** Resolves when the duty goes to sleep for the `rest`-th time. */
function atSleep(duty: TestDuty, sleepNumber: number): Promise<void> {
  return within(
    LATEST_MS,
    `sleep ${sleepNumber}`,
    new Promise((resolve) => {
      duty.onRest = () => {
        if (duty.rests >= sleepNumber) resolve();
      };
      duty.onRest();
    }),
  );
}

function drive(loop: Idle, duty: PollTask, done: () => boolean): void {
  const latest = performance.now() + LATEST_MS;
  loop.runSync(duty, () => done() || performance.now() > latest);
  assert.ok(done(), 'drive() ends');
}

/** Stops run(), and resolves when it has stopped. */
async function stop({ threads, loop, duty }: Bench): Promise<void> {
  duty.stopped = true;
  const latest = performance.now() + LATEST_MS;
  while (loop.running) {
    threads.wake(THREAD);
    assert.ok(performance.now() < latest, 'run() ends');
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Rings the doorbell each time the shared sleep count increases, SLEEPS times, and then sets a flag. */
const RINGER = `
const { workerData } = require('node:worker_threads');
import(workerData.module).then(({ ThreadTable }) => {
  const threads = new ThreadTable(workerData.buffer);
  const words = new Int32Array(workerData.words);
  for (let rest = 0; rest < workerData.sleeps; rest++) {
    while (Atomics.load(words, 0) <= rest) Atomics.wait(words, 0, rest, 1000);
    if (rest === workerData.sleeps - 1) Atomics.store(words, 1, 1);
    threads.wake(workerData.thread);
  }
});
`;

/** Starts the RINGER worker, and makes the duty report each sleep to it and poll its flag. */
function ringer({ buffer, duty }: Bench): { worker: Worker; rung: () => boolean } {
  const shared = new SharedArrayBuffer(2 * WORD_BYTES);
  const words = new Int32Array(shared);
  duty.onRest = () => {
    Atomics.add(words, 0, 1);
    Atomics.notify(words, 0);
  };
  const extension = extname(fileURLToPath(import.meta.url));
  const module = new URL(`./thread-table${extension}`, import.meta.url).href;
  const workerData = { buffer, words: shared, module, thread: THREAD, sleeps: SLEEPS };
  const worker = new Worker(RINGER, { eval: true, workerData });
  return { worker, rung: () => Atomics.load(words, 1) === 1 };
}

idle('drives a duty until it is done', () => {
  const { loop, duty } = fresh();
  duty.work = () => true;
  drive(loop, duty, () => duty.turns === 10);
  assert.is(duty.turns, 10);
  assert.is(duty.rests, 0, 'the loop does not sleep while there is work');
});

idle('does not poll if it is already done', () => {
  const { loop, duty } = fresh();
  drive(loop, duty, () => true);
  assert.is(duty.turns, 0);
});

idle('sleeps in drive() when there is no work', () => {
  const { loop, duty, threads } = fresh();
  duty.timerMs = 1;
  drive(loop, duty, () => duty.rests > 0);
  assert.is(duty.turnsAsleep, 0);
  assert.is(duty.asleep, false);
  const heard = threads.prepareToSleep(THREAD);
  threads.markAwake(THREAD);
  threads.wake(THREAD);
  assert.is(threads.prepareToSleep(THREAD), heard, 'it is left awake');
});

idle('finds work that arrives while it marks itself as sleeping', () => {
  const { loop, duty, threads } = fresh();
  let done = false;
  // The work arrives just as the thread marks itself as sleeping, so only the last poll finds it.
  const prepareToSleep = threads.prepareToSleep.bind(threads);
  threads.prepareToSleep = (thread) => {
    duty.work = () => {
      done = true;
      return true;
    };
    return prepareToSleep(thread);
  };
  drive(loop, duty, () => done);
  assert.is(duty.rests, 0);
});

idle('resumes drive() when another thread rings', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  const { worker, rung } = ringer(bench);
  try {
    drive(loop, duty, rung);
    assert.is(duty.rests, SLEEPS, 'each wake-up ended one sleep');
  } finally {
    await worker.terminate();
  }
});

idle('resumes drive() when a timer is due', () => {
  const { loop, duty } = fresh();
  duty.timerMs = 1;
  const done = (): boolean => duty.rests >= SLEEPS;
  drive(loop, duty, done);
});

idle('runs a single loop on the event loop until the duty stops it', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  assert.is(loop.running, false);
  loop.run(duty);
  loop.run(duty);
  assert.is(loop.running, true);
  assert.is(duty.turns, 0, 'run() does not poll synchronously');
  await atSleep(duty, 1);
  assert.ok(loop.asleep);
  await stop(bench);
  assert.is(loop.running, false);
  assert.is(loop.asleep, false);
  const { turns } = duty;
  await new Promise((resolve) => setTimeout(resolve, 5));
  assert.is(duty.turns, turns, 'polling has stopped');
});

idle('may run again after it has ended', async () => {
  const bench = fresh();
  bench.loop.run(bench.duty);
  await atSleep(bench.duty, 1);
  await stop(bench);
  const { turns } = bench.duty;
  bench.duty.stopped = false;
  bench.loop.run(bench.duty);
  await atSleep(bench.duty, bench.duty.rests + 1);
  assert.ok(bench.duty.turns > turns);
  await stop(bench);
});

idle('does not poll while it sleeps', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  loop.run(duty);
  await atSleep(duty, 1);
  for (let check = 0; check < 20; check++) {
    const { turns, rests } = duty;
    assert.is(loop.asleep, duty.asleep);
    await new Promise((resolve) => setTimeout(resolve, 2));
    if (duty.rests === rests && duty.asleep) assert.is(duty.turns, turns);
  }
  assert.is(duty.turnsAsleep, 0);
  await stop(bench);
});

idle('wakes from each sleep when another thread rings', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  const { worker, rung } = ringer(bench);
  try {
    const woken = new Promise<void>((resolve) => {
      duty.work = () => {
        if (rung()) resolve();
        return false;
      };
    });
    loop.run(duty);
    await within(LATEST_MS, `${SLEEPS} wake-ups are received`, woken);
    assert.ok(duty.rests >= SLEEPS);
  } finally {
    await stop(bench);
    await worker.terminate();
  }
});

idle('wakes from each sleep when a timer is due', async () => {
  const bench = fresh();
  bench.duty.timerMs = 1;
  bench.loop.run(bench.duty);
  await atSleep(bench.duty, SLEEPS);
  await stop(bench);
});

idle('yields to the event loop after work if the duty asks for that', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  const order: string[] = [];
  duty.yieldsAfterWork = () => true;
  duty.work = () => {
    if (order.length >= 6) return false;
    order.push('turn');
    setImmediate(() => order.push('other'));
    return true;
  };
  loop.run(duty);
  await atSleep(duty, 1);
  assert.equal(order, ['turn', 'other', 'turn', 'other', 'turn', 'other']);
  await stop(bench);
});

idle('yields to the event loop during continuous work', async () => {
  const bench = fresh();
  const { loop, duty } = bench;
  duty.work = () => true;
  loop.run(duty);
  // The first timer may fire before the first poll.
  for (let timer = 0; timer < 3; timer++) {
    const fired = new Promise((resolve) => setTimeout(resolve, 1));
    await within(LATEST_MS, 'a timer of the thread', fired);
  }
  assert.ok(duty.turns > 0);
  assert.is(duty.rests, 0);
  await stop(bench);
});

idle('frees its core while it waits, for machines with more busy threads than cores', async () => {
  const cores = availableParallelism();
  const threads = new ThreadTable(allocateThreadTable(cores + 2));
  for (let other = 1; other < cores + 2; other++) threads.setActive(other, true);
  const [loop, duty] = [new Idle(threads, THREAD), new TestDuty()];
  // Each poll takes at least 1 µs, so that fast code cannot raise the number of polls in a brief spin.
  duty.work = () => {
    for (const endMs = performance.now() + 0.001; performance.now() < endMs; );
    return false;
  };
  loop.run(duty);
  await atSleep(duty, 1);
  // Spinning would make up to 2,000 polls by then. A slow machine only lowers the number.
  assert.ok(duty.turns < 500, `${duty.turns} turns until its first sleep`);
  duty.turns = 0;
  drive(loop, duty, () => duty.rests > 1);
  assert.ok(duty.turns < 500, `${duty.turns} turns until it sleeps in drive()`);
  await stop({ buffer: new SharedArrayBuffer(0), threads, loop, duty });
});

idle('still wakes run() after drive() has polled in between', async () => {
  const bench = fresh();
  const { loop, duty, threads, buffer } = bench;
  const doorbell = (THREAD_TABLE_HEADER_BYTES + DOORBELL_OFFSET) / WORD_BYTES;
  const rings = (): number => Atomics.load(new Int32Array(buffer), doorbell);
  loop.run(duty);
  await atSleep(duty, 1);
  const driven = new TestDuty();
  driven.timerMs = 1;
  drive(loop, driven, () => driven.rests > 0);
  assert.ok(loop.asleep, 'run() is still asleep');
  const before = rings();
  threads.wake(THREAD);
  assert.is(rings(), before + 1, 'it is known to sleep');
  await atSleep(duty, 2);
  await stop(bench);
});

/** Runs `count` waits, and returns how many of them spun. Work arrives during the spin if `isPrompt`. */
function countSpins(policy: SpinPolicy, count: number, isPrompt: boolean): number {
  let spins = 0;
  for (let i = 0; i < count; i++) {
    if (policy.shouldSpin()) spins++;
    while (!isPrompt && policy.shouldSpin());
    policy.endWait();
  }
  return spins;
}

idle('stops spinning while spins find no work, and resumes when a probe does', () => {
  let nowMs = 0;
  const policy = new SpinPolicy(() => nowMs++);
  assert.is(countSpins(policy, 100, true), 100);
  assert.ok(countSpins(policy, 1000, false) < 15);
  countSpins(policy, 300, true);
  assert.is(countSpins(policy, 100, true), 100);
});

idle.run();

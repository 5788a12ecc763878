import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { enterFlight, inFlight, leaveFlight } from './testing/flights.ts';
import { within } from './testing/within.ts';
import { allocateThreadTable, NO_THREAD, ThreadTable } from './thread-table.ts';
import {
  DOORBELL_OFFSET,
  FLIGHTS_OFFSET,
  HEARTBEAT_OFFSET,
  SLEEPS_OFFSET,
  THREAD_RECORD_BYTES,
  THREAD_TABLE_HEADER_BYTES,
  ThreadState,
} from './thread-table-layout.ts';
import { WORD_BYTES } from './words.ts';

const { FREE, ALIVE, EXITED } = ThreadState;
const THREADS = 4;
const LATEST_MS = 10_000;

const threadTable = suite('thread table');

function freshTable(threads = THREADS): ThreadTable {
  return new ThreadTable(allocateThreadTable(threads));
}

function wordOf(thread: number, offset: number): number {
  return (THREAD_TABLE_HEADER_BYTES + thread * THREAD_RECORD_BYTES + offset) / WORD_BYTES;
}

threadTable('is a table of free, idle threads in fresh memory', () => {
  const table = freshTable();
  assert.is(table.count, THREADS);
  assert.is(table.membershipVersion(), 0);
  for (let thread = 0; thread < THREADS; thread++) {
    assert.is(table.state(thread), FREE);
    assert.not(inFlight(table, thread));
    assert.is(table.incarnation(thread), 0);
    assert.is(table.heartbeat(thread), 0);
    assert.not(table.isServing(thread));
  }
});

threadTable('knows the end of the indexes that have ever had a tenant', () => {
  const table = freshTable();
  const ends = [table.claimedEnd()];
  for (const thread of [2, 0, 3]) {
    table.release(table.claim(thread, THREADS));
    ends.push(table.claimedEnd());
  }
  assert.equal(ends, [0, 3, 3, 4]);
});

threadTable('gives each claimer an index of its own, within the range it asked for', () => {
  const table = freshTable();
  assert.is(table.claim(2, 4), 2);
  assert.is(table.claim(2, 4), 3);
  assert.is(table.claim(2, 4), NO_THREAD);
  assert.is(table.claim(0, 4), 0);
  assert.equal(
    [0, 1, 2, 3].map((thread) => table.state(thread)),
    [ALIVE, FREE, ALIVE, ALIVE],
  );
});

threadTable('issues no incarnation when the table is full', () => {
  const table = freshTable();
  for (let thread = 0; thread < THREADS - 1; thread++) table.claim(thread, thread + 1);
  for (let i = 0; i < 100; i++) assert.is(table.claim(0, THREADS - 1), NO_THREAD);
  assert.is(table.claim(0, THREADS), THREADS - 1);
  assert.is(table.incarnation(THREADS - 1), THREADS);
});

threadTable('reuses a released index under a new incarnation', () => {
  const table = freshTable();
  const seen = new Set<number>();
  for (let tenant = 0; tenant < 20; tenant++) {
    const thread = table.claim(1, 2);
    assert.is(thread, 1);
    assert.ok(table.incarnation(thread) > 0);
    seen.add(table.incarnation(thread));
    table.release(thread);
    assert.is(table.state(thread), FREE);
    assert.is(table.incarnation(thread), 0);
  }
  assert.is(seen.size, 20);
});

threadTable('does not reuse the index of an exited thread that is not released', () => {
  const table = freshTable();
  const thread = table.claim(0, 1);
  const incarnation = table.incarnation(thread);
  assert.ok(table.markExited(thread, incarnation));
  assert.is(table.state(thread), EXITED);
  assert.is(table.incarnation(thread), incarnation, 'an exited thread can still be identified');
  assert.is(table.claim(0, 1), NO_THREAD);
});

threadTable('changes its membership version whenever a thread comes or goes', () => {
  const table = freshTable();
  const versions = [table.membershipVersion()];
  const note = (): number => versions.push(table.membershipVersion());
  table.claim(0, 1);
  note();
  table.claim(1, 2);
  note();
  table.release(1);
  note();
  table.markExited(0, table.incarnation(0));
  note();
  assert.is(new Set(versions).size, 5);
  table.claim(0, 1);
  assert.is(table.membershipVersion(), versions[4], 'no thread has joined');
});

threadTable('counts flights, and is in flight while the count is odd', () => {
  const table = freshTable();
  const first = table.flight(1);
  enterFlight(table, 1);
  assert.ok(inFlight(table, 1));
  assert.not(inFlight(table, 0));
  assert.is(table.flight(1), first + 1);
  leaveFlight(table, 1);
  assert.not(inFlight(table, 1));
  assert.is(table.flight(1), first + 2);
  enterFlight(table, 1);
  assert.is(table.flight(1), first + 3);
});

threadTable('rejects entering a flight twice and leaving it twice', () => {
  const table = freshTable();
  assert.throws(() => leaveFlight(table, 1), /must follow enter/);
  enterFlight(table, 1);
  assert.throws(() => enterFlight(table, 1), /must not start in flight/);
  leaveFlight(table, 1);
  assert.throws(() => leaveFlight(table, 1), /must follow enter/);
});

threadTable('counts flights across the wrap', () => {
  const buffer = allocateThreadTable(THREADS);
  const table = new ThreadTable(buffer);
  for (const count of [2 ** 31 - 2, -2]) {
    new Int32Array(buffer)[wordOf(2, FLIGHTS_OFFSET)] = count;
    enterFlight(table, 2);
    assert.ok(inFlight(table, 2));
    assert.is(table.flight(2), count + 1);
    leaveFlight(table, 2);
    assert.not(inFlight(table, 2));
    assert.is(table.flight(2), (count + 2) | 0);
  }
});

threadTable('clears the switches of a thread that left or died', () => {
  const table = freshTable();
  const clears = {
    release: (thread: number) => table.release(thread),
    markExited: (thread: number) => table.markExited(thread, table.incarnation(thread)),
  };
  for (const [name, clear] of Object.entries(clears)) {
    const thread = table.claim(0, THREADS);
    enterFlight(table, thread);
    const heard = table.prepareToSleep(thread);
    table.setActive(thread, true);
    const flight = table.flight(thread);
    clear(thread);
    assert.is(table.flight(thread), flight + 1, `${name} ends the flight`);
    assert.not(table.isServing(thread), name);
    table.wake(thread);
    assert.is(table.prepareToSleep(thread), heard, `${name}: a dead thread is not woken`);
  }
});

threadTable('records an exit once, however many threads report it', () => {
  const table = freshTable();
  const thread = table.claim(0, 1);
  const incarnation = table.incarnation(thread);
  assert.not(
    table.markExited(thread, incarnation + 1),
    'the index has no thread with that incarnation',
  );
  assert.is(table.state(thread), ALIVE);
  assert.ok(table.markExited(thread, incarnation));
  assert.not(table.markExited(thread, incarnation), 'another thread was faster');
  assert.is(table.state(thread), EXITED);
});

threadTable('does not affect the next tenant when an exit is reported late', () => {
  const table = freshTable();
  const thread = table.claim(0, 1);
  const dead = table.incarnation(thread);
  enterFlight(table, thread);
  assert.ok(table.markExited(thread, dead));
  table.release(thread);
  assert.not(table.markExited(thread, dead), 'the index is free');
  assert.is(table.state(thread), FREE);
  assert.is(table.claim(0, 1), thread);
  enterFlight(table, thread);
  const version = table.membershipVersion();
  assert.not(table.markExited(thread, dead));
  assert.is(table.state(thread), ALIVE);
  assert.ok(inFlight(table, thread));
  assert.is(table.membershipVersion(), version);
});

threadTable('begins idle and awake for the next tenant, whatever the last one left', () => {
  const table = freshTable();
  enterFlight(table, 1);
  table.prepareToSleep(1);
  table.claim(1, 2);
  assert.not(inFlight(table, 1));
  const heard = table.prepareToSleep(1);
  table.markAwake(1);
  table.wake(1);
  assert.is(table.prepareToSleep(1), heard, 'a thread that is awake is not notified');
});

threadTable('tolerates setting the sleeping and active flags twice', () => {
  const buffer = allocateThreadTable(THREADS);
  const table = new ThreadTable(buffer);
  const sleeps = wordOf(1, SLEEPS_OFFSET);
  for (const [sleeping, expected] of [
    [true, 1],
    [true, 1],
    [false, 2],
    [false, 2],
    [true, 3],
  ] as const) {
    if (sleeping) table.prepareToSleep(1);
    else table.markAwake(1);
    assert.is(new Int32Array(buffer)[sleeps], expected);
    table.setActive(1, sleeping);
    assert.is(table.isServing(1), sleeping);
  }
});

threadTable('counts heartbeats and wake-ups across the wrap', () => {
  const buffer = allocateThreadTable(THREADS);
  const table = new ThreadTable(buffer);
  table.beat(2);
  assert.is(table.heartbeat(2), 1);
  assert.is(table.heartbeat(1), 0);
  const words = new Int32Array(buffer);
  words[wordOf(2, HEARTBEAT_OFFSET)] = 2 ** 31 - 1;
  table.beat(2);
  assert.is(table.heartbeat(2), -(2 ** 31));
  words[wordOf(2, DOORBELL_OFFSET)] = 2 ** 31 - 1;
  const heard = table.prepareToSleep(2);
  table.wake(2);
  assert.is(
    table.sleepAsync(2, heard, LATEST_MS),
    undefined,
    'the wake-up is detected across the wrap',
  );
});

threadTable('loses no wake-up between the last poll and the sleep', () => {
  const table = freshTable();
  const heard = table.prepareToSleep(1);
  table.wake(1);
  assert.is(table.sleepAsync(1, heard, LATEST_MS), undefined);
  // This must return immediately. Otherwise the test runner times out.
  table.sleep(1, heard, 2 ** 30);
});

threadTable('wakes a sleeping thread, and no other', async () => {
  const table = freshTable();
  const woken: number[] = [];
  const sleepers = [0, 1, 2].map((thread) => {
    const sleep = table.sleepAsync(thread, table.prepareToSleep(thread), LATEST_MS);
    return sleep?.then(() => woken.push(thread));
  });
  table.wake(1);
  await within(LATEST_MS, 'thread 1 wakes', Promise.resolve(sleepers[1]));
  assert.equal(woken, [1]);
  table.wakeAll();
  await within(LATEST_MS, 'all wake', Promise.all(sleepers));
  assert.equal(woken.sort(), [0, 1, 2]);
});

threadTable('wakes by itself when no thread rings', async () => {
  const table = freshTable();
  const sleep = table.sleepAsync(0, table.prepareToSleep(0), 5);
  assert.is(await within(LATEST_MS, 'the deadline', Promise.resolve(sleep)), 'timed-out');
  table.sleep(0, table.prepareToSleep(0), 5);
});

/** Waits at a gate, then claims indexes until none is left and posts them with incarnations. */
const CLAIMER = `
const { parentPort, workerData } = require('node:worker_threads');
import(workerData.module).then(({ ThreadTable, NO_THREAD }) => {
  const table = new ThreadTable(workerData.buffer);
  const gate = new Int32Array(workerData.gate);
  Atomics.add(gate, 0, 1);
  while (Atomics.load(gate, 0) < 2) Atomics.wait(gate, 1, 0, 1);
  const claimed = [];
  for (;;) {
    const thread = table.claim(0, table.count);
    if (thread === NO_THREAD) break;
    claimed.push([thread, table.incarnation(thread)]);
  }
  parentPort.postMessage(claimed);
});
`;

threadTable('gives no index and no incarnation to two threads that claim at once', async () => {
  const threads = 400;
  const buffer = allocateThreadTable(threads);
  const gate = new SharedArrayBuffer(2 * WORD_BYTES);
  const module = new URL(`./thread-table${extname(import.meta.filename)}`, import.meta.url);
  const workerData = { buffer, gate, module: module.href };
  const workers = [1, 2].map(() => new Worker(CLAIMER, { eval: true, workerData }));
  try {
    const claims = await within(
      LATEST_MS,
      'both claim all they can',
      Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0])),
    );
    const all = claims.flat() as [number, number][];
    assert.is(all.length, threads);
    assert.is(new Set(all.map(([thread]) => thread)).size, threads);
    assert.is(new Set(all.map(([, incarnation]) => incarnation)).size, threads);
    assert.is(new ThreadTable(buffer).membershipVersion(), threads);
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
});

threadTable.run();

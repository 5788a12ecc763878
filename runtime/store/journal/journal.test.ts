import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EventQueue } from '../../../actors/event-queue.ts';
import { Message, MessageType } from '../../../actors/message.ts';
import { Deferred } from '../../log/deferred.ts';
import { trimPrefix } from '../../log/trims.ts';
import { clientOfLog } from '../../testing/client-of-log.ts';
import { beginAppends } from '../begin-appends.ts';
import { fillFrom } from '../disk-store.ts';
import { SimulatedDisk } from '../testing/simulated-disk.ts';
import { createStore, smallShape } from '../testing/store-entries.ts';
import { CallerStep } from './caller-step.ts';
import { Journal } from './journal.ts';

const test = suite('journal');
const SEGMENT_BYTES = 2 ** 18;

/** Returns a journal that has gone to sleep, on a simulated disk and with a simulated clock. */
function sleepingJournal() {
  const client = clientOfLog(0, { directory: 'none', storageUnits: 4, replicas: 2 });
  const { memory } = client;
  const disk = new SimulatedDisk(512);
  const store = createStore(disk, smallShape(SEGMENT_BYTES));
  const opened = beginAppends(store, fillFrom(store, memory), memory);
  const timers = new EventQueue<number>();
  let nowMs = 0;
  let wait: { wakeCount: number; woken: () => void } | undefined;
  const waitForWake = (wakeCount: number, woken: () => void) => void (wait = { wakeCount, woken });
  const journal = new Journal(client, disk, () => true, waitForWake, opened);
  const after = (ms: number, timer: number): void => timers.push(nowMs + ms, 0, timer);
  journal.start({
    self: 0,
    now: () => nowMs,
    random: () => 0,
    send: () => {},
    when: () => {},
    after,
  });
  /** Advances the clock, and returns the number of timers that have fired. */
  const run = (ms: number): number => {
    if (wait !== undefined && wait.wakeCount !== memory.views.prepareToWait(0)) {
      const { woken } = wait;
      wait = undefined;
      woken();
    }
    const endMs = nowMs + ms;
    let fired = 0;
    for (; timers.nextTime <= endMs; fired++) {
      nowMs = timers.nextTime;
      journal.onTimer(timers.pop()!);
    }
    nowMs = endMs;
    return fired;
  };
  const append = (bytes = 8): void => {
    const appended = new Deferred<number>();
    client.append(new Uint8Array(bytes), [], false, appended);
    appended.take();
  };
  run(100);
  return { client, memory, journal, disk, store, run, append };
}

test('only checks the free space while the log does not change', () => {
  assert.is(sleepingJournal().run(8000), 10);
});

test('wakes at an append, writes it within 100 ms, and sleeps again', () => {
  const { memory, run, append } = sleepingJournal();
  append();
  run(100);
  assert.is(memory.sequencer.durableMark(), 1);
  run(100);
  assert.is(run(8000), 10);
});

test("writes an entry within 100 ms if it has just missed a caller's sync", () => {
  const { client, memory, disk, run, append } = sleepingJournal();
  append();
  new CallerStep(client, disk, () => true).tryWrite();
  append();
  assert.is(memory.sequencer.durableMark(), 1);
  run(100);
  assert.is(memory.sequencer.durableMark(), 2);
});

test('finds the entry of a thread that has died before waking the journal', () => {
  const { memory, journal, run, append } = sleepingJournal();
  memory.views.wakeWaiters = () => {};
  append();
  journal.onMembership();
  run(100);
  assert.is(memory.sequencer.durableMark(), 1);
});

test('wakes at a prefix trim', () => {
  const { client, memory, run, append } = sleepingJournal();
  append();
  run(300);
  client.run(trimPrefix(client, 1), new Deferred());
  run(100);
  assert.is(memory.usage.reclaimedTo(), 1);
});

test('grows the file on request, and returns that space when the log is closed', () => {
  const { client, journal, store, run, append } = sleepingJournal();
  const size = store.file.size();
  append();
  journal.receive(
    Object.assign(new Message(), { type: MessageType.JOURNAL_GROW, position: 500_000 }),
  );
  run(100);
  assert.ok(client.space.allocated() >= 500_000 && store.file.size() > size);
  client.inFlight(() => journal.finish());
  assert.is(store.file.size(), size);
});

test('grows the file ahead of changes, without a request', () => {
  const { client, journal, run, append } = sleepingJournal();
  const { fileSpace, space } = client;
  fileSpace.isAmple();
  const position = fileSpace.ampleBytes() + SEGMENT_BYTES;
  journal.receive(Object.assign(new Message(), { type: MessageType.JOURNAL_GROW, position }));
  run(100);
  for (let i = 0; i < 60; i++) {
    append(10_000);
    run(100);
    assert.ok(space.allocated() >= fileSpace.ampleBytes(), `i=${i}`);
  }
});

test.run();

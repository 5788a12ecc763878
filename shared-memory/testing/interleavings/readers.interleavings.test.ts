import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateThreadTable, ThreadTable } from '../../thread-table.ts';
import { allocateViewTable, ViewTable } from '../../view-table.ts';
import { explore } from './explorer.ts';
import type { Program } from './machine.ts';
import { note } from './thread-history.ts';
import { readConstants, settled } from './watched-memory.ts';

const [READER, POSITION] = [0, 7];
/** The third thread can end two sleeps, one by changing the doorbell and one by notifying it. */
const SLEEPS_MAX = 3;

const readers = suite('reader interleavings');

interface Scenario {
  /** What the writer calls after it has written the slot. */
  readonly notify: (views: ViewTable) => void;
  /** What a third thread does meanwhile. */
  readonly other?: (views: ViewTable) => void;
  readonly isAsync?: boolean;
  readonly kills?: number;
}

/** A writer decides a position while a reader goes to sleep, with the same steps as Idle. */
function program({ notify, other, isAsync }: Scenario): Program {
  const [threadBuffer, viewBuffer] = [allocateThreadTable(1), allocateViewTable(1)];
  const slot = new Int32Array(new SharedArrayBuffer(4));
  const tables = () =>
    readConstants(() => {
      const threads = new ThreadTable(threadBuffer);
      return { threads, views: new ViewTable(viewBuffer, threads) };
    });
  const isDecided = (): boolean => Atomics.load(slot, 0) !== 0;
  const reader = (): boolean => {
    const { threads, views } = tables();
    for (let sleeps = 0; sleeps < SLEEPS_MAX; sleeps++) {
      const doorbell = threads.prepareToSleep(READER);
      if (views.checkOrAwait(READER, POSITION, isDecided)) return true;
      if (isAsync) {
        const woken = threads.sleepAsync(READER, doorbell, 100);
        if (woken !== undefined) settled(woken);
      } else threads.sleep(READER, doorbell, 100);
      threads.markAwake(READER);
    }
    return isDecided();
  };
  const writer = (): void => {
    const { views } = tables();
    Atomics.store(slot, 0, 1);
    note('written');
    notify(views);
  };
  return {
    threads: { reader, writer, ...(other && { other: () => other(tables().views) }) },
    killable: ['writer'],
    atEnd(state) {
      if (state.kills === 0) assert.is(state.deadlines, 0, 'no wake-up is lost');
      const isWritten = state.thread('writer').notes.length > 0;
      assert.is(String(state.thread('reader').outcome), String(isWritten), 'the entry is found');
    },
  };
}

const unit = (views: ViewTable): void => views.wakeReaders();
const lane = (views: ViewTable): void => views.wakeAfterAppend(POSITION, 1);

const SCENARIOS: Record<string, Scenario> = {
  'a unit that may die': { notify: unit, kills: 1 },
  'a lane that may die': { notify: lane, kills: 1, isAsync: true },
  'the writer of another position': { notify: unit, other: unit },
  'a wait for a change': {
    notify: lane,
    other: (views) => {
      views.prepareToWait(2);
      views.wakeWaiters(2);
    },
  },
};

for (const [name, scenario] of Object.entries(SCENARIOS)) {
  readers(`wakes a reader, with ${name}`, () => {
    explore(`readers ${name}`, () => program(scenario), { kills: scenario.kills ?? 0 });
  });
}

readers.run();

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  allocateProcessTable,
  firstIncarnation,
  type LivenessReport,
  PROCESS_NUMBERS,
  ProcessTable,
} from './process-table.ts';

const processTable = suite('process table');

const HIGHEST = PROCESS_NUMBERS - 1;

processTable('reports the live processes, their count, and the highest number ever seen', () => {
  const buffer = allocateProcessTable();
  const [gateway, thread] = [new ProcessTable(buffer), new ProcessTable(buffer)];
  assert.equal([thread.count(), thread.highest()], [0, 0]);
  for (const living of [[1, 31, 32, HIGHEST], [32, 33], []]) {
    gateway.setLiveProcesses(new Map(living.map((process) => [process, undefined])));
    const found = Array.from({ length: PROCESS_NUMBERS }, (_, i) => i).filter(
      (process) => thread.sessionState(firstIncarnation(process) + 1, 0) === 'alive',
    );
    assert.equal([found, thread.count(), thread.highest()], [living, living.length, HIGHEST]);
  }
});

type Said = readonly [process: number, upTo?: number, living?: LivenessReport['living']];

/** Threads are numbered within their process here. */
function tables() {
  const buffer = allocateProcessTable();
  const [gateway, reader] = [new ProcessTable(buffer), new ProcessTable(buffer)];
  const survivorsOf = ([process, upTo, living = []]: Said): LivenessReport | undefined => {
    const first = firstIncarnation(process);
    if (upTo === undefined) return undefined;
    return {
      upTo: first + upTo,
      living: living.map(([thread, session]) => [first + thread, session]),
    };
  };
  return {
    say: (...all: Said[]) =>
      gateway.setLiveProcesses(new Map(all.map((said) => [said[0], survivorsOf(said)]))),
    lifeOf: (process: number, thread: number, session = 0) =>
      reader.sessionState(firstIncarnation(process) + thread, session),
  };
}

const LIVING = [
  [11, 0],
  [14, 3],
] as const;

processTable('a thread that no report covers is alive', () => {
  const { say, lifeOf } = tables();
  say([1, 14, LIVING], [2]);
  assert.is(lifeOf(1, 15), 'alive', 'the thread may have started since the report');
  assert.is(lifeOf(2, 12), 'alive', 'its process has not reported yet');
  assert.is(lifeOf(1, 12), 'dead');
});

processTable('a session has ended if its thread has had another since', () => {
  const { say, lifeOf } = tables();
  say([1, 14, LIVING]);
  const statuses = [2, 3, 4].map((session) => lifeOf(1, 14, session));
  assert.equal(
    statuses,
    ['ended', 'alive', 'alive'],
    'a later session may have begun since the report',
  );
  assert.is(lifeOf(1, 11, 4095), 'ended', 'numbers wrap');
});

processTable('a new report replaces the previous one', () => {
  const { say, lifeOf } = tables();
  say([1, 14, LIVING], [2, 14, LIVING]);
  assert.equal([lifeOf(1, 12), lifeOf(2, 14, 3)], ['dead', 'alive']);
  say([1], [2, 20, [[20, 0]]]);
  assert.equal([lifeOf(1, 12), lifeOf(2, 14, 3)], ['alive', 'dead']);
});

processTable('all threads of a process count as alive if its report does not fit', () => {
  const { say, lifeOf } = tables();
  const many = Array.from({ length: 20_000 }, (_, i) => [i + 10, 0] as const);
  say([1, 20_010, many], [2, 20_010, many], [3, 14, LIVING]);
  assert.equal([lifeOf(1, 1), lifeOf(2, 1), lifeOf(3, 1)], ['dead', 'alive', 'dead']);
});

processTable(
  'counts the processes that have joined since the listing as alive, across the wrap',
  () => {
    const numbers = [HIGHEST - 2, HIGHEST - 1, HIGHEST, 1, 2, 3];
    for (const [i, listed] of numbers.entries()) {
      const table = new ProcessTable(allocateProcessTable());
      table.raiseNewest(1, listed);
      table.setLiveProcesses(new Map(), table.newest());
      const alive = () =>
        numbers.filter((one) => table.sessionState(firstIncarnation(one) + 1, 0) === 'alive');
      for (let newest = i; newest < numbers.length; newest++) {
        table.raiseNewest(1 + newest - i, numbers[newest]);
        assert.equal(alive(), numbers.slice(i + 1, newest + 1));
      }
      table.setLiveProcesses(new Map([[1, undefined]]), table.newest());
      assert.equal(alive(), [1]);
    }
  },
);

processTable('orders processes by the batch in which they joined, not by their number', () => {
  const table = new ProcessTable(allocateProcessTable());
  table.raiseNewest(2 ** 33, HIGHEST);
  table.raiseNewest(2 ** 33 + 2, 1);
  table.raiseNewest(2 ** 33 + 1, HIGHEST - 1);
  assert.is(table.newest(), 1);
});

processTable.run();

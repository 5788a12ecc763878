import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { until } from '../../shared-memory/testing/within.ts';
import { allocateViewTable, ViewTable } from '../../shared-memory/view-table.ts';
import { Arrivals, Dormancy } from './arrivals.ts';

const arrivals = suite('arrivals');

arrivals('a notification or the end calls every listener once', async () => {
  const table = new ViewTable(allocateViewTable(1));
  const own = new Arrivals(table);
  const calls: string[] = [];
  for (const name of ['a', 'b']) own.listen(() => calls.push(name));
  table.wakeWaiters();
  await until('both', () => calls.length > 1);
  own.listen(() => calls.push('c'));
  own.end();
  await until('the third', () => calls.length > 2);
  own.listen(() => calls.push('after the end'));
  new Arrivals(table).listen(() => calls.push('d'));
  table.wakeWaiters();
  await until('the fourth', () => calls.length > 3);
  assert.equal(calls, ['a', 'b', 'c', 'd']);
});

arrivals('work is dormant only while it listens and nothing changes', () => {
  let [canListen, wakes, onChange] = [false, 0, (): void => {}];
  const listen = (listener: () => void): boolean => {
    onChange = listener;
    return canListen;
  };
  const dormancy = new Dormancy(listen, () => wakes++);
  const rounds = (state: unknown) => Array.from({ length: 12 }, () => dormancy.onRound(state));
  assert.not(rounds(1).includes(true));
  canListen = true;
  assert.not(rounds(undefined).includes(true));
  assert.ok(rounds(1).at(-1));
  onChange();
  assert.equal([wakes, dormancy.onRound(1)], [1, false]);
  assert.ok(rounds(1).at(-1));
  assert.not(dormancy.onRound(2));
});

arrivals.run();

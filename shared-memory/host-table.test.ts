import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateHostTable, HostTable } from './host-table.ts';
import { NO_THREAD } from './thread-table.ts';

const hostTable = suite('host table');

hostTable('has no host for any actor in fresh memory', () => {
  const table = new HostTable(allocateHostTable(5));
  assert.is(table.count, 5);
  for (let index = 0; index < 5; index++) assert.is(table.hostOf(index), NO_THREAD);
});

hostTable('finds each actor where it has moved last, through every view', () => {
  const buffer = allocateHostTable(4);
  const [mover, looker] = [new HostTable(buffer), new HostTable(buffer)];
  mover.move(0, 0);
  mover.move(2, 7);
  mover.move(3, 1000);
  assert.equal(
    [0, 1, 2, 3].map((index) => looker.hostOf(index)),
    [0, NO_THREAD, 7, 1000],
  );
  mover.move(2, 0);
  mover.move(0, NO_THREAD);
  assert.equal(
    [0, 1, 2, 3].map((index) => looker.hostOf(index)),
    [NO_THREAD, NO_THREAD, 0, 1000],
  );
});

hostTable('distinguishes two placements on the same thread', () => {
  const table = new HostTable(allocateHostTable(2));
  assert.is(table.placementId(0, NO_THREAD + 1), 0);
  table.move(0, 5);
  const first = table.placementId(0, 5);
  assert.is.not(first, 0);
  assert.is(table.placementId(0, 6), 0, 'another thread is the host');
  table.move(1, 5);
  assert.is(table.placementId(0, 5), first);
  table.move(0, 6);
  table.move(0, 5);
  assert.is.not(table.placementId(0, 5), first);
  for (let i = 0; i < 2 ** 20; i++) table.move(0, i % 2);
  assert.is(table.hostOf(0), 1, 'the count wraps, the thread stays');
});

hostTable('accepts only valid thread indexes', () => {
  const table = new HostTable(allocateHostTable(1));
  assert.throws(() => table.move(0, -2), /a host must be a valid thread/);
  assert.is(table.hostOf(0), NO_THREAD);
});

hostTable.run();

/** Tests which reads wait for a change of their own thread while that change waits for the disk. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { until } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { MIB, SlowStore } from './slow-store.ts';
import { VALUE, WAITS } from './wait-rows.ts';

const LARGE = 'x'.repeat(3 * MIB);

const logs = new OpenedLogs();
const test = logs.suite('reads beside a waiting change');

/** Returns the result of `read`, and whether it has waited. The disk continues once it does. */
function tryRead<T>(store: SlowStore, read: () => T): [result: T, hasWaited: boolean] {
  const { host } = store.views;
  const { drive } = host;
  let hasWaited = false;
  host.drive = (done) => {
    hasWaited = true;
    store.release();
    drive.call(host, done);
  };
  try {
    return [read(), hasWaited];
  } finally {
    host.drive = drive;
  }
}

type Case = (store: SlowStore) => Promise<readonly [change: () => unknown, read: () => unknown]>;

/** Each change is queued behind a change of the key 'large', which waits for the file to grow. */
const CASES: readonly (readonly [name: string, result: unknown, waits: boolean, Case])[] = [
  ['the waiting key', true, true, async ({ map }) => [() => {}, () => map.has('large')]],
  ['the whole map', 2, true, async ({ map }) => [() => {}, () => map.size]],
  ['a queued key', 2, true, async ({ map }) => [() => map.set('a', 2), () => map.get('a')]],
  ['another key', 1, false, async ({ map }) => [() => map.set('a', 2), () => map.get('other')]],
  ['a cleared key', false, true, async ({ map }) => [() => map.clear(), () => map.has('other')]],
  [
    'a key that a transaction may change',
    2,
    true,
    async ({ map }) => [() => map.update('other', () => 2), () => map.get('other')],
  ],
  [
    'a key beside a transaction that only reads',
    1,
    false,
    async ({ map, writer }) => [
      () => writer.transact(() => map.size, { readOnly: true }),
      () => map.get('other'),
    ],
  ],
  [
    'a key that is queued behind such a transaction',
    2,
    true,
    async ({ map, writer }) => [
      () => Promise.all([writer.transact(() => 0, { readOnly: true }), map.set('other', 2)]),
      () => map.get('other'),
    ],
  ],
  [
    'a key beside a long queue of calls',
    1,
    false,
    async ({ map }) => [
      () => Promise.all([map.delete('a'), ...Array.from({ length: 5000 }, () => map.set('b', 1))]),
      () => map.get('other'),
    ],
  ],
  [
    'another object as a whole',
    0,
    false,
    async ({ writer }) => {
      const other = await writer.map('other');
      return [() => {}, () => other.size];
    },
  ],
  [
    'an element of a changed list',
    1,
    true,
    async ({ writer }) => {
      const list = await writer.list('list');
      await list.push(1);
      return [() => list.push(2), () => list.at(0)];
    },
  ],
];

for (const [name, result, waits, prepare] of CASES)
  test(`a read of ${name} ${waits ? 'waits' : 'does not wait'}`, async () => {
    const store = await new SlowStore(logs).open();
    const [change, read] = await prepare(store);
    await store.stopDisk();
    const changes = Promise.all([store.map.set('large', LARGE), change()]);
    try {
      deepEqual(tryRead(store, read), [result, waits]);
    } finally {
      store.release();
    }
    await changes;
  });

test('a read waits for a waiting transaction only if that may run again', async () => {
  for (const hasRead of [false, true]) {
    const store = await new SlowStore(logs).open();
    const { map, writer } = store;
    await store.stopDisk();
    const change = writer.transact(() =>
      map.setSync('a', `${hasRead && map.size}${LARGE}${LARGE}`),
    );
    const read = tryRead(store, () => map.get('other'));
    store.release();
    await change;
    await map.delete('a');
    await writer.vacuum();
    await writer.close();
    deepEqual(read, [1, hasRead]);
  }
});

test('a read completes the changes of other keys unless they wait for space or the disk', async () => {
  const { map, views } = await new SlowStore(logs, { link: 'mailbox' }).open();
  const change = map.set('a', 1);
  map.get('other');
  ok(!views.calls.isPending);
  await change;
});

test('a loop that reads and changes does not queue its changes without limit', async () => {
  const store = await new SlowStore(logs).open();
  await store.stopDisk();
  const changes = [store.map.set('large', LARGE)];
  while (changes.length < 200 && !tryRead(store, () => store.map.get('other'))[1])
    changes.push(store.map.set('a', VALUE));
  store.release();
  await Promise.all(changes);
  ok(changes.length > 100 && changes.length < 200, `changes=${changes.length}`);
});

test('a change does not wait for an overdue checkpoint while a read waits for the change', async () => {
  const store = new SlowStore(logs);
  await WAITS['overdue checkpoint'].open?.(store);
  try {
    const change = store.map.set('a', 2);
    await until('the change waits', () => store.views.outbox.isStalled);
    equal(
      store.read(() => store.map.get('a')),
      2,
    );
    await change;
  } finally {
    store.release();
  }
});

test.run();

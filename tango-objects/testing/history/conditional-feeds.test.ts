/** A change feed reports a conditional change only if it took effect (protocol.md#conditions). */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { Random } from '../../../actors/simulation/random.ts';
import { replace } from '../../../runtime/simulation/simulated-memory.ts';
import { amount, inLongRun, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import type { MapChange } from '../../base/change-types.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 16 << 20, compaction: false });
const test = logs.suite('feeds of conditional changes');

async function operationsOf<O = unknown>(tango: Tango, from: number): Promise<O[]> {
  const changes = await Array.fromAsync(tango.changes<O>({ from, to: await tango.sync() }));
  return changes.flatMap(({ updates }) => updates.map(({ operation }) => operation));
}

async function outcomesOf(...calls: Promise<unknown>[]): Promise<unknown[]> {
  const settled = await Promise.allSettled(calls);
  return settled.map((one) => (one.status === 'fulfilled' ? one.value : one.reason.code));
}

/** Runs `interfere` once, after the thread has tested its conditions and before it appends. */
function beforeAppend(tango: Tango, interfere: () => void): void {
  let isDue = true;
  const once = (): void => {
    if (isDue) interfere();
    isDue = false;
  };
  for (const method of ['trySend', 'trySendBatch', 'submitBatch'] as const)
    replace(
      viewsOf(tango).outbox,
      method,
      (send) =>
        ((...values: never[]) => {
          once();
          return (send as (...values: never[]) => boolean)(...values);
        }) as never,
    );
}

for (const link of LINKS) {
  test(`omits the map changes that fail among others of one tick (${link})`, async () => {
    const tango = await logs.open({ link });
    const map = await tango.map<unknown, string>('map');
    await map.set('old', 'a');
    const [version, from] = [map.versionOf('old'), await tango.sync()];
    const key = ['tuple'];
    const outcomes = outcomesOf(
      map.touch('absent', 1e6),
      map.setIfAbsent('seat', 'ann'),
      map.setIfAbsent('seat', 'bob'),
      map.setIfVersion('old', 'b', version),
      map.setIfVersion('old', 'c', version),
      map.delete('seat'),
      map.touch('seat', 1e6),
      map.setIfAbsent('seat', 'cy'),
      map.set(key, 'd'),
      map.setIfAbsent(key, 'e'),
    );
    key.push('modified');
    deepEqual(await outcomes, [
      false,
      true,
      false,
      true,
      false,
      true,
      false,
      true,
      undefined,
      false,
    ]);
    deepEqual(await operationsOf(tango, from), [
      { set: 'seat', value: 'ann', ifAbsent: true },
      { set: 'old', value: 'b', ifVersion: version },
      { delete: 'seat' },
      { set: 'seat', value: 'cy', ifAbsent: true },
      { set: ['tuple'], value: 'd' },
    ]);
  });

  test(`omits the failed changes of the other object types (${link})`, async () => {
    const tango = await logs.open({ link });
    const [register, list] = [await tango.register('register'), await tango.list('list')];
    const [nodes, ledgers] = [await tango.namespace('nodes'), await tango.ledgers('ledgers')];
    const [ledger, bytes] = [await ledgers.create(), new Uint8Array(1)];
    await list.append('only');
    const from = await tango.sync();
    const outcomes = await outcomesOf(
      register.compareAndSet(undefined, 'ann'),
      register.compareAndSet(undefined, 'bob'),
      list.delete(0),
      list.set(0, 'late'),
      nodes.create('/a', 'ann'),
      nodes.create('/a', 'bob'),
      nodes.delete('/a'),
      nodes.create('/a/child', 'cy'),
      ledgers.seal(ledger),
      ledgers.append(ledger, bytes),
    );
    deepEqual(
      outcomes.filter((_, i) => i % 2 === 1),
      [false, 'ERR_INVALID_ARGUMENT', 'ERR_NODE_EXISTS', 'ERR_NO_NODE', 'ERR_SEALED'],
    );
    deepEqual(await operationsOf(tango, from), [
      { expected: undefined, set: 'ann' },
      { delete: 0 },
      { create: '/a', data: 'ann' },
      { delete: '/a' },
      { seal: ledger },
    ]);
  });

  for (const isBlocking of [false, true])
    test(`omits a change that loses a race (${link}, blocking=${isBlocking})`, async () => {
      const tango = await logs.open({ link });
      const [mine, theirs] = [await tango.map('map'), await (await logs.attach(tango)).map('map')];
      const from = await tango.sync();
      beforeAppend(tango, () => theirs.setSync('seat', 'ann'));
      equal(
        isBlocking ? mine.setIfAbsentSync('seat', 'bob') : await mine.setIfAbsent('seat', 'bob'),
        false,
      );
      deepEqual(await operationsOf(tango, from), [{ set: 'seat', value: 'ann' }]);
    });

  test(`tests a failed condition again after a race, and preserves the order (${link})`, async () => {
    const tango = await logs.open({ link });
    const [mine, theirs] = [await tango.map('map'), await (await logs.attach(tango)).map('map')];
    await mine.set('taken', 0);
    const from = await tango.sync();
    beforeAppend(tango, () => theirs.deleteSync('taken'));
    const calls = [mine.setIfAbsent('free', 1), mine.setIfAbsent('taken', 2), mine.set('free', 3)];
    deepEqual(await Promise.all(calls), [true, true, undefined]);
    const operations = await operationsOf<{ value?: number }>(tango, from);
    deepEqual(
      operations.map(({ value }) => value),
      [undefined, 1, 2, 3],
    );
  });

  test(`omits a sequential create that loses its name in a race (${link})`, async () => {
    const tango = await logs.open({ link });
    const [mine, theirs] = [
      await tango.namespace('n'),
      await (await logs.attach(tango)).namespace('n'),
    ];
    const from = await tango.sync();
    beforeAppend(tango, () => theirs.createSync('/s0000000001', 1));
    await rejects(mine.create('/s', 2, { sequential: true }), { code: 'ERR_NODE_EXISTS' });
    deepEqual(await operationsOf(tango, from), [{ create: '/s0000000001', data: 1 }]);
  });

  test(`conditional and plain changes of one tick share an entry (${link})`, async () => {
    const tango = await logs.open({ link });
    const map = await tango.map('map');
    const from = await tango.sync();
    const calls = (key: number) => [map.setIfAbsent(key, 1), map.delete(-1), map.set(key, 2)];
    await Promise.all(Array.from({ length: 50 }, (_, key) => calls(key)).flat());
    equal(await tango.sync(), from + 1);
  });
}

test('a stale transaction validates a failed condition, which the feed omits', async () => {
  const tango = await logs.open();
  const [mine, theirs] = [await tango.map('map'), await (await logs.attach(tango)).map('map')];
  await mine.set('seat', 'ann');
  const claim = () => tango.transact(() => mine.setIfAbsentSync('seat', 'bob'), { stale: true });
  const from = await tango.sync();
  await theirs.set('other', 1);
  equal(await claim(), false);
  await theirs.delete('seat');
  equal(await claim(), true);
  deepEqual(await operationsOf(tango, from), [
    { set: 'other', value: 1 },
    { delete: 'seat' },
    { set: 'seat', value: 'bob', ifAbsent: true },
  ]);
});

test('a change that exceeds the limit fails alone, and no later test relies on it', async () => {
  const tango = await logs.open({ logBytes: 1 << 20, compaction: undefined });
  const map = await tango.map<unknown, unknown>('map');
  const filler = new Uint8Array(2000);
  await rejects(
    async () => {
      for (let key = 0; ; key++) await map.set(key, filler);
    },
    { code: 'ERR_LOG_FULL' },
  );
  const calls = [
    map.touch(0, 1e9),
    map.setIfAbsent('new', new Uint8Array(9000)),
    map.touch('new', 1e9),
    map.delete(1),
  ];
  deepEqual((await outcomesOf(...calls)).slice(1), ['ERR_LOG_FULL', false, true]);
});

test('close() completes the conditional changes that were not awaited', async () => {
  const tango = await logs.open({ link: 'mailbox' });
  const map = await tango.map('map');
  const calls = Promise.all([map.setIfAbsent(1, 1), map.setIfAbsent(1, 2), map.set(2, 2)]);
  await tango.close();
  deepEqual(await calls, [true, false, undefined]);
});

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 12 })))
  (seed % 3 === 0 ? inLongRun(test) : test)(
    `a feed has exactly the changes that succeeded. To repeat: SEED=${seed} node ${process.argv[1]}`,
    async () => {
      const options =
        seed % 3 === 0 ? { directory: logs.directory, processes: true } : { link: LINKS[seed % 2] };
      const tango = await logs.openWithThreads(options);
      const others = [1, 2].map(() =>
        'directory' in options ? logs.openWithThreads(options) : logs.attach(tango),
      );
      const clients = [tango, ...(await Promise.all(others))];
      const [random, succeeded] = [new Random(seed), new Set<number>()];
      let values = 0;
      const work = async (client: Tango): Promise<void> => {
        const map = await client.map<number, number>('map');
        for (let i = 0; i < 40; i++) {
          const [key, value, choice] = [random.below(4), ++values, random.below(4)];
          if (choice === 0) await map.delete(key);
          else if (choice === 1) await map.touch(key, 1e9);
          else if (
            await map.setIfVersion(key, value, choice === 2 ? undefined : map.versionOf(key))
          )
            succeeded.add(value);
        }
      };
      await Promise.all(clients.flatMap((client) => [work(client), work(client), work(client)]));
      const copy = new Map<number, number>();
      for (const operation of await operationsOf<MapChange<number, number>>(tango, 0)) {
        if ('touch' in operation) ok(copy.has(operation.touch));
        else if ('delete' in operation) copy.delete(operation.delete);
        else if ('set' in operation) {
          ok(succeeded.delete(operation.value));
          copy.set(operation.set, operation.value);
        }
      }
      equal(succeeded.size, 0);
      deepEqual(copy, new Map(await tango.map<number, number>('map')));
    },
  );

test.run();

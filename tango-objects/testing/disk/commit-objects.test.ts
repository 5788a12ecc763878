/** In a `'later'` log, every call that changes an object opened with `'commit'` waits for the disk. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const COMMIT = { durability: 'commit' } as const;
const HOUR_MS = 3_600_000;
const BYTE = new Uint8Array(1);

/** A method and its arguments. In this order, each call has an effect. */
type Call = readonly [method: string, ...args: unknown[]];

const MAP_CALLS: readonly Call[] = [
  ['set', 'a', 1],
  ['setIfAbsent', 'b', 1],
  ['setIfVersion', 'c', 1, undefined],
  ['update', 'a', () => 2],
  ['touch', 'a', HOUR_MS],
  ['delete', 'a'],
  ['clear'],
];

const OBJECTS: readonly [open: (tango: Tango, name: string) => Promise<object>, readonly Call[]][] =
  [
    [(tango, name) => tango.map(name, COMMIT), MAP_CALLS],
    [(tango, name) => tango.map(name, { ...COMMIT, values: 'log' }), MAP_CALLS],
    [
      (tango, name) => tango.sortedMap(name, COMMIT),
      [...MAP_CALLS, MAP_CALLS[0], ['clear', { gte: 'a' }]],
    ],
    [
      (tango, name) => tango.register(name, COMMIT),
      [
        ['set', 1],
        ['compareAndSet', 1, 2],
      ],
    ],
    [(tango, name) => tango.counter(name, COMMIT), [['add'], ['increase'], ['next']]],
    [(tango, name) => tango.set(name, COMMIT), [['add', 1], ['add', 2], ['delete', 1], ['clear']]],
    [
      (tango, name) => tango.list(name, COMMIT),
      [['push', 1], ['append', 2], ['insert', 0, 3], ['set', 0, 4], ['delete', 0], ['clear']],
    ],
    [
      (tango, name) => tango.queue(name, COMMIT),
      [['push', 1, 2, 3], ['shift'], ['take'], ['clear']],
    ],
    [
      (tango, name) => tango.jobs(name, COMMIT),
      [
        ['add', 1, { key: 'a' }],
        ['delete', 'a'],
      ],
    ],
    [
      (tango, name) => tango.namespace(name, COMMIT),
      [
        ['create', '/a'],
        ['set', '/a', 1],
        ['multi', [{ create: '/b' }]],
        ['delete', '/a'],
      ],
    ],
  ];

const commitObjects = suite("objects opened with 'commit'");
const logs = new OpenedLogs({ logBytes: 2 ** 22, entryBytesMax: 4096, compaction: false });

commitObjects.after(() => logs.close());

/** Runs a call that appends, and checks that the entry is durable as soon as the call completes. */
async function durably<T>(tango: Tango, what: string, call: () => T): Promise<Awaited<T>> {
  const { sequencer } = new LogMemory(tango.handle.buffers);
  const position = tango.log.tailSync();
  const result = await call();
  assert.ok(sequencer.durableMark() > position, `${what} waits for the disk`);
  return result;
}

for (const link of LINKS) {
  commitObjects(`objects are created, changed and dropped durably, ${link}`, async () => {
    const tango = await logs.openOnDisk('later', { link });
    for (const [index, [open, calls]] of OBJECTS.entries()) {
      for (const suffix of ['', 'Sync']) {
        const name = `object ${index}${suffix}`;
        const object = await durably(tango, `creating ${name}`, () => open(tango, name));
        const methods = object as Record<string, (...args: unknown[]) => unknown>;
        for (const [method, ...args] of calls) {
          const variant = method + suffix in methods ? method + suffix : method;
          await durably(tango, `${variant} of ${name}`, () => methods[variant](...args));
        }
        await durably(tango, `dropping ${name}`, () => tango.drop(name));
      }
    }
  });

  commitObjects(`ledgers, locks and moved nodes are changed durably, ${link}`, async () => {
    const tango = await logs.openOnDisk('later', { link });
    const ledgers = await tango.ledgers('ledgers', COMMIT);
    const ledger = await durably(tango, 'create', () => ledgers.create());
    await durably(tango, 'append', () => ledgers.append(ledger, BYTE));
    await durably(tango, 'appendSync', () => ledgers.appendSync(ledger, BYTE));
    await durably(tango, 'seal', () => ledgers.seal(ledger));
    await durably(tango, 'delete', () => ledgers.delete(ledger));

    const lock = await tango.lock('lock', COMMIT);
    const first = await durably(tango, 'acquire', () => lock.acquire());
    await durably(tango, 'release', () => first.release());
    const second = await durably(tango, 'tryAcquire', () => lock.tryAcquire());
    await durably(tango, 'releaseSync', () => second?.releaseSync());
    const third = await durably(tango, 'tryAcquireSync', () => lock.tryAcquireSync());
    await durably(tango, 'a release in a transaction', () =>
      tango.transact(() => third?.releaseSync()),
    );

    const [later, commit] = [
      await tango.namespace('later'),
      await tango.namespace('commit', COMMIT),
    ];
    await later.create('/a');
    await durably(tango, 'a move into it', () => later.move('/a', commit));
    await durably(tango, 'a move out of it', () => commit.moveSync('/a', later));
  });
}

commitObjects.run();

/** Tests that every thread maintains the stored field indexes, until dropIndex() removes them. */
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import { until } from '../../shared-memory/testing/within.ts';
import { TangoMap } from '../map/tango-map.ts';
import { attach, open, type Tango } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import {
  BY_CITY,
  isCityStored,
  readsOf,
  storeOfUsers,
  type User,
  userOf,
  usersOf,
} from '../testing/support/field-indexes.ts';
import { viewsOf } from '../testing/support/opened-logs.ts';
import { KEYS, withStore } from '../testing/support/stored-index.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const test = withCaseFilter(suite('index attachments'));
const UNSTORED = { indexes: { city: { by: 'address.city', stored: false } } } as const;

async function changeAndCheckpoint(tango: Tango, options?: typeof BY_CITY): Promise<void> {
  await (await usersOf(tango, options)).set(8, userOf(7));
  await tango.checkpoint();
}

/** Attaches a thread that has the map open without indexes, and that stays on its first table. */
async function attachLagging(tango: Tango): Promise<Tango> {
  const lagging = await attach(tango.handle);
  await usersOf(lagging);
  viewsOf(lagging).largeViews.close();
  return lagging;
}

test('an index with `stored: false` is only shared', async () => {
  const directory = await storeOfUsers(UNSTORED);
  equal(await isCityStored(directory), false);
  await withStore(directory, async (tango) => {
    await using other = await attach(tango.handle);
    equal(await readsOf('city', () => usersOf(tango, UNSTORED)), KEYS.length);
    equal(await readsOf('city', () => usersOf(other, UNSTORED)), 0);
  });
});

test('other paths replace the stored index, but another spelling or version does not', async () => {
  const directory = await storeOfUsers({ indexes: { city: ['address.city'] } });
  equal(await isCityStored(directory), false);
  await withStore(directory, (tango) => usersOf(tango, BY_CITY));
  ok(await isCityStored(directory, { indexes: { city: { by: '"address".city', version: 2 } } }));
});

test('a thread without the declaration reads only the changed entries', async () => {
  const directory = await storeOfUsers();
  equal(await readsOf('city', () => withStore(directory, changeAndCheckpoint)), 1);
  ok(await isCityStored(directory));
});

for (const drops of [false, true]) {
  test(`a thread that clears and refills the map retains the index: drops=${drops}`, async () => {
    const directory = await storeOfUsers();
    await withStore(directory, async (tango) => {
      const users = await usersOf(tango);
      await users.clear();
      await tango.checkpoint();
      if (drops) await tango.dropIndex(users, 'city');
      await Promise.all(KEYS.map((n) => users.set(n, userOf(3 * n))));
      await tango.checkpoint();
    });
    equal(await isCityStored(directory), !drops);
  });
}

async function refill(tango: Tango): Promise<void> {
  const users = await usersOf(tango);
  await Promise.all(KEYS.map((n) => users.set(n, userOf(3 * n))));
  await tango.checkpoint();
}

for (const smallCheckpoints of [0, 2]) {
  test(`a dropped index of a cleared map stays dropped: checkpoints=${smallCheckpoints}`, async () => {
    const directory = await storeOfUsers({ indexes: { ...BY_CITY.indexes, other: 'tags' } });
    await withStore(directory, async (tango) => {
      await using lagging = await attachLagging(tango);
      await using loader = await attach(tango.handle);
      await (await usersOf(loader)).clear();
      for (let i = 0; i < smallCheckpoints; i++) await changeAndCheckpoint(loader);
      // This view has never had the large table, unless no checkpoint has replaced it.
      const users = await usersOf(tango);
      equal(await tango.dropIndex(users, 'city'), true);
      for (let i = 0; i < smallCheckpoints; i++) await changeAndCheckpoint(tango);
      for (const other of [loader, lagging]) {
        await refill(other);
        equal(await tango.dropIndex(users, 'city'), false);
      }
      equal(await tango.dropIndex(users, 'other'), true);
    });
  });
}

test('a small map retains its field indexes across a restart, and is read on the heap', async () => {
  const directory = await storeOfUsers();
  await withStore(directory, async (tango) => {
    await (await usersOf(tango)).clear();
    await tango.vacuum();
  });
  await withStore(directory, async (tango) => {
    const users = await usersOf(tango, BY_CITY);
    const { largeViews } = viewsOf(tango);
    await until('the view has no table', async () => {
      await changeAndCheckpoint(tango, BY_CITY);
      return largeViews.isEmpty;
    });
    deepEqual(users.find('city', '<city 7>'), [[8, userOf(7)]]);
  });
  await withStore(directory, refill);
  ok(await isCityStored(directory));
});

test('a small map is stored in slices again after its last field index is dropped', async () => {
  await withStore(await storeOfUsers(), async (tango) => {
    const users = await usersOf(tango);
    await users.clear();
    await tango.dropIndex(users, 'city');
    for (let i = 0; i < 3; i++) await changeAndCheckpoint(tango);
    await until(
      'no table is in use',
      () => users.size === 1 && !viewsOf(tango).largeViews.usesTables,
    );
  });
});

test('a vacuum in a thread without the map maintains the index, and erases old values', async () => {
  const directory = await storeOfUsers();
  await withStore(directory, async (tango) => {
    const users = await usersOf(tango);
    await Promise.all([7, 107, 207, 307].map((n) => users.delete(n)));
  });
  await withStore(directory, (tango) => tango.vacuum());
  equal(readFileSync(join(directory, 'log')).includes('<city 7>'), false);
  ok(await isCityStored(directory));
});

test('a view on an older table maintains an index that has been stored since', async () => {
  const directory = await storeOfUsers({ indexes: { tag: { each: 'tags' } } });
  await withStore(directory, async (tango) => {
    await using lagging = await attachLagging(tango);
    await changeAndCheckpoint(tango, BY_CITY);
    await changeAndCheckpoint(lagging);
  });
  ok(await isCityStored(directory));
});

test('dropIndex() removes one index, and a view on an older table does not restore it', async () => {
  const directory = await storeOfUsers({ indexes: { ...BY_CITY.indexes, other: 'tags' } });
  await withStore(directory, async (tango) => {
    await using lagging = await attachLagging(tango);
    const users = await usersOf(tango);
    equal(await tango.dropIndex(users, 'city'), true);
    await lagging.checkpoint();
    await changeAndCheckpoint(lagging);
    const checkpoints = () => viewsOf(tango).client.memory.counters.sumOf('checkpoints');
    const before = checkpoints();
    equal(await tango.dropIndex(users, 'city'), false);
    equal(checkpoints(), before);
    equal(await tango.dropIndex(users, 'other'), true);
  });
  equal(await isCityStored(directory), false);
});

test('a thread that has dropped an index maintains it once it is stored again', async () => {
  const directory = await storeOfUsers();
  await withStore(directory, async (tango) => {
    await using other = await attach(tango.handle);
    await tango.dropIndex(await usersOf(tango), 'city');
    await changeAndCheckpoint(other, BY_CITY);
    await changeAndCheckpoint(tango);
  });
  ok(await isCityStored(directory));
});

test('dropIndex() rejects a declared index, and a map that cannot write a checkpoint', async () => {
  const directory = await storeOfUsers();
  const dropLater = await withStore(directory, async (tango) => {
    const users = await usersOf(tango, BY_CITY);
    for (const name of ['city', undefined])
      await rejects(tango.dropIndex(users, name as string), { code: 'ERR_INVALID_ARGUMENT' });
    throws(() => tango.transactSync(() => void tango.dropIndex(users, 'a')), {
      code: 'ERR_UNSUPPORTED',
    });
    const past = await (await tango.at(await tango.log.tail())).map('users');
    await rejects(tango.dropIndex(past, 'city'), { code: 'ERR_UNSUPPORTED' });
    await rejects(tango.dropIndex('users' as never, 'a'), { code: 'ERR_INVALID_ARGUMENT' });
    return () => tango.dropIndex(users, 'a');
  });
  await rejects(dropLater, { code: 'ERR_CLOSED' });
  const drop = async (tango: Tango) => tango.dropIndex(await usersOf(tango), 'city');
  await rejects(withStore(directory, drop, { readOnly: true }), { code: 'ERR_READ_ONLY' });
  await using inMemory = await open();
  equal(await drop(inMemory), false);
});

test('a map with a codec follows the rules for functions', async () => {
  const codec = {
    encode: (user: User) => Buffer.from(JSON.stringify(user)),
    decode: (bytes: Uint8Array): User => JSON.parse(Buffer.from(bytes).toString()),
  };
  const plain = { ...BY_CITY, codec };
  equal(await isCityStored(await storeOfUsers(plain), plain), false);
  const city = { by: 'address.city', version: 1, stored: true } as const;
  const stored = { indexes: { city }, codec };
  const directory = await storeOfUsers(stored);
  ok(await isCityStored(directory, stored));
  const edited = { ...codec, decode: (bytes: Uint8Array) => codec.decode(bytes) };
  equal(await isCityStored(directory, { ...stored, codec: edited }), false);
  await withStore(directory, async (tango) => {
    await changeAndCheckpoint(tango, { codec });
    equal(await tango.dropIndex(await usersOf(tango, { codec }), 'city'), false);
  });
});

test('a subclass that decodes its values does not use the stored index', async () => {
  class Moved extends TangoMap<number, User> {
    protected override decoded(): User {
      return userOf(1);
    }
  }
  const directory = await storeOfUsers();
  await withStore(directory, async (tango) => {
    const users = await tango.object(Moved, 'users', BY_CITY);
    deepEqual([...users.keys({ index: 'city', equals: '<city 1>' })], KEYS);
    await users.set(8, userOf(7));
    await tango.checkpoint();
  });
  ok(await isCityStored(directory));
});

test('a new index that does not fit beside an inherited index causes no checkpoint', async () => {
  const limited = { logBytes: 2 ** 22, storageUnits: 1, replicas: 1 };
  const directory = await storeOfUsers(BY_CITY, limited);
  await withStore(directory, async (tango) => {
    const users = await usersOf(tango);
    const long = (n: number): User => ({ address: { city: `${n}`.padEnd(1000) }, tags: [] });
    await Promise.all(KEYS.map((n) => users.set(n, long(n))));
    await tango.vacuum();
  });
  await withStore(directory, (tango) => usersOf(tango, { indexes: { second: 'address.city' } }));
  ok(await isCityStored(directory));
});

test.run();

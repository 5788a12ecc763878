/** Builds ZooKeeper's recipes from public calls only. examples/barrier.ts has barriers and membership. */
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { TangoNamespace } from '../../namespace/tango-namespace.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;
const BOTH = { ephemeral: true, sequential: true };
const logs = new OpenedLogs({ logBytes: 2 ** 20, attachMax: 8, compaction: false });
const recipes = logs.suite('recipes');

interface Client {
  readonly tango: Tango;
  readonly namespace: TangoNamespace;
}

/** Opens `count` clients of one log, each with its own session, and creates the recipe's node. */
async function clients(count: number, path: string): Promise<Client[]> {
  const all: Client[] = [];
  for (let i = 0; i < count; i++) {
    const tango = i === 0 ? await logs.open() : await logs.attach(all[0].tango);
    all.push({ tango, namespace: await tango.namespace('zk') });
  }
  await all[0].namespace.create(path);
  return all;
}

function soon<T>(what: string, promise: Promise<T>): Promise<T> {
  return within(DEADLINE_MS, what, promise);
}

/**
 * Resolves once `own` is the first child. Each client watches only its predecessor, to avoid a herd effect.
 */
async function waitUntilFirst(
  namespace: TangoNamespace,
  parent: string,
  own: string,
): Promise<void> {
  for (;;) {
    const names = namespace.children(parent);
    const place = names.indexOf(own.slice(parent.length + 1));
    if (place < 0) throw new Error(`the session has ended: ${own}`);
    if (place === 0) return;
    const before = `${parent}/${names[place - 1]}`;
    if (namespace.exists(before) !== undefined) await namespace.watchOnce(before, 'exists');
  }
}

recipes(
  'leader election: the first candidate leads, and the next takes over when it leaves',
  async () => {
    const all = await clients(3, '/election');
    const leaders: number[] = [];
    const led = all.map(async ({ namespace }, i) => {
      const own = namespace.createSync('/election/n-', i, BOTH);
      await waitUntilFirst(namespace, '/election', own);
      leaders.push(i);
      return own;
    });
    await soon('the first leads', led[0]);
    assert.equal(leaders, [0]);
    const seen = all[2].namespace.get(`/election/${all[2].namespace.children('/election')[0]}`);
    assert.equal([seen.data, seen.stat.ephemeralOwner], [0, all[0].namespace.session]);
    all[0].namespace.deleteSync(await led[0]);
    await soon('the second leads', led[1]);
    await all[1].tango.close();
    await soon('the third leads', led[2]);
    assert.equal(leaders, [0, 1, 2]);
  },
);

recipes('lock: clients hold the lock one at a time, in order', async () => {
  const all = await clients(3, '/lock');
  let holders = 0;
  const order: number[] = [];
  const locked = async ({ namespace }: Client, i: number): Promise<void> => {
    const own = namespace.createSync('/lock/n-', i, BOTH);
    await waitUntilFirst(namespace, '/lock', own);
    assert.is(++holders, 1);
    order.push(i);
    await new Promise((resolve) => setImmediate(resolve));
    holders--;
    await namespace.delete(own);
  };
  const rounds = Array.from({ length: 9 }, (_, i) => locked(all[i % 3], i));
  await soon('all had it', Promise.all(rounds));
  assert.equal(order, [0, 1, 2, 3, 4, 5, 6, 7, 8]);
  assert.equal(all[0].namespace.children('/lock'), []);
});

recipes('queue: each element is taken once, in order', async () => {
  const all = await clients(3, '/queue');
  const COUNT = 12;
  const taken: unknown[] = [];
  const take = async ({ namespace }: Client): Promise<void> => {
    while (taken.length < COUNT) {
      const [name] = namespace.children('/queue');
      if (name === undefined) return;
      const { data } = namespace.get(`/queue/${name}`);
      // Another client may have taken the element first.
      if (await isDone(() => namespace.delete(`/queue/${name}`))) taken.push(data);
    }
  };
  const puts = Array.from({ length: COUNT }, (_, i) =>
    all[0].namespace.create('/queue/', i, { sequential: true }),
  );
  await Promise.all(puts);
  await soon('all are taken', Promise.all(all.map(take)));
  assert.equal(
    [...taken].sort((a, b) => Number(a) - Number(b)),
    Array.from({ length: COUNT }, (_, i) => i),
  );
});

async function isDone(change: () => Promise<unknown>): Promise<boolean> {
  try {
    await change();
    return true;
  } catch (error) {
    if (error instanceof TangoError && error.code === 'ERR_NO_NODE') return false;
    throw error;
  }
}

recipes('shared counter and fencing: versions let only one competing change succeed', async () => {
  const all = await clients(3, '/counter');
  all[0].namespace.setSync('/counter', 0);
  const add = async ({ namespace }: Client): Promise<void> => {
    for (;;) {
      const { data, stat } = namespace.get('/counter');
      try {
        await namespace.set('/counter', Number(data) + 1, stat.version);
        return;
      } catch (error) {
        if (!(error instanceof TangoError) || error.code !== 'ERR_BAD_VERSION') throw error;
      }
    }
  };
  const adds = Array.from({ length: 5 }, () => all.map(add)).flat();
  await soon('all have added', Promise.all(adds));
  assert.is(all[1].namespace.get('/counter').data, 15);
  // Fencing: a change that checks the leader's node succeeds only while that node exists.
  const leader = all[1].namespace.createSync('/leader', 1, { ephemeral: true });
  const as = async (client: Client) => {
    await client.namespace.multi([{ check: leader }, { set: '/counter', data: 'led' }]);
  };
  await as(all[1]);
  await all[1].tango.close();
  assert.is(await isDone(() => as(all[2])), false);
  assert.is(all[0].namespace.get('/counter').data, 'led');
});

recipes.run();

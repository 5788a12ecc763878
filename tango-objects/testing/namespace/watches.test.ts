/** Tests the watches that docs/guides/namespace.md describes, with two clients in one thread. */

import { getEventListeners } from 'node:events';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { codeOf, codeOfSync } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { NodeEvent } from '../../namespace/node-operations.ts';
import type { NodeWatch, WatchKind } from '../../namespace/node-watches.ts';
import type { TangoNamespace } from '../../namespace/tango-namespace.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;
const logs = new OpenedLogs({ logBytes: 4 * 2 ** 20, attachMax: 16, link: 'direct' });
const watches = suite('watches');
const SEQUENTIAL = { sequential: true };

let clients: [tango: Tango, other: Tango];
let names = 0;

watches.before(async () => {
  const tango = await logs.open({ compaction: false });
  clients = [tango, await logs.attach(tango)];
});
watches.after(() => logs.close());

async function openInTwoClients() {
  const [tango, other] = clients;
  const name = `n${++names}`;
  return {
    tango,
    other,
    name,
    one: await tango.namespace(name),
    same: await other.namespace(name),
  };
}

/** Collects the events of a watch. */
class EventCollector {
  readonly #events: NodeEvent[] = [];
  readonly #watch: NodeWatch;
  #hasEnded = false;

  constructor(watch: NodeWatch) {
    this.#watch = watch;
    void this.#follow();
  }

  /** Returns the events since the last call. */
  async events(): Promise<NodeEvent[]> {
    // On a busy machine, the events arrive over several event-loop ticks.
    do await new Promise((resolve) => setImmediate(resolve));
    while (!this.#watch.isWaitedFor && !this.#hasEnded);
    return this.#events.splice(0);
  }

  async words(): Promise<string[]> {
    return (await this.events()).map(({ type, path }) => `${type} ${path}`);
  }

  async #follow(): Promise<void> {
    try {
      for await (const event of this.#watch) this.#events.push(event);
    } catch {
      // The log is closed.
    }
    this.#hasEnded = true;
  }
}

/** Resolves to the promise's value, or to undefined if it is still pending after all microtasks have run. */
function valueIfSettled<T>(promise: Promise<T>): Promise<T | undefined> {
  return Promise.race([
    promise,
    new Promise<undefined>((resolve) => setImmediate(resolve, undefined)),
  ]);
}

const CHANGES: Record<string, (namespace: TangoNamespace) => unknown> = {
  'create it': (namespace) => namespace.createSync('/new'),
  'set it': (namespace) => namespace.setSync('/a', 1),
  'delete it': (namespace) => namespace.deleteSync('/leaf'),
  'create a child': (namespace) => namespace.createSync('/a/c'),
  'delete a child': (namespace) => namespace.deleteSync('/a/b'),
  'set a child': (namespace) => namespace.setSync('/a/b', 1),
};

const ONCE: Record<WatchKind, readonly (readonly [path: string, change: string, type?: string])[]> =
  {
    exists: [
      ['/new', 'create it', 'created'],
      ['/a', 'set it', 'changed'],
      ['/leaf', 'delete it', 'deleted'],
      ['/a', 'create a child'],
      ['/a', 'delete a child'],
      ['/a', 'set a child'],
    ],
    data: [
      ['/a', 'set it', 'changed'],
      ['/leaf', 'delete it', 'deleted'],
      ['/a', 'create a child'],
      ['/a', 'delete a child'],
      ['/a', 'set a child'],
    ],
    children: [
      ['/a', 'set it'],
      ['/leaf', 'delete it', 'deleted'],
      ['/a', 'create a child', 'children'],
      ['/a', 'delete a child', 'children'],
      ['/a', 'set a child'],
      ['/', 'create it', 'children'],
      ['/', 'create a child'],
    ],
  };

watches("one-time watches fire for the same events as ZooKeeper's", async () => {
  for (const [kind, rows] of Object.entries(ONCE)) {
    for (const [path, change, type] of rows) {
      const { tango, one, same } = await openInTwoClients();
      for (const node of ['/a', '/a/b', '/leaf']) one.createSync(node);
      const reported = one.watchOnce(path, kind as WatchKind);
      const position = tango.log.tailSync();
      CHANGES[change](same);
      one.exists('/');
      const event = await valueIfSettled(reported);
      const words = `${kind} of ${path}: ${change}`;
      assert.equal(event, type && { type, path, position }, words);
      // This further change may fire a watch that is still pending. Its result is ignored.
      same.setSync('/a', 'again');
      if (event === undefined) void reported.catch(() => {});
    }
  }
});

watches('a watch reports no changes from before it was created', async () => {
  const { one, same } = await openInTwoClients();
  same.createSync('/old');
  same.deleteSync('/old');
  const watch = one.watch('/', { recursive: true });
  same.createSync('/new');
  const { value } = await within(DEADLINE_MS, 'the new node', watch.next());
  assert.equal([value?.type, value?.path], ['created', '/new']);
  await watch.return();
});

watches('a one-time watch fires once, in log order', async () => {
  const { one, same } = await openInTwoClients();
  one.createSync('/a');
  const data = one.watchOnce('/a', 'data');
  const again = one.watchOnce('/a', 'data');
  for (let i = 0; i < 3; i++) same.setSync('/a', i);
  const [reported, other] = [await within(DEADLINE_MS, 'the event', data), await again];
  assert.equal([reported.type, reported], ['changed', other]);
  assert.is(one.exists('/a')?.version, 3);
  const next = one.watchOnce('/a', 'data');
  assert.is(await valueIfSettled(next), undefined, 'it has to be set again');
  same.deleteSync('/a');
  assert.is((await within(DEADLINE_MS, 'deleted', next)).type, 'deleted');
});

watches('data and children watches require an existing node', async () => {
  const { one, same } = await openInTwoClients();
  for (const kind of ['data', 'children'] as const) {
    assert.is(await codeOf(() => one.watchOnce('/a', kind)), 'ERR_NO_NODE');
  }
  same.createSync('/a');
  const watched = one.watchOnce('/a', 'children');
  same.createSync('/a/b');
  assert.is(
    (await within(DEADLINE_MS, 'a child', watched)).type,
    'children',
    'it was created elsewhere',
  );
});

watches(
  "a persistent watch reports every event of its node, including the thread's own changes",
  async () => {
    const { one, same } = await openInTwoClients();
    const reported = new EventCollector(one.watch('/a'));
    for (const by of [same, one]) {
      by.createSync('/a');
      by.createSync('/a/b');
      by.createSync('/ab');
      by.setSync('/a/b', 1);
      by.setSync('/a', 1);
      by.deleteSync('/a/b');
      by.deleteSync('/a');
      by.deleteSync('/ab');
    }
    const round = ['created /a', 'children /a', 'changed /a', 'children /a', 'deleted /a'];
    assert.equal(await reported.words(), [...round, ...round]);
    assert.equal(await reported.words(), []);
  },
);

watches(
  'a recursive watch reports the node and its descendants, without children events',
  async () => {
    const { one, same } = await openInTwoClients();
    const reported = new EventCollector(one.watch('/a', { recursive: true }));
    const root = new EventCollector(one.watch('/', { recursive: true }));
    same.createSync('/a');
    same.createSync('/a/', 1, SEQUENTIAL);
    same.createSync('/ab');
    same.multiSync([{ create: '/a/c' }, { create: '/a/c/d' }, { set: '/a/c/d', data: 1 }]);
    same.deleteSync('/a/c/d');
    same.setSync('/', 1);
    one.exists('/');
    const below = [
      ...['created /a', 'created /a/0000000000', 'created /a/c', 'created /a/c/d'],
      ...['changed /a/c/d', 'deleted /a/c/d'],
    ];
    assert.equal(await reported.words(), below);
    below.splice(2, 0, 'created /ab');
    assert.equal(await root.words(), [...below, 'changed /']);
  },
);

watches("a waiting watch receives another client's changes without any read", async () => {
  const { one, same } = await openInTwoClients();
  const watch = one.watch('/', { recursive: true });
  const seen: string[] = [];
  const reading = (async () => {
    for await (const { type, path } of watch) {
      seen.push(`${type} ${path}`);
      if (type === 'deleted') break;
    }
  })();
  for (let i = 0; i < 5; i++) {
    await same.create(`/${i}`);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await same.delete('/0');
  await within(DEADLINE_MS, 'the loop ends', reading);
  const created = Array.from({ length: 5 }, (_, i) => `created /${i}`);
  assert.equal(seen, [...created, 'deleted /0']);
  same.createSync('/later');
  assert.equal(await watch.next(), { done: true, value: undefined });
});

watches('an event is delivered before a read shows its change', async () => {
  const { one, same } = await openInTwoClients();
  one.createSync('/a', 0);
  const watch = one.watch('/a');
  const order: string[] = [];
  const waiting = watch.next().then(({ value }) => order.push(`event ${value?.type}`));
  same.setSync('/a', 1);
  assert.is(one.get('/a').data, 1);
  // Code that continues after the read, even one microtask later, runs after the event was delivered.
  await Promise.resolve().then(() => order.push('read'));
  await within(DEADLINE_MS, 'the event', waiting);
  assert.equal(order, ['event changed', 'read']);
  same.setSync('/a', 2);
  const { mzxid } = one.get('/a').stat;
  const { value } = await watch.next();
  assert.is(value?.position, mzxid, 'the event was buffered');
  const [early, late] = [watch.next(), watch.next()];
  same.setSync('/a', 3);
  same.deleteSync('/a');
  const both = await within(DEADLINE_MS, 'two at once', Promise.all([early, late]));
  assert.equal(
    both.map((next) => next.value?.type),
    ['changed', 'deleted'],
  );
});

watches('a client that reads and watches in the same tick misses no change', async () => {
  const { one, same } = await openInTwoClients();
  one.createSync('/n', 0);
  const LAST = 40;
  const writing = (async () => {
    for (let i = 1; i <= LAST; i++) {
      await same.set('/n', i);
      if (i % 3 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
  })();
  const following = (async () => {
    for (;;) {
      const { data } = one.get('/n');
      if (data === LAST) return;
      await one.watchOnce('/n', 'data');
    }
  })();
  await within(DEADLINE_MS, 'the last value', Promise.all([writing, following]));
  const { mzxid } = one.get('/n').stat;
  same.setSync('/n', 'since the read');
  const reported = one.watchOnce('/n', 'data');
  assert.ok((await within(DEADLINE_MS, 'the event', reported)).position > mzxid);
});

watches(
  'events match the change feed and its order, whichever client makes the changes',
  async () => {
    const { tango, name, one, same } = await openInTwoClients();
    const from = tango.log.tailSync();
    const watch = new EventCollector(one.watch('/', { recursive: true }));
    const work = async (namespace: TangoNamespace, salt: number) => {
      for (let i = 0; i < 30; i++) {
        const path = `/${(i * salt) % 5}`;
        const isThere = namespace.exists(path) !== undefined;
        const change = isThere
          ? i % 2 === 0
            ? namespace.delete(path)
            : namespace.set(path, i)
          : namespace.create(path);
        await change.catch(() => {});
      }
    };
    await Promise.all([work(one, 3), work(same, 7), work(one, 4)]);
    one.exists('/');
    const reported = await watch.events();
    const nodes = new Set<string>();
    const expected: NodeEvent[] = [];
    const to = tango.log.tailSync();
    for await (const { position, updates } of tango.changes({ objects: [name], from, to })) {
      for (const { operation } of updates) {
        const { create, set, delete: gone } = operation as Record<string, string | undefined>;
        const path = (create ?? set ?? gone) as string;
        if (nodes.has(path) === (create !== undefined)) continue;
        const type = create ? 'created' : set ? 'changed' : 'deleted';
        if (type === 'deleted') nodes.delete(path);
        else nodes.add(path);
        expected.push({ type, path, position });
      }
    }
    assert.ok(expected.length > 30, `${expected.length} events`);
    assert.equal(reported, expected);
  },
);

watches(
  'atomic changes are reported at one position, and failed changes are not reported',
  async () => {
    const { tango, one, same } = await openInTwoClients();
    const reported = new EventCollector(one.watch('/', { recursive: true }));
    await codeOf(() => same.multi([{ create: '/a' }, { create: '/a' }]));
    const body = (): void => {
      one.createSync('/b');
      one.createSync('/b/c');
      one.setSync('/b', one.children('/b'));
    };
    const thrown = (): void => {
      body();
      throw new Error('thrown by the transaction function');
    };
    assert.throws(() => tango.transactSync(thrown), /thrown by the transaction function/);
    assert.equal(await reported.events(), []);
    const position = tango.log.tailSync();
    tango.transactSync(body);
    const [b, c] = ['/b', '/b/c'];
    assert.equal(await reported.events(), [
      { type: 'created', path: b, position },
      { type: 'created', path: c, position },
      { type: 'changed', path: b, position },
    ]);
  },
);

watches(
  'a watch ends with its signal, return(), its scope, or the closing of the log',
  async () => {
    const { tango, one, same } = await openInTwoClients();
    const late = await logs.attach(tango);
    const ending = await late.namespace(one.name);
    const stop = new AbortController();
    const { signal } = stop;
    const aborted = [one.watch('/', { signal }), one.watch('/', { signal, recursive: true })];
    const reported = [aborted[0].next(), one.watchOnce('/no', 'exists', { signal })].map((next) =>
      codeOf(() => next),
    );
    const ended = ending.watch('/no').next();
    const closed = codeOf(() => ending.watchOnce('/no', 'exists'));
    same.createSync('/a');
    one.exists('/');
    assert.is(await reported[0], 'none', 'delivered before the abort');
    stop.abort(new Error('enough'));
    assert.is(await reported[1], 'ERR_ABORTED');
    for (const watch of aborted) assert.is(await codeOf(() => watch.next()), 'ERR_ABORTED');
    assert.is(await codeOf(() => one.watch('/', { signal })), 'ERR_ABORTED');
    assert.is(await codeOf(() => one.watchOnce('/', 'data', { signal })), 'ERR_ABORTED');
    let watch: NodeWatch;
    {
      await using scoped = one.watch('/');
      watch = scoped;
    }
    const later = new AbortController();
    const returned = one.watch('/', { signal: later.signal });
    const waiting = returned.next();
    const once = one.watchOnce('/', 'data', { signal: later.signal });
    assert.is(getEventListeners(later.signal, 'abort').length, 1, 'one for both');
    await returned.return();
    one.setSync('/', 1);
    await once;
    assert.equal(getEventListeners(later.signal, 'abort'), [], 'no listener remains');
    assert.equal(
      [await waiting, await watch.next()],
      [
        { done: true, value: undefined },
        { done: true, value: undefined },
      ],
    );
    await late.close();
    assert.equal(await within(DEADLINE_MS, 'the end', ended), { done: true, value: undefined });
    assert.is(await within(DEADLINE_MS, 'the log is closed', closed), 'ERR_CLOSED');
    assert.is(await codeOf(() => ending.watchOnce('/', 'exists')), 'ERR_CLOSED', 'nor later');
  },
);

watches('rejects a watch inside a transaction', async () => {
  const { tango, one } = await openInTwoClients();
  const outside = one.watch('/');
  const codes: Promise<string>[] = [];
  tango.transactSync(() => {
    assert.is(
      codeOfSync(() => one.watch('/')),
      'ERR_UNSUPPORTED',
    );
    codes.push(codeOf(() => one.watchOnce('/', 'data')));
    void outside.next();
    one.createSync('/a');
  });
  assert.equal(await Promise.all(codes), ['ERR_UNSUPPORTED']);
  // The call throws synchronously, because a rejected promise would go unnoticed in a transaction.
  assert.is(
    codeOfSync(() => tango.transactSync(() => void one.watchOnce('/', 'data'))),
    'ERR_UNSUPPORTED',
  );
  one.createSync('/b');
  assert.is((await within(DEADLINE_MS, 'the event', outside.next())).value?.type, 'children');
});

watches('a view that restarts from a checkpoint reports the differences', async () => {
  const tango = await logs.open({ logBytes: 2 ** 20, compaction: false });
  const other = await logs.attach(tango);
  const [one, behind] = [await tango.namespace('n'), await other.namespace('n')];
  for (const path of ['/a', '/a/b', '/again', '/again/x', '/kept', '/gone', '/gone/y']) {
    one.createSync(path);
  }
  behind.exists('/');
  // Nothing waits for events yet, because waiting would keep the view up to date.
  const watches = [behind.watch('/', { recursive: true }), behind.watch('/a')];
  const filler = await tango.register<string>('filler');
  one.setSync('/a', 1);
  one.multiSync([{ delete: '/again/x' }, { delete: '/again' }, { create: '/again', data: 2 }]);
  one.multiSync([{ delete: '/gone/y' }, { delete: '/gone' }]);
  one.createSync('/passing');
  one.deleteSync('/passing');
  one.createSync('/new');
  one.createSync('/a/c');
  // The view restarts from a checkpoint only if it is far behind and the entries that it needs are trimmed.
  for (let i = 0; i < 5000; i++) filler.setSync('x');
  await tango.forget(await tango.checkpoint());
  one.setSync('/a', 'behind it');
  assert.is(behind.get('/a').data, 'behind it');
  const [all, a] = watches.map((watch) => new EventCollector(watch));
  const reported = await all.events();
  assert.equal(
    reported.map(({ type, path }) => `${type} ${path}`),
    [
      ...['changed /a', 'deleted /again/x', 'deleted /again', 'created /again'],
      // These deletions are reported at the latest position at which they can have happened.
      ...['deleted /gone/y', 'deleted /gone', 'created /new', 'created /a/c', 'changed /a'],
    ],
  );
  const positions = reported.map(({ position }) => position);
  assert.equal(
    positions,
    [...positions].sort((x, y) => x - y),
  );
  assert.equal(await a.words(), ['changed /a', 'children /a', 'changed /a']);
});

watches.run();

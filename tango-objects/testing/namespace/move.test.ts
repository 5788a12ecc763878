/** Tests that a moved node is always in exactly one namespace, even if the moving thread is killed. */

import * as assert from 'uvu/assert';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { TangoNamespace } from '../../namespace/tango-namespace.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const KILLS = IS_LONG ? 20 : 1;
const MOVERS = 2;
const SEQUENTIAL = { sequential: true };

const logs = new OpenedLogs({ logBytes: 64 * 2 ** 20, link: 'direct', compaction: false });
const moves = logs.suite('move');

async function openTwoNamespaces() {
  const tango = await logs.open();
  return { tango, one: await tango.namespace('one'), other: await tango.namespace('other') };
}

function tree(namespace: TangoNamespace, path: string): unknown {
  const { data } = namespace.get(path);
  return [data, namespace.children(path).map((name) => [name, tree(namespace, `${path}/${name}`)])];
}

function createSubtree(namespace: TangoNamespace): void {
  namespace.multiSync([
    { create: '/a', data: 'a' },
    { create: '/a/b', data: { deep: 1n } },
    { create: '/a/b/', data: 0, sequential: true },
    { create: '/a/c' },
  ]);
}

moves('moves the data and all descendants', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  createSubtree(one);
  one.setSync('/a', 'set');
  const before = tree(one, '/a');
  const watched = one.watch('/', { recursive: true });
  const targetWatch = other.watch('/', { recursive: true });
  assert.is(await one.move('/a', other), '/a');
  assert.equal([tree(other, '/a'), one.children('/')], [before, []]);
  const { version, czxid, mzxid } = other.get('/a').stat;
  assert.equal([version, czxid, mzxid], [0, tango.log.tailSync() - 1, czxid], 'new nodes');
  const paths = ['/a', '/a/b', '/a/b/0000000000', '/a/c'];
  for (const path of paths) {
    const { value } = await watched.next();
    assert.is(value?.type, 'deleted');
    assert.equal((await targetWatch.next()).value, { type: 'created', path, position: czxid });
  }
  other.createSync('/x');
  assert.is(other.moveSync('/a/b', one, '/b'), '/b');
  assert.is(other.moveSync('/a', other, '/x/y'), '/x/y', 'or within one');
  assert.equal([one.children('/b'), other.children('/x/y')], [['0000000000'], ['c']]);
});

/** Creates `count` sequential children of a new node, and deletes the children with the given numbers. */
function createQueue(nodes: TangoNamespace, path: string, count: number, deleted: number[]): void {
  nodes.createSync(path);
  const paths = Array.from({ length: count }, () => nextIn(nodes, path));
  for (const number of deleted) nodes.deleteSync(paths[number]);
}

function nextIn(namespace: TangoNamespace, path: string): string {
  return namespace.createSync(`${path}/i-`, undefined, SEQUENTIAL);
}

for (const deleted of [[], [0], [1], [0, 1]]) {
  moves(`sequential numbers continue in the moved nodes: deleted=[${deleted}]`, async () => {
    const { tango, one, other } = await openTwoNamespaces();
    createQueue(one, '/q', 2, deleted);
    createQueue(one, '/q/below', 2, deleted);
    const { cversion } = one.get('/q').stat;
    await one.move('/q', one, '/r');
    assert.is(one.get('/r').stat.cversion, cversion);
    assert.is(nextIn(one, '/r'), '/r/i-0000000003');
    await one.move('/r', other);
    const replayed = await (await logs.attach(tango)).namespace('other');
    assert.is(nextIn(replayed, '/r/below'), '/r/below/i-0000000002');
    await tango.checkpoint();
    const restored = await (await logs.attach(tango)).namespace('other');
    assert.is(nextIn(restored, '/r'), '/r/i-0000000004');
  });
}

moves('a new parent continues above the number of a moved sequential node', async () => {
  const { one, other } = await openTwoNamespaces();
  createQueue(one, '/q', 3, []);
  other.createSync('/q');
  await one.move('/q/i-0000000001', other);
  assert.is(nextIn(other, '/q'), '/q/i-0000000002');
  await one.move('/q/i-0000000000', other);
  assert.is(nextIn(other, '/q'), '/q/i-0000000004', 'the counter never decreases');
  one.createSync('/q/at-1700000000');
  await one.move('/q/at-1700000000', other);
  assert.is(nextIn(other, '/q'), '/q/i-0000000006', 'a timestamp is not a sequential number');
});

moves('a move that is rolled back changes no counter', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  createQueue(one, '/q', 3, [0]);
  other.createSync('/q');
  const moveAndThrow = (): void => {
    one.moveSync('/q/i-0000000002', other);
    one.moveSync('/q', one, '/r');
    assert.equal([nextIn(one, '/r'), nextIn(other, '/q')], ['/r/i-0000000003', '/q/i-0000000003']);
    throw new Error('rolled back');
  };
  assert.throws(() => tango.transactSync(moveAndThrow), /rolled back/);
  assert.equal([nextIn(one, '/q'), nextIn(other, '/q')], ['/q/i-0000000003', '/q/i-0000000000']);
});

moves('a move is retried if the counter of a moved node changes meanwhile', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  const same = await (await logs.attach(tango)).namespace('one');
  one.createSync('/q');
  let runs = 0;
  await tango.transact(() => {
    one.moveSync('/q', other);
    if (runs++ === 0) same.deleteSync(nextIn(same, '/q'));
  });
  assert.equal([runs, nextIn(other, '/q')], [2, '/q/i-0000000001']);
});

moves('feeds and exports include the counter of a moved node', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  createQueue(one, '/q', 2, [0, 1]);
  const from = tango.log.tailSync();
  await one.move('/q', other);
  const operations: unknown[] = [];
  for await (const { updates } of tango.changes({ from, to: await tango.sync() })) {
    operations.push(...updates.map(({ operation }) => operation));
  }
  assert.equal(operations, [
    { multi: [{ delete: '/q' }] },
    {
      multi: [
        { create: '/q', data: undefined },
        { advance: '/q', created: 2 },
      ],
    },
  ]);
  const lines: { path?: string; created?: number }[] = [];
  for await (const line of tango.export({ objects: ['other'] })) lines.push(JSON.parse(line));
  assert.is(lines.find(({ path }) => path === '/q')?.created, 2);
});

moves('moves all or nothing', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  const foreign = await (await logs.attach(tango)).namespace('other');
  createSubtree(one);
  one.createSync('/a/c/e', 1, { ephemeral: true });
  other.multiSync([{ create: '/a' }, { create: '/x' }, { create: '/e' }]);
  one.createSync('/plain');
  const before = [tree(one, '/a'), tree(other, '/a')];
  const invalidCalls: (readonly [call: () => unknown, code: string, key?: string])[] = [
    [() => one.move('/no', other), 'ERR_NO_NODE'],
    [() => one.move('/plain', other, '/no/plain'), 'ERR_NO_NODE'],
    [() => one.move('/plain', other, '/x'), 'ERR_NODE_EXISTS'],
    [() => one.move('/plain', one), 'none'],
    [() => one.move('/plain', one, '/plain/below'), 'ERR_NO_NODE'],
    [() => one.moveSync('/a', other, '/b'), 'ERR_UNSUPPORTED'],
    [() => one.move('/', other, '/b'), 'ERR_UNSUPPORTED'],
    [() => other.move('/', one, '/b'), 'ERR_INVALID_ARGUMENT'],
    [() => one.move('/plain', foreign, '/b'), 'ERR_INVALID_ARGUMENT'],
  ];
  for (const [call, code] of invalidCalls) assert.is(await codeOf(call), code, String(call));
  assert.equal([tree(one, '/a'), tree(other, '/a')], before);
  assert.equal(
    [one.children('/'), other.children('/')],
    [
      ['a', 'plain'],
      ['a', 'e', 'x'],
    ],
  );
});

moves('joins a transaction with other objects, and conflicts only on the moved nodes', async () => {
  const { tango, one, other } = await openTwoNamespaces();
  const log = await tango.list<string>('moves');
  const same = await (await logs.attach(tango)).namespace('one');
  createSubtree(one);
  let runs = 0;
  await tango.transact(() => {
    one.moveSync('/a', other, '/moved');
    log.pushSync('/a');
    // A descendant that is created meanwhile causes a retry and is moved too. Another node stays.
    if (runs === 0) same.createSync('/beside');
    if (runs++ === 0) same.createSync('/a/c/late', 'late');
  });
  assert.is(runs, 2);
  assert.equal([other.children('/moved/c'), one.children('/')], [['late'], ['beside']]);
  assert.equal([...log], ['/a']);
  const thrown = (): void => {
    other.moveSync('/moved', one, '/back');
    assert.equal([one.children('/'), other.children('/')], [['back', 'beside'], []]);
    throw new Error('thrown by the transaction function');
  };
  assert.throws(() => tango.transactSync(thrown), /thrown by the transaction function/);
  assert.equal([one.children('/'), other.children('/')], [['beside'], ['moved']]);
});

inLongRun(moves)(
  'a node is in exactly one namespace at every position, even if the mover is killed',
  async () => {
    const { tango, one, other } = await openTwoNamespaces();
    one.createSync('/token', 'the one');
    one.createSync('/token/below', 'it');
    const from = tango.log.tailSync();
    const start = async () =>
      (await logs.attachThread(tango)).start(async ({ tango, report, codeOf }) => {
        const [one, other] = [await tango.namespace('one'), await tango.namespace('other')];
        for (;;) {
          report();
          for (let i = 0; i < 10; i++) {
            // The token may be in the other namespace by now, in which case the move fails harmlessly.
            await codeOf(() => one.moveSync('/token', other));
            await codeOf(() => other.moveSync('/token', one));
          }
          // Leave the other threads time to move the token.
          await new Promise((resolve) => setTimeout(resolve, 40));
        }
      });
    const movers = await Promise.all(Array.from({ length: MOVERS }, start));
    for (let kill = 0; kill < KILLS; kill++) {
      const [mover] = movers.splice(0, 1);
      await mover.reported(Math.max(2, mover.reports.length + 1));
      // Kill the mover at an arbitrary point of a move, while the other movers continue.
      await mover.kill();
      movers.push(await start());
      for (let read = 0; read < 20; read++) assert.is(placesIn(tango, one, other), 1);
    }
    for (const mover of movers) await mover.kill();
    const to = tango.log.tailSync();
    assert.is(placesIn(tango, one, other), 1);
    const moved = await countMoves(tango, from, to);
    assert.ok(moved > KILLS, `${moved} moves`);
    for (let position = from; position < to; position += Math.ceil((to - from) / 8)) {
      const past = await tango.at(position);
      const [a, b] = [await past.namespace('one'), await past.namespace('other')];
      const places = [a, b].filter((namespace) => namespace.exists('/token') !== undefined);
      assert.is(places.length, 1, `at ${position}`);
      assert.equal(tree(places[0], '/token'), ['the one', [['below', ['it', []]]]]);
    }
  },
);

function placesIn(tango: Tango, one: TangoNamespace, other: TangoNamespace): number {
  const read = (): number =>
    [one, other].filter((namespace) => namespace.exists('/token') !== undefined).length;
  return tango.transactSync(read, { readOnly: true });
}

/** Counts the moves in the log, and checks that each is one record that changes both namespaces. */
async function countMoves(tango: Tango, from: number, to: number): Promise<number> {
  let count = 0;
  const objects = ['one', 'other'];
  let place = 0;
  for await (const { updates } of tango.changes({ objects, from, to })) {
    const [gone, come] = updates.map(({ object }) => objects.indexOf(object));
    assert.equal([updates.length, gone, come], [2, place, 1 - place]);
    place = come;
    count++;
  }
  return count;
}

moves.run();

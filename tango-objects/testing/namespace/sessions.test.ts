/**
 * Tests the sessions that docs/guides/namespace.md describes, with threads that close, are killed or stall.
 */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { unblock } from '../../../shared-memory/testing/block.ts';
import { codeAndOutcomeOf, codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { TangoNamespace } from '../../namespace/tango-namespace.ts';
import type { Tango } from '../../tango.ts';
import type { PeerScope } from '../processes/peer-worker.ts';
import { heartbeats, LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;
const EPHEMERAL = { ephemeral: true };

const logs = new OpenedLogs({ logBytes: 2 ** 20 });
const sessions = logs.suite('sessions');

/** Opens a namespace, and attaches a thread. */
async function withThread(options?: OpenOptions) {
  const tango = await logs.open(options);
  const namespace = await tango.namespace('n');
  namespace.multiSync([{ create: '/members' }, { create: '/held' }]);
  return { tango, namespace, peer: await logs.attachThread(tango) };
}

/** Creates `/members/w…`, `/held/one` and `/held/two` as ephemeral nodes. Resolves to their session. */
async function holdNodes({ tango }: PeerScope): Promise<number> {
  const namespace = await tango.namespace('n');
  namespace.createSync('/members/w', undefined, { ephemeral: true, sequential: true });
  for (const name of ['one', 'two'])
    namespace.createSync(`/held/${name}`, name, { ephemeral: true });
  return namespace.session as number;
}

/** Creates and deletes ephemeral nodes forever. */
async function churn({ tango, report }: PeerScope): Promise<never> {
  const namespace = await tango.namespace('n');
  for (;;) {
    const created = Array.from({ length: 10 }, (_, i) =>
      namespace.create(i < 5 ? '/members/w' : '/held/w', 1, { ephemeral: true, sequential: true }),
    );
    report();
    namespace.deleteSync((await Promise.all(created))[0]);
  }
}

function held(namespace: TangoNamespace): string[] {
  return [...namespace.children('/members'), ...namespace.children('/held')];
}

/** Resolves to the events that a watch reports until a member is deleted, without any client reading. */
async function eventsUntilMemberDeleted(namespace: TangoNamespace): Promise<string[]> {
  const events: string[] = [];
  const follow = async (): Promise<void> => {
    for await (const { type, path } of namespace.watch('/', { recursive: true })) {
      events.push(`${type} ${path}`);
      if (type === 'deleted' && path.startsWith('/members/')) return;
    }
  };
  await within(DEADLINE_MS, 'the session ends', follow());
  return events;
}

const ALL = ['w0000000000', 'one', 'two'];
const GONE = ['deleted /held/one', 'deleted /held/two', 'deleted /members/w0000000000'];

for (const end of ['close', 'kill'] as const) {
  sessions(`a session ends with its thread: ${end}`, async () => {
    const { tango, namespace, peer } = await withThread();
    const session = await peer.run(holdNodes);
    const tail = tango.log.tailSync();
    if (end === 'kill') {
      assert.equal(held(namespace), ALL);
      assert.is(namespace.exists('/held/one')?.ephemeralOwner, session);
      assert.is.not(namespace.session, session);
    }
    const pendingEvents = eventsUntilMemberDeleted(namespace);
    // End the thread only now, because a watch does not report earlier changes.
    await (end === 'kill' ? peer.kill() : peer.closeLog());
    assert.equal((await pendingEvents).slice(-3), GONE, 'in the order of paths, at one position');
    assert.equal(namespace.children('/'), ['held', 'members'], 'and nothing else');
    assert.is(namespace.createSync('/members/w', 1, { sequential: true }), '/members/w0000000001');
    assert.ok(tango.log.tailSync() > tail);
    // The namespace forgets the sessions of a dead thread.
    assert.equal([...namespace.sessions()], []);
  });
}

function allSessions(namespace: TangoNamespace): number[] {
  return [...namespace.sessions(), ...namespace.endedSessions()];
}

sessions(
  'a session expires when its thread stalls, and the thread gets a new session',
  async () => {
    const { namespace, peer } = await withThread({ sessionTimeoutMs: 200 });
    const unblockSignal = new SharedArrayBuffer(4);
    const expired = eventsUntilMemberDeleted(namespace);
    const session = await peer.run(holdNodes);
    const said = peer.run(
      async ({ tango, codeOf, blockUntilNotified }, signal, session) => {
        const nodes = await tango.namespace('n');
        blockUntilNotified(signal);
        // This thread does not know yet that its session has expired.
        const late = await codeOf(() => nodes.create('/held/late', 1, { ephemeral: true }));
        const isThere = nodes.exists('/held/one') !== undefined;
        const next = nodes.createSync('/members/w', 1, { ephemeral: true, sequential: true });
        const owner = nodes.exists(next)?.ephemeralOwner;
        return [late, isThere, owner === nodes.session && owner !== session];
      },
      unblockSignal,
      session,
    );
    assert.equal((await expired).slice(-3), GONE);
    unblock(unblockSignal);
    assert.equal(allSessions(namespace), [session], 'remembered, to reject its later changes');
    assert.equal(await said, ['ERR_SESSION_EXPIRED', false, true]);
    assert.equal(held(namespace), ['w0000000001']);
    const pendingEvents = eventsUntilMemberDeleted(namespace);
    await peer.closeLog();
    await pendingEvents;
    assert.equal([...namespace.sessions()], [], 'forgotten with its thread');
  },
);

for (const link of LINKS) {
  sessions(
    `threads that are killed while they create ephemeral nodes leave none behind: ${link}`,
    async () => {
      const { tango, namespace, peer } = await withThread({ link, logBytes: 16 * 2 ** 20 });
      const mine = namespace.createSync('/held/mine', 1, EPHEMERAL);
      const others = IS_LONG
        ? [await logs.attachThread(tango), await logs.attachThread(tango)]
        : [];
      for (const killed of [peer, ...others].map((one) => one.start(churn))) {
        await killed.reported(killed.reports.length + 5);
        await killed.kill();
      }
      // Killed threads leave holes in the log, which other threads have to fill.
      const empty = async (): Promise<void> => {
        while (held(namespace).length > 1) {
          const path = namespace.children('/members').length > 0 ? '/members' : '/held';
          await namespace.watchOnce(path, 'children');
        }
      };
      await within(DEADLINE_MS, 'all are gone', empty());
      assert.equal([held(namespace), [...namespace.sessions()]], [['mine'], [namespace.session]]);
      assert.is(namespace.exists(mine)?.ephemeralOwner, namespace.session);
      const late = await (await logs.attach(tango)).namespace('n');
      assert.equal(held(late), ['mine']);
    },
  );
}

sessions('a pending watch keeps its thread alive, and the thread exits afterwards', async () => {
  const { namespace, peer } = await withThread();
  peer.start(async ({ tango, report, stopServing }) => {
    const event = (await tango.namespace('n')).watch('/go').next();
    stopServing();
    // This timer does not keep the thread alive, so it fires only while the watch does.
    setInterval(report, 10).unref();
    await event;
  });
  await peer.reported(20);
  namespace.createSync('/go');
  await within(DEADLINE_MS, 'it ends by itself', peer.exited);
});

sessions('an ended session stays ended in every view and at every position', async () => {
  const tango = await logs.open({ compaction: false });
  const other = await logs.attach(tango);
  const [one, same] = [await tango.namespace('n'), await other.namespace('n')];
  const session = same.session as number;
  same.createSync('/e', 1, EPHEMERAL);
  same.createSync('/p');
  await one.endSession(session, false);
  const position = tango.log.tailSync();
  // The other client has not yet played the end of its session.
  const creation = same.create('/late', 1, EPHEMERAL);
  assert.is(await codeAndOutcomeOf(() => creation), 'ERR_SESSION_EXPIRED not-applied');
  assert.is.not(same.session, session);
  assert.is(await same.create('/late', 1, EPHEMERAL), '/late');
  assert.is(one.exists('/late')?.ephemeralOwner, same.session);
  assert.equal(one.children('/'), ['late', 'p']);
  await tango.checkpoint();
  const late = await (await logs.attach(tango)).namespace('n');
  assert.equal(allSessions(late), [same.session as number, session]);
  const past = await (await tango.at(position)).namespace('n');
  assert.equal([past.children('/'), allSessions(past)], [['p'], [session]]);
  const tail = tango.log.tailSync();
  await one.endSession(session, false);
  assert.is(tango.log.tailSync(), tail, 'it is not ended twice');
});

sessions('every form of the call rejects an ephemeral node of an ended session', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const [one, same] = [await tango.namespace('n'), await other.namespace('n')];
  const body = (): unknown => same.createSync('/e', 1, EPHEMERAL);
  const ways: (() => unknown)[] = [
    () => same.create('/e', 1, EPHEMERAL),
    body,
    () => same.multi([{ create: '/x' }, { create: '/e', ephemeral: true }]),
  ];
  for (const [i, way] of ways.entries()) {
    same.createSync(`/held${i}`, 1, EPHEMERAL);
    await one.endSession(same.session as number, false);
    assert.is(await codeOf(way), 'ERR_SESSION_EXPIRED', String(way));
  }
  same.createSync('/held', 1, EPHEMERAL);
  await one.endSession(same.session as number, false);
  assert.is(await codeOf(() => other.transactSync(body)), 'ERR_SESSION_EXPIRED');
  assert.is(other.transactSync(body), '/e', 'by the next session');
  assert.equal(one.children('/'), ['e'], 'a rejected multi has applied nothing');
});

/** Starts a change, and ends its session after it is applied but before its promise is settled. */
async function expiringAfter(change: (namespace: TangoNamespace) => Promise<unknown>) {
  const tango = await logs.open({ link: 'direct' });
  const other = await logs.attach(tango);
  const [one, same] = [await tango.namespace('n'), await other.namespace('n')];
  const session = same.session as number;
  const result = change(same);
  // A read waits for the earlier changes of its client, and plays the changes of the other client.
  assert.ok(same.exists('/e'));
  const ended = one.endSession(session, false);
  assert.not(one.exists('/e') ?? same.exists('/e'));
  const code = await codeOf(() => result);
  await ended;
  return { namespace: same, result, code };
}

sessions('a multi that was applied before its session expired succeeds', async () => {
  const { namespace, result, code } = await expiringAfter((nodes) =>
    nodes.multi([{ create: '/p' }, { create: '/e', ephemeral: true }]),
  );
  assert.equal([code, namespace.children('/')], ['none', ['p']]);
  assert.equal(await result, ['/p', '/e']);
  assert.is(
    await codeAndOutcomeOf(() => namespace.set('/p', 1)),
    'ERR_SESSION_EXPIRED not-applied',
    'the next change',
  );
  assert.is((await namespace.set('/p', 2)).version, 1);
});

sessions('a single create reports that its ephemeral node is already lost', async () => {
  const { namespace, result, code } = await expiringAfter((nodes) =>
    nodes.create('/e', 1, EPHEMERAL),
  );
  assert.equal([code, namespace.children('/')], ['ERR_SESSION_EXPIRED', []]);
  assert.is(await codeAndOutcomeOf(() => result), 'ERR_SESSION_EXPIRED unknown');
  assert.is(await namespace.create('/e', 1, EPHEMERAL), '/e');
});

sessions(
  'closing a client immediately deletes its ephemeral nodes, and no other nodes',
  async () => {
    const tango = await logs.open();
    const namespace = await tango.namespace('n');
    const other: Tango = await logs.attach(tango);
    const same = await other.namespace('n');
    same.createSync('/p');
    same.createSync('/p/e', 1, EPHEMERAL);
    namespace.createSync('/p/mine', 1, EPHEMERAL);
    await other.close();
    assert.equal(namespace.children('/p'), ['mine']);
  },
);

for (const link of LINKS) {
  sessions(`a closed client sends no more heartbeats: ${link}`, async () => {
    const tango = await logs.open({ link });
    const namespace = await tango.namespace('n');
    const other: Tango = await logs.attach(tango);
    const same = await other.namespace('n');
    same.createSync('/e', 1, EPHEMERAL);
    const lock = await other.lock('l');
    for (let i = 0; i < 3; i++) void lock.acquire().catch(() => {});
    assert.ok(lock.tryAcquireSync() === undefined);
    // Neither the entries that the client plays while closing nor its later calls may restart its
    // heartbeat.
    namespace.createSync('/later', 1, EPHEMERAL);
    const { views } = new LogMemory(tango.handle.buffers);
    const place = viewsOf(other).host.thread;
    const from = tango.log.tailSync();
    await other.close();
    assert.is(await codeOf(() => lock.acquire()), 'ERR_CLOSED');
    const { session } = same;
    assert.ok(session);
    const beats = views.beats(place);
    await heartbeats(tango, 2);
    assert.is(views.beats(place), beats);
    const ended: string[] = [];
    for await (const { updates } of tango.changes({ from, to: await tango.sync() })) {
      for (const { object, operation } of updates) {
        if (Object.hasOwn(operation as object, 'endSession')) ended.push(object);
      }
    }
    assert.equal(ended.sort(), ['l', 'n'], 'once in each object');
  });
}

sessions.run();

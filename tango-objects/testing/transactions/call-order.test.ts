/**
 * The unawaited calls of one thread must take effect in call order, including retried transactions, and the
 * thread must read its own changes. A second client causes conflicts from inside the transaction function.
 *
 *     SEED=7 node dist/tango-objects/testing/transactions/call-order.test.js
 */

import { runInNewContext } from 'node:vm';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { IS_LONG, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { Lines } from '../support/lines.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 60_000;
const CALLS = 200;
const SEEDS = seedsOf(IS_LONG ? 3 : 1);
/** The key to which every call writes its number. */
const LAST = 'last call';

const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20 });
const order = logs.suite('order of calls');

for (const link of LINKS) {
  for (const seed of SEEDS) {
    order(`calls take effect in the order in which they were made: ${link}, SEED=${seed}`, () =>
      within(DEADLINE_MS, 'all calls have ended', checkOrder(link, seed)),
    );
  }

  order(`a thread reads its own changes, awaited or not: ${link}`, async () => {
    const { tango, map, other } = await twoClients(link);
    const list = await tango.list<number>('list');
    const changes: Promise<unknown>[] = [];
    for (let i = 1; i <= 20; i++) {
      changes.push(map.set('n', (map.get('n') ?? 0) + 1));
      changes.push(map.update('n', (n = 0) => n + 1));
      changes.push(list.push(i));
      assert.equal([map.get('n'), list.length], [2 * i, i]);
      changes.push(tango.transact(() => map.setSync('t', i)));
      assert.is(
        tango.transactSync(() => map.get('t')),
        i,
      );
    }
    changes.push(map.delete('n'));
    assert.is(map.has('n'), false);
    await Promise.all(changes);
    assert.equal([...other], [...map]);
  });

  order(`calls made before close() reach the log: ${link}`, async () => {
    const { tango, map, other } = await twoClients(link, 'attached');
    const calls = [map.set('a', 1), map.update('a', (a = 0) => a + 1), map.set('b', 3)];
    await tango.close();
    await Promise.all(calls);
    assert.equal([other.get('a'), other.get('b')], [2, 3]);
    assert.is(await codeOf(() => map.update('a', () => 0)), 'ERR_CLOSED');
  });
}

order('a failed call does not block later calls', async () => {
  const { tango, map } = await twoClients('mailbox');
  const failing = codeOf(() => tango.transact(() => map.set('a', Symbol('no') as never)));
  const rejected = codeOf(() => map.set('x'.repeat(70_000), 1));
  const after = map.set('a', 1);
  assert.equal([await failing, await rejected], ['ERR_INVALID_ARGUMENT', 'ERR_INVALID_ARGUMENT']);
  await after;
  assert.is(map.get('a'), 1);
});

for (const link of LINKS) {
  order(
    `an object that reads itself in checkpoint() does not wait for other calls: ${link}`,
    async () => {
      const tango = await logs.open({ link, logBytes: 2 ** 20 });
      const lines = await tango.object(Lines, 'lines');
      const map = await tango.map<number, string>('map');
      await lines.add('first');
      const changes: Promise<unknown>[] = [];
      for (let i = 0; i < 2000; i++) {
        changes.push(map.set(i % 10, 'x'.repeat(1000)));
        if (i % 50 === 0) await changes.at(-1);
      }
      await within(DEADLINE_MS, 'all changes', Promise.all(changes));
      assert.match(lines.lines.join(), /^\d+:first$/);
    },
  );
}

order('apply() cannot run a transaction', async () => {
  const tango = await logs.open();
  class Meddler extends Lines {
    protected override apply(line: string): number {
      return tango.transactSync(() => line.length);
    }
  }
  const meddler = await tango.object(Meddler, 'meddler');
  const error = await meddler.add('line').catch((caught) => caught);
  assert.is(error.code, 'ERR_CORRUPT');
  assert.is(error.cause.code, 'ERR_UNSUPPORTED');
});

order('recognizes async functions and signals from another realm', async () => {
  const { tango, map } = await twoClients('direct');
  for (const body of ['async () => 1', '() => Promise.resolve(1)', '(function* () {})']) {
    const code = await codeOf(() => tango.transact<unknown>(runInNewContext(body)));
    assert.is(code, 'ERR_ASYNC_TRANSACTION', body);
  }
  const signal = Object.assign(new EventTarget(), { aborted: false }) as AbortSignal;
  const waiting = codeOf(() => tango.until(() => map.get('never'), { signal }));
  Object.assign(signal, { aborted: true }).dispatchEvent(new Event('abort'));
  assert.is(await waiting, 'ERR_ABORTED');
});

async function twoClients(link: LinkKind, first: 'owner' | 'attached' = 'owner') {
  const owner = await logs.open({ link });
  const second = await logs.attach(owner);
  const [tango, other]: [Tango, Tango] = first === 'owner' ? [owner, second] : [second, owner];
  const map = await tango.map<string, number>('map');
  return { tango, map, other: await other.map<string, number>('map') };
}

async function checkOrder(link: LinkKind, seed: number): Promise<void> {
  const random = new Random(seed);
  const { tango, map, other } = await twoClients(link);
  const from = tango.log.tailSync();
  const calls: Promise<unknown>[] = [];
  let conflicts = 0;
  for (let i = 0; i < CALLS; i++) {
    const disturbs = random.chance(0.3);
    let runs = 0;
    const step = (): void => {
      map.get('contended');
      if (runs++ === 0 && disturbs) other.setSync('contended', i);
      else if (runs > 1) conflicts++;
      map.setSync(LAST, i);
    };
    const kind = random.below(4);
    if (kind === 0) calls.push(map.set(LAST, i));
    else if (kind === 1) calls.push(map.setIfVersion(LAST, i, map.versionOf(LAST)));
    else if (kind === 2) calls.push(tango.transact(step));
    else map.setSync(LAST, i);
    if (random.chance(0.2)) assert.is(map.get(LAST), i, `read after call ${i}`);
    if (random.chance(0.1)) await calls.at(-1);
  }
  await Promise.all(calls);
  const seen: unknown[] = [];
  const to = await tango.sync();
  for await (const { updates } of tango.changes({ from, to })) {
    for (const { operation } of updates) {
      const { set, value } = operation as { set?: unknown; value?: unknown };
      if (set === LAST) seen.push(value);
    }
  }
  assert.equal(
    seen,
    Array.from({ length: CALLS }, (_, i) => i),
  );
  assert.ok(conflicts > 0, 'some ran again');
}

order.run();

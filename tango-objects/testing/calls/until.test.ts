import * as assert from 'uvu/assert';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 20_000;

const logs = new OpenedLogs({ logBytes: 1 << 20 });
const until = logs.suite('until');

for (const link of ['mailbox', 'direct'] as const) {
  until(`resolves for existing data and for later changes by another client: ${link}`, async () => {
    const tango = await logs.open({ link });
    const other = await logs.attach(tango);
    const map = await tango.map<string, number>('m');
    const otherView = await other.map<string, number>('m');
    otherView.setSync('a', 1);
    assert.is(await tango.until(() => map.get('a')), 1);
    const found = tango.until(() => map.get('b'));
    const both = tango.until(() => (map.size >= 3 ? [...map.keys()] : undefined));
    await otherView.set('b', 2);
    assert.is(await within(TIMEOUT_MS, 'b', found), 2);
    otherView.setSync('c', 3);
    assert.equal(await within(TIMEOUT_MS, 'all', both), ['a', 'b', 'c']);
  });
}

until('a change reruns only the calls that have read the object', async () => {
  const tango = await logs.open();
  const [quiet, busy] = [await tango.map('quiet'), await tango.map<number, number>('busy')];
  const [count, changes] = [500, 20];
  let reads = 0;
  const read = (): unknown => ++reads && quiet.get('key');
  const waits = Array.from({ length: count }, () => tango.until(read));
  for (let i = 0; i < changes; i++) {
    const found = tango.until(() => busy.get(i));
    await new Promise(setImmediate);
    await busy.set(i, i);
    await within(TIMEOUT_MS, 'the change', found);
  }
  assert.ok(reads < 3 * count, `${reads} reads`);
  await quiet.set('key', 1);
  await within(TIMEOUT_MS, 'all calls', Promise.all(waits));
});

until('reruns a transaction until it returns a value', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const queue = await tango.queue<string>('q');
  const taken = await tango.list<string>('taken');
  const job = tango.until(() =>
    tango.transactSync(() => {
      const next = queue.shiftSync();
      if (next !== undefined) taken.pushSync(next);
      return next;
    }),
  );
  await (await other.queue<string>('q')).push('one', 'two');
  assert.is(await within(TIMEOUT_MS, 'a job', job), 'one');
  assert.equal([...taken], ['one']);
  assert.equal([...queue], ['two']);
});

until('rejects when the signal aborts, the callback throws, or the log closes', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  const never = (): number | undefined => map.get('x');
  const stop = new AbortController();
  const aborted = codeOf(() => tango.until(never, { signal: stop.signal }));
  stop.abort();
  assert.is(await aborted, 'ERR_ABORTED');
  // The call must reject rather than throw, or a caller that only handles the promise would miss the error.
  const late = tango.until(never, { signal: stop.signal });
  assert.is(await codeOf(() => late), 'ERR_ABORTED');
  const thrown = tango.until(() => {
    if (map.has('x')) throw new RangeError('no');
    return undefined;
  });
  map.setSync('x', 1);
  assert.instance(await thrown.catch((error: unknown) => error), RangeError);
  const closed = codeOf(() => tango.until(() => map.get('y')));
  await tango.close();
  assert.is(await within(TIMEOUT_MS, 'the end', closed), 'ERR_CLOSED');
});

until('many waits and appends can share a signal without a listener warning', async () => {
  const tango = await logs.open();
  const map = await tango.map<number, number>('m');
  const warnings: Error[] = [];
  const warned = (warning: Error): number => warnings.push(warning);
  process.on('warning', warned);
  const stop = new AbortController();
  const { signal } = stop;
  const payload = Buffer.from('x');
  await Promise.all(Array.from({ length: 20 }, () => tango.log.append(payload, { signal })));
  const waits = Array.from({ length: 20 }, (_, i) =>
    codeOf(() => tango.until(() => map.get(i), { signal })),
  );
  // Node emits a warning in the next tick.
  await new Promise(setImmediate);
  stop.abort();
  assert.equal(new Set(await Promise.all(waits)), new Set(['ERR_ABORTED']));
  process.off('warning', warned);
  assert.equal(warnings, []);
});

until('yields to the event loop even if the log changes constantly', async () => {
  const tango = await logs.open({ link: 'direct' });
  const other = await logs.attach(tango);
  const otherView = await other.register<number>('r');
  let isOver = false;
  setTimeout(() => {
    isOver = true;
  }, 1);
  let polls = 0;
  const found = tango.until(() => {
    if (++polls > 100_000) throw new RangeError('no other task has had a turn');
    otherView.setSync(polls);
    return isOver || undefined;
  });
  assert.is(await found, true);
});

until('awaited calls on the direct link do not starve timers', async () => {
  const tango = await logs.open({ link: 'direct' });
  const map = await tango.map<number, number>('m');
  let ticks = 0;
  const timer = setInterval(() => ticks++, 1);
  const ways: Record<string, (i: number) => Promise<unknown>> = {
    append: () => tango.log.append(Buffer.from('x')),
    set: (i) => map.set(i % 10, i),
    update: (i) => map.update(i % 10, (n = 0) => n + 1),
    sync: () => tango.sync(),
  };
  for (const way of Object.values(ways)) {
    const before = ticks;
    // This loop never ends if the event loop is starved.
    for (let i = 0; ticks < before + 2; i++) {
      await way(i);
      // Limit the rate, or a fast machine would fill the log within these ticks.
      for (const endMs = performance.now() + 0.05; performance.now() < endMs;);
    }
  }
  clearInterval(timer);
});

until('changes that wait for the next tick are batched', async () => {
  const tango = await logs.open({ link: 'direct' });
  const register = await tango.register<number>('r');
  const before = tango.log.tailSync();
  const changes = 64 * 200;
  const writer = async (): Promise<void> => {
    for (let i = 0; i < changes / 64; i++) await register.set(i);
  };
  await Promise.all(Array.from({ length: 64 }, writer));
  const entries = tango.log.tailSync() - before;
  assert.ok(entries < changes / 32, `${entries} entries of ${changes} changes`);
});

until('rejects use inside a transaction, and invalid arguments', async () => {
  const tango = await logs.open();
  const inBody = (): Promise<unknown> => tango.transact(() => void tango.until(() => 1));
  assert.is(await codeOf(inBody), 'ERR_UNSUPPORTED');
  assert.is(await codeOf(() => tango.until(5 as never)), 'ERR_INVALID_ARGUMENT');
  const awaits = async (): Promise<never> => {
    throw new RangeError('this error must not reach the caller');
  };
  assert.is(await codeOf(() => tango.until(awaits)), 'ERR_INVALID_ARGUMENT');
  const wrong = { signal: 'now' } as never;
  assert.is(await codeOf(() => tango.until(() => 1, wrong)), 'ERR_INVALID_ARGUMENT');
});

until.run();

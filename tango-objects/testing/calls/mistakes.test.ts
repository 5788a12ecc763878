/** What an application sees when it prints an object, or when a callback returns the wrong thing. */

import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import * as assert from 'uvu/assert';
import { DISK_FULL } from '../../../actors/sequencer.ts';
import { withUnknownOutcome } from '../../../common/tango-error.ts';
import { withProgress } from '../../../runtime/log/append-many.ts';
import { diskError } from '../../../runtime/log/disk-error.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('mistakes and debugging');

const codec = {
  encode: (value: unknown) => Buffer.from(JSON.stringify(value ?? null)),
  decode: (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString()),
};

class Total extends TangoObject<number> {
  #total = 0;
  add(amount: number): Promise<void> {
    return this.update(amount);
  }
  protected apply(amount: number): void {
    this.#total += amount;
  }
  protected checkpoint(): unknown {
    return { total: this.#total };
  }
  protected restore(state: unknown): void {
    this.#total = (state as { total: number }).total;
  }
}

test('update() rejects a function that returns nothing, and omits the key from the message', async () => {
  const tango = await logs.open();
  const forget = (user: unknown): void => void (user as { tags?: string[] })?.tags?.push('new');
  for (const map of [
    await tango.map('map'),
    await tango.sortedMap('sorted'),
    await tango.map('log', { values: 'log' }),
    await tango.map('codec', { codec }),
  ]) {
    for (const value of [undefined, { tags: [] }, 100, null]) {
      if (value !== undefined) await map.set('secret', value);
      assert.is(await codeOf(() => map.updateSync('secret', forget)), 'ERR_INVALID_ARGUMENT');
      const { code, key, message } = await errorOf(map.update('secret', forget));
      assert.equal([code, key], ['ERR_INVALID_ARGUMENT', 'secret']);
      assert.not.match(message, 'secret');
      assert.equal([...map.values()], value === undefined ? [] : [value]);
    }
    assert.is(await map.update('secret', () => false), false);
  }
});

test('until() waits while its function returns false, but not for 0 or null', async () => {
  const tango = await logs.open();
  const done = await tango.counter('done');
  const seen: number[] = [];
  const waiting: Promise<true> = tango.until(() => seen.push(done.value) > 0 && done.value >= 3);
  while (seen.length === 0) await setImmediate();
  await done.add(3);
  assert.equal([await waiting, seen[0], seen.at(-1)], [true, 0, 3]);
  assert.equal([await tango.until(() => 0), await tango.until(() => null)], [0, null]);
});

test('a transaction fails if it returns the promises of async callbacks', async () => {
  const tango = await logs.open();
  const map = await tango.map<number, number>('map');
  const later = async (key: number): Promise<void> => {
    map.setSync(key, 1);
    await null;
  };
  for (const body of [
    () => [1, 2].map(later),
    () => [map.set(1, 1), later(2)],
    () => [1, 2].map((key) => [key, later(key)]),
    () => [1, 2].map((key) => ({ key, done: later(key) })),
    () => ({ all: [1, 2].map(later) }),
    () => [map.set(1, 1).then(() => {})],
    () => void tango.transactSync(() => [1].map(later)),
  ] as unknown as (() => number)[]) {
    const { code, outcome, message } = await errorOf(tango.transact(body));
    assert.equal([code, outcome, map.size], ['ERR_ASYNC_TRANSACTION', 'unknown', 0]);
    assert.not.match(message, 'nothing was changed');
  }
  const ids = await tango.counter('ids');
  const own = await tango.transact(() => [map.set(1, 1), ids.next(), tango.transact(() => 7)]);
  assert.equal([await Promise.all(own), map.size], [[undefined, 0, 7], 1]);
});

test('an error with another outcome does not say that nothing was changed', async () => {
  const error = diskError(DISK_FULL, 'nothing was changed');
  const step = () => Promise.reject(diskError(DISK_FULL, 'nothing was changed'));
  const ofStep = await errorOf((await logs.open()).upgrade({ step1: step }));
  assert.match(String(withProgress(error, [])), 'nothing was changed');
  for (const copy of [withUnknownOutcome(error), withProgress(error, [7]) as Error, ofStep]) {
    assert.match(copy.message, 'the disk is full, so the call may be incomplete');
    assert.not.match(copy.stack!, 'nothing was changed');
  }
});

test('every type of object prints its contents', async () => {
  const tango = await logs.open();
  const shown = async <O>(opening: Promise<O>, change: (object: O) => unknown): Promise<string> => {
    await change(await opening);
    return inspect(await opening, { breakLength: Infinity });
  };
  assert.equal(
    [
      await shown(tango.map('a'), (map) => map.set('k', 1)),
      await shown(tango.sortedMap('b'), (map) => map.set('k', 1)),
      await shown(tango.map('c', { values: 'log' }), (map) => map.set('k', 1)),
      await shown(tango.set('d'), (set) => set.add(1)),
      await shown(tango.list('e'), (list) => list.push(1)),
      await shown(tango.queue('f'), (queue) => queue.push(1)),
      await shown(tango.counter('g'), (counter) => counter.add(7)),
      await shown(tango.register('h'), (register) => register.set('x')),
      await shown(tango.jobs('i'), (jobs) => jobs.add(1, { key: 'k' })),
      await shown(tango.ledgers('j'), async (all) => all.append(await all.create(), Buffer.of(1))),
      await shown(tango.namespace('k'), (nodes) => nodes.create('/a', 1)),
      await shown(tango.lock('l'), () => {}),
      await shown(tango.object(Total, 'm'), (total) => total.add(3)),
    ],
    [
      "TangoMap 'a' (1) { 'k' => 1 }",
      "TangoSortedMap 'b' (1) { 'k' => 1 }",
      "TangoLogMap 'c' (1) { 'k' => 1 }",
      "TangoSet 'd' (1) { 1 }",
      "TangoList 'e' (1) [ 1 ]",
      "TangoQueue 'f' (1) [ 1 ]",
      "TangoCounter 'g' { value: 7 }",
      "TangoRegister 'h' { value: 'x' }",
      "TangoJobs 'i' (1) { 'k' => { state: 'waiting', data: 1 } }",
      "TangoLedgers 'j' (1) { 0 => { last: 0, isSealed: false } }",
      "TangoNamespace 'k' (2) { '/' => undefined, '/a' => 1 }",
      "TangoLock 'l' { holders: [], waiting: 0 }",
      "Total 'm' { total: 3 }",
    ],
  );
  assert.match(inspect(await tango.namespace('k'), { maxArrayLength: 1 }), '... 1 more item }');
});

test('printing shortens like a Map, decodes only what it shows, and never throws', async () => {
  const tango = await logs.open();
  let decoded = 0;
  const decode = (bytes: Uint8Array): unknown => {
    decoded++;
    return codec.decode(bytes);
  };
  const map = await tango.map('big', { codec: { ...codec, decode } });
  const model = new Map(Array.from({ length: 250 }, (_, i) => [i, i]));
  await Promise.all(Array.from(model, ([key, value]) => map.set(key, value)));
  for (const maxArrayLength of [0, 2, 100, 249, null]) {
    decoded = 0;
    const expected = inspect(model, { maxArrayLength }).replace('Map', "TangoMap 'big' ");
    assert.is(inspect(map, { maxArrayLength }), expected);
    assert.is(decoded, maxArrayLength ?? 250);
  }
  assert.is(inspect([map], { depth: 0 }), "[ [TangoMap 'big'] ]");
  await tango.drop('big');
  assert.is(inspect(map), "TangoMap 'big' <ERR_DROPPED>");
});

test.run();

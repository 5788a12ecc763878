/** What an application sees when it prints an object, or forgets to return the result of an update. */

import { inspect } from 'node:util';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';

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

test('update() rejects a function that modifies its copy and returns nothing', async () => {
  const tango = await logs.open();
  const forget = (user: unknown): void => void (user as { tags: string[] }).tags.push('new');
  for (const map of [
    await tango.map('map'),
    await tango.sortedMap('sorted'),
    await tango.map('log', { values: 'log' }),
    await tango.map('codec', { codec }),
    await tango.map('log with codec', { values: 'log', codec }),
  ]) {
    await map.set(1, { tags: [] });
    assert.is(await codeOf(() => map.update(1, forget)), 'ERR_INVALID_ARGUMENT', map.name);
    assert.is(await codeOf(() => map.updateSync(1, forget)), 'ERR_INVALID_ARGUMENT', map.name);
    assert.equal(map.get(1), { tags: [] });
    const warnings = await warningsOf('TANGO_UPDATE_UNDEFINED', () =>
      map.update(1, (_user) => undefined),
    );
    assert.is(warnings.length, 1);
    assert.not(map.get(1), 'a function that leaves its copy alone may store undefined');
  }
});

test('update() stores any other result of undefined, and warns once per map', async () => {
  const tango = await logs.open();
  for (const [i, value] of [100, 'ann', false, null, {}, undefined].entries()) {
    for (const fn of [() => {}, (_value: unknown) => {}]) {
      const map = await tango.map(`map ${i}.${fn.length}`);
      if (value !== undefined) await map.set(1, value);
      const first = await warningsOf('TANGO_UPDATE_UNDEFINED', () => map.update(1, fn));
      assert.equal([first.length, [...map]], [1, [[1, undefined]]]);
      assert.equal(await warningsOf('TANGO_UPDATE_UNDEFINED', () => map.updateSync(2, fn)), []);
    }
  }
});

test('update() notices a change of private fields through the codec', async () => {
  class Tally {
    #count = 0;
    add(amount: number): number {
      return (this.#count += amount);
    }
  }
  const codec = { encode: (tally: Tally) => Buffer.of(tally.add(0)), decode: () => new Tally() };
  const map = await (await logs.open()).map('tallies', { codec });
  await map.set(1, new Tally());
  assert.is(
    await codeOf(() => map.update(1, (tally) => void tally?.add(1) as never)),
    'ERR_INVALID_ARGUMENT',
  );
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

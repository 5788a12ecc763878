/** Tests that the result of a change depends only on what precedes the change in the log. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const test = logs.suite('results around a drop');

class Echo extends TangoObject<unknown> {
  protected apply(value: unknown): unknown {
    if (value === 'throw') throw new Error('thrown');
    return value;
  }
  protected checkpoint(): void {}
  protected restore(): void {}
  echo(value: unknown): Promise<unknown> {
    return this.update(value);
  }
}

/** Each function opens the object `it`, and starts some changes. */
const CHANGES: ((tango: Tango) => Promise<() => Promise<unknown>[]>)[] = [
  (tango) =>
    tango
      .map('it')
      .then((it) => () => [
        it.delete(1),
        it.setIfAbsent(1, 1),
        it.touch(1, 1e9),
        it.update(1, String),
        it.delete(1),
      ]),
  (tango) => tango.set('it').then((it) => () => [it.add(1), it.add(1), it.delete(1)]),
  (tango) =>
    tango.list('it').then((it) => () => [it.push(7), it.insert(0, 8), it.delete(1), it.delete(5)]),
  (tango) => tango.queue('it').then((it) => () => [it.push(7), it.shift(), it.shift()]),
  (tango) => tango.counter('it').then((it) => () => [it.add(2), it.next()]),
  (tango) => tango.register('it').then((it) => () => [it.compareAndSet(undefined, 1)]),
  (tango) =>
    tango
      .jobs('it')
      .then((it) => () => [it.add(1, { key: 'a' }), it.runNow('a'), it.pause(), it.delete('a')]),
  (tango) =>
    tango
      .namespace('it')
      .then((it) => () => [
        it.create('/a'),
        it.create('/a'),
        it.create('/b', 1, { ephemeral: true }),
        it.delete('/a'),
      ]),
  (tango) =>
    tango
      .ledgers('it')
      .then((it) => () => [it.create(), it.append(0, Uint8Array.of(1)), it.seal(0), it.delete(0)]),
  (tango) => tango.object(Echo, 'it').then((it) => () => [it.echo(1), it.echo(undefined)]),
];

function outcomesOf(calls: Promise<unknown>[]): Promise<unknown[]> {
  return Promise.all(calls.map((call) => call.catch(({ code }) => code)));
}

for (const link of LINKS) {
  test(`a change before a drop has its usual result: ${link}`, async () => {
    const tango = await logs.open({ link });
    for (const prepare of CHANGES) {
      const expected = await outcomesOf((await prepare(tango))());
      await tango.drop('it');
      const start = await prepare(tango);
      deepEqual(await outcomesOf([...start(), tango.drop('it')]), [...expected, true]);
    }
  });

  test(`a change that follows the drop in the log has no result: ${link}`, async () => {
    const tango = await logs.open({ link });
    const it = await tango.object(Echo, 'it');
    deepEqual(await outcomesOf([it.echo(1), tango.drop('it'), it.echo(undefined)]), [
      1,
      true,
      'ERR_DROPPED',
    ]);
  });
}

test('a large change that follows the drop reports the drop', async () => {
  const tango = await logs.open();
  const it = await tango.object(Echo, 'it');
  const calls = [it.echo(1), tango.drop('it'), it.echo('x'.repeat(200_000))];
  deepEqual(await outcomesOf(calls), [1, true, 'ERR_DROPPED']);
});

test('a change before a failure of apply() has its result', async () => {
  const it = await (await logs.open()).object(Echo, 'it');
  const [first, ...later] = [1, 'throw', 2].map((value) => it.echo(value));
  await Promise.all(
    later.map((call) => rejects(call, { code: 'ERR_CORRUPT', outcome: 'unknown' })),
  );
  equal(await first, 1);
});

test.run();

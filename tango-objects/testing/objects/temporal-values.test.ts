/** Tests Temporal objects as values, keys and index values of the built-in objects. */
import { inspect } from 'node:util';
import * as assert from 'uvu/assert';
import { sameOptions } from '../../../runtime/objects/base/object-type.ts';
import {
  assertSame,
  INSTANTS,
  PLAIN_DATES,
  TEMPORALS,
} from '../../../runtime/testing/temporal-samples.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { fromJson, toJson } from '../../export/json-notation.ts';
import { formatValue } from '../../monitoring/format-text.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { entriesOf } from '../support/view-entries.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '64';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('Temporal values');

const TIMES = [...INSTANTS, ...PLAIN_DATES];
/** In the order of a sorted map. */
const KEYS = [new Date(8.64e15), ...TIMES, ...TIMES.map((time) => [time, 'a'])];
const indexes = { at: 'at', pair: ['none', 'at'] } as const;

function copyOf<T>(value: T): T {
  return fromJson(JSON.parse(JSON.stringify(toJson(value)))) as T;
}

async function objectsOf(tango: Tango) {
  return {
    sorted: await tango.sortedMap<unknown, number>('sorted'),
    indexed: await tango.map<number, { at: unknown; none?: null }>('indexed', { indexes }),
    map: await tango.map<unknown, unknown>('map'),
    set: await tango.set('set'),
  };
}

async function fill(tango: Tango, isIncluded: (i: number) => boolean): Promise<void> {
  const { sorted, indexed, map, set } = await objectsOf(tango);
  for (const [i, at] of [...KEYS.entries()].reverse())
    if (isIncluded(i)) await Promise.all([sorted.set(at, i), indexed.set(i, { at })]);
  for (const [i, at] of TEMPORALS.entries())
    if (isIncluded(i)) await Promise.all([map.set(at, { at }), set.add(at)]);
}

for (const where of ['the heap', 'a table', 'a table and its changes']) {
  test(`sorts, finds and returns the keys and index values in ${where}`, async () => {
    const owner = await logs.open();
    const isFirst = (i: number): boolean => !where.includes('changes') || i % 2 === 0;
    await fill(owner, isFirst);
    if (where !== 'the heap') await owner.forget(await owner.checkpoint());
    const tango = await logs.attach(owner);
    await fill(tango, (i) => !isFirst(i));
    const { sorted, indexed, map, set } = await objectsOf(tango);
    assert.is(entriesOf(sorted).rows !== undefined, where !== 'the heap');
    const numbers = [...KEYS.keys()];
    assertSame([...sorted.keys()], KEYS);
    for (const [i, key] of copyOf(KEYS).entries()) {
      assert.equal([sorted.get(key), sorted.floor(key)?.[1]], [i, i]);
      assert.equal(
        [...sorted.range({ gt: key })].map(([, value]) => value),
        numbers.slice(i + 1),
      );
      assertSame(indexed.find('at', key), [[i, { at: key }]]);
      assert.equal([...indexed.keys({ index: 'at', lte: key })], numbers.slice(0, i + 1));
      assert.equal([...indexed.keys({ index: 'pair', gte: [null, key] })], numbers.slice(i));
    }
    for (const time of TIMES) assertSame([...sorted.keys({ prefix: [time] })], [[time, 'a']]);
    for (const at of copyOf(TEMPORALS)) assertSame([map.get(at), set.has(at)], [{ at }, true]);
    assert.equal([map.size, set.size], [TEMPORALS.length, TEMPORALS.length]);
  });
}

test('rejects a bound of another type, and a key that cannot be sorted', async () => {
  const sorted = await (await logs.open()).sortedMap('sorted');
  await sorted.set(INSTANTS[4], 1);
  assert.throws(() => [...sorted.range({ gte: new Date(0) })], /type=Date, expected=Instant/);
  assert.throws(
    () => [...sorted.range({ lt: PLAIN_DATES[3] })],
    /type=PlainDate, expected=Instant/,
  );
  for (const key of [new Temporal.PlainTime(), Object.create(Temporal.Instant.prototype)])
    assert.is(await codeOf(() => sorted.set(key, 1)), 'ERR_INVALID_ARGUMENT');
});

test('compareAndSet, indexOf and options compare Temporal objects by their fields', async () => {
  const tango = await logs.open();
  const [list, register] = [await tango.list('list'), await tango.register('register')];
  const forms = (at: unknown): unknown[] => [at, { at }, new Set([at]), new Map([[at, at]])];
  const values = TEMPORALS.flatMap(forms);
  await list.push(...values);
  assert.equal(
    values.map((value) => list.indexOf(value)),
    [...values.keys()],
  );
  await register.set({ at: INSTANTS[4] });
  assert.is(await register.compareAndSet({ at: INSTANTS[5] }, 'wrong'), false);
  assert.is(await register.compareAndSet({ at: copyOf(INSTANTS[4]) }, 'right'), true);
  for (const from of TEMPORALS)
    assertSame(
      copyOf(TEMPORALS).filter((other) => sameOptions({ from }, { from: other })),
      [from],
    );
});

test('reads share a record, and do not freeze the object that was written', async () => {
  const tango = await logs.open();
  const [map, queue] = [await tango.map('map'), await tango.queue<{ at: object }>('queue')];
  const at = Temporal.Now.instant();
  await Promise.all([
    map.set(at, { at }),
    map.set(1, { at, date: new Date(1) }),
    queue.push({ at }),
  ]);
  assert.is(map.get(at), map.get(at));
  assertSame([map.get(1), await queue.shift()], [{ at, date: new Date(1) }, { at }]);
  assert.not(Object.isFrozen(at));
});

test('transactions conflict on equal keys', async () => {
  const [one, other] = await logs.open().then(async (tango) => [tango, await logs.attach(tango)]);
  const [mine, theirs] = [await one.sortedMap('m'), await other.sortedMap('m')];
  let attempts = 0;
  await one.transact(() => {
    const count = [...mine.keys({ gte: INSTANTS[4], lt: INSTANTS[6] })].length;
    if (++attempts === 1) theirs.setSync(copyOf(INSTANTS[5]), 0);
    mine.setSync(INSTANTS[0], count);
  });
  assert.equal([attempts, mine.get(INSTANTS[0])], [2, 1]);
});

test('the notation of exports is exact, and rejects text that Temporal would truncate', () => {
  assertSame(copyOf(TEMPORALS), TEMPORALS);
  const moved = fromJson({ $ZonedDateTime: '2026-07-01T12:00+01:00[Europe/Oslo]' });
  assert.is(String(moved), '2026-07-01T13:00:00+02:00[Europe/Oslo]');
  for (const json of [
    { $Instant: '2026-01-31T12:00' },
    { $Instant: '2016-12-31T23:59:60Z' },
    { $Instant: 0 },
    { $PlainDate: '2026-02-30' },
    { $PlainDate: '2026-01-31T12:00' },
    { $PlainTime: '2026-01-31T12:00' },
    { $PlainDateTime: '2026-01-31T12:00+01:00' },
    { $ZonedDateTime: '2026-10-25T02:30[Europe/Oslo]' },
    { $ZonedDateTime: '2026-01-31T12:00Z[Europe/Atom]' },
    ...[{ hour: 1 }, { hours: 0.5 }, { hours: '1' }, { hours: 1, days: -1 }, null].map(
      (amounts) => ({ $Duration: amounts }),
    ),
  ])
    assert.throws(() => fromJson(json as never), /^\$\w+ must be/, JSON.stringify(json));
});

test('the dashboard and console.log print the text of an object, and leave no hook', async () => {
  const list = await (await logs.open()).list('list');
  await list.push(PLAIN_DATES[3]);
  assert.is(formatValue({ on: PLAIN_DATES[3] }), '{ on: Temporal.PlainDate <2026-01-31> }');
  assert.match(inspect(list), '[ Temporal.PlainDate <2026-01-31> ]');
  assert.not(inspect.custom in PLAIN_DATES[3]);
});

test.run();

/** A map records that it has a codec (docs/reference/objects.md#codecs). */
import * as assert from 'uvu/assert';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { codeOf, errorOf } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { TangoMap } from './tango-map.ts';

const MISMATCH = 'ERR_TYPE_MISMATCH';
const codec = {
  encode: (value: unknown) => Buffer.from(JSON.stringify(value)),
  decode: (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString()),
};
const identity = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };

const logs = new OpenedLogs();
const test = logs.suite('the record of a codec');

type From = Pick<Tango, 'map' | 'sortedMap'>;
type Opened = { get(key: number): unknown; set(key: number, value: unknown): Promise<void> };
const KINDS: Record<string, (from: From, options?: object) => Promise<Opened>> = {
  map: (from, options) => from.map('users', { ...options }),
  'sorted map': (from, options) => from.sortedMap('users', { ...options }),
  'log map': (from, options) => from.map('users', { ...options, values: 'log' }),
};

for (const [kind, openMap] of Object.entries(KINDS)) {
  test(`a ${kind} does not open without its codec`, async () => {
    const tango = await logs.open();
    await (await openMap(tango, { codec })).set(1, 'ann');
    for (const from of [tango, await logs.attach(tango), await tango.at(await tango.sync())]) {
      const error = await errorOf(openMap(from as From));
      assert.is(error.code, MISMATCH);
      assert.match(error.message, /name=users; pass its codec/);
    }
    const raw = await openMap(await logs.attach(tango), { codec: identity });
    assert.is(Buffer.from(raw.get(1) as Uint8Array).toString(), '"ann"');
  });

  test(`an existing ${kind} gets the record, and its views without a codec reject values`, async () => {
    const tango = await logs.open();
    const raw = await openMap(tango);
    await raw.set(1, codec.encode('ann'));
    await openMap(await logs.attach(tango), { codec });
    assert.is(await codeOf(() => raw.get(1)), MISMATCH);
    assert.is(await codeOf(() => raw.set(1, 'bob')), MISMATCH);
    assert.is(await codeOf(() => openMap(tango)), MISMATCH);
    assert.is((await openMap(tango, { codec })).get(1), 'ann');
  });

  test(`a codec that cannot read a ${kind} does not lock out its program`, async () => {
    const tango = await logs.open();
    const plain = await openMap(tango);
    await plain.set(1, Buffer.from('bytes'));
    await plain.set(2, { name: 'ann' });
    for (const mistaken of [codec, identity])
      await openMap(await logs.attach(tango), { codec: mistaken });
    assert.equal((await openMap(await logs.attach(tango))).get(2), { name: 'ann' });
  });
}

test('the record is written once, survives a rename and a restart, and ends with a drop', async () => {
  const { directory } = logs;
  const first = await logs.openWithThreads({ directory });
  await first.map('old', { codec });
  await first.rename('old', 'users');
  await first.forget(await first.checkpoint());
  await first.close();
  for (const readOnly of [true, false]) {
    await using tango = await logs.openWithThreads({ directory, readOnly });
    const tail = await tango.sync();
    assert.is(await codeOf(() => tango.map('users')), MISMATCH);
    await tango.map('users', { codec });
    assert.is(await tango.sync(), tail);
    if (readOnly) continue;
    await tango.drop('users');
    await tango.map('users');
  }
});

test('a view learns of the record from a checkpoint', async () => {
  const tango = await logs.open();
  const raw = await (await logs.attach(tango)).map('users');
  await tango.map('users', { codec });
  await tango.forget(await tango.checkpoint());
  assert.is(await codeOf(() => raw.update(1, () => 'ann')), MISMATCH);
});

test('a subclass may supply the codec, and an earlier upgrade step may lack it', async () => {
  class Users extends TangoMap {
    constructor(binding: ObjectBinding) {
      super({ ...binding, options: { codec } });
    }
  }
  const tango = await logs.open();
  await tango.upgrade({ createUsers: (own) => own.map('users') });
  await (await tango.object(Users, 'users')).set(1, 'ann');
  const other = await logs.attach(tango);
  assert.is(await codeOf(() => other.map('users')), MISMATCH);
  assert.is((await other.object(Users, 'users')).get(1), 'ann');
});

test.run();

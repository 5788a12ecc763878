/** Tests upgrade steps that are older than the program's options and classes, and the hidden names. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { TangoMap } from '../map/tango-map.ts';
import type { Tango, UpgradeStep } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

const test = withCaseFilter(suite('old steps and hidden names'));
const logs = new OpenedLogs({ compaction: false });
test.after.each(() => logs.close());

const INVALID = 'ERR_INVALID_ARGUMENT';
const HIDDEN_NAMES = ['\0locks', '\0upgrades'];
const indexes = { plan: (plan: unknown) => plan };
const addAdmin: UpgradeStep = async (tango) => (await tango.map('users')).set('admin', 'pro');

function totalClass(version: number) {
  return class extends TangoObject<number> {
    static readonly typeName = 'total';
    static readonly version = version;
    #sum = 0;
    read = () => this.query(() => `version ${version}: ${this.#sum}`);
    add = (amount: number) => this.update(amount);
    protected apply(amount: number): void {
      this.#sum += amount;
    }
    protected checkpoint(): number {
      return this.#sum;
    }
    protected restore(sum: unknown): void {
      this.#sum = sum as number;
    }
  };
}

test('later steps and the program open an object with other options', async () => {
  const tango = await logs.open();
  const codec = { encode: (plan: string) => Buffer.from(plan), decode: String };
  await tango.upgrade({
    step1: addAdmin,
    // This step uses the connection of its closure, and does not await its first change.
    step2: async () => {
      const plain = await tango.map('users', { indexes });
      const [[name, plan]] = plain.find('plan', 'pro');
      const deleted = plain.delete(name);
      await (await tango.map('users', { codec })).set(name, plan as string);
      assert.is(await deleted, true);
    },
  });
  const users = await tango.map('users', { indexes, codec, durability: 'later' });
  assert.equal(users.find('plan', 'pro'), [['admin', 'pro']]);
  assert.is(
    await codeOf(() => tango.map('users', { codec })),
    INVALID,
    "the program's view is never replaced",
  );
});

test('the program opens an object with a newer class, also during a checkpoint', async () => {
  const tango = await logs.open();
  await tango.upgrade({ step1: async () => (await tango.object(totalClass(1), 'total')).add(5) });
  const Newer = totalClass(2);
  const [, total] = await Promise.all([tango.checkpoint(), tango.object(Newer, 'total')]);
  await total.add(1);
  await tango.forget(await tango.checkpoint());
  assert.is((await (await logs.attach(tango)).object(Newer, 'total')).read(), 'version 2: 6');
});

test("a step's instance works until it is replaced, and then rejects every call", async () => {
  const tango = await logs.open();
  const opened: TangoMap[] = [];
  await tango.upgrade({
    step1: async () => opened.push(await tango.map('a'), await tango.map('b')),
  });
  const [a, b] = opened;
  assert.is(await tango.map('a'), a);
  assert.is(await codeOf(() => tango.map('a', { indexes })), INVALID);
  assert.is(await codeOf(() => tango.map('b', { indexes: 1 as never })), INVALID);
  await b.set(1, 'pro');
  const indexed = await tango.map('b', { indexes });
  for (const call of [() => b.get(1), () => b.set(2, 'pro'), () => b.clearSync()])
    assert.is(await codeOf(call), 'ERR_CLOSED');
  assert.equal([...indexed], [[1, 'pro']]);
});

test('a step shares a map that the program has opened with a later index', async () => {
  const tango = await logs.open();
  const users = await tango.map('users', { indexes, durability: 'later' });
  await tango.upgrade({ step1: addAdmin });
  assert.is(users.find('plan', 'pro').length, 1);
  const codec = { encode: () => Buffer.of(), decode: String };
  for (const options of [
    { codec },
    { indexes: { other: String } },
    { indexes: { plan: String } },
  ]) {
    const step = () => tango.map('users', options as never);
    assert.is(await codeOf(() => tango.upgrade({ step1: addAdmin, step2: step })), INVALID);
  }
});

test('no call accepts the name of a hidden object', async () => {
  const tango = await logs.open();
  const calls = async (name: string): Promise<(() => unknown)[]> => {
    const snapshot = await tango.at(await tango.sync());
    const kinds = ['map', 'sortedMap', 'register', 'lock'] as const;
    return [
      ...[tango, snapshot as unknown as Tango].flatMap((from) => [
        ...kinds.map((kind) => () => from[kind as 'map'](name)),
        () => from.object(totalClass(1), name),
      ]),
      () => tango.drop(name),
      () => tango.rename(name, 'other'),
      () => tango.changes({ objects: [name] }),
      () => tango.export({ objects: [name] }),
    ];
  };
  const checkAll = async (): Promise<void> => {
    for (const name of HIDDEN_NAMES)
      for (const call of await calls(name)) assert.is(await codeOf(call), INVALID, String(call));
  };
  await checkAll();
  await tango.upgrade({ step1: checkAll });
  const hold = await (await tango.lock('payroll')).acquire();
  await checkAll();
  await tango.upgrade({ step1: () => assert.unreachable('the step ran again') });
  assert.ok(hold.isHeld);
});

test('the objects that an earlier version created under such names can be reached', async () => {
  const tango = await logs.open();
  await (await tango.map('\0own')).set(1, 1);
  assert.is(await tango.drop('\0own'), true);
  for (const name of HIDDEN_NAMES) {
    await tango.hiddenObject(TangoMap, name);
    assert.is(await tango.drop(name), true);
  }
  await tango.upgrade({ step1: addAdmin });
});

test.run();

/** Checks that an object either returns an application value unchanged or rejects it. */

import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { ContractFixture } from './contract-fixture.ts';
import { Caller, expectSame, type ObjectContract, type ValueSlot } from './object-contract.ts';

/** Factories, so that the expected value is independent of the stored value. */
const VALUES: readonly (() => unknown)[] = [
  () => null,
  () => undefined,
  () => true,
  () => 0,
  () => 1.5,
  () => Number.NaN,
  () => Number.NEGATIVE_INFINITY,
  () => Number.MAX_SAFE_INTEGER,
  () => '',
  () => 'Grüße, 😀',
  () => '__proto__',
  () => 'constructor',
  () => 'x'.repeat(1000),
  () => 5n,
  () => -(2n ** 70n),
  () => new Date(5),
  () => Uint8Array.of(0, 128, 255),
  () => new Float64Array([1.5, Number.NaN]),
  () => /a+/g,
  () => new Set([1, 'one', new Date(1)]),
  () => new Map<unknown, unknown>([[new Date(1), new Map([['__proto__', 1n]])]]),
  () => ({ list: [1, { at: new Date(1) }], bytes: Buffer.from('abc') }),
  () => [undefined, [Number.NaN, null]],
  () => ({ a: undefined, b: { c: [new Map([[1, Uint8Array.of(1)]])] } }),
  () => ({ constructor: 1, toString: 2, __keys__: [3], '': 4, 5: { toJSON: 6 } }),
  () => JSON.parse('{"__proto__":{"__keys__":1}}'),
  () => 'half a pair: \ud800',
];

/** Values that are read back as an equivalent but different value. */
const NORMALIZED_VALUES: readonly (readonly [make: () => unknown, expected: () => unknown])[] = [
  [() => Object.assign(Object.create(null), { a: 1 }), () => ({ a: 1 })],
  [
    () => runInNewContext('({ a: [new Map([[1, new Date(2)]])] })'),
    () => ({ a: [new Map([[1, new Date(2)]])] }),
  ],
];

class Instance {
  readonly isInstance = true;
}

const UNENCODABLE: readonly (() => unknown)[] = [
  () => () => 1,
  () => Symbol('symbol'),
  () => new Instance(),
  () => Promise.resolve(1),
  () => new WeakMap(),
  () => [{ deep: [() => 1] }],
  () => new Map([[Symbol('symbol'), 1]]),
  () => Array.from({ length: 101 }).reduce((inner) => [inner], 1),
];

const MB = 1_000_000;
const LARGE = IS_LONG ? 10 * MB : MB;
const REJECTION_CODE = 'ERR_INVALID_ARGUMENT';

export async function checkValuesRoundTrip(
  contract: ObjectContract,
  fixture: ContractFixture,
): Promise<void> {
  const { tango } = fixture;
  const checks: (readonly [name: string, check: (object: object) => void])[] = [];
  const put = async (holder: ValueSlot<object>, make: () => unknown, expected = make) => {
    const caller = await fixture.openOne(strict(contract));
    const tail = tango.log.tailSync();
    if (holder.rejects?.(make())) {
      await expectRejected(caller, holder, make());
      expectSame(fixture.appendsSince(tail), 0, 'the appends of rejected calls');
      return;
    }
    caller.callSync(holder.put(make()));
    const check = (object: object): void => {
      expectSame(holder.found(object, expected()), expected(), `the ${holder.name}`);
    };
    check(caller.object);
    tango.transactSync(() => {
      check(caller.object);
      changeInPlace(holder.found(caller.object, expected()));
      check(caller.object);
    });
    changeInPlace(holder.found(caller.object, expected()));
    check(caller.object);
    checks.push([caller.name, check]);
  };
  for (const holder of contract.holders ?? []) {
    for (const make of VALUES) await put(holder, make);
    for (const [make, expected] of NORMALIZED_VALUES) await put(holder, make, expected);
    // As in a `Map`, the key -0 becomes 0.
    await put(
      holder,
      () => -0,
      () => (holder.isKey ? 0 : -0),
    );
  }
  await tango.forget(await tango.checkpoint());
  await fixture.withLateClient(async (late) => {
    for (const [name, check] of checks) check((await Caller.open(contract, late, name)).object);
  });
}

/** Mutates a value wherever possible, as a careless reader might. */
function changeInPlace(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  if (value instanceof Map) for (const one of [...value].flat()) changeInPlace(one);
  else if (value instanceof Set) for (const one of value) changeInPlace(one);
  else if (!ArrayBuffer.isView(value)) for (const one of Object.values(value)) changeInPlace(one);
  if (value instanceof Map || value instanceof Set) value.clear();
  else if (value instanceof Date) value.setTime(0);
  else if (ArrayBuffer.isView(value)) new Uint8Array(value.buffer).fill(7);
  else if (Array.isArray(value) && !Object.isFrozen(value)) value.push('changed');
  else if (!(value instanceof RegExp))
    Reflect.set(value, Object.keys(value)[0] ?? 'changed', 'changed');
}

export async function checkRejectsUnencodable(
  contract: ObjectContract,
  fixture: ContractFixture,
): Promise<void> {
  const { log } = fixture.tango;
  const caller = await fixture.openOne(strict(contract));
  const [state, tail] = [caller.observe(), log.tailSync()];
  for (const holder of contract.holders ?? []) {
    for (const make of UNENCODABLE) await expectRejected(caller, holder, make());
  }
  expectSame(fixture.appendsSince(tail), 0, 'the appends of rejected calls');
  expectSame(caller.observe(), state, 'the object');
}

export async function checkLargeValues(
  contract: ObjectContract,
  fixture: ContractFixture,
): Promise<void> {
  const { log } = fixture.tango;
  for (const holder of contract.holders ?? []) {
    const [one, two] = await fixture.openTwo(strict(contract));
    if (holder.isKey) {
      const tail = log.tailSync();
      await expectRejected(one, holder, 'k'.repeat(MB));
      await expectRejected(one, holder, new Uint8Array(MB));
      expectSame(fixture.appendsSince(tail), 0, 'the appends of rejected calls');
      continue;
    }
    const bytes = new Uint8Array(LARGE).fill(7);
    await one.call(holder.put(bytes));
    const found = holder.found(two.object, bytes) as Uint8Array;
    expectSame(Buffer.compare(found, bytes), 0, `a ${holder.name} of ${LARGE} bytes, compared`);
  }
}

/** Returns the contract without its expected error codes, which could otherwise mask a rejected value. */
function strict(contract: ObjectContract): ObjectContract {
  return { ...contract, errors: [] };
}

/** Checks that the async, synchronous and transactional forms of the change all reject the value. */
async function expectRejected(
  caller: Caller<object>,
  holder: ValueSlot<object>,
  value: unknown,
): Promise<void> {
  const change = holder.put(value);
  const { tango } = caller;
  const codes = [
    await codeOf(() => caller.call(change)),
    await codeOf(() => caller.callSync(change)),
    await codeOf(() => tango.transactSync(() => caller.callSync(change))),
  ];
  const what = `the codes of a ${holder.name} that cannot be, ${inspect(value).slice(0, 50)}`;
  expectSame(
    codes,
    codes.map(() => REJECTION_CODE),
    what,
  );
}

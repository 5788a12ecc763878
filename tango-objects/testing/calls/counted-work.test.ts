/**
 * The cost of a call must not depend on other data. These tests count loaded entries, decoded bytes and
 * requested states, with little and with much other data.
 */
import * as assert from 'uvu/assert';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { EntryLoader } from '../../../runtime/objects/records/entry-loader.ts';
import { ValueDecoder } from '../../../runtime/objects/values/value-decoder.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOfSync } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 32 * 2 ** 20, compaction: false });
const work = logs.suite('counted work');

interface Work {
  /** The number of entries loaded. */
  readonly loaded: number;
  /** The number of value bytes decoded. */
  readonly decoded: number;
}

async function workOf(call: () => unknown): Promise<Work> {
  const { tryLoad } = EntryLoader.prototype;
  const { decode, decodeFrozen } = ValueDecoder.prototype;
  let loaded = 0;
  let decoded = 0;
  EntryLoader.prototype.tryLoad = function (...args) {
    loaded++;
    return tryLoad.apply(this, args);
  };
  ValueDecoder.prototype.decode = function (bytes, start, end, first) {
    // With `first`, only a few properties are decoded, regardless of the value's size.
    if (first === undefined) decoded += end - start;
    return decode.call(this, bytes, start, end, first);
  };
  ValueDecoder.prototype.decodeFrozen = function (bytes, start, end, ...rest) {
    decoded += end - start;
    return decodeFrozen.call(this, bytes, start, end, ...rest);
  };
  try {
    await call();
    return { loaded, decoded };
  } finally {
    EntryLoader.prototype.tryLoad = tryLoad;
    ValueDecoder.prototype.decode = decode;
    ValueDecoder.prototype.decodeFrozen = decodeFrozen;
  }
}

/** Asserts that the cost is the same, within a few entries, with much more other data. */
function expectSame(few: Work, many: Work): void {
  const text = `${JSON.stringify(few)}, with many neighbours ${JSON.stringify(many)}`;
  assert.ok(few.decoded > 0, text);
  assert.ok(many.loaded <= few.loaded + 8 && many.decoded <= few.decoded + 100, text);
}

async function withObjects(count: number): Promise<Tango> {
  const tango = await logs.open();
  const names = Array.from({ length: count }, (_, i) => `c${i}`);
  await Promise.all(names.map(async (name) => (await tango.counter(name)).add(1)));
  return tango;
}

work(
  'the cost of opening an object after a checkpoint is independent of the number of objects',
  async () => {
    const opening = async (count: number): Promise<Work> => {
      const tango = await withObjects(count);
      await tango.checkpoint();
      const other = await logs.attach(tango);
      // The first open reads the checkpoint's list of objects.
      await other.counter('c1');
      await other.sync();
      return workOf(async () => assert.is((await other.counter('c2')).value, 1));
    };
    expectSame(await opening(30), await opening(300));
  },
);

work(
  'the cost of opening a current or historical object is independent of the number of checkpoints',
  async () => {
    const opening = async (checkpoints: number): Promise<[now: Work, past: Work, feed: Work]> => {
      const tango = await withObjects(10);
      for (let i = 0; i < checkpoints; i++) await tango.checkpoint();
      const position = await tango.sync();
      await (await tango.counter('new')).add(1);
      const now = await workOf(() => tango.counter('newer'));
      const past = await workOf(async () => (await tango.at(position)).counter('c1'));
      const feed = await workOf(async () => {
        for await (const { updates } of tango.changes({ from: position, to: await tango.sync() })) {
          assert.is(updates.length, 1);
          break;
        }
      });
      return [now, past, feed];
    };
    const few = await opening(4);
    for (const [i, many] of (await opening(40)).entries()) expectSame(few[i], many);
  },
);

inLongRun(work)(
  'the cost of opening a rarely changed object is independent of changes to other objects',
  async () => {
    const opening = async (changes: number): Promise<Work> => {
      const tango = await logs.open();
      const [busy, quiet] = [await tango.counter('busy'), await tango.counter('quiet')];
      for (let i = 0; i < changes; i++) busy.addSync(1);
      quiet.addSync(1);
      const past = await tango.at(await tango.sync());
      return workOf(async () => assert.is((await past.counter('quiet')).value, 1));
    };
    expectSame(await opening(70_000), await opening(90_000));
    assert.ok((await opening(70_000)).loaded < 50, 'it goes from entry to entry');
  },
);

/** An object that counts the calls of `checkpoint()`. */
class CountingObject extends TangoObject<number> {
  static count = 0;
  static isSlow = false;
  /** An offset that `apply()` adds to each change. A nonzero value makes views diverge. */
  static error = 0;
  #value = 0;

  get value(): number {
    return this.query(() => this.#value);
  }

  add(value: number): Promise<void> {
    return this.update(value);
  }

  protected apply(value: number): void {
    this.#value += value + CountingObject.error;
  }

  protected checkpoint(): unknown {
    CountingObject.count++;
    const end = performance.now() + 1;
    while (CountingObject.isSlow && performance.now() < end);
    return this.#value;
  }

  protected restore(state: unknown): void {
    this.#value = state as number;
  }
}

const OBJECTS = 400;
const CHANGED = 20;

async function openCountingObjects(tango: Tango): Promise<CountingObject[]> {
  const names = Array.from({ length: OBJECTS }, (_, i) => `a${i}`);
  return Promise.all(names.map((name) => tango.object(CountingObject, name)));
}

inLongRun(work)('a checkpoint collects only a few object states per event-loop tick', async () => {
  const tango = await logs.open();
  const all = await openCountingObjects(tango);
  await Promise.all(all.map((one) => one.add(1)));
  let most = 0;
  let isOn = true;
  let before = CountingObject.count;
  const poll = (): void => {
    most = Math.max(most, CountingObject.count - before);
    before = CountingObject.count;
    if (isOn) setImmediate(poll);
  };
  setImmediate(poll);
  CountingObject.isSlow = true;
  try {
    const ended = tango.checkpoint();
    const begun = CountingObject.count;
    while (CountingObject.count < begun + CHANGED)
      await new Promise((resolve) => setImmediate(resolve));
    // These objects change during the collection, so their states must be collected before the change.
    for (let i = 0; i < CHANGED; i++) await all[OBJECTS - 1 - i].add(1);
    const covered = await ended;
    const changes = new Map<string, number>();
    for await (const { updates } of tango.changes({ from: 0, to: covered })) {
      for (const { object } of updates) changes.set(object, (changes.get(object) ?? 0) + 1);
    }
    const past = await tango.at(covered);
    let isMeanwhile = false;
    for (const { name, value } of all.slice(-CHANGED)) {
      const then = (await past.object(CountingObject, name)).value;
      assert.is(then, changes.get(name), name);
      isMeanwhile ||= then < value;
    }
    assert.ok(isMeanwhile, 'some have changed since the mark');
  } finally {
    CountingObject.isSlow = false;
    isOn = false;
  }
  assert.ok(before >= OBJECTS / 2, 'all of them were asked');
  assert.ok(most <= OBJECTS / 10, `${most} states in one tick`);
});

work(
  'a mark makes views compute their digests incrementally, and all of them eventually',
  async () => {
    const tango = await logs.open();
    const all = await openCountingObjects(tango);
    const other = await logs.attach(tango);
    const same = await openCountingObjects(other);
    await Promise.all(all.map((one) => one.add(1)));
    await other.sync();
    CountingObject.error = 1;
    await all[OBJECTS - 1].add(1);
    CountingObject.error = 0;
    assert.is(same[OBJECTS - 1].value, 2);
    const ended = tango.checkpoint();
    await ended;
    const before = CountingObject.count;
    assert.is(same[0].value, 1);
    assert.ok(
      CountingObject.count - before < OBJECTS / 2,
      `${CountingObject.count - before} at once`,
    );
    await until(
      'the diverged view fails',
      () => codeOfSync(() => same[OBJECTS - 1].value) === 'ERR_CORRUPT',
    );
    assert.is(same[0].value, 1, 'the other objects still work');
  },
);

work.run();

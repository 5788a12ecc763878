/**
 * Tests application-defined classes: which classes and calls are rejected, and that a rejected class
 * reserves no name.
 */

import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import type { ObjectBinding } from '../../../runtime/objects/base/object-binding.ts';
import type { ObjectType } from '../../../runtime/objects/base/object-type.ts';
import { ReplicatedObject } from '../../../runtime/objects/base/replicated-object.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct', compaction: false });
const types = logs.suite('object types');

/** A sum whose `apply()` rejects a total above 10. */
class Sum extends TangoObject<number> {
  #sum = 0;

  get sum(): number {
    return this.query(() => this.#sum);
  }

  add(n: number): Promise<number> {
    return this.update(n);
  }

  addSync(n: number): number {
    return this.updateSync(n);
  }

  protected apply(n: number): unknown {
    if (this.#sum + n > 10) return new TangoError('ERR_UNSUPPORTED', `too much: n=${n}`);
    this.#sum += n;
    return this.#sum;
  }

  protected checkpoint(): unknown {
    return this.#sum;
  }

  protected restore(state: unknown): void {
    this.#sum = state as number;
  }
}

class Picky extends Sum {
  constructor(binding: ObjectBinding) {
    super(binding);
    const { start } = binding.options as { start: number };
    if (start < 0) throw new TangoError('ERR_UNSUPPORTED', 'the start is below zero');
  }
}

abstract class Halfway extends TangoObject<number> {
  protected apply(): void {}
}

class Plain {}

types('a class that cannot be instantiated does not reserve the name', async () => {
  const tango = await logs.open();
  const nameless = [class extends Sum {}][0];
  const oddlyNamed = Object.assign(class Odd extends Sum {}, { typeName: 5 });
  const longNamed = Object.assign(class Long extends Sum {}, { typeName: 'x'.repeat(1025) });
  assert.is(nameless.name, '');
  const before = tango.log.tailSync();
  for (const type of [
    Plain,
    Halfway,
    TangoObject,
    ReplicatedObject,
    nameless,
    oddlyNamed,
    longNamed,
    () => {},
    'Sum',
    null,
  ]) {
    const open = () => tango.object(type as unknown as ObjectType<unknown>, 'name');
    assert.is(await codeOf(open), 'ERR_INVALID_ARGUMENT', String(type));
  }
  const { code, message, object, cause } = await errorOf(() => tango.object(Picky, 'name'));
  assert.equal([code, object], ['ERR_INVALID_ARGUMENT', 'name']);
  assert.match(message, 'type=Picky');
  assert.instance(cause, TypeError);
  assert.is(await codeOf(() => tango.object(Picky, 'name', { start: -1 })), 'ERR_UNSUPPORTED');
  assert.is(await codeOf(() => tango.map('name', { index: {} } as never)), 'ERR_INVALID_ARGUMENT');
  assert.is(tango.log.tailSync(), before, 'nothing was appended');
  assert.is(await (await tango.object(Sum, 'name')).add(1), 1, 'the name is free');
});

types('a class that requires options does not prevent a checkpoint', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const picky = await tango.object(Picky, 'one', { start: 1 });
  await (await other.object(Picky, 'two', { start: 1 })).add(2);
  await picky.add(1);
  await tango.checkpoint();
  await picky.add(1);
  const late = await logs.attach(tango);
  assert.is((await late.object(Picky, 'one', { start: 1 })).sum, 2);
  assert.is((await late.object(Picky, 'two', { start: 1 })).sum, 2);
});

types(
  'an operation that apply() rejects reports the error, changes nothing and leaves the view usable',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const [sum, same] = [await tango.object(Sum, 's'), await other.object(Sum, 's')];
    assert.is(await sum.add(8), 8);
    assert.is(await codeOf(() => sum.add(3)), 'ERR_UNSUPPORTED');
    assert.is(await codeOf(() => same.addSync(3)), 'ERR_UNSUPPORTED');
    assert.equal([sum.sum, same.sum], [8, 8]);
    const body = (): void => {
      sum.addSync(1);
      sum.addSync(5);
    };
    assert.is(await codeOf(() => tango.transact(body)), 'ERR_UNSUPPORTED');
    assert.is(same.sum, 8, 'nothing of the body');
    const caught = tango.transactSync(() => {
      try {
        return sum.addSync(5);
      } catch {
        return sum.addSync(2);
      }
    });
    assert.equal([caught, sum.sum, same.sum], [10, 10, 10]);
  },
);

types('rejects a map subclass that overrides checkpoint(), which is never called', async () => {
  class Wrong extends TangoMap<string, number> {
    static override readonly typeName: string = 'wrong';

    protected override checkpoint(): unknown {
      return [super.checkpoint(), 'more'];
    }
  }
  class Right extends TangoMap<string, number> {
    static override readonly typeName: string = 'right';

    twice(key: string): number {
      return 2 * (this.get(key) ?? 0);
    }
  }
  const tango = await logs.open();
  assert.is(await codeOf(() => tango.object(Wrong, 'm')), 'ERR_UNSUPPORTED');
  const map = await tango.object(Right, 'm');
  await map.set('a', 4);
  assert.is(map.twice('a'), 8);
});

types('opening an object inside a transaction fails the transaction', async () => {
  const tango = await logs.open();
  const sum = await tango.object(Sum, 's');
  const body = (): void => {
    sum.addSync(1);
    void tango.map('opened too late');
  };
  assert.is(await codeOf(() => tango.transact(body)), 'ERR_UNSUPPORTED');
  assert.is(await codeOf(() => tango.transactSync(body)), 'ERR_UNSUPPORTED');
  assert.is(sum.sum, 0);
});

class Picked extends TangoObject<readonly unknown[]> {
  pick(list: readonly unknown[]): number {
    return this.updateSync(list);
  }

  protected apply(list: readonly unknown[]): number {
    return list.length;
  }

  protected checkpoint(): unknown {
    return undefined;
  }

  protected restore(): void {}
}

/** An object that runs a callback on every change. */
class Observed extends TangoObject<string> {
  static onApply: (line: string) => void = () => {};
  #lines: string[] = [];

  get lines(): readonly string[] {
    return this.query(() => [...this.#lines]);
  }

  add(line: string): Promise<string> {
    return this.update(line);
  }

  addSync(line: string): string {
    return this.updateSync(line);
  }

  protected apply(line: string): string {
    this.#lines.push(line);
    Observed.onApply(line);
    return `${line} is there`;
  }

  protected checkpoint(): unknown {
    return this.#lines;
  }

  protected restore(state: unknown): void {
    this.#lines = state as string[];
  }
}

types('rejects a change that is a class instance, even of an Array subclass', async () => {
  const tango = await logs.open();
  const lists = await tango.object(Picked, 'lists');
  assert.is(lists.pick([1, 'a']), 2);
  class Pair extends Array {}
  assert.is(await codeOf(() => lists.pick(Pair.of<unknown>(1, 'a'))), 'ERR_INVALID_ARGUMENT');
});

types('a call made inside apply() plays no change again', async () => {
  const tango = await logs.open();
  const object = await tango.object(Observed, 'telling');
  const begun: Promise<unknown>[] = [];
  const beginOnce = (): void => {
    Observed.onApply = () => {
      Observed.onApply = () => {};
      begun.push(
        tango.sync(),
        tango.until(() => true),
      );
    };
  };
  beginOnce();
  assert.is(object.addSync('a'), 'a is there');
  beginOnce();
  assert.is(await object.add('b'), 'b is there');
  await Promise.all(begun);
  assert.equal(object.lines, ['a', 'b']);
});

types(
  'a call that is rejected inside apply() does not affect the results of other calls',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const object = await tango.object(Observed, 'telling');
    const theirs = await other.object(Observed, 'telling');
    const within: Promise<string>[] = [];
    // The other client's first change is played when a call is made, and its second when the calls are sent.
    const results = ['first', 'second'].map((own) => {
      Observed.onApply = () => {};
      theirs.addSync('theirs');
      Observed.onApply = (line) => {
        if (line === 'theirs') within.push(codeOf(() => object.add('within')));
      };
      return object.add(own);
    });
    assert.equal(await Promise.all(results), ['first is there', 'second is there']);
    Observed.onApply = () => {};
    assert.equal(await Promise.all(within), ['ERR_UNSUPPORTED', 'ERR_UNSUPPORTED']);
  },
);

types('the error for an incomplete class names the missing method', async () => {
  const tango = await logs.open();
  class Incomplete extends Sum {}
  Object.assign(Incomplete.prototype, { restore: undefined });
  const error = await (async () => tango.object(Incomplete, 'a'))().catch((error) => error);
  assert.match(error.message, 'restore');
});

types('calling a constructor directly throws a coded error', () => {
  assert.throws(
    () => Reflect.construct(Sum, []),
    (error: TangoError) =>
      error.code === 'ERR_INVALID_ARGUMENT' && error.message.includes('tango.object(Sum, name)'),
  );
});

types.run();

/** Tests `static version`: what restore() learns, and that older code never overwrites a newer state. */

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { FrozenState, Restoring } from '../../../runtime/objects/base/object-state.ts';
import { BUILT_IN_TYPE_NAMES } from '../../../runtime/objects/base/object-version.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { BUILT_IN_TYPES } from '../../built-in-types.ts';
import { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const OLD = 'ERR_OLD_VERSION';

class Tally extends TangoObject<number> {
  static readonly typeName = 'tally';
  state: { sum: number; calls?: number } = { sum: 0 };
  /** The arguments after the state, for each call of restore(). */
  readonly versions: unknown[][] = [];

  read(): unknown {
    return this.query(() => ({ ...this.state }));
  }
  add(amount: number): Promise<void> {
    return this.update(amount);
  }
  addSync(amount: number): void {
    this.updateSync(amount);
  }
  protected apply(amount: number): void {
    this.state.sum += amount;
  }
  protected checkpoint(): unknown {
    return this.state;
  }
  protected restore(state: unknown, ...version: unknown[]): void {
    this.versions.push(version);
    this.state = state as Tally['state'];
  }
}

/** Adds a field that only its apply() fills. */
class Tally2 extends Tally {
  static readonly version: number = 2;
  override state = { sum: 0, calls: 0 };

  protected override apply(amount: number): void {
    super.apply(amount);
    this.state.calls++;
  }
  protected override restore(state: unknown, version: number): void {
    super.restore(version < 2 ? { sum: (state as Tally['state']).sum, calls: 0 } : state, version);
  }
}

class Tally3 extends Tally2 {
  static override readonly version = 3;
}

const logs = new OpenedLogs({ logBytes: 4 * 2 ** 20, actorThreads: 1 });
const test = logs.suite('versions of custom objects');

async function compact(tango: Tango): Promise<void> {
  await tango.sync();
  await tango.forget(await tango.checkpoint());
}

/** Runs old and new code at once. Only the old code writes checkpoints, until the last step. */
async function rollingDeploy(connect: () => Promise<Tango>): Promise<void> {
  const [older, newer] = [await connect(), await connect()];
  const [old, other] = [await older.object(Tally, 't'), await older.map('other')];
  await old.add(1);
  await compact(older);
  await newer.sync();
  const tally = await newer.object(Tally2, 't');
  assert.equal(tally.versions, [[0]]);
  await tally.add(10);
  await other.set('key', 1);
  await compact(older);
  await tally.add(100);
  await compact(older);
  assert.throws(() => old.read(), /object=t, version=0, storedVersion=2/);
  assert.is(await codeOf(() => old.add(5)), OLD);
  const late = await connect();
  assert.is(await codeOf(() => late.object(Tally, 't')), OLD);
  assert.equal((await late.object(Tally2, 't')).read(), { sum: 111, calls: 2 });
  assert.is((await late.map('other')).get('key'), 1);
  await compact(late);
  await compact(older);
  await newer.sync();
  assert.equal(tally.read(), { sum: 111, calls: 2 });
  assert.is(other.get('key'), 1);
}

test('a rolling deploy between threads retains the new field', async () => {
  const owner = await logs.open();
  await rollingDeploy(() => logs.attach(owner));
});

test('a rolling deploy in a shared store retains the new field', () =>
  rollingDeploy(() => logs.openWithThreads({ directory: logs.directory, processes: true })));

onlyIf(ETCD_VERSION !== undefined, inLongRun(test))(
  'a rolling deploy over etcd retains the new field',
  async () => {
    const cluster = await EtcdCluster.start();
    try {
      const etcd = { endpoints: cluster.endpoints, prefix: 'versions' };
      await rollingDeploy(() => logs.openWithThreads({ etcd }));
    } finally {
      await logs.close();
      await cluster.stop();
    }
  },
);

test('new code waits for a checkpoint that old code has begun', async () => {
  let [isFrozen, isReleased] = [false, false];
  class Slow extends Tally {
    protected override freeze(): FrozenState {
      const slices = [{ ...this.state }];
      isFrozen = true;
      function* references(): Iterable<undefined> {
        while (!isReleased) yield undefined;
      }
      return { slices, references: references() };
    }
  }
  const older = await logs.open();
  const newer = await logs.attach(older);
  isReleased = true;
  const old = await older.object(Slow, 't');
  await old.add(1);
  [isFrozen, isReleased] = [false, false];
  const checkpoint = older.checkpoint();
  await until('the mark', () => isFrozen);
  const opening = newer.object(Tally2, 't');
  await until('the version update', async () => (await codeOf(() => old.read())) === OLD);
  // Give the open enough ticks to finish, if it does not wait.
  for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate);
  isReleased = true;
  await checkpoint;
  const late = await (await logs.attach(older)).object(Tally2, 't');
  assert.equal((await opening).read(), late.read());
});

test('a rollback is rejected after a restart, and in a backup', async () => {
  const [directory, copy] = [join(logs.directory, 'store'), join(logs.directory, 'copy')];
  const first = await logs.openWithThreads({ directory });
  await (await first.object(Tally2, 't')).add(1);
  await compact(first);
  await first.backup(copy);
  await first.close();
  for (const path of [directory, copy]) {
    const tango = await logs.openWithThreads({ directory: path });
    assert.is(await codeOf(() => tango.object(Tally, 't')), OLD);
    await compact(tango);
    const tally = await tango.object(Tally3, 't');
    assert.equal([tally.read(), tally.versions], [{ sum: 1, calls: 1 }, [[2]]]);
  }
});

test('snapshots have the version of their position, and feeds omit version updates', async () => {
  const older = await logs.open();
  await (await older.object(Tally, 't')).add(1);
  const before = await older.sync();
  await (await (await logs.attach(older)).object(Tally2, 't')).add(2);
  const to = await older.sync();
  assert.equal((await (await older.at(before)).object(Tally, 't')).read(), { sum: 1 });
  const tooNew = await (await older.at(to)).object(Tally, 't');
  assert.is(await codeOf(() => tooNew.read()), OLD);
  const operations: unknown[] = [];
  for await (const { updates } of older.changes({ from: 0, to }))
    operations.push(updates[0].operation);
  assert.equal(operations, [1, 2]);
});

test('a change that overlaps the upgrade reports that it is in the log', async () => {
  const older = await logs.open();
  const old = await older.object(Tally, 't');
  const tally = await (await logs.attach(older)).object(Tally2, 't');
  const appended = await errorOf(() => old.addSync(1));
  const rejected = await errorOf(() => old.addSync(1));
  assert.match(appended.message, /the change is in the log/);
  assert.match(rejected.message, /^a newer version/);
  assert.equal([appended.outcome, rejected.outcome], ['applied', 'not-applied']);
  assert.equal(tally.read(), { sum: 1, calls: 1 });
});

test('the error of older code has the name that a rename gave the object', async () => {
  const older = await logs.open();
  const old = await older.object(Tally, 't');
  await older.rename('t', 'renamed');
  await (await logs.attach(older)).object(Tally2, 'renamed');
  assert.throws(() => old.read(), /object=renamed,/);
});

test('a rolled back transaction passes the current version, if the class has one', async () => {
  const tango = await logs.open();
  const [old, tally] = [await tango.object(Tally, 'old'), await tango.object(Tally2, 'new')];
  const fail = (): void => {
    for (const object of [old, tally]) object.addSync(1);
    throw new Error('undo');
  };
  assert.throws(() => tango.transactSync(fail), /undo/);
  assert.equal([old.versions, tally.versions], [[[]], [[2]]]);
});

test('neither a checkpoint nor a class that fails to restore raises the version', async () => {
  class Broken extends Tally2 {
    protected override restore(): void {
      throw new Error('broken');
    }
  }
  const older = await logs.open();
  const old = await older.object(Tally, 't');
  const newer = await logs.attach(older);
  await newer.object(Tally2, 'another');
  await compact(newer);
  await compact(older);
  assert.is(await codeOf(() => newer.object(Broken, 't')), 'ERR_CORRUPT');
  await old.add(1);
  await compact(newer);
  assert.equal((await (await logs.attach(older)).object(Tally, 't')).read(), { sum: 1 });
});

inLongRun(test)('a subclass of a map learns the version of slices and of tables', async () => {
  const seen: unknown[] = [];
  class Users extends TangoMap<number, string> {
    static override readonly typeName = 'users' as 'map';
    static readonly version: number = 1;
  }
  class Users2 extends Users {
    static override readonly version = 2;
    protected override restoring(version: number): Restoring {
      seen.push(version);
      return super.restoring();
    }
  }
  const older = await logs.open({ logBytes: 64 * 2 ** 20 });
  await (await older.object(Users, 'small')).set(0, 'x');
  const large = await older.object(Users, 'large');
  await Promise.all(Array.from({ length: 200 }, (_, key) => large.set(key, 'x'.repeat(30_000))));
  await compact(older);
  const newer = await logs.attach(older);
  assert.is((await newer.object(Users2, 'small')).size, 1);
  assert.is((await newer.object(Users2, 'large')).size, 200);
  assert.equal([...new Set(seen)], [1]);
  assert.is(await codeOf(() => large.size), OLD);
});

test('rejects a static member that is not a version, and creates no object', async () => {
  const tango = await logs.open();
  const withVersion = (value: unknown) =>
    class extends Tally {
      static readonly version = value;
    };
  class Plain extends TangoMap<number, string> {
    static readonly version = 3;
  }
  for (const version of [-1, 1.5, Number.NaN, 2 ** 32, '2', 2n, null, () => 2])
    assert.is(await codeOf(tango.object(withVersion(version), 't')), 'ERR_INVALID_ARGUMENT');
  assert.match(await tango.object(Plain, 'map').then(String, String), 'its own static typeName');
  assert.equal(await tango.objects(), []);
  await tango.object(withVersion(undefined), 't');
  for (const { type } of BUILT_IN_TYPES) assert.ok(BUILT_IN_TYPE_NAMES.includes(type.typeName));
});

test.run();

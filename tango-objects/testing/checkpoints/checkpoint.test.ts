/**
 * Tests checkpoints, `forget()`, compaction, and changes that do not fit in one entry
 * (protocol.md#checkpoint, #large-changes).
 */

import * as assert from 'uvu/assert';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { codeOf, errorOf } from '../../../shared-memory/testing/fixtures.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { Lines } from '../support/lines.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';

const KIB = 1024;
const logs = new OpenedLogs({ logBytes: 1024 * KIB, compaction: false });
const checkpoints = logs.suite('checkpoints');

/** Writes a checkpoint and trims everything below it. */
async function compact(tango: Tango): Promise<number> {
  const covered = await tango.checkpoint();
  await tango.forget(covered);
  assert.is(await codeOf(async () => checkTrimmed(tango, covered - 1)), 'none');
  return covered;
}

function checkTrimmed(tango: Tango, position: number): void {
  assert.is(tango.log.readSync(position).kind, 'trimmed', `position ${position}`);
}

for (const link of ['mailbox', 'direct'] as const) {
  checkpoints(`a view opened after a trim equals the other views, ${link}`, async () => {
    const tango = await logs.open({ link });
    const map = await tango.map<unknown, unknown>('m');
    const counter = await tango.counter('c');
    const register = await tango.register('r');
    for (let i = 0; i < 50; i++) await map.set(i, { i, text: 'x'.repeat(i) });
    map.deleteSync(7);
    map.setSync({ compound: 1 }, 'key');
    counter.addSync(5);
    register.setSync(new Map([[1, new Date(5)]]));
    await compact(tango);
    counter.addSync(1);
    map.setSync(3, 'after');
    const other = await logs.attach(tango);
    const same = await other.map<unknown, unknown>('m');
    assert.equal([...same], [...map]);
    assert.is(same.versionOf(2), map.versionOf(2), 'the checkpoint preserves versions');
    assert.is((await other.counter('c')).value, 6);
    assert.equal((await other.register('r')).get(), new Map([[1, new Date(5)]]));
    assert.is(await same.delete({ compound: 1 }), true);
    assert.is(map.has({ compound: 1 }), false);
    assert.is(await codeOf(() => other.counter('m')), 'ERR_TYPE_MISMATCH');
  });
}

checkpoints('a view that a trim has passed resumes from the checkpoint', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  const other = await logs.attach(tango);
  const lagging = await other.map<string, number>('m');
  map.setSync('a', 1);
  assert.is(lagging.get('a'), 1);
  map.setSync('a', 2);
  map.deleteSync('b');
  await compact(tango);
  map.setSync('b', 3);
  assert.equal(
    [...lagging],
    [
      ['a', 2],
      ['b', 3],
    ],
  );
  lagging.updateSync('a', (value) => (value as number) + 1);
  assert.is(map.get('a'), 3);
  // An object created after the checkpoint, in a thread that has jumped to the checkpoint.
  const young = await tango.counter('young');
  young.addSync(4);
  assert.is((await other.counter('young')).value, 4);
});

checkpoints('trims nothing without a checkpoint, and nothing above the checkpoint', async () => {
  const tango = await logs.open();
  const map = await tango.map('m');
  for (let i = 0; i < 20; i++) map.setSync(i, i);
  await tango.forget(tango.log.tailSync());
  assert.is(tango.log.readSync(0).kind, 'data');
  const covered = await tango.checkpoint();
  map.setSync('more', 1);
  assert.is(await codeOf(() => tango.forget(tango.log.tailSync() + 1)), 'ERR_UNWRITTEN');
  assert.is(await codeOf(() => tango.forget(-1)), 'ERR_INVALID_ARGUMENT');
  await tango.forget(5);
  checkTrimmed(tango, 4);
  assert.is(tango.log.readSync(5).kind, 'data');
  await tango.forget(tango.log.tailSync());
  checkTrimmed(tango, covered - 1);
  assert.is(tango.log.readSync(covered).kind, 'data');
});

checkpoints(
  'a transaction is decided correctly during a concurrent checkpoint and trim',
  async () => {
    const tango = await logs.open();
    const map = await tango.map<string, number>('m');
    const other = await logs.attach(tango);
    const same = await other.map<string, number>('m');
    map.setSync('x', 1);
    same.get('x');
    let runs = 0;
    const begun = other.transact(() => {
      const x = same.get('x') as number;
      // Change the key between the snapshot and the commit. A checkpoint then covers both.
      if (++runs === 1) map.setSync('x', x + 10);
      same.setSync('x', x + 1);
    });
    await Promise.all([begun, tango.checkpoint().then((covered) => tango.forget(covered))]);
    assert.is(runs, 2, 'the first attempt was in conflict');
    assert.is(map.get('x'), 12);
  },
);

checkpoints('a checkpoint preserves objects whose class is not known to its writer', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const list = await other.object(Lines, 'j');
  await list.add('a');
  await list.add('b');
  await compact(tango);
  await list.add('c');
  // The second checkpoint carries the copied changes forward and adds the newer changes.
  await compact(tango);
  await list.add('d');
  const third = await logs.attach(tango);
  const again = await third.object(Lines, 'j');
  assert.equal(again.lines, list.lines);
  assert.is(again.lines.length, 4);
  await compact(other);
  const fourth = await logs.attach(tango);
  assert.equal((await fourth.object(Lines, 'j')).lines, list.lines);
});

class Silent extends Lines {
  protected override checkpoint(): unknown {
    throw new Error('it has no state');
  }
}

checkpoints(
  'an object whose checkpoint() throws is checkpointed as its list of changes',
  async () => {
    const tango = await logs.open();
    const silent = await tango.object(Silent, 's');
    await silent.add('a');
    const warnings = await warningsOf('TANGO_STATE_NOT_SAVED', async () => {
      await compact(tango);
      await silent.add('b');
      await compact(tango);
    });
    assert.is(warnings.length, 1);
    assert.match(warnings[0], /object=s;.*it has no state/s);
    const other = await logs.attach(tango);
    assert.equal((await other.object(Silent, 's')).lines, silent.lines);
    assert.is(silent.lines.length, 2);
  },
);

checkpoints('a failed view does not corrupt a checkpoint', async () => {
  /** Its checkpoint() does not read the view, so it does not throw after a failure. */
  class Unchecked extends Lines {
    protected override checkpoint(): unknown {
      return [];
    }
  }
  const tango = await logs.open();
  const list = await tango.object(Unchecked, 'j');
  await list.add('a');
  assert.is(await codeOf(() => list.add('fail')), 'ERR_CORRUPT');
  const counter = await tango.counter('c');
  counter.addSync(1);
  await compact(tango);
  const other = await logs.attach(tango);
  const same = await other.object(Unchecked, 'j');
  assert.is(await codeOf(() => same.lines), 'ERR_CORRUPT', 'it fails there like here');
  assert.is((await other.counter('c')).value, 1, 'the other objects still work');
});

class Dice extends TangoObject<null> {
  static chance = 0;
  #value = 0;

  get value(): number {
    return this.query(() => this.#value);
  }

  roll(): Promise<void> {
    return this.update(null);
  }

  protected apply(): void {
    this.#value = ++Dice.chance;
  }

  protected checkpoint(): unknown {
    return this.#value;
  }

  protected restore(state: unknown): void {
    this.#value = state as number;
  }
}

checkpoints(
  'an apply() that differs between threads is reported with the object and position',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const dice = await tango.object(Dice, 'dice');
    const same = await other.object(Dice, 'dice');
    await dice.roll();
    assert.is.not(dice.value, same.value, 'every view rolls for itself');
    const covered = await tango.checkpoint();
    const { code, object, position, message } = await errorOf(() => same.value);
    assert.equal([code, object, position], ['ERR_CORRUPT', 'dice', covered]);
    assert.match(message, /thread=\d+/);
    assert.type(dice.value, 'number', 'the other view still works');
  },
);

checkpoints('changes that do not fit in an entry are split and applied atomically', async () => {
  const tango = await logs.open({ entryBytesMax: 1024, logBytes: 8 * 1024 * KIB });
  const map = await tango.map<string, string>('m');
  const other = await logs.attach(tango);
  const same = await other.map<string, string>('m');
  const long = 'long '.repeat(1000);
  await map.set('one', long);
  map.setSync('two', long);
  tango.transactSync(() => {
    for (let i = 0; i < 20; i++) map.setSync(`k${i}`, (map.get('one') as string) + i);
  });
  assert.is(same.get('k19'), `${long}19`);
  assert.is(same.size, 22);
  // A conflict is detected for a split commit too.
  let runs = 0;
  tango.transactSync(() => {
    const value = map.get('one') as string;
    if (++runs === 1) same.setSync('one', 'changed');
    map.setSync('copy', value + long);
  });
  assert.is(runs, 2);
  assert.is(same.get('copy'), `changed${long}`);
  // A very large read set.
  const keys = tango.transactSync(() => {
    const all = Array.from({ length: 2000 }, (_, i) => map.get(`absent ${i}`));
    map.setSync('read', 'them');
    return all.length;
  });
  assert.is(keys, 2000);
  // Checkpoint states are split as well.
  await compact(tango);
  const third = await logs.attach(tango);
  assert.equal([...(await third.map('m'))], [...map]);
});

async function late(map: TangoMap<string, number>): Promise<void> {
  await Promise.resolve();
  map.setSync('late', 1);
}

checkpoints('objects created during a checkpoint are either in it or after it', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const map = await tango.map<string, number>('m');
  for (let round = 0; round < 10; round++) {
    const making = other.map<string, number>(`made ${round}`).then((made) => late(made));
    await Promise.all([tango.checkpoint().then((covered) => tango.forget(covered)), making]);
    map.setSync('rounds', round + 1);
  }
  const third = await logs.attach(tango);
  for (let round = 0; round < 10; round++) {
    assert.is((await third.map<string, number>(`made ${round}`)).get('late'), 1);
  }
  assert.is((await third.map('m')).get('rounds'), 10);
});

checkpoints.run();

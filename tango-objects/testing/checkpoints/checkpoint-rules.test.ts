/**
 * Tests each safety rule of checkpoints and trims (protocol.md#checkpoint): entries between a mark and its
 * record, writers that do not announce their snapshot, and records whose parts precede them. `CASE=`
 * selects tests by name.
 *
 * The objects are counters whose changes carry keys, so the sum shows which records took effect.
 */
import * as assert from 'uvu/assert';
import { DIRECTORY_ID, FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { Tango } from '../../tango.ts';
import { Lines } from '../support/lines.ts';
import { forgetVerdicts, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { inFeed, inHistory, onNewClient } from '../support/readers.ts';
import {
  attachScripted,
  commitOf,
  readOf,
  type ScriptedTango,
  updateOf,
} from '../support/scripted-tango.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 20, compaction: false, link: 'direct' });
const rules = logs.suite('checkpoint rules');
const [A, B, C] = [FIRST_OBJECT_ID, FIRST_OBJECT_ID + 1, FIRST_OBJECT_ID + 2];

interface Fixture {
  readonly tango: Tango;
  /** Hosts object a and writes the checkpoints. */
  readonly keeper: ScriptedTango;
  readonly writer: ScriptedTango;
  /** Reads object b on a client that plays every entry soon after it is written. */
  readonly eager: () => number;
}

async function setUp(options: OpenOptions = {}): Promise<Fixture> {
  const tango = await logs.open(options);
  await tango.counter('a');
  const b = await tango.counter('b');
  const keeper = await attachScripted(tango.handle);
  const writer = await attachScripted(tango.handle);
  logs.add(keeper);
  logs.add(writer);
  await keeper.counter('a');
  return { tango, keeper, writer, eager: () => b.value };
}

/** Asserts that every kind of reader finds the same sum in object b. */
async function assertAllAgree(expected: number, { tango, eager }: Fixture): Promise<void> {
  forgetVerdicts(tango);
  assert.is(eager(), expected, 'a thread that has played all of it');
  assert.is(await onNewClient(logs, tango, ['a']), expected, 'one that begins now');
  assert.is(await onNewClient(logs, tango), expected, 'one that hosts b alone');
  assert.is(await inHistory(tango), expected, 'history');
}

function isTrimmed(tango: Tango, position: number): boolean {
  return tango.log.readSync(position).kind === 'trimmed';
}

rules('a checkpoint stores the states at its mark, regardless of later entries', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  writer.write(updateOf(A, 1), updateOf(B, 1));
  keeper.aroundMark({ after: () => writer.write(updateOf(A, 10), updateOf(B, 10)) });
  await keeper.forget(await keeper.checkpoint());
  await assertAllAgree(11, all);
  const other = await logs.attach(tango);
  assert.is((await other.counter('a')).value, 11);
});

rules('a checkpoint includes an object that is created just before the mark', async () => {
  const { tango, keeper, writer } = await setUp();
  keeper.aroundMark({
    before: () => {
      writer.write(updateOf(DIRECTORY_ID, { name: 'young', type: 'counter' }, 'young'));
      writer.write(updateOf(C, 4));
    },
  });
  const covered = await keeper.checkpoint();
  await keeper.forget(covered);
  assert.ok(isTrimmed(tango, covered - 1));
  const other = await logs.attach(tango);
  assert.is((await other.counter('young')).value, 4);
});

rules(
  'a commit after a checkpoint with a snapshot from below its limit aborts in every thread',
  async () => {
    const all = await setUp();
    const { tango, keeper, writer, eager } = all;
    eager();
    const before = tango.log.tailSync();
    writer.write(updateOf(A, 1, 'x'));
    const covered = await keeper.checkpoint();
    writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
    writer.write(commitOf(covered, readOf(A, 'y'), updateOf(B, 10)));
    // A commit on an object that not every thread hosts, and a commit that depends on it.
    writer.write(commitOf(before, readOf(A, 'y'), updateOf(A, 1, 'z')));
    writer.write(commitOf(covered, readOf(A, 'z'), updateOf(B, 100)));
    await assertAllAgree(110, all);
    assert.is(await inFeed(tango, before), 110);
    assert.is(await inFeed(tango, covered), 110);
  },
);

rules('a transaction that commits right after the mark does not prevent a trim', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  writer.write(updateOf(A, 1, 'x'));
  const snapshot = tango.log.tailSync();
  writer.hold(snapshot);
  keeper.aroundMark({
    after: () => {
      writer.write(commitOf(snapshot, readOf(A, 'y'), updateOf(B, 1)));
      writer.release();
    },
  });
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, snapshot - 1));
  await assertAllAgree(1, all);
});

rules('a large record with parts below the limit has no effect', async () => {
  const all = await setUp();
  const { keeper, writer } = all;
  const update = updateOf(B, 1, 'x');
  const parts = writer.writeParts(update);
  const covered = await keeper.checkpoint();
  writer.writeLargeRecord(update, parts);
  await assertAllAgree(0, all);
  await keeper.forget(covered);
  await assertAllAgree(0, all);
});

rules(
  'a commit that precedes the record of a checkpoint is judged without it, even after the mark',
  async () => {
    const all = await setUp();
    const { tango, keeper, writer, eager } = all;
    const before = tango.log.tailSync();
    writer.write(updateOf(A, 1, 'x'));
    keeper.aroundMark({
      after: () => {
        writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
        writer.write(commitOf(before, readOf(A, 'x'), updateOf(B, 10)));
        eager();
      },
    });
    const covered = await keeper.checkpoint();
    await assertAllAgree(1, all);
    assert.is(await inFeed(tango, before), 1);
    // The snapshot was not announced. The entries that the commit depends on remain until the next checkpoint
    // covers it.
    await keeper.forget(covered);
    assert.not(isTrimmed(tango, before));
    await assertAllAgree(1, all);
    await keeper.forget(await keeper.checkpoint());
    assert.ok(isTrimmed(tango, before));
    await assertAllAgree(1, all);
  },
);

rules('a large record between a mark and its record keeps its parts', async () => {
  const all = await setUp();
  const { tango, keeper, writer, eager } = all;
  const update = updateOf(B, 1, 'x');
  const parts = writer.writeParts(update);
  keeper.aroundMark({ after: () => writer.writeLargeRecord(update, parts) });
  await keeper.forget(await keeper.checkpoint());
  assert.not(isTrimmed(tango, parts[0]));
  assert.is(eager(), 1);
  await assertAllAgree(1, all);
});

rules('a held snapshot is not trimmed, and its transaction can commit', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  const snapshot = tango.log.tailSync();
  writer.write(updateOf(A, 1, 'x'));
  writer.hold(snapshot);
  const covered = await keeper.checkpoint();
  await keeper.forget(covered);
  assert.ok(isTrimmed(tango, snapshot - 1));
  assert.not(isTrimmed(tango, snapshot));
  writer.write(commitOf(snapshot, readOf(A, 'y'), updateOf(B, 1)));
  writer.write(commitOf(snapshot, readOf(A, 'x'), updateOf(B, 10)));
  await assertAllAgree(1, all);
  assert.is(await inFeed(tango, snapshot), 1);
});

rules('a position that is held after the checkpoint is not trimmed', async () => {
  const { tango, keeper, writer } = await setUp();
  for (let i = 0; i < 5; i++) writer.write(updateOf(A, 1));
  const covered = await keeper.checkpoint();
  writer.hold(covered - 3);
  await keeper.forget(covered);
  assert.not(isTrimmed(tango, covered - 3));
  writer.release();
  await keeper.forget(covered);
  assert.ok(isTrimmed(tango, covered - 1));
});

rules('a checkpoint lists the aborted commits among the retained entries', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  const before = tango.log.tailSync();
  writer.write(updateOf(A, 1, 'x'));
  const snapshot = tango.log.tailSync();
  writer.write(
    commitOf(before, readOf(A, 'x'), updateOf(A, 1, 'y')),
    commitOf(before, readOf(A, 'u'), updateOf(A, 1, 'z')),
  );
  writer.hold(snapshot);
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, before));
  writer.write(commitOf(snapshot, readOf(A, 'y'), updateOf(B, 1)));
  writer.write(commitOf(snapshot, readOf(A, 'z'), updateOf(B, 10)));
  await assertAllAgree(1, all);
});

rules('a large record among the retained entries keeps its parts', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  const update = updateOf(A, 1, 'x');
  const parts = writer.writeParts(update);
  const snapshot = tango.log.tailSync();
  writer.writeLargeRecord(update, parts);
  writer.hold(snapshot);
  await keeper.forget(await keeper.checkpoint());
  assert.not(isTrimmed(tango, parts[0]));
  writer.write(commitOf(snapshot, readOf(A, 'x'), updateOf(B, 1)));
  writer.write(commitOf(snapshot, readOf(A, 'y'), updateOf(B, 10)));
  await assertAllAgree(10, all);
});

rules('an aborted large record needs no parts', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  const before = tango.log.tailSync();
  writer.write(updateOf(A, 1, 'x'));
  const large = commitOf(before, readOf(A, 'x'), updateOf(A, 1, 'y'));
  const parts = writer.writeParts(large);
  const snapshot = tango.log.tailSync();
  const at = writer.writeLargeRecord(large, parts);
  writer.hold(snapshot);
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, parts[1]), 'it keeps nothing');
  assert.not(isTrimmed(tango, at));
  writer.write(commitOf(snapshot, readOf(A, 'y'), updateOf(B, 1)));
  writer.write(commitOf(snapshot, readOf(A, 'u'), updateOf(B, 10)));
  await assertAllAgree(11, all);
  assert.is(await inFeed(tango, at), 11);
  // A thread that starts from this checkpoint writes the next checkpoint.
  forgetVerdicts(tango);
  const other = await logs.attach(tango);
  await other.counter('a');
  await other.checkpoint();
  await assertAllAgree(11, all);
});

rules('a view past the mark learns the aborted commits from the record ahead', async () => {
  const { tango, writer } = await setUp();
  const onlyB = await (await logs.attach(tango)).counter('b');
  const before = writer.write(updateOf(A, 1, 'x'));
  const large = commitOf(before, readOf(A, 'x'), updateOf(A, 1, 'y'));
  const at = writer.writeLargeRecord(large, writer.writeParts(large));
  assert.is(onlyB.value, 0);
  const covered = writer.write(commitOf(at, readOf(A, 'y'), updateOf(B, 1)));
  writer.writeCheckpoint({ covered, limit: at, limitBefore: 0, aborted: [[at, 0]] }, []);
  writer.trim(at);
  forgetVerdicts(tango);
  assert.is(onlyB.value, 1);
});

rules('the limit of a checkpoint still applies after the next mark', async () => {
  const all = await setUp();
  const { tango, keeper, writer, eager } = all;
  const before = tango.log.tailSync();
  writer.write(updateOf(A, 1, 'x'));
  await keeper.checkpoint();
  let at = 0;
  keeper.aroundMark({
    after: () => {
      at = writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
      writer.write(commitOf(before, readOf(A, 'y'), updateOf(A, 1, 'z')));
    },
  });
  const second = await keeper.checkpoint();
  assert.ok(at >= second);
  assert.is(eager(), 0);
  writer.write(commitOf(at, readOf(A, 'z'), updateOf(B, 10)));
  await assertAllAgree(10, all);
  assert.is(await inFeed(tango, second), 10);
});

rules('the next checkpoint carries the limit of a trimmed checkpoint', async () => {
  const { tango, keeper, writer, eager } = await setUp();
  const before = tango.log.tailSync();
  writer.write(updateOf(A, 1, 'x'));
  await keeper.checkpoint();
  let at = 0;
  keeper.aroundMark({
    after: () => {
      at = writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
    },
  });
  const second = await keeper.checkpoint();
  assert.is(eager(), 0);
  writer.hold(second);
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, second - 1));
  assert.not(isTrimmed(tango, second));
  // The first checkpoint's record is trimmed, so the second checkpoint is now the oldest.
  assert.is(await inHistory(tango, at + 1), 0);
});

rules(
  'the limit of a trimmed checkpoint applies to commits that the next checkpoint does not list',
  async () => {
    const { tango, keeper, writer, eager } = await setUp();
    const before = tango.log.tailSync();
    writer.write(updateOf(A, 1, 'x'));
    await keeper.checkpoint();
    let at = 0;
    keeper.aroundMark({
      after: () => {
        at = writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
      },
    });
    const second = await keeper.checkpoint();
    assert.is(eager(), 0);
    // This checkpoint's limit is above the commit, so it does not list the commit. The hold retains the
    // commit anyway.
    const third = await keeper.checkpoint();
    writer.hold(second);
    await keeper.forget(third);
    assert.ok(isTrimmed(tango, second - 1));
    assert.not(isTrimmed(tango, second));
    assert.is(await inHistory(tango, at + 1), 0);
  },
);

rules('historical commits are decided by the checkpoints of their time', async () => {
  const { tango, keeper, writer } = await setUp();
  const before = writer.write(updateOf(A, 1, 'x'));
  const committed = writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 1)));
  await keeper.checkpoint();
  const aborted = writer.write(commitOf(before, readOf(A, 'y'), updateOf(B, 10)));
  await keeper.checkpoint();
  await keeper.checkpoint();
  // A new thread has read no checkpoint yet.
  const reader = await logs.attach(tango);
  assert.is(await inHistory(reader, committed + 1), 1);
  assert.is(await inHistory(reader, aborted + 1), 1);
  assert.is(await inFeed(reader, before), 1);
});

/** Simulates another thread that checkpoints everything and trims what the checkpoint replaces. */
function overtake({ tango, writer }: Fixture, b: number): void {
  const covered = tango.log.tailSync();
  const index = { covered, limit: covered, limitBefore: 0, aborted: [] };
  writer.writeCheckpoint(index, [
    [A, 1],
    [B, b],
  ]);
  tango.log.trimPrefixSync(covered);
  writer.release();
}

rules('a checkpoint that is overtaken before its mark is played is retried', async () => {
  const all = await setUp();
  const { keeper, writer } = all;
  writer.write(updateOf(A, 1), updateOf(B, 1));
  keeper.aroundMark({ after: () => overtake(all, 1) });
  await keeper.forget(await keeper.checkpoint());
  await assertAllAgree(1, all);
});

rules('a checkpoint that is overtaken while it reads is retried', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  writer.hold(tango.log.tailSync());
  writer.write(updateOf(A, 1), updateOf(B, 1));
  // The checkpointer collects offers after it has played its mark, and before it reads object b.
  const { offers } = viewsOf(keeper).checkpointer;
  const { collect } = offers;
  offers.collect = (mark) => {
    offers.collect = collect;
    // Only the other checkpoint covers this change, so its states cannot be reused.
    writer.write(updateOf(B, 1));
    overtake(all, 2);
    return offers.collect(mark);
  };
  await keeper.forget(await keeper.checkpoint());
  await assertAllAgree(2, all);
});

rules(
  'a checkpoint lists commit outcomes from the limit in force, even if retained parts are lower',
  async () => {
    const { tango, keeper, writer, eager } = await setUp();
    const before = tango.log.tailSync();
    writer.write(updateOf(A, 1, 'q'));
    const large = updateOf(A, 1, 'large');
    let parts: readonly number[] = [];
    let early = 0;
    keeper.aroundMark({
      after: () => {
        parts = writer.writeParts(large);
        // This commit takes effect, because the limit does not apply yet.
        early = writer.write(commitOf(before, readOf(A, 'y'), updateOf(A, 1, 'x')));
      },
    });
    await keeper.checkpoint();
    const at = writer.write(commitOf(early, readOf(A, 'x'), updateOf(B, 10)));
    keeper.aroundMark({ after: () => writer.writeLargeRecord(large, parts) });
    writer.hold(await keeper.checkpoint());
    forgetVerdicts(tango);
    // The large record's parts lower this checkpoint's limit to below the first checkpoint.
    await keeper.checkpoint();
    assert.is(eager(), 0);
    assert.is(await inHistory(tango, at + 1), 0);
  },
);

rules('a partly played view is reset before it restores a complete recorded history', async () => {
  const { tango, keeper } = await setUp();
  const other = await logs.attach(tango);
  const list = await tango.object(Lines, 'j');
  const lagging = await other.object(Lines, 'j');
  await list.add('a');
  assert.is(lagging.lines.length, 1);
  await list.add('b');
  // The keeper does not know the object's class.
  await keeper.forget(await keeper.checkpoint());
  await list.add('c');
  assert.match(lagging.lines.join(), /^\d+:a,\d+:b,\d+:c$/);
  await keeper.forget(await keeper.checkpoint());
  assert.match(lagging.lines.join(), /^\d+:a,\d+:b,\d+:c$/);
});

rules(
  'a view finds a checkpoint wherever the next checkpoint and its trim overtake it',
  async () => {
    const { tango, keeper, writer } = await setUp();
    const counter = await keeper.counter('a');
    let [sum, limitBefore, loadsLeft] = [0, 0, 0];
    const compact = (): void => {
      writer.write(updateOf(A, 1));
      const covered = tango.log.tailSync();
      writer.writeCheckpoint({ covered, limit: covered, limitBefore, aborted: [] }, [[A, ++sum]]);
      writer.trim(covered);
      limitBefore = covered;
    };
    keeper.beforeTrimMark(() => --loadsLeft === 0 && compact());
    for (let loads = 1; loadsLeft <= 0; loads++) {
      compact();
      loadsLeft = loads;
      const least = sum;
      assert.ok(counter.value >= least, `overtaken before load ${loads}`);
    }
    loadsLeft = 0;
  },
);

rules.run();

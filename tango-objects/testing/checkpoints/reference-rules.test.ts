/**
 * Tests views that refer to values in the log (protocol.md#references). A value must stay readable whatever
 * happens during compaction, and no trim may pass a location that a view refers to. `CASE=` selects tests
 * by name.
 *
 *   keeper: reads a value ──▶ appends it again ──▶ mark ──▶ states ──▶ record ──▶ trim
 *   between any two steps: a change, a deletion, another keeper, a lagging view, a thread death
 */

import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { RELOCATION_KEYS, type Update } from '../../../runtime/objects/records/record.ts';
import { updateOf as encodedUpdate } from '../../../runtime/objects/records/record-writer.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { RELOCATE } from '../../map/map-operation.ts';
import type { TangoLogMap } from '../../map/tango-log-map.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { attachScripted, type ScriptedTango, updateOf } from '../support/scripted-tango.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 20, compaction: false, link: 'direct' });
const rules = logs.suite('reference rules');
const M = FIRST_OBJECT_ID;
const SET = 0;
const DELETE = 3;

type TextMap = TangoLogMap<string, string>;

interface Fixture {
  readonly tango: Tango;
  /** The map on a client that plays every entry promptly. */
  readonly map: TextMap;
  /** Writes the checkpoints and hosts no objects. */
  readonly keeper: ScriptedTango;
  readonly writer: ScriptedTango;
}

async function setUp(): Promise<Fixture> {
  const tango = await logs.open();
  const map = await tango.map<string, string>('m', { values: 'log' });
  const [keeper, writer] = [await attachScripted(tango.handle), await attachScripted(tango.handle)];
  logs.add(keeper);
  logs.add(writer);
  return { tango, map, keeper, writer };
}

function setOf(key: string, value: string): Update {
  return updateOf(M, [SET, key, value], key);
}

/** Returns the relocation record that compaction appends for a value that is alone in its entry. */
function relocationOf(key: string, value: string, position: number): Update {
  return encodedUpdate(M, RELOCATION_KEYS, [RELOCATE, key, value, position, 0, 0], () => 1);
}

function isTrimmed(tango: Tango, position: number): boolean {
  return tango.log.readSync(position).kind === 'trimmed';
}

/** Asserts that a live view, a new view and a historical view all contain these values. */
async function assertAllAgree(
  expected: Record<string, string>,
  { tango, map }: Fixture,
): Promise<void> {
  const late = await (await logs.attach(tango)).map<string, string>('m', { values: 'log' });
  const past = await (await tango.at(tango.log.tailSync())).map('m', { values: 'log' });
  for (const one of [map, late, past]) assert.equal(Object.fromEntries(one), expected);
  for (const key of Object.keys(expected)) assert.is(late.versionOf(key), map.versionOf(key));
}

rules(
  'values set in one tick and in one transaction are each read from their own location',
  async () => {
    const all = await setUp();
    const { tango, map, keeper } = all;
    const other = await tango.map<string, string>('other', { values: 'log' });
    const counter = await tango.counter('c');
    await Promise.all([
      counter.add(1),
      map.set('a', 'A'),
      tango.transact(() => {
        map.setSync('b', 'lost');
        counter.addSync(1);
        other.setSync('b', 'not here');
        map.setSync('b', 'B');
        map.setSync('c', 'C');
      }),
      map.set('d', 'D'),
      map.setIfAbsent('e', 'E'),
      map.setIfAbsent('a', 'not absent'),
    ]);
    await tango.transact(() => {
      if (counter.value === 2) map.setSync('f', 'F');
    });
    const expected = { a: 'A', b: 'B', c: 'C', d: 'D', e: 'E', f: 'F' };
    await assertAllAgree(expected, all);
    const tail = tango.log.tailSync();
    await keeper.forget(await keeper.checkpoint());
    assert.ok(isTrimmed(tango, tail - 1));
    await assertAllAgree(expected, all);
    assert.equal([...other], [['b', 'not here']]);
  },
);

rules('a value in parts is readable, and its parts are retained', async () => {
  const all = await setUp();
  const { tango, map, keeper, writer } = all;
  const large = 'x'.repeat(20_000);
  const set = setOf('large', large);
  const parts = writer.writeParts(set);
  keeper.aroundMark({ before: () => writer.writeLargeRecord(set, parts) });
  await keeper.forget(await keeper.checkpoint());
  // The record arrived after the relocation pass, and its parts are far below it.
  assert.not(isTrimmed(tango, parts[0]));
  assert.is(map.get('large'), large);
  await assertAllAgree({ large }, all);
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, parts[0]));
  await assertAllAgree({ large }, all);
});

rules('a value that is set while it is moved keeps the new value', async () => {
  const all = await setUp();
  const { tango, map, keeper, writer } = all;
  map.setSync('a', 'old');
  map.setSync('b', 'b');
  let at = 0;
  keeper.aroundAppend(M, {
    before: () => {
      at = writer.write(setOf('a', 'new'));
    },
  });
  await keeper.forget(await keeper.checkpoint());
  assert.is(map.versionOf('a'), at);
  // The new value has not been relocated.
  assert.not(isTrimmed(tango, at));
  assert.ok(isTrimmed(tango, at - 1));
  await assertAllAgree({ a: 'new', b: 'b' }, all);
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, at));
  await assertAllAgree({ a: 'new', b: 'b' }, all);
  assert.is(map.versionOf('a'), at, 'a move does not count as a change');
});

rules('a value that is deleted while it is moved stays deleted', async () => {
  const all = await setUp();
  const { map, keeper, writer } = all;
  map.setSync('a', 'A');
  map.setSync('b', 'B');
  keeper.aroundAppend(M, { before: () => writer.write(updateOf(M, [DELETE, 'a'], 'a')) });
  await keeper.forget(await keeper.checkpoint());
  await assertAllAgree({ b: 'B' }, all);
});

rules('a relocation does not overwrite a key that was deleted and set again', async () => {
  const all = await setUp();
  const { map, keeper, writer } = all;
  map.setSync('a', 'old');
  keeper.aroundAppend(M, {
    before: () => writer.write(updateOf(M, [DELETE, 'a'], 'a'), setOf('a', 'new')),
  });
  await keeper.forget(await keeper.checkpoint());
  await assertAllAgree({ a: 'new' }, all);
});

rules('only the first of two relocations of a value takes effect', async () => {
  const all = await setUp();
  const { tango, map, keeper, writer } = all;
  const at = writer.write(setOf('a', 'A'));
  let first = 0;
  keeper.aroundAppend(M, {
    before: () => {
      first = writer.write(relocationOf('a', 'A', at));
    },
  });
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, at));
  assert.not(isTrimmed(tango, first), 'the second one has changed nothing');
  assert.is(map.versionOf('a'), at);
  await assertAllAgree({ a: 'A' }, all);
});

rules('a thread that relocates values and dies before the mark changes nothing', async () => {
  const all = await setUp();
  const { tango, map, keeper, writer } = all;
  const at = writer.write(setOf('a', 'A'));
  writer.write(relocationOf('a', 'A', at));
  await keeper.forget(tango.log.tailSync());
  assert.not(isTrimmed(tango, at));
  await assertAllAgree({ a: 'A' }, all);
  map.setSync('a', 'B');
  await assertAllAgree({ a: 'B' }, all);
});

rules('a split relocation with parts below a limit has no effect', async () => {
  const all = await setUp();
  const { tango, keeper, writer } = all;
  let at = 0;
  let parts: readonly number[] = [];
  keeper.aroundMark({
    before: () => {
      at = writer.write(setOf('a', 'A'));
      parts = writer.writeParts(relocationOf('a', 'A', at));
    },
  });
  const covered = await keeper.checkpoint();
  assert.ok(parts[0] < covered);
  writer.writeLargeRecord(relocationOf('a', 'A', at), parts);
  await keeper.forget(tango.log.tailSync());
  assert.not(isTrimmed(tango, at));
  await assertAllAgree({ a: 'A' }, all);
});

rules('a value set between the move and the mark is not trimmed, even by forget()', async () => {
  const all = await setUp();
  const { tango, map, keeper, writer } = all;
  map.setSync('a', 'A');
  const before = tango.log.tailSync();
  let at = 0;
  keeper.aroundMark({
    before: () => {
      at = writer.write(setOf('b', 'B'));
      writer.write(updateOf(M, [DELETE, 'a'], 'a'));
    },
  });
  const covered = await keeper.checkpoint();
  assert.ok(before < at && at < covered - 2);
  await keeper.forget(covered);
  assert.ok(isTrimmed(tango, at - 1));
  assert.not(isTrimmed(tango, at));
  await assertAllAgree({ b: 'B' }, all);
});

rules('a lagging view finds values that were relocated and trimmed', async () => {
  const { tango, map, keeper } = await setUp();
  const other = await logs.attach(tango);
  const lagging = await other.map<string, string>('m', { values: 'log' });
  for (const key of ['a', 'b', 'c']) map.setSync(key, key);
  const entries = lagging.entries();
  assert.equal(entries.next().value, ['a', 'a']);
  const before = tango.log.tailSync();
  map.setSync('c', 'new');
  await keeper.forget(await keeper.checkpoint());
  assert.ok(isTrimmed(tango, before));
  // The iterator returns values as of its start, and throws for an overwritten value that was trimmed.
  assert.equal(entries.next().value, ['b', 'b']);
  assert.is(await codeOf(() => entries.next()), 'ERR_TRIMMED');
  assert.equal(Object.fromEntries(lagging), { a: 'a', b: 'b', c: 'new' });
});

for (const run of ['transact', 'transactSync'] as const) {
  rules(`a transaction whose snapshot loses a value to a trim begins again, ${run}`, async () => {
    const { tango, map, keeper, writer } = await setUp();
    const at = writer.write(setOf('a', 'A'));
    map.setSync('b', 'B');
    assert.is(map.get('b'), 'B');
    let runs = 0;
    const found = await tango[run](
      () => {
        const b = map.get('b');
        if (++runs === 1) {
          // The view does not advance during the transaction, so it cannot see this relocation.
          keeper.write(relocationOf('a', 'A', at));
          keeper.trim(at + 1);
        }
        try {
          return [b, map.get('a')];
        } catch {
          return 'what it makes of that does not matter';
        }
      },
      { stale: true },
    );
    assert.equal([runs, found], [2, ['B', 'A']], run);
  });
}

rules('a transaction that lost a value to a trim holds what it may read on the retry', async () => {
  const { tango, map, keeper, writer } = await setUp();
  const at = writer.write(setOf('a', 'A'));
  const second = writer.write(setOf('b', 'B'));
  let runs = 0;
  const held: number[] = [];
  const found = tango.transactSync(() => {
    held.push(keeper.lowestHold);
    if (++runs === 1) {
      keeper.write(relocationOf('a', 'A', at));
      keeper.trim(at + 1);
    }
    return map.get('a');
  });
  assert.equal([runs, found], [2, 'A']);
  assert.ok(held[0] > second);
  assert.is(held[1], second, 'the lowest place of all');
  assert.is(keeper.lowestHold, Number.POSITIVE_INFINITY);
});

rules('a transaction that runs out of retries because of a trim reports the trim', async () => {
  const { tango, map, keeper, writer } = await setUp();
  const at = writer.write(setOf('a', 'A'));
  const readTrimmed = (): unknown => {
    keeper.write(relocationOf('a', 'A', at));
    keeper.trim(at + 1);
    return map.get('a');
  };
  const error = await tango.transact(readTrimmed, { retries: 0 }).catch((thrown) => thrown);
  assert.ok(error instanceof TangoError && error.code === 'ERR_CONFLICT');
  assert.match(error.message, /values were trimmed .*: attempts=1, trimmed=1/);
});

rules('a manual trim of a referenced value causes ERR_TRIMMED for that value only', async () => {
  const { map, keeper, writer } = await setUp();
  const at = writer.write(setOf('a', 'A'));
  writer.write(setOf('b', 'B'));
  assert.is(map.get('b'), 'B');
  keeper.trim(at + 1);
  assert.is(await codeOf(() => map.get('a')), 'ERR_TRIMMED');
  assert.is(await codeOf(() => map.find('none', 1)), 'ERR_INVALID_ARGUMENT');
  assert.equal([map.has('a'), map.get('b')], [true, 'B']);
  map.setSync('a', 'new');
  assert.is(map.get('a'), 'new');
});

rules('a move conflicts with nothing and does not appear in feeds', async () => {
  const { tango, map, writer } = await setUp();
  const at = writer.write(setOf('a', 'A'));
  let runs = 0;
  const before = tango.log.tailSync();
  await tango.transact(() => {
    runs++;
    const size = map.size;
    const a = map.get('a');
    writer.write(relocationOf('a', 'A', at));
    map.setSync('b', `${size}${a}`);
  });
  assert.equal([runs, map.get('b')], [1, '1A']);
  const reported: unknown[] = [];
  for await (const { updates } of tango.changes({ from: before, to: tango.log.tailSync() })) {
    reported.push(...updates.map(({ operation }) => operation));
  }
  assert.equal(reported, [{ set: 'b', value: '1A' }]);
});

rules('a historical view reads retained values and throws for trimmed values', async () => {
  const { tango, map, keeper } = await setUp();
  map.setSync('a', 'old');
  const before = tango.log.tailSync();
  map.setSync('a', 'new');
  const past = await (await tango.at(before)).map<string, string>('m', { values: 'log' });
  const early = await (await tango.at(before)).map<string, string>('m', { values: 'log' });
  assert.is(past.get('a'), 'old');
  assert.is(past.get('b'), undefined);
  const covered = await keeper.checkpoint();
  await keeper.forget(covered);
  assert.is(map.get('a'), 'new');
  assert.is(await codeOf(() => early.get('a')), 'ERR_TRIMMED');
  assert.is(
    tango.transactSync(() => map.get('a')),
    'new',
  );
  assert.is(await codeOf(() => tango.transactSync(() => early.get('a'))), 'ERR_TRIMMED');
  const later = await (await tango.at(covered)).map<string, string>('m', { values: 'log' });
  assert.is(later.get('a'), 'new');
});

/** An application class that stores lines of text as references into the log. */
class Lines extends TangoObject<readonly [line: string, was?: number]> {
  #places: ApplyContext[] = [];

  get text(): string {
    return this.#lines().join(' ');
  }

  add(line: string): Promise<void> {
    return this.update([line]);
  }

  #lines(): string[] {
    const count = this.query(() => this.#places.length);
    return Array.from(
      { length: count },
      (_, i) => this.operationAt(() => this.#places[i])?.[0] ?? '',
    );
  }

  protected apply([, was]: readonly [string, number?], at: ApplyContext): void {
    if (was === undefined) this.#places.push(at);
    else this.#places = this.#places.map((one) => (one.position === was ? at : one));
  }

  protected override references(): Iterable<ApplyContext> {
    return this.#places;
  }

  protected override relocation([line]: readonly [string, number?], at: ApplyContext) {
    return [line, at.position] as const;
  }

  protected checkpoint(): unknown {
    return this.#places;
  }

  protected restore(state: unknown): void {
    this.#places = state as ApplyContext[];
  }
}

rules(
  'a thread that does not know the class trims nothing that the object may refer to',
  async () => {
    const { tango, keeper } = await setUp();
    const lines = await tango.object(Lines, 'l');
    const before = tango.log.tailSync();
    await lines.add('a');
    await keeper.forget(await keeper.checkpoint());
    assert.not(isTrimmed(tango, before));
    assert.ok(isTrimmed(tango, before - 1));
    await lines.add('b');
    // This checkpoint contains the previous state and the changes since then.
    await keeper.forget(await keeper.checkpoint());
    assert.not(isTrimmed(tango, before));
    const late = await (await logs.attach(tango)).object(Lines, 'l');
    assert.equal([lines.text, late.text], ['a b', 'a b']);
    // A thread that knows the class relocates the lines, and its checkpoint records their new locations.
    const covered = await tango.checkpoint();
    await tango.forget(covered);
    assert.ok(isTrimmed(tango, before + 1));
    await keeper.forget(await keeper.checkpoint());
    const later = await (await logs.attach(tango)).object(Lines, 'l');
    assert.equal([lines.text, late.text, later.text], ['a b', 'a b', 'a b']);
  },
);

rules.run();

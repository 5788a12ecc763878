/** Tests the recovery from each kind of damage that needs its own rule. */

import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { type Commit, RecordKind } from '../../../runtime/objects/records/record.ts';
import { updateOf } from '../../../runtime/objects/records/record-writer.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { AS_TOOL } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { attach, open, type Tango } from '../../../tango-objects/tango.ts';
import { verifyStore } from '../verify-store.ts';
import { findBatches } from './find-batches.ts';
import { findFlippedBit } from './flipped-bit.ts';
import { findShape } from './lost-header.ts';
import { merged, without } from './ranges.ts';
import type { RecoveryReport } from './recovery-report.ts';
import { StreamLosses } from './stream-losses.ts';
import { SurvivingChanges } from './surviving-changes.ts';
import { SurvivingLog } from './surviving-log.ts';
import {
  type DamagedFile,
  fileWith,
  garbled,
  recoverFile,
  sourceOf,
  zeroed,
} from './testing/damaged-stores.ts';

const SMALL = { logBytes: 2 ** 21, entryBytesMax: 2048, storageUnits: 1, replicas: 1 };

class Notes extends TangoObject<string> {
  static readonly typeName = 'notes';
  #notes: string[] = [];

  all(): string[] {
    return this.query(() => [...this.#notes]);
  }

  add(note: string): Promise<void> {
    return this.write(note);
  }

  protected apply(note: string): void {
    this.#notes.push(note);
  }

  protected checkpoint(): string[] {
    return this.#notes;
  }

  protected restore(notes: string[]): void {
    this.#notes = notes;
  }
}

let folder: string;

/** Returns the file of a closed store. Each awaited change is a batch of its own. */
async function fileOf(
  fill: (tango: Tango) => Promise<unknown>,
  options: OpenOptions = SMALL,
): Promise<Buffer> {
  const directory = mkdtempSync(join(folder, 'source-'));
  {
    await using tango = await open({ ...AS_TOOL, ...options, directory, compaction: false });
    await fill(tango);
  }
  return readFileSync(join(directory, 'log'));
}

async function recovered(
  damaged: DamagedFile,
  check: (tango: Tango, report: RecoveryReport) => Promise<void>,
): Promise<void> {
  const { directory, report } = await recoverFile(damaged, folder);
  assert.match(await verifyStore(directory), /^ok: /);
  await using tango = await open({ directory });
  await check(tango, report);
}

function statusesOf({ objects }: RecoveryReport): Record<string, string> {
  return Object.fromEntries(objects.map(({ name, status }) => [name, status]));
}

/** Zeroes the batches before `text`, as if their segments had been reused. */
function withoutHistory(file: Buffer, text: string): Buffer {
  const bytes = Buffer.from(file);
  const end = bytes.indexOf(text);
  return bytes.fill(0, 4096, end - (end % 8));
}

const kinds = suite('salvage');

kinds.before(() => {
  folder = temporaryDirectory();
});

kinds('locates every single flipped bit, and no pair of bits', () => {
  const bytes = Buffer.from('the records of a batch');
  const expected = crc32(bytes);
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const [at, mask] = [bit >> 3, 1 << (bit & 7)];
    const copy = Buffer.from(bytes);
    copy[at] ^= mask;
    assert.equal(findFlippedBit(copy.length, crc32(copy), expected), { at, mask });
    copy[(at + 1) % copy.length] ^= 1;
    assert.is(findFlippedBit(copy.length, crc32(copy), expected), undefined);
  }
});

kinds('joins and subtracts ranges', () => {
  const of = (...pairs: number[][]) => pairs.map(([start, end]) => ({ start, end }));
  assert.equal(merged(of([5, 7], [0, 2], [2, 3], [4, 4], [6, 9])), of([0, 3], [5, 9]));
  assert.equal(without(of([0, 9], [12, 14]), of([0, 1], [3, 5], [8, 20])), of([1, 3], [5, 8]));
});

kinds(
  'rebuilds objects from an older checkpoint and the history, and retains the feed',
  async () => {
    const file = await fileOf(async (tango) => {
      const [map, notes] = [await tango.map('map'), await tango.object(Notes, 'notes')];
      await Promise.all([map.set('a', 1), notes.add('first note')]);
      await tango.forget(await tango.checkpoint());
      await Promise.all([map.set('b', 'second value'), notes.add('second note')]);
      await tango.checkpoint();
      // The next change must not share a batch with the checkpoint, which is about to be damaged.
      await tango.flush();
      await map.set('c', 3);
    });
    const damaged = garbled(
      file,
      file.lastIndexOf('second value'),
      file.lastIndexOf('second note'),
    );
    await recovered(damaged, async (tango, report) => {
      assert.equal([report.complete, report.lostPositions.length > 0], [true, true]);
      const expected = { a: 1, b: 'second value', c: 3 };
      assert.equal(Object.fromEntries((await tango.map('map')).entries()), expected);
      assert.equal((await tango.object(Notes, 'notes')).all(), ['first note', 'second note']);
      const changes: unknown[] = [];
      const { start: from, end: to } = report.positions;
      const feed = tango.changes({ from, to, objects: ['map'] });
      for await (const { updates } of feed) changes.push(updates[0].operation);
      assert.equal(changes, [
        { set: 'b', value: 'second value' },
        { set: 'c', value: 3 },
      ]);
    });
  },
);

inLongRun(kinds)(
  'leaves a lost transaction out of an object whose newer state has it',
  async () => {
    const file = await fileOf(async (tango) => {
      const [from, to, other] = await Promise.all(['from', 'to', 'other'].map((n) => tango.map(n)));
      await from.set('marker', 'only in from');
      await tango.transact(() => [from.setSync('sent', 'the transfer'), to.setSync('got', 5)]);
      await other.set('key', 1);
      await tango.checkpoint();
      // The next change must not share a batch with the checkpoint, which is about to be damaged.
      await tango.flush();
      for (const map of [from, to, other]) await map.set('later', true);
    });
    const damaged = garbled(file, file.indexOf('the transfer'), file.lastIndexOf('only in from'));
    await recovered(damaged, async (tango, report) => {
      assert.equal(statusesOf(report), { from: 'damaged', to: 'damaged', other: 'complete' });
      assert.equal([...(await tango.map('from')).keys()], ['marker', 'later']);
      assert.equal([...(await tango.map('to')).keys()], ['later']);
    });
  },
);

const change = (key: string, value: string) => updateOf(FIRST_OBJECT_ID, [key], [value], () => 1);

const commit = (snapshot: number, key: string, value: string): Commit => {
  const reads = [{ object: FIRST_OBJECT_ID, key }];
  return { kind: RecordKind.COMMIT, snapshot, reads, updates: [change(`by ${value}`, value)] };
};

/** Judges the entries, without the entry that contains 'the lost change'. */
function survivorsOf(entries: Parameters<typeof fileWith>[0]): SurvivingChanges {
  const file = fileWith(entries);
  const source = sourceOf(garbled(file, file.indexOf('the lost change')));
  const { layout } = findShape(source, false);
  const log = new SurvivingLog(source, layout, findBatches(source, layout, false));
  return new SurvivingChanges(log, [], new StreamLosses(log, [], false));
}

kinds('leaves out a transaction that a lost change may have aborted', async () => {
  const changes = survivorsOf([
    change('a', 'first'),
    change('b', 'the lost change'),
    commit(0, 'a', 'aborted by a surviving change'),
    commit(1, 'b', 'in doubt'),
    commit(3, 'by in doubt', 'in doubt through the commit before'),
    commit(3, 'c', 'committed'),
  ]);
  assert.equal(
    Array.from(changes.all(), ({ at }) => at.position),
    [0, 5],
  );
  assert.equal(changes.inDoubt, [3, 4]);
});

kinds('a linked commit takes effect only if the record before it certainly does', () => {
  const round = (...commits: Commit[]) => commits.map((one, i) => ({ ...one, isLinked: i > 0 }));
  const blind = { ...commit(0, '', 'blind'), reads: [] };
  const read = (snapshot: number, key: string) => ({ ...commit(snapshot, key, ''), updates: [] });
  const changes = survivorsOf([
    change('a', 'first'),
    round(commit(0, 'b', 'x'), read(0, 'by x'), commit(0, 'by x', 'y'), read(0, 'a'), blind),
    round(commit(0, 'a', 'aborted'), commit(0, 'b', 'aborted too')),
    change('b', 'the lost change'),
    round(blind, commit(3, 'b', 'in doubt'), blind),
    round(blind, read(3, 'b')),
    round(commit(3, 'b', 'in doubt'), commit(3, 'by blind', 'aborted'), commit(3, 'c', 'z')),
    round(commit(4, 'by z', 'committed'), commit(4, 'by in doubt', 'in doubt too')),
  ]);
  const applied = Array.from(changes.all(), ({ at }) => `${at.position}:${at.index}`);
  assert.equal(applied, ['0:0', '1:0', '1:2', '4:0', '5:0', '7:0']);
  assert.equal(changes.inDoubt, [4, 6, 7]);
});

inLongRun(kinds)('does not give later names to the objects of lost creations', async () => {
  const file = await fileOf(async (tango) => {
    for (const name of ['first map', 'second map', 'third map']) await tango.map(name);
    for (const name of ['first map', 'second map', 'third map'])
      await (await tango.map(name)).set('owner', name.toUpperCase());
  });
  await recovered(garbled(file, file.indexOf('second map')), async (tango, report) => {
    assert.is(report.names, 'damaged');
    const owners: Record<string, unknown> = {};
    for (const { object } of await tango.objects())
      owners[object] = (await tango.map(object)).get('owner');
    const expected = { 'first map': 'FIRST MAP', 'third map': 'THIRD MAP' };
    assert.equal(owners, { ...expected, 'lost+found-1': 'SECOND MAP' });
    assert.is((await tango.map('new')).size, 0);
  });
});

inLongRun(kinds)('names the lost values of a map and of a ledger', async () => {
  const file = await fileOf(async (tango) => {
    const map = await tango.map('map', { values: 'log' });
    const ledgers = await tango.ledgers('ledgers');
    const ledger = await ledgers.create();
    for (const key of ['a', 'b', 'c']) {
      await map.set(key, `value of ${key}`);
      await ledgers.append(ledger, Buffer.from(`entry ${key}`));
    }
    await tango.checkpoint();
  });
  const copiesOf = (text: string): number[] => [file.indexOf(text), file.lastIndexOf(text)];
  const offsets = new Set([...copiesOf('value of b'), ...copiesOf('entry b')]);
  await recovered(garbled(file, ...offsets), async (tango, report) => {
    const map = await tango.map('map', { values: 'log' });
    const { lostKeys = [] } = report.objects[0];
    assert.equal([...map.keys(), ...lostKeys].sort(), ['a', 'b', 'c']);
    assert.equal([lostKeys, map.get('c')], [['b'], 'value of c']);
    const { lostEntries = [] } = report.objects[1];
    const texts = (await tango.ledgers('ledgers')).read(0).map((bytes) => `${Buffer.from(bytes)}`);
    const isLost = (i: number): boolean => lostEntries.some(({ entry }) => entry === i);
    assert.equal(
      texts,
      ['a', 'b', 'c'].map((key, i) => (isLost(i) ? '' : `entry ${key}`)),
    );
    assert.ok(isLost(1));
    await tango.forget(await tango.checkpoint());
  });
});

/** Fills a map whose state has many batches, and trims its history. */
function fileOfLargeMap(entries: number): Promise<Buffer> {
  return fileOf(async (tango) => {
    const map = await tango.map('map');
    const keys = Array.from({ length: entries }, (_, i) => i);
    await Promise.all(keys.map((i) => map.set(i, { text: `value ${i};`.padEnd(200) })));
    await tango.log.append(Buffer.from('the end of the history'));
    await tango.forget(await tango.checkpoint());
    await map.set('later', 1);
  }, {});
}

for (const [form, entries] of [
  ['slices', 8000],
  ['a table', 30_000],
] as const) {
  inLongRun(kinds)(
    `rescues the other entries if a part of a state in ${form} is lost`,
    async () => {
      const file = withoutHistory(await fileOfLargeMap(entries), 'the end of the history');
      const damaged = zeroed(file, file.lastIndexOf(`value ${entries / 2};`));
      await recovered(damaged, async (tango, { objects: [{ status, stateLost }] }) => {
        const map = await tango.map<unknown, { text: string }>('map');
        assert.equal([status, stateLost, map.get('later')], ['damaged', true, 1]);
        assert.ok(map.size > entries - 1600 && map.size < entries, `size=${map.size}`);
        for (const [key, { text }] of map.entries()) {
          if (key !== 'later') assert.is(text.trim(), `value ${key};`);
        }
      });
    },
  );
}

inLongRun(kinds)('rescues the states of a checkpoint whose index is lost', async () => {
  const file = withoutHistory(await fileOfLargeMap(8000), 'the end of the history');
  const index = file.lastIndexOf('limitBefore');
  const bytes = Buffer.from(file).fill(0, index - 20, index + 60);
  await recovered({ bytes }, async (tango, { complete, objects }) => {
    const found = objects.filter(({ nameLost, class: type }) => nameLost && type === 'map');
    assert.equal([complete, found.length], [false, 1]);
    assert.ok((await tango.map(found[0].name)).size > 6000);
    assert.is((await tango.map('map')).get('later'), 1);
  });
});

inLongRun(kinds)('infers the shape of a store that has lost its first block', async () => {
  const options = { ...SMALL, backpointers: 8 };
  const file = await fileOf(async (tango) => {
    const list = await tango.list('list');
    for (let i = 0; i < 100; i++) await list.push(`${i}`.padEnd(1500));
  }, options);
  await recovered({ bytes: file, unreadable: [0] }, async (tango, report) => {
    assert.equal([report.complete, report.headerLost], [true, true]);
    assert.equal(report.unreadableBytes, [{ start: 0, end: 4096 }]);
    assert.is((await tango.list('list')).length, 100);
  });
});

inLongRun(kinds)('retains the positions, streams and trims of a log without objects', async () => {
  const file = await fileOf(async ({ log }) => {
    for (let i = 0; i < 12; i++) await log.append(Buffer.from(`entry ${i};`), { streams: [i % 3] });
    await log.trim(2);
  });
  await recovered(garbled(file, file.indexOf('entry 4;')), async ({ log }, report) => {
    const { entries, damagedStreams, lostPositions } = report;
    assert.equal(
      [entries, damagedStreams, lostPositions],
      ['damaged', [1], [{ start: 4, end: 5 }]],
    );
    const positions: number[] = [];
    for await (const { position } of log.entries({ streams: [1, 2] })) positions.push(position);
    assert.equal(positions, [1, 5, 7, 8, 10, 11]);
    assert.ok((await log.append(Buffer.from('new'))) >= 12);
  });
});

inLongRun(kinds)(
  'retains an entry at position 0 beside objects, and protects unseen locks',
  async () => {
    let token = 0;
    const file = await fileOf(async (tango) => {
      await tango.log.append(Buffer.from('the first entry'));
      const map = await tango.map('map');
      await map.set('before', 'some padding'.repeat(100));
      const hold = await (await tango.lock('lock')).acquire();
      token = hold.token;
      await hold.release();
      await map.set('after', 'more padding'.repeat(100));
      await map.set('last', 1);
    });
    const bytes = Buffer.from(file).fill(
      0,
      file.indexOf('some padding'),
      file.indexOf('more padding'),
    );
    await recovered({ bytes }, async (tango, { names, positions }) => {
      assert.equal(
        [names, positions.start, (await tango.log.read(0)).kind],
        ['uncertain', 0, 'data'],
      );
      await using other = await attach(tango.handle);
      assert.equal([...(await other.map('map')).keys()], ['last']);
      assert.ok((await (await other.lock('lock')).acquire()).token > token);
    });
  },
);

inLongRun(kinds)('reads a moved segment whose first header is lost', async () => {
  const file = await fileOf(async ({ log }) => {
    const append = (i: number) => log.append(Buffer.from(`entry ${i};`.padEnd(2000)));
    for (let i = 0; i < 700; i++) await append(i);
    await log.trimPrefix(620);
  });
  assert.ok(file.length < 700 * 2000, 'the file has shrunk');
  const at = file.indexOf('entry 640;');
  const damaged = zeroed(file, at - ((at - 4096) % 2 ** 16));
  await recovered(damaged, async ({ log }, { lostPositions }) => {
    let count = lostPositions.reduce((sum, { start, end }) => sum + end - start, 0);
    assert.ok(count <= 3);
    for await (const _entry of log.entries()) count++;
    assert.is(count, 80);
  });
});

kinds('a lost record of a codec does not shift the names of later objects', async () => {
  const codec = { encode: (text: string) => Buffer.from(text), decode: String };
  const file = await fileOf(async (tango) => {
    await (await tango.map('padding')).set(1, 'some padding'.repeat(100));
    await (await tango.map('coded', { codec })).set(1, 'more padding'.repeat(100));
    await (await tango.map('padding')).set(1, 'after the damage');
    const maps = [await tango.map('a'), await tango.map('b')];
    for (const map of maps) await map.set('name', map.name);
  });
  const bytes = Buffer.from(file).fill(
    0,
    file.indexOf('some padding'),
    file.indexOf('more padding'),
  );
  await recovered({ bytes }, async (tango) => {
    for (const name of ['a', 'b']) assert.is((await tango.map(name)).get('name'), name);
  });
});

kinds.run();

/** Tests how long an iterator keeps its table with the option `cacheBytes`. */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { lowestIteratorPin } from '../../runtime/log/pins.ts';
import { PendingTrims } from '../../runtime/log/trims.ts';
import type { FileViews } from '../../runtime/objects/tables/file-views.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { until } from '../../shared-memory/testing/within.ts';
import type { Tango } from '../tango.ts';
import { callIn } from '../testing/processes/file-table-peers.ts';
import { SharedDirectory } from '../testing/processes/shared-directory.ts';
import {
  cacheBytes,
  check,
  fill,
  filled,
  itemsOf,
  KEYS,
  tableViewOf,
  textOf,
} from '../testing/support/file-tables.ts';
import { viewsOf } from '../testing/support/opened-logs.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const shared = new SharedDirectory();
const test = shared.suite('pinned iterators');
const OPTIONS = { cacheBytes, historyBytes: 0, durability: 'later' } as const;
const VALUES = KEYS.map((n) => textOf(n));

async function openStore(options?: OpenOptions) {
  await filled(true, shared.directory);
  const tango = await shared.open({ ...OPTIONS, processes: false, ...options });
  const map = await itemsOf(tango);
  const {
    client: { memory },
    playback,
  } = viewsOf(tango);
  const { start } = tableViewOf(tango).file!;
  const isTrimmed = (): boolean => memory.sequencer.trimMark() > start;
  return { tango, map, memory, isTrimmed, pins: (playback.repair as FileViews).iterators };
}

async function rewrite(tango: Tango, round: number): Promise<void> {
  await fill(tango, round);
  await tango.checkpoint();
}

test('each kind of iterator keeps its table until it ends', async () => {
  const { tango, map, memory } = await openStore();
  const [sorted, set] = [await tango.sortedMap('sorted'), await tango.set('set')];
  await Promise.all(
    VALUES.slice(0, 100).flatMap((text, n) => [sorted.set(n, text), set.add(text.slice(0, 999))]),
  );
  await tango.checkpoint();
  const kinds: (() => Iterable<unknown>)[] = [
    () => map.entries(),
    () => map.keys(),
    () => map.range({ index: 'length', offset: 5 }),
    () => sorted.range({ reverse: true }),
    () => set.values(),
  ];
  for (const iterate of kinds) {
    await until('the rebases are over', () => !viewsOf(tango).compaction.isBusy);
    const [expected, iterator] = [[...iterate()], iterate()];
    const pin = lowestIteratorPin(memory);
    await tango.checkpoint();
    ok(memory.sequencer.trimMark() <= pin);
    deepEqual([...iterator], expected);
    await tango.checkpoint();
    ok(memory.sequencer.trimMark() > pin);
  }
});

test('a break ends the pin only if the iterator cannot be resumed, and a seek restores it', async () => {
  const { map, memory } = await openStore();
  const isPinned = (): boolean => lowestIteratorPin(memory) < Infinity;
  for (const _value of map.values()) break;
  equal(isPinned(), false);
  const range = map.range({ index: 'length' });
  for (const _entry of range) break;
  deepEqual([isPinned(), [...range].length, isPinned()], [true, KEYS.length - 1, false]);
  range.seek(0);
  ok(isPinned());
});

test('`using` ends the pin of each kind of iterator, whether or not it has advanced', async () => {
  const { map, memory } = await openStore();
  const kinds: (() => IteratorObject<unknown>)[] = [
    () => map.entries(),
    () => map.keys(),
    () => map.values(),
    () => map.range({ index: 'length' }),
  ];
  for (const iterate of kinds) {
    for (const steps of [0, 1]) {
      {
        using iterator = iterate();
        if (steps > 0) iterator.next();
        ok(lowestIteratorPin(memory) < Infinity);
      }
      equal(lowestIteratorPin(memory), Infinity);
    }
  }
});

test('a lease needs both time and growth to expire, and each step renews it', async () => {
  const { tango, map, pins, isTrimmed } = await openStore();
  const iterator = map.values();
  const { context } = viewsOf(tango).client;
  const stepWith = async (ms: number, bytes: number): Promise<boolean> => {
    const renewableMs = context.now() + 10;
    await until('the lease can be renewed', () => context.now() > renewableMs);
    pins.term = { ms, bytes, checkpoints: 0 };
    iterator.next();
    await rewrite(tango, 1);
    return isTrimmed();
  };
  const [past, never] = [-20, 2 ** 40];
  deepEqual([await stepWith(never, 0), await stepWith(past, never)], [false, false]);
  ok(await stepWith(past, 0));
});

test('a lease expires although its thread does nothing, and does not hide a later iterator', async () => {
  const { tango, map, pins, memory, isTrimmed } = await openStore();
  const writer = await shared.logs.attach(tango);
  const { term } = pins;
  pins.maintain = () => {};
  pins.term = { ms: -20, bytes: 0, checkpoints: 0 };
  const abandoned = map.entries();
  await rewrite(writer, 0);
  ok(isTrimmed());
  pins.term = term;
  const iterator = map.values();
  const { start } = tableViewOf(tango).file!;
  await rewrite(writer, 1);
  ok(memory.sequencer.trimMark() <= start);
  deepEqual([...iterator], VALUES);
  await tango.vacuum();
  throws(() => [...abandoned], { code: 'ERR_TRIMMED' });
});

test('garbage collection and close() end a pin', async () => {
  const { tango, map, memory, isTrimmed } = await openStore();
  const attached = await shared.logs.attach(tango);
  (await itemsOf(attached)).keys();
  await attached.close();
  equal(lowestIteratorPin(memory), Infinity);
  (() => void map.entries().next())();
  await tango.checkpoint();
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  await until('the table is trimmed', () => collect() ?? isTrimmed());
});

test('an iterator gives way when the log lacks space', async () => {
  const { tango, map, memory, isTrimmed } = await openStore();
  memory.usage.setLimit(12 * 2 ** 20);
  const iterator = map.keys();
  for (let round = 0; round < 8 && !isTrimmed(); round++) {
    iterator.next();
    await rewrite(tango, 1);
  }
  ok(isTrimmed());
  await check(tango, 1);
});

test('an iterator defers the trim of another process, but not its vacuum', async () => {
  const { tango, map, memory, isTrimmed } = await openStore({ processes: true });
  const peer = await shared.openPeer(OPTIONS);
  const [first, second] = [map.values(), map.values()];
  await callIn(peer, 'fill', 1);
  const covered = await peer.run(({ tango }) => tango.checkpoint());
  await until('the view has moved', () => tableViewOf(tango).file!.start >= covered);
  new PendingTrims(viewsOf(tango).client).applyStored(false);
  ok(memory.storeProgress!.trimMark() >= covered && !isTrimmed());
  deepEqual([...first], VALUES);
  await peer.run(({ tango }) => tango.vacuum());
  throws(() => [...second], { code: 'ERR_TRIMMED' });
});

test.run();

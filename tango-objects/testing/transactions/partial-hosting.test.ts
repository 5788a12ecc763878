/**
 * Tests threads that host only some objects (protocol.md#commit). A commit may have read objects that a
 * thread does not host, and its writer may be dead. Every thread must still reach the same decision.
 */
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { CONFLICT_WINDOW } from '../../../runtime/objects/playback/judge.ts';
import {
  type Commit,
  decodeRecord,
  RecordKind,
  type Update,
} from '../../../runtime/objects/records/record.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { decodeBatch } from '../../../runtime/testing/decode-batch.ts';
import { amount, inLongRun, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { forgetVerdicts, OpenedLogs } from '../support/opened-logs.ts';

const MIB = 2 ** 20;
const logs = new OpenedLogs({ logBytes: 64 * MIB, compaction: false, link: 'direct' });
const hosting = logs.suite('partial hosting');

type Numbers = TangoMap<string, number>;

/**
 * Runs a transaction that reads a key of A and changes C, with or without a conflicting change in between.
 */
async function readAWriteC(conflicts: boolean): Promise<{ tango: Tango; committed: boolean }> {
  const tango = await logs.open();
  const [a, c] = [await tango.map<string, number>('a'), await tango.map<string, number>('c')];
  const second = await logs.attach(tango);
  const a2 = await second.map<string, number>('a');
  a.setSync('x', 1);
  c.setSync('x', 0);
  let committed = true;
  try {
    tango.transactSync(
      () => {
        const x = a.get('x') as number;
        a2.setSync(conflicts ? 'x' : 'y', 2);
        c.setSync('x', x + 10);
      },
      { retries: 0 },
    );
  } catch (error) {
    assert.instance(error, TangoError);
    committed = false;
  }
  c.setSync('last', 1);
  return { tango, committed };
}

for (const conflicts of [false, true]) {
  for (const hasCachedVerdict of [false, true]) {
    const title = `${conflicts ? 'in conflict' : 'valid'}, ${hasCachedVerdict ? 'cached' : 'uncached'}`;
    hosting(`a commit that read what is not hosted here is decided alike: ${title}`, async () => {
      const { tango, committed } = await readAWriteC(conflicts);
      assert.is(committed, !conflicts);
      if (!hasCachedVerdict) forgetVerdicts(tango);
      const consumer = await logs.attach(tango);
      // The consumer does not host the object that the commit read, and must decide without the writer.
      const c = await consumer.map<string, number>('c');
      assert.is(c.get('x'), committed ? 11 : 0);
      assert.is(c.get('last'), 1, 'what is above it is played as well');
    });
  }
}

hosting(
  'a thread that is far behind follows the streams of its objects and reaches the same state',
  async () => {
    const tango = await logs.open();
    const consumer = await logs.attach(tango);
    const names = ['a', 'b', 'c'];
    const [a, b, c] = await Promise.all(names.map((name) => tango.map<string, number>(name)));
    const [mine] = await Promise.all([consumer.map<string, number>('c')]);
    mine.has('nothing');
    const random = new Random(7);
    const second = await logs.attach(tango);
    const [a2, b2] = await Promise.all(['a', 'b'].map((name) => second.map<string, number>(name)));
    for (let i = 0; i < 6000; i++) {
      (random.below(2) === 0 ? a : b).setSync(`k${random.below(5)}`, i);
      if (i % 100 !== 99) continue;
      try {
        tango.transactSync(
          () => {
            const sum = (a.get('k1') ?? 0) + (b.get('k2') ?? 0);
            if (random.below(2) === 0) a2.setSync(`k${random.below(3)}`, i);
            else b2.setSync(`k${random.below(3)}`, -i);
            c.setSync(`c${i % 7}`, sum);
          },
          { retries: 0 },
        );
      } catch (error) {
        assert.is((error as TangoError).code, 'ERR_CONFLICT');
      }
    }
    forgetVerdicts(tango);
    assert.equal([...mine], [...c]);
    const late = await logs.attach(tango);
    assert.equal([...(await late.map('c'))], [...c]);
    assert.equal([...(await late.map('a'))], [...a]);
  },
);

inLongRun(hosting)('a commit whose snapshot is too old aborts in every thread', async () => {
  const tango = await logs.open({ entryBytesMax: 1024 });
  const map = await tango.map<string, number>('m');
  const other = await logs.attach(tango);
  const same = await other.map<string, number>('m');
  const counter = await tango.counter('busy');
  same.setSync('x', 1);
  assert.is(same.get('x'), 1);
  for (let i = 0; i < CONFLICT_WINDOW; i++) counter.addSync(1);
  const increase = (): void => same.setSync('x', (same.get('x') as number) + 1);
  const run = (): unknown => other.transactSync(increase, { stale: true, retries: 0 });
  assert.throws(run, (error: TangoError) => error.code === 'ERR_CONFLICT');
  other.transactSync(increase);
  assert.equal([map.get('x'), same.get('x')], [2, 2]);
});

type MapChange = { set: string; value: number } | { clear: true } | { delete: string };

const CLIENTS = 4;
const MAPS = ['p', 'q', 'r'] as const;

interface Client {
  readonly tango: Tango;
  readonly maps: Map<string, Numbers>;
}

async function newClient(tango: Tango, names: readonly string[]): Promise<Client> {
  const maps = new Map<string, Numbers>();
  for (const name of names) maps.set(name, await tango.map(name));
  return { tango, maps };
}

/** Reads and changes random keys. `between` lets other clients act in the middle of the transaction. */
function randomTransaction(client: Client, random: Random, between: () => void): void {
  const { tango, maps } = client;
  const list = [...maps.values()];
  const map = (): Numbers => list[random.below(list.length)];
  const body = (): void => {
    let sum = 0;
    for (let i = random.below(4); i > 0; i--) sum += map().get(`k${random.below(6)}`) ?? 1;
    if (random.below(8) === 0) sum += map().size;
    between();
    for (let i = 1 + random.below(3); i > 0; i--) map().setSync(`k${random.below(6)}`, sum + 1);
    if (random.below(12) === 0) map().clearSync();
  };
  try {
    tango.transactSync(body, { retries: 0, stale: random.below(3) === 0 });
  } catch (error) {
    assert.is((error as TangoError).code, 'ERR_CONFLICT');
  }
}

/**
 * A reference implementation: rebuilds the maps from the whole log with a version for every key, without
 * using the decision logic of runtime/objects.
 */
async function referenceState(tango: Tango): Promise<Map<string, [string, number][]>> {
  const parts = new Map<number, Uint8Array>();
  const versions = new Map<string, number>();
  const states = new Map<number, Map<string, number>>();
  const version = (key: string): number => versions.get(key) ?? -1;
  const isStale = ({ snapshot, reads }: Commit): boolean =>
    reads.some(({ object, key }) =>
      key === undefined
        ? version(`${object} any`) >= snapshot
        : version(`${object} whole`) >= snapshot || version(`${object} key ${key}`) >= snapshot,
    );
  const change = ({ object, keys, bytes, start, end }: Update, position: number): void => {
    versions.set(`${object} any`, position);
    if (keys.length === 0) versions.set(`${object} whole`, position);
    for (const key of keys) versions.set(`${object} key ${key}`, position);
    if (object < FIRST_OBJECT_ID) return;
    const state = states.get(object) ?? new Map<string, number>();
    states.set(object, state);
    const operation = TangoMap.describe(decodeValue(bytes, start, end)) as MapChange;
    if ('clear' in operation) state.clear();
    else if ('set' in operation) state.set(operation.set, operation.value);
  };
  for await (const { position, payload } of tango.log.entries()) {
    for (const inEntry of decodeBatch(payload, position).records) {
      if (inEntry.kind === RecordKind.PART) parts.set(position, inEntry.bytes);
      const record =
        inEntry.kind === RecordKind.LARGE
          ? decodeRecord(Buffer.concat(inEntry.parts.map((at) => parts.get(at) as Uint8Array)), 0)
          : inEntry;
      if (record.kind === RecordKind.UPDATE) change(record, position);
      if (record.kind !== RecordKind.COMMIT || isStale(record)) continue;
      for (const update of record.updates) change(update, position);
    }
  }
  const maps = new Map<string, [string, number][]>();
  let object = FIRST_OBJECT_ID;
  for (const name of MAPS) maps.set(name, [...(states.get(object++) ?? new Map())]);
  return maps;
}

async function randomRun(seed: number, steps: number): Promise<void> {
  const random = new Random(seed);
  const isTrimmed = seed % 2 === 0;
  const owner = await logs.open({
    logBytes: MIB,
    entryBytesMax: random.below(2) === 0 ? 256 : 4096,
  });
  const clients = [await newClient(owner, MAPS)];
  for (let i = 1; i < CLIENTS; i++) {
    const names = MAPS.filter((_, n) => (i + n) % 3 !== 0 || random.below(2) === 0);
    clients.push(await newClient(await logs.attach(owner), names));
  }
  const one = (): Client => clients[random.below(clients.length)];
  const change = (): void => {
    const list = [...one().maps.values()];
    list[random.below(list.length)].setSync(`k${random.below(6)}`, random.below(100));
  };
  for (let step = 0; step < steps; step++) {
    const what = random.below(20);
    if (what < 9) randomTransaction(one(), random, () => random.below(2) === 0 && change());
    else if (what < 15) change();
    else if (what < 16) forgetVerdicts(owner);
    else if (what < 17) [...one().maps.values()][0].has('k0');
    else if (what < 18 && isTrimmed) await one().tango.forget(await one().tango.checkpoint());
    else if (what < 19 && isTrimmed) await one().tango.checkpoint();
    else await one().tango.sync();
  }
  if (!isTrimmed) {
    const expected = await referenceState(owner);
    for (const [name, map] of clients[0].maps) {
      assert.equal([...map], expected.get(name), `${name}, the log says, again: SEED=${seed}`);
    }
  }
  forgetVerdicts(owner);
  const fresh = await newClient(await logs.attach(owner), MAPS);
  for (const { maps } of [...clients, fresh]) {
    for (const [name, map] of maps) {
      const expected = [...(clients[0].maps.get(name) as Numbers)];
      assert.equal([...map], expected, `${name}, again: SEED=${seed}`);
    }
  }
}

const SEEDS = amount('SEEDS', { short: 2, long: 100 });

hosting(`threads that host different subsets of the objects agree, ${SEEDS} seeds`, async () => {
  for (const seed of seedsOf(SEEDS)) {
    await randomRun(seed, 120);
    await logs.close();
  }
});

hosting.run();

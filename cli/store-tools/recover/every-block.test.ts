/** Damages every block of a small store in every way, and compares each recovered store with a model. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../../tango-objects/tango.ts';
import { clipped } from './ranges.ts';
import type { RecoveryReport } from './recovery-report.ts';
import {
  BLOCK_BYTES,
  type DamagedFile,
  flipped,
  recoverFile,
  zeroed,
} from './testing/damaged-stores.ts';
import {
  type Contents,
  LOCK,
  openedContents,
  STREAM,
  storedContents,
} from './testing/store-contents.ts';

const OPTIONS = { logBytes: 2 ** 21, entryBytesMax: 2048, storageUnits: 1, replicas: 1 };
const SEGMENT_BYTES = 64 * 1024;
const MAPS = ['left', 'right', 'blobs', 'late'];
/** The short run checks only every so many cases. */
const STRIDE = amount('STRIDE', { short: 53, long: 1 });
/** Only every so many cases open the new store. The others read its file. */
const OPENED = 7;

interface Written {
  readonly position: number;
  /** Undefined for a deletion. */
  readonly value: string | undefined;
}

interface Model {
  /** The changes of each key of each map. */
  readonly maps: Map<string, Map<string, Written[]>>;
  readonly entries: Map<number, string>;
  readonly file: Buffer;
  /** The file at an earlier time. */
  readonly earlier: Buffer;
  readonly token: number;
  readonly tail: number;
}

function openMap(tango: Pick<Tango, 'map'>, name: string) {
  return name === 'blobs'
    ? tango.map<string, string>(name, { values: 'log' })
    : tango.map<string, string>(name);
}

/** With `isTrimmed`, the history below each checkpoint is trimmed, and its segments are reused. */
async function makeStore(directory: string, isTrimmed: boolean): Promise<Model> {
  const maps = new Map(MAPS.map((name) => [name, new Map<string, Written[]>()]));
  const entries = new Map<number, string>();
  const tango = await open({ ...OPTIONS, directory, compaction: false });
  const record = (name: string, key: string, value?: string): void => {
    const changes = maps.get(name)?.get(key) ?? [];
    maps.get(name)?.set(key, [...changes, { position: tango.log.tailSync() - 1, value }]);
  };
  const [left, right] = [await openMap(tango, 'left'), await openMap(tango, 'right')];
  const lock = await tango.lock(LOCK);
  let [token, earlier] = [0, Buffer.alloc(0)];
  for (let step = 0; step < 100; step++) {
    const name = MAPS[step % (step < 80 ? 3 : 4)];
    const [map, key] = [await openMap(tango, name), `key ${step % 17}`];
    const value = `${name} ${step} `.padEnd(step % 20 === 1 ? 5000 : 700, '.');
    if (step % 11 === 10 && map.has(key)) {
      await map.delete(key);
      record(name, key);
    } else {
      await map.set(key, value);
      record(name, key, value);
    }
    if (step % 4 === 0) {
      const pair = `pair ${step}`;
      await tango.transact(() => [left, right].map((one) => one.setSync(pair, pair)));
      for (const one of ['left', 'right']) record(one, pair, pair);
    }
    if (step % 9 === 0) {
      const text = `entry ${step}`;
      entries.set(await tango.log.append(Buffer.from(text), { streams: [STREAM] }), text);
      const hold = await lock.acquire();
      token = hold.token;
      await hold.release();
    }
    if (step === 40) earlier = readFileSync(join(directory, 'log'));
    if (step !== 35 && step !== 70) continue;
    const covered = await tango.checkpoint();
    if (!isTrimmed) continue;
    await tango.forget(covered);
    for (const position of entries.keys()) {
      if ((await tango.log.read(position)).kind !== 'data') entries.delete(position);
    }
  }
  const tail = tango.log.tailSync();
  await tango.close();
  return { maps, entries, file: readFileSync(join(directory, 'log')), earlier, token, tail };
}

function* damagesOf({ file, earlier }: Model): Iterable<[string, DamagedFile]> {
  const zeros = Buffer.alloc(BLOCK_BYTES);
  const used: number[] = [];
  for (let at = 0; at < file.length; at += BLOCK_BYTES) {
    const block = file.subarray(at, at + BLOCK_BYTES);
    const isSegmentStart = at % SEGMENT_BYTES === BLOCK_BYTES;
    // Among the blocks that were never written, only the first of a segment and of a run can matter.
    if (!block.equals(zeros) || isSegmentStart || used.at(-1) === at - BLOCK_BYTES)
      yield [`unreadable ${at}`, { bytes: file, unreadable: [at] }];
    if (block.equals(zeros)) continue;
    used.push(at);
    yield [`zeroed ${at}`, zeroed(file, at)];
    yield [`flipped ${at}`, flipped(file, at + ((at / BLOCK_BYTES) % 2) * 1001 + 17, 4)];
    if (at > BLOCK_BYTES) yield [`cut ${at}`, { bytes: file.subarray(0, at + 100) }];
    // A stale block has what was there earlier. If that was nothing, use a block from another place.
    const old = earlier.subarray(at, at + BLOCK_BYTES);
    const stale = old.length > 0 && !old.equals(zeros) ? old : file.subarray(2 * BLOCK_BYTES);
    const bytes = Buffer.from(file);
    stale.copy(bytes, at, 0, BLOCK_BYTES);
    if (!bytes.equals(file)) yield [`stale ${at}`, { bytes }];
  }
  for (const [i, at] of used.entries()) {
    const others = [used[(7 * i + 3) % used.length], used[(13 * i + 5) % used.length]];
    yield [`several ${at} ${others}`, { ...zeroed(file, at, others[0]), unreadable: [others[1]] }];
  }
}

function isLost(report: RecoveryReport, position: number): boolean {
  // A large change also depends on the parts just before it.
  return clipped(report.lostPositions, position - 3, position + 1).length > 0;
}

function checkMaps({ maps }: Contents, model: Model, report: RecoveryReport): void {
  const reportOf = (name: string) => report.objects.find((object) => object.name === name);
  const end = report.endLost ? Math.min(...report.objects.map(lastLossOf)) : model.tail;
  const pairs: string[][] = [];
  for (const [name, keys] of model.maps) {
    const { status = 'complete', stateLost, nameInferred, lostKeys } = reportOf(name) ?? {};
    const found = maps.get(name) as Map<string, string> | undefined;
    if (found === undefined) {
      assert.is.not(report.names, 'complete', `${name} is missing`);
      continue;
    }
    for (const [key, value] of found) {
      const isKnown = keys.get(key)?.some((written) => written.value === value);
      assert.ok(isKnown || nameInferred, `${name} has a value that it never had: ${key}`);
    }
    if (stateLost || nameInferred) continue;
    if (name === 'left' || name === 'right')
      pairs.push([...found.keys()].filter((key) => key.startsWith('pair')).sort());
    for (const [key, changes] of keys) {
      const { position, value } = changes[changes.length - 1];
      if (found.get(key) === value) continue;
      assert.is.not(status, 'complete', `${name} has silently lost ${key}`);
      const isReported = isLost(report, position) || position >= end || lostKeys?.includes(key);
      assert.ok(isReported, `${name} has lost the readable change of ${key} at ${position}`);
    }
  }
  if (pairs.length === 2) assert.equal(pairs[0], pairs[1], 'a transaction is applied in part');
}

function lastLossOf({ positions }: RecoveryReport['objects'][number]): number {
  return (positions.at(-1)?.end ?? Number.POSITIVE_INFINITY) - 1;
}

function checkEntries({ entries: found }: Contents, model: Model, report: RecoveryReport): void {
  for (const [position, text] of found) {
    // If the record of a trim is lost with the end of the store, the trimmed entries return.
    if (!report.endLost) assert.is(text, model.entries.get(position));
  }
  for (const position of model.entries.keys()) {
    if (found.has(position)) continue;
    assert.is.not(report.entries, 'complete');
    assert.ok(isLost(report, position) || report.endLost, `the entry at ${position} is missing`);
  }
}

async function check(
  [name, damaged]: [string, DamagedFile],
  model: Model,
  opens: boolean,
): Promise<RecoveryReport> {
  const { directory, report } = await recoverFile(damaged, folder);
  try {
    const contents = opens ? await openedContents(directory) : storedContents(directory);
    checkMaps(contents, model, report);
    checkEntries(contents, model, report);
    assert.ok(contents.tail >= model.tail, 'a position would be granted again');
    assert.ok((contents.token ?? 0) > model.token, 'a fencing token is issued again');
    return report;
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).stack}\n${JSON.stringify(report)}`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

let folder: string;

const blocks = suite('recovery of every block');

blocks.before(() => {
  folder = temporaryDirectory();
});

for (const isTrimmed of [false, true]) {
  const history = isTrimmed ? 'trimmed history' : 'its whole history';
  const test = isTrimmed ? inLongRun(blocks) : blocks;
  test(`rescues or reports every change of a store with ${history}`, async () => {
    const model = await makeStore(join(folder, history), isTrimmed);
    let [cases, incomplete] = [0, 0];
    for (const [name, damaged] of damagesOf(model)) {
      if (++cases % STRIDE !== 0) continue;
      const { complete } = await check([name, damaged], model, (cases / STRIDE) % OPENED === 0);
      if (name.startsWith('flipped')) assert.ok(complete, name);
      if (!complete) incomplete++;
    }
    assert.ok(incomplete > 0, 'no case has lost data');
  });
}

blocks.run();

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import { amount, IS_LONG, inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import type { Position } from '../log/log-entry.ts';
import { open } from '../open.ts';
import type { OpenOptions } from '../options/open-options.ts';
import type { SharedLog } from '../shared-log.ts';
import { Tango } from '../tango.ts';
import { AttachedWorker } from './attached-worker.ts';
import { LINKS, openLight } from './in-thread-log.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const DEADLINE_MS = 30_000;

const CYCLES = amount('CYCLES', { short: 8, long: 150 });
const [ROUNDS, VICTIMS] = IS_LONG ? [30, 5] : [2, 1];
const LAPS = Math.ceil(CYCLES / 10);

const logFull = suite('full log');

const opened: Tango[] = [];
const workers: AttachedWorker[] = [];

async function openLog(options: OpenOptions): Promise<Tango> {
  const tango = await openLight(Tango, { holeFillMs: 5000, link: LINKS.at(-1), ...options });
  opened.push(tango);
  return tango;
}

/** Returns a payload of `length` bytes that encodes `number`. */
function payloadOf(number: number, length: number): Uint8Array {
  const payload = new Uint8Array(length).fill(number % 251);
  if (length >= 4) new DataView(payload.buffer).setUint32(0, number);
  return payload;
}

/** Maps each acknowledged position to its payload's number. */
type Written = ReadonlyMap<Position, number>;

const BATCH = 64;

/** Appends in batches until a whole batch fails with ERR_LOG_FULL, or `most` entries are written. */
async function fillUp(log: SharedLog, length: number, most = 100_000): Promise<Written> {
  const written = new Map<Position, number>();
  let number = 0;
  for (let before = -1; written.size > before && written.size < most;) {
    before = written.size;
    const appends = Array.from({ length: Math.min(BATCH, most - before) }, async () => {
      const own = number++;
      try {
        written.set(await log.append(payloadOf(own, length)), own);
      } catch (error) {
        if (!(error instanceof TangoError) || error.code !== 'ERR_LOG_FULL') throw error;
      }
    });
    await within(DEADLINE_MS, 'a batch of appends', Promise.all(appends));
  }
  return written;
}

async function canAppend(log: SharedLog, length: number): Promise<boolean> {
  return (await fillUp(log, length, 1)).size === 1;
}

function canAppendSync(log: SharedLog, payload: Uint8Array): boolean {
  try {
    log.appendSync(payload);
    return true;
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_LOG_FULL') throw error;
    return false;
  }
}

/** Trims everything below the tail, and waits until an append of `length` bytes succeeds. */
async function trimAll(tango: Tango, length: number, what: string): Promise<void> {
  const tail = await tango.log.tail();
  await tango.log.trimPrefix(tail);
  await until(`${what}: an append after trimPrefix(${tail})`, () => canAppend(tango.log, length));
  assert.ok((await tango.log.tail()) > tail);
}

function checkReadable(log: SharedLog, written: Written, length: number): void {
  for (const [position, number] of written) {
    const entry = log.readSync(position);
    if (entry.kind !== 'data') throw new Error(`position ${position} is ${entry.kind}`);
    const same = Buffer.compare(entry.payload, payloadOf(number, length)) === 0;
    assert.ok(same, `entry ${number} at ${position}`);
  }
}

logFull.after.each(async () => {
  for (const worker of workers.splice(0)) await worker.terminate();
  for (const tango of opened.splice(0)) await within(DEADLINE_MS, 'a close', tango.close());
});

interface Shape {
  readonly options: OpenOptions;
  /** The payload sizes to test, in bytes. The last is entryBytesMax. */
  readonly lengths: readonly number[];
}

const SHAPES: readonly Shape[] = [
  {
    options: { logBytes: 64 * KIB, entryBytesMax: 64, storageUnits: 1, replicas: 1 },
    lengths: [0, 1, 63, 64],
  },
  { options: { logBytes: 64 * KIB, entryBytesMax: 1000 }, lengths: [0, 17, 500, 1000] },
  { options: { logBytes: 64 * KIB, entryBytesMax: 7000 }, lengths: [10, 7000] },
  {
    options: { logBytes: 256 * KIB, entryBytesMax: 8000, storageUnits: 4 },
    lengths: [100, 4000, 8000],
  },
  { options: { logBytes: 100 * KIB, entryBytesMax: 30_000 }, lengths: [100, 30_000] },
  { options: { logBytes: 1024 * KIB, entryBytesMax: 64 * KIB }, lengths: [1000, 64 * KIB] },
];

for (const { options, lengths } of someOf(SHAPES, 2)) {
  const { logBytes = 0, entryBytesMax = 0, storageUnits = 2 } = options;
  const shape = `${logBytes / KIB} KiB, entries up to ${entryBytesMax}, ${storageUnits} units`;

  logFull(`fills, reads back, trims and fills again: ${shape}`, async () => {
    for (const length of lengths) {
      const tango = await openLog(options);
      const { log } = tango;
      const written = await fillUp(log, length);
      assert.ok(written.size > 0, `${length} bytes fit`);
      // Acknowledged entries are readable, and further appends change nothing.
      checkReadable(log, written, length);
      assert.is((await fillUp(log, length)).size, 0, 'full stays full');
      checkReadable(log, written, length);
      const limit = (logBytes * storageUnits) / (options.replicas ?? 2);
      assert.ok(
        written.size * length <= (limit * 15) / 16,
        'a part of the limit stays for objects',
      );
      if (length >= 100) assert.ok((written.size + 1) * length > limit / 2, 'the limit is used');
      await trimAll(tango, length, `${length} bytes`);
      const again = await fillUp(log, length);
      assert.ok(again.size > 0 || written.size === 1, `${length} bytes fit again`);
      checkReadable(log, again, length);
      await tango.close();
    }
  });

  logFull(`reuses its memory for ${LAPS} laps: ${shape}`, async () => {
    const tango = await openLog(options);
    const { log } = tango;
    let appended = 0;
    for (let lap = 0; lap < LAPS; lap++) {
      const length = lengths[lap % lengths.length];
      const written = await fillUp(log, length, 256);
      if (lap % 10 === 0) checkReadable(log, written, length);
      appended += written.size;
      await trimAll(tango, entryBytesMax, `lap ${lap}`);
      appended++;
    }
    assert.is(tango.stats().thread.appends, appended);
    assert.ok((await log.tail()) >= appended);
    assert.is(await log.tail({ slow: true }), await log.tail());
  });
}

logFull('wraps around its slots many times', async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 64 });
  const { log } = tango;
  // A 64 KiB log has 1,024 slots.
  let laps = 0;
  for (; (await log.tail()) < 120 * CYCLES; laps++) {
    checkReadable(log, await fillUp(log, 40), 40);
    await trimAll(tango, 40, `lap ${laps}`);
  }
  assert.ok(laps >= CYCLES / 10, `${laps} laps`);
});

logFull(`survives ${CYCLES} cycles of filling and trimming`, async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 7000 });
  let last = -1;
  for (let cycle = 0; cycle < CYCLES; cycle++) {
    const written = await fillUp(tango.log, 2500);
    const highest = Math.max(...written.keys());
    assert.ok(highest > last, `cycle ${cycle}`);
    last = highest;
    await trimAll(tango, 2500, `cycle ${cycle}`);
  }
});

logFull('frees the memory of positions trimmed one by one', async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 1000 });
  const { log } = tango;
  for (let round = 0; round < 3; round++) {
    const positions = [...(await fillUp(log, 900)).keys()].toSorted((a, b) => a - b);
    const from = positions[0];
    // Trim backwards, so that only the last trim creates a trimmed prefix.
    for (const position of positions.toReversed()) await log.trim(position);
    for (let at = 0; at < from; at++) assert.is(log.readSync(at).kind, 'trimmed');
    await until('an append', () => canAppend(log, 900));
    assert.ok((await fillUp(log, 900)).size >= positions.length / 2);
    await trimAll(tango, 900, `round ${round}`);
    await log.trimPrefix(await log.tail());
  }
});

logFull('frees nothing while an untrimmed position precedes the trimmed ones', async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 1000 });
  const { log } = tango;
  const written = await fillUp(log, 900);
  const first = Math.min(...written.keys());
  for (const position of written.keys()) if (position !== first) await log.trim(position);
  assert.is((await fillUp(log, 900)).size, 0);
  checkReadable(log, new Map([[first, written.get(first) ?? -1]]), 900);
  await log.trim(first);
  await until('an append', () => canAppend(log, 900));
});

inLongRun(logFull)('can be filled repeatedly by two threads at once', async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 1000, holeFillMs: 20 });
  const { log } = tango;
  const worker = await AttachedWorker.start(tango.handle);
  workers.push(worker);
  for (let round = 0; round < ROUNDS; round++) {
    const other = worker.call('loadSync', 700);
    const own = await fillUp(log, 700);
    const { code, positions } = await other;
    assert.is(code, 'ERR_LOG_FULL');
    const both = [...own.keys(), ...positions];
    assert.is(new Set(both).size, both.length);
    assert.ok(both.length > 0, `round ${round}`);
    for (const position of both) assert.is((await log.read(position)).kind, 'data');
    await trimAll(tango, 700, `round ${round}`);
  }
});

logFull('direct: a trim frees memory even if its thread never yields', async () => {
  // The hole filler would only notify the units after an hour.
  const tango = await open({ logBytes: MIB, link: 'direct', holeFillMs: 3_600_000 });
  opened.push(tango);
  const { log } = tango;
  const fill = (): void => {
    const payload = payloadOf(1, 4 * KIB);
    while (canAppendSync(log, payload));
  };
  for (let round = 0; round < 3; round++) {
    fill();
    log.trimPrefixSync(log.tailSync());
    while (!canAppendSync(log, payloadOf(1, 4 * KIB)));
  }
});

inLongRun(logFull)('can be filled by more threads than it has chunks', async () => {
  const tango = await openLog({ logBytes: 64 * KIB, entryBytesMax: 7000, holeFillMs: 20 });
  const { log } = tango;
  const others = await Promise.all([0, 1].map(() => AttachedWorker.start(tango.handle)));
  workers.push(...others);
  for (let round = 0; round < ROUNDS; round++) {
    const loads = others.map((one) => one.call('loadSync', 3000));
    await fillUp(log, 3000);
    for (const { code } of await Promise.all(loads)) assert.is(code, 'ERR_LOG_FULL');
    // After a trim, any thread can append, regardless of which threads filled the log.
    await trimAll(tango, 3000, `round ${round}`);
  }
});

inLongRun(logFull)('reclaims all memory held by terminated threads', async () => {
  const tango = await openLog({ logBytes: 96 * KIB, entryBytesMax: 7000, holeFillMs: 20 });
  const text = 'x'.repeat(6000);
  for (let round = 0; round < VICTIMS; round++) {
    const others = await Promise.all([0, 1].map(() => AttachedWorker.start(tango.handle)));
    workers.push(...others);
    // Each thread fills its own chunk and is terminated while it holds the chunk.
    for (const other of others) await other.call('append', 2, text);
    for (const other of others) await other.terminate();
    await until('their thread indexes are released', () => tango.stats().attached === 1);
    await trimAll(tango, 7000, `round ${round}`);
  }
});

logFull.run();

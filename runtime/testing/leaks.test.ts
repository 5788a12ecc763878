/**
 * Repeatedly opening, attaching and closing leaks no threads, descriptors, handles or memory. `CYCLES=n`
 * sets the number of cycles.
 */
import { readdirSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, IS_LONG, inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { open } from '../open.ts';
import type { OpenOptions } from '../options/open-options.ts';
import { AttachedWorker } from './attached-worker.ts';

const OPEN_CYCLES = amount('CYCLES', { short: 6, long: 60 });
const ATTACH_CYCLES = amount('CYCLES', { short: 12, long: 150 });
const FAILED_OPENS = IS_LONG ? 30 : 4;
/** The fraction of the cycles that warms up caches, pools and compiled code. */
const SETTLED = 1 / 3;
/** The size of each additional batch, as a fraction of the first. */
const FURTHER = 1 / 3;
const DEADLINE_MS = 100_000;
const BATCHES_MAX = 3;
const MIB = 1024 * 1024;
/** Long enough that no hole is filled, even if a thread is descheduled between its token and its write. */
const HOLE_FILL_MS = 5000;
const SMALL: OpenOptions = {
  logBytes: 64 * 1024,
  entryBytesMax: 64,
  attachMax: 4,
  holeFillMs: HOLE_FILL_MS,
  link: 'mailbox',
};

const leaks = suite('leaks');

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
// Reset the flag, because otherwise each new thread recompiles Node's own modules.
setFlagsFromString('--no-expose-gc');

interface Footprint {
  readonly threads: number;
  readonly descriptors: number;
  readonly resources: number;
  readonly heap: number;
  readonly rss: number;
}

async function footprint(): Promise<Footprint> {
  // Finalizers of collected objects run between event-loop ticks.
  for (let i = 0; i < 3; i++) {
    collect();
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  const { heapUsed, external, rss } = process.memoryUsage();
  return {
    threads: count('/proc/self/task'),
    descriptors: count('/proc/self/fd'),
    resources: process.getActiveResourcesInfo().filter((one) => one !== 'Timeout').length,
    heap: heapUsed + external,
    rss,
  };
}

/** Counts the entries of a folder in /proc. Returns 0 if the folder does not exist. */
function count(folder: string): number {
  try {
    return readdirSync(folder).length;
  } catch {
    return 0;
  }
}

/**
 * Checks that the footprint has not grown.
 *
 * @param perCycle The heap growth allowed per cycle, in bytes. It is far less than a cycle allocates.
 */
function checkSame(before: Footprint, after: Footprint, cycles: number, perCycle: number): void {
  const text = `${JSON.stringify(before)} then ${JSON.stringify(after)}, ${cycles} cycles`;
  // A pool thread or a stream's descriptor may appear late, so allow a small constant increase.
  assert.ok(after.threads <= before.threads + 4, `threads: ${text}`);
  assert.ok(after.descriptors <= before.descriptors + 4, `descriptors: ${text}`);
  assert.ok(after.resources <= before.resources, `resources: ${text}`);
  assert.ok(after.heap - before.heap < MIB + cycles * perCycle, `heap: ${text}`);
}

/**
 * Returns true if the resident size grew too much. The limit is generous, but catches a leaked log or
 * thread per cycle.
 */
function residentGrew(before: Footprint, after: Footprint, cycles: number): boolean {
  return after.rss - before.rss >= 48 * MIB + cycles * 40_000;
}

/** Checks the whole footprint, including the resident size, without running more batches. */
function checkAtOnce(before: Footprint, after: Footprint, cycles: number, perCycle: number): void {
  checkSame(before, after, cycles, perCycle);
  assert.not(
    residentGrew(before, after, cycles),
    `resident: ${before.rss} then ${after.rss} bytes`,
  );
}

/**
 * Runs `all` cycles and checks the footprint. If only the resident size grew, runs more batches: the
 * allocator grows it in occasional steps, whereas a leak shows in every batch.
 */
async function checkCycles(
  run: (cycles: number) => Promise<unknown>,
  all: number,
  perCycle: number,
): Promise<void> {
  let before = await footprint();
  let cycles = all;
  for (let batch = 1; ; batch++) {
    await run(cycles);
    const after = await footprint();
    checkSame(before, after, cycles, perCycle);
    if (!residentGrew(before, after, cycles)) return;
    const grown = `${before.rss} then ${after.rss} bytes, ${cycles} cycles`;
    assert.ok(batch < BATCHES_MAX, `resident, in every batch: ${grown}`);
    before = after;
    cycles = Math.ceil(all * FURTHER);
  }
}

leaks(`opening and closing ${OPEN_CYCLES} logs leaks nothing`, async () => {
  const cycle = async (i: number): Promise<void> => {
    const tango = await open(SMALL);
    assert.is(await tango.log.append(new Uint8Array(8), { streams: [i] }), 0);
    tango.log.readSync(0);
    await tango.close();
  };
  const settled = Math.floor(OPEN_CYCLES * SETTLED);
  for (let i = 0; i < settled; i++) await cycle(i);
  const batch = async (cycles: number): Promise<void> => {
    for (let i = 0; i < cycles; i++) await cycle(settled + i);
  };
  await checkCycles(batch, OPEN_CYCLES - settled, 4000);
});

inLongRun(leaks)(
  `opening and closing ${OPEN_CYCLES} stores without threads leaks nothing`,
  async () => {
    const directory = temporaryDirectory();
    const batch = async (cycles: number): Promise<void> => {
      for (let i = 0; i < cycles; i++) {
        await using tango = await open({ ...SMALL, link: 'direct', directory });
        tango.log.appendSync(new Uint8Array(8));
      }
    };
    const settled = Math.floor(OPEN_CYCLES * SETTLED);
    await batch(settled);
    await checkCycles(batch, OPEN_CYCLES - settled, 4000);
  },
);

inLongRun(leaks)(`${ATTACH_CYCLES} attachments of one worker leak nothing`, async () => {
  const tango = await open({ ...SMALL, logBytes: 4 * MIB });
  const worker = await AttachedWorker.start(tango.handle);
  try {
    const settled = Math.floor(ATTACH_CYCLES * SETTLED);
    await within(DEADLINE_MS, 'cycles', worker.call('cycle', settled));
    const rest = ATTACH_CYCLES - settled;
    const batch = (cycles: number): Promise<unknown> =>
      within(DEADLINE_MS, 'cycles', worker.call('cycle', cycles));
    await checkCycles(batch, rest, 2000);
    assert.is(tango.stats().attached, 2);
    for (const { chunks, freeChunks } of tango.stats().log.units) {
      assert.ok(freeChunks >= chunks - 12, `${freeChunks} of ${chunks} chunks are free`);
    }
  } finally {
    await worker.terminate();
    await tango.close();
  }
});

inLongRun(leaks)('failed opens leak nothing', async () => {
  const fail = async (): Promise<void> => {
    const controller = new AbortController();
    const opening = open({ ...SMALL, signal: controller.signal });
    controller.abort();
    const failed = await opening.then(
      () => false,
      () => true,
    );
    assert.ok(failed);
    await open({ ...SMALL, replicas: 99 }).catch(() => {});
  };
  for (let i = 0; i < FAILED_OPENS / 5; i++) await fail();
  const before = await footprint();
  for (let i = 0; i < FAILED_OPENS; i++) await fail();
  checkAtOnce(before, await footprint(), FAILED_OPENS, 20_000);
});

inLongRun(leaks)('thousands of operations of every kind leak nothing', async () => {
  const tango = await open({ ...SMALL, logBytes: MIB });
  const { log } = tango;
  const signal = new AbortController().signal;
  const run = async (rounds: number): Promise<void> => {
    for (let i = 0; i < rounds; i++) {
      const position = await log.append(new Uint8Array(8), { streams: [1], signal });
      log.appendSync(new Uint8Array(8));
      await log.read(position);
      await log.read(position + 1000).catch(() => {});
      await log.fill(position);
      const cursor = log.stream(1, position);
      await cursor.sync();
      await cursor.readnext();
      for await (const _ of log.entries({ from: position, signal }));
      if (i % 100 === 99) await tango.actorStats();
      if (i % 100 === 99) await log.trimPrefix(await log.tail());
    }
  };
  const rounds = IS_LONG ? 1000 : 300;
  await run(rounds / 2);
  const before = await footprint();
  await run(rounds);
  checkAtOnce(before, await footprint(), rounds, 500);
  await tango.close();
});

leaks.run();

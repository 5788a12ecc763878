/**
 * Measures whether the cost of an operation depends on a size that should not affect it. Each operation is
 * timed in two logs, which differ tenfold in one dimension, such as the number of objects.
 *
 *   log with size N      ── operation ──▶ cost ┐
 *   log with size 10 N   ── operation ──▶ cost ┴▶ ratio: 1 if the size does not matter
 */
import { attach, type OpenOptions, open, type Tango } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { sumOfWork, watchLog } from '../../harness/evidence.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { type Rounds, spreadOf } from '../../harness/measure.ts';

const SIZE_FACTOR = 10;
const NANOSECONDS_PER_MS = 1e6;

/** The value of each dimension is N, its size in the smaller log. */
const parameters = {
  objects: { quick: 5, full: 500 },
  checkpoints: { quick: 2, full: 50 },
  entries: { quick: 100, full: 20_000 },
  keys: { quick: 20, full: 1000 },
  updates: { quick: 5, full: 400 },
  transactions: { quick: 10, full: 1000 },
  entryKib: { quick: 64, full: 1024 },
  warmUp: { quick: 0, full: 3 },
  rounds: { quick: 1, full: 9 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'growth',
  title: 'Cost by size',
  description:
    'How much slower an operation gets when a size that should not matter grows tenfold.',
  parameters,
  async run(values, report) {
    for (const growthCase of CASES)
      await measure(growthCase, values[growthCase.dimension], values, report);
  },
};

/** Alternates between the two sizes, so that drift of the machine and code warm-up affect both equally. */
async function measure(growthCase: GrowthCase, size: number, rounds: Rounds, report: Report) {
  const { name, dimension, options = () => ({}), prepare } = growthCase;
  const sizes = [size, size * SIZE_FACTOR];
  await using small = await open({ ...LOG_OPTIONS, ...options(sizes[0]) });
  await using large = await open({ ...LOG_OPTIONS, ...options(sizes[1]) });
  const timed = [await prepare(small, sizes[0]), await prepare(large, sizes[1])];
  const watchers = [small, large].map((tango) => watchLog(tango, 1));
  const costs: number[][] = [[], []];
  for (let round = 0; round < rounds.warmUp + rounds.rounds; round++) {
    for (const [i, time] of timed.entries()) {
      const ms = await time();
      if (round >= rounds.warmUp) costs[i].push(ms * NANOSECONDS_PER_MS);
    }
  }
  const [smallCost, largeCost] = costs.map((samples) => spreadOf(samples).median);
  const details = { details: { N: smallCost, '10 N': largeCost }, detailsUnit: 'ns' };
  const result = {
    name,
    unit: '×',
    value: largeCost / smallCost,
    parameters: { [dimension]: size },
  };
  const work = watchers.map((workOf) => workOf(rounds.warmUp + rounds.rounds));
  report.add({ ...result, ...details }, sumOfWork(work));
}

/** Runs the operation one or more times, and returns the milliseconds per operation. */
type TimedOperation = () => number | Promise<number>;

interface GrowthCase {
  readonly name: string;
  /** The quantity that grows. The experiment's parameter of the same name is its smaller value, N. */
  readonly dimension: Dimension;
  readonly options?: (size: number) => OpenOptions;
  /** Fills the log for the given size, and resolves to the operation to time. */
  readonly prepare: (tango: Tango, size: number) => Promise<TimedOperation>;
}

type Dimension =
  'objects' | 'checkpoints' | 'entries' | 'keys' | 'updates' | 'transactions' | 'entryKib';

/** Very fast operations are repeated this many times per round, and their times are averaged. */
const CALLS_PER_ROUND = 20;
/** The number of distinct keys in the large map, whose writes fill the log with entries. */
const LARGE_MAP_KEYS = 1000;
const VALUE = 'x'.repeat(50);
const STREAM = 7;
/** The object that is opened first when a case times the opening of a second object. */
const FIRST_OPENED = 'other';

const CASES: readonly GrowthCase[] = [
  {
    name: 'open the first of N objects after a checkpoint',
    dimension: 'objects',
    prepare: (tango, size) => prepareManyObjects(tango, size, openFirst),
  },
  {
    name: 'open the next of N objects after a checkpoint',
    dimension: 'objects',
    prepare: (tango, size) => prepareManyObjects(tango, size, openNext),
  },
  {
    name: 'open the first map after N checkpoints',
    dimension: 'checkpoints',
    prepare: (tango, size) => prepareManyCheckpoints(tango, size, openFirst),
  },
  {
    name: 'open the next map after N checkpoints',
    dimension: 'checkpoints',
    prepare: (tango, size) => prepareManyCheckpoints(tango, size, openNext),
  },
  {
    name: 'open a tiny map changed just now among N entries',
    dimension: 'entries',
    prepare: prepareManyEntries,
  },
  { name: "get from a 'log' map of N keys set at once", dimension: 'keys', prepare: getFromLog },
  { name: 'one of N updates at once', dimension: 'updates', prepare: updateConcurrently },
  {
    name: 'one of N transactions at once',
    dimension: 'transactions',
    prepare: transactConcurrently,
  },
  {
    name: 'playSync of a small entry, entryBytesMax of N KiB',
    dimension: 'entryKib',
    options: (kib) => ({ entryBytesMax: kib * 1024 }),
    prepare: playSmall,
  },
];

/** The options of all cases. Compaction is off, so only the case itself writes checkpoints. */
const LOG_OPTIONS: OpenOptions = { logBytes: 512 * MIB, compaction: false };

/**
 * Attaches to the log again, and resolves to the milliseconds that it takes to open the named map, either
 * as the first object of that attachment or as the second.
 */
type TimeOpening = (tango: Tango, name: string) => Promise<number>;

async function prepareManyObjects(
  tango: Tango,
  count: number,
  timeOpening: TimeOpening,
): Promise<TimedOperation> {
  const other = await tango.map<number, number>(FIRST_OPENED);
  await other.set(0, 0);
  for (let i = 1; i < count; i++) {
    const map = await tango.map<number, number>(`map ${i}`);
    await map.set(0, i);
  }
  await tango.checkpoint();
  let round = 0;
  return () => timeOpening(tango, `map ${1 + (round++ % (count - 1))}`);
}

async function prepareManyCheckpoints(
  tango: Tango,
  count: number,
  timeOpening: TimeOpening,
): Promise<TimedOperation> {
  const other = await tango.map<number, number>(FIRST_OPENED);
  const map = await tango.map<number, number>('map');
  await other.set(0, 0);
  for (let i = 0; i < count; i++) {
    await map.set(0, i);
    await tango.checkpoint();
  }
  return () => timeOpening(tango, 'map');
}

async function prepareManyEntries(tango: Tango, count: number): Promise<TimedOperation> {
  const large = await tango.map<number, number>('large');
  const tiny = await tango.map<number, number>('tiny');
  for (let i = 0; i < count; i++) large.setSync(i % LARGE_MAP_KEYS, i);
  return () => {
    tiny.setSync(0, 1);
    return openFirst(tango, 'tiny');
  };
}

async function openFirst({ handle }: Tango, name: string): Promise<number> {
  await using attached = await attach(handle);
  return await timeOpen(attached, name);
}

async function openNext({ handle }: Tango, name: string): Promise<number> {
  await using attached = await attach(handle);
  await attached.map(FIRST_OPENED);
  return await timeOpen(attached, name);
}

async function timeOpen(tango: Tango, name: string): Promise<number> {
  const startMs = performance.now();
  const map = await tango.map<number, number>(name);
  const isPresent = map.has(0);
  const ms = performance.now() - startMs;
  if (!isPresent) throw new Error(`key 0 is missing from the map: name=${name}`);
  return ms;
}

async function getFromLog(tango: Tango, count: number): Promise<TimedOperation> {
  const map = await tango.map<number, string>('map', { values: 'log' });
  tango.transactSync(() => {
    for (let key = 0; key < count; key++) map.setSync(key, VALUE);
  });
  let key = 0;
  return () => {
    const startMs = performance.now();
    // Use a large stride, because real lookups are scattered.
    for (let i = 0; i < CALLS_PER_ROUND; i++) {
      key = (key + 7919) % count;
      if (map.get(key) !== VALUE) throw new Error(`a value is missing: key=${key}`);
    }
    return (performance.now() - startMs) / CALLS_PER_ROUND;
  };
}

async function updateConcurrently(tango: Tango, count: number): Promise<TimedOperation> {
  const map = await tango.map<number, number>('map');
  return () => timeAll(count, (key) => map.update(key, (value = 0) => value + 1));
}

async function transactConcurrently(tango: Tango, count: number): Promise<TimedOperation> {
  const map = await tango.map<number, number>('map');
  return () => timeAll(count, (key) => tango.transact(() => map.setSync(key, key)));
}

async function timeAll(count: number, call: (i: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await Promise.all(Array.from({ length: count }, (_, i) => call(i)));
  return (performance.now() - startMs) / count;
}

async function playSmall({ log }: Tango): Promise<TimedOperation> {
  const stream = log.stream(STREAM);
  const payload = new Uint8Array(1);
  return () => {
    let ms = 0;
    for (let i = 0; i < CALLS_PER_ROUND; i++) {
      log.appendSync(payload, { streams: [STREAM] });
      const startMs = performance.now();
      stream.syncSync();
      let played = 0;
      stream.playSync(() => void played++);
      ms += performance.now() - startMs;
      if (played !== 1) throw new Error(`the entry was not played: played=${played}`);
    }
    return ms / CALLS_PER_ROUND;
  };
}

/**
 * The cases of the `growth` experiment. Each times an operation whose cost should not depend on a given
 * size.
 */
import { attach, type OpenOptions, type Tango } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';

/** Runs the operation one or more times, and returns the milliseconds per operation. */
export type TimedOperation = () => number | Promise<number>;

export interface GrowthCase {
  readonly name: string;
  /** The quantity that grows. The experiment's parameter of the same name is its smaller value, N. */
  readonly dimension: Dimension;
  readonly options?: (size: number) => OpenOptions;
  /** Fills the log for the given size, and resolves to the operation to time. */
  readonly prepare: (tango: Tango, size: number) => Promise<TimedOperation>;
}

export type Dimension =
  | 'objects'
  | 'checkpoints'
  | 'entries'
  | 'keys'
  | 'updates'
  | 'transactions'
  | 'entryKib';

/** Very fast operations are repeated this many times per round, and their times are averaged. */
const CALLS_PER_ROUND = 20;
/** The number of distinct keys in the large map, whose writes fill the log with entries. */
const LARGE_MAP_KEYS = 1000;
const VALUE = 'x'.repeat(50);
const STREAM = 7;
/** The object that is opened first when a case times the opening of a second object. */
const FIRST_OPENED = 'other';

export const CASES: readonly GrowthCase[] = [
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
export const LOG_OPTIONS: OpenOptions = { logBytes: 512 * MIB, compaction: false };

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

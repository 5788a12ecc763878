/** Helpers that load and open large objects, and that measure event-loop pauses. */
import { extname } from 'node:path';
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Tango, TangoHandle, TangoMap, TangoSortedMap } from '../../../index.ts';
import { RoundThreads } from '../../harness/threads.ts';

const WORKER = new URL(`./elements-worker${extname(import.meta.url)}`, import.meta.url);

/**
 * The kinds of object. 'log map' is a map with `values: 'log'`, and 'nodes' is a namespace. With 'ledgers',
 * each element is an empty ledger. With 'ledger entries', each is an entry of a single ledger.
 */
export const KINDS = [
  'map',
  'indexed map',
  'log map',
  'set',
  'sorted map',
  'list',
  'queue',
  'nodes',
  'ledgers',
  'ledger entries',
] as const;
export type Kind = (typeof KINDS)[number];

/** The number of elements that are added and then awaited together. */
const BATCH_SIZE = 250;
const NAME = 'elements';
/** Pauses and garbage collections are reported within this time. */
const SETTLE_MS = 10;

/** 100 elements share each index value. The values are numbers, so this cannot be a field index. */
const INDEXED = { indexes: { byHundred: (value: number): number => Math.floor(value / 100) } };
const ENTRY = new Uint8Array(16);

/**
 * Adds the elements [from, to). Maps and namespaces store numbers under string keys, and sets, lists and
 * queues store strings.
 */
type Add = (from: number, to: number) => Promise<unknown>;

function numbers(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

function elementOf(number: number): string {
  return `element-${number}`;
}

/** Returns an `Add` that starts one change per element and awaits them together. */
export function addEach(change: (number: number) => Promise<unknown>): Add {
  return (from, to) => Promise.all(numbers(from, to).map(change));
}

async function adderOf(tango: Tango, kind: Kind): Promise<Add> {
  switch (kind) {
    case 'set': {
      const set = await tango.set<string>(NAME);
      return addEach((n) => set.add(elementOf(n)));
    }
    case 'list': {
      const list = await tango.list<string>(NAME);
      return (from, to) => list.append(...numbers(from, to).map(elementOf));
    }
    case 'queue': {
      const queue = await tango.queue<string>(NAME);
      return (from, to) => queue.push(...numbers(from, to).map(elementOf));
    }
    case 'nodes': {
      const namespace = await tango.namespace<number>(NAME);
      return addEach((n) => namespace.create(`/${elementOf(n)}`, n));
    }
    case 'ledgers': {
      const ledgers = await tango.ledgers(NAME);
      return addEach(() => ledgers.create());
    }
    case 'ledger entries': {
      const ledgers = await tango.ledgers(NAME);
      const ledger = await ledgers.create();
      return addEach(() => ledgers.append(ledger, ENTRY));
    }
    default: {
      const map = await mapOf(tango, kind);
      return addEach((n) => map.set(elementOf(n), n));
    }
  }
}

async function mapOf(
  tango: Tango,
  kind: Kind,
): Promise<TangoMap<string, number> | TangoSortedMap<string, number>> {
  if (kind === 'sorted map') return tango.sortedMap(NAME);
  if (kind === 'log map') return tango.map(NAME, { values: 'log' });
  return tango.map(NAME, kind === 'indexed map' ? INDEXED : {});
}

/** Fills an object. Resolves when all elements are in the log, possibly before the view has played them. */
export async function load(tango: Tango, kind: Kind, elements: number): Promise<void> {
  await addAll(await adderOf(tango, kind), elements);
}

/** Adds elements in batches, one batch per event-loop tick. */
export async function addAll(add: Add, elements: number): Promise<void> {
  for (let from = 0; from < elements; from += BATCH_SIZE) {
    await add(from, Math.min(elements, from + BATCH_SIZE));
    // On the direct link a change completes immediately, so awaiting it does not yield to the event loop.
    await setImmediate();
  }
}

/** Opens the object and resolves to its number of elements. For 'ledgers', this adds one more ledger. */
export async function openObject(tango: Tango, kind: Kind): Promise<number> {
  switch (kind) {
    case 'set':
      return (await tango.set(NAME)).size;
    case 'list':
      return (await tango.list(NAME)).length;
    case 'queue':
      return (await tango.queue(NAME)).length;
    case 'nodes':
      return (await tango.namespace(NAME)).get('/').stat.numChildren;
    case 'ledgers':
      // Ledgers are numbered from 0, so the number of a new ledger equals the count of the earlier ledgers.
      return (await tango.ledgers(NAME)).create();
    case 'ledger entries':
      return (await tango.ledgers(NAME)).last(0) + 1;
    default:
      return (await mapOf(tango, kind)).size;
  }
}

export interface OpenerData {
  readonly handle: TangoHandle;
  readonly kind: Kind;
  readonly elements: number;
}

/** Times opening the object in a new thread. Rejects if elements are missing. */
export async function openInNewThread(data: OpenerData): Promise<Timing> {
  await using threads = await RoundThreads.start<'open', Timing>(WORKER, [data]);
  return (await threads.ask(['open']))[0];
}

export type Timing = Awaited<ReturnType<typeof timed>>;

/**
 * Resolves to four times in milliseconds: the duration of `work`, the longest pause between two calls of a
 * 1 ms timer, the garbage collection within that pause, and the longest pause without garbage collection.
 */
export async function timed(work: () => Promise<unknown>) {
  const collections: PerformanceEntry[] = [];
  const observer = new PerformanceObserver((list) => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });
  const ticks = [performance.now()];
  const timer = setInterval(() => ticks.push(performance.now()), 1);
  try {
    await work();
    const ms = performance.now() - ticks[0];
    await setTimeout(SETTLE_MS);
    const pauses = ticks.slice(1).map((end, i) => {
      const within = collections.filter(
        ({ startTime }) => startTime >= ticks[i] && startTime < end,
      );
      return { pauseMs: end - ticks[i], gcMs: within.reduce((sum, one) => sum + one.duration, 0) };
    });
    const longest = pauses.reduce((max, pause) => (pause.pauseMs > max.pauseMs ? pause : max));
    const withoutGcMs = pauses.reduce((max, one) => Math.max(max, one.pauseMs - one.gcMs), 0);
    return { ms, ...longest, withoutGcMs };
  } finally {
    clearInterval(timer);
    observer.disconnect();
  }
}

/** Collects garbage and returns the bytes that the heap still uses. */
export function collectGarbage(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  // Reset the flag. While it is set, every new thread recompiles Node's built-in modules.
  setFlagsFromString('--no-expose-gc');
  return process.memoryUsage().heapUsed;
}

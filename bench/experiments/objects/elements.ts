/** Helpers that load and open large objects, and that measure event-loop pauses. */
import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate, setTimeout } from 'node:timers/promises';
import type { Tango, TangoMap, TangoSortedMap } from '../../../index.ts';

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
const RESOLUTION_MS = 1;
/** How many sampling intervals of the event-loop monitor to wait before and after the work. */
const SETTLE_TICKS = 5;

/** An index in which 100 elements share each index value. */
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
function addEach(change: (number: number) => Promise<unknown>): Add {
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
  const add = await adderOf(tango, kind);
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

/** The duration and the longest pause of some work, in milliseconds. */
export interface Timing {
  readonly ms: number;
  /** The longest time between two event-loop ticks (perf_hooks.monitorEventLoopDelay). */
  readonly pauseMs: number;
}

export async function timed(work: () => Promise<unknown>): Promise<Timing> {
  const delays: IntervalHistogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  // The monitor measures between its own timer ticks, so let it tick before the work starts.
  await setTimeout(SETTLE_TICKS * RESOLUTION_MS);
  delays.reset();
  await setTimeout(SETTLE_TICKS * RESOLUTION_MS);
  const startMs = performance.now();
  await work();
  const ms = performance.now() - startMs;
  // The monitor records a pause only at the tick that ends it.
  await setTimeout(SETTLE_TICKS * RESOLUTION_MS);
  delays.disable();
  return { ms, pauseMs: delays.max / 1e6 };
}

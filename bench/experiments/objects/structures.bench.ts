/** Measures the rates and the memory that the optimizations in the objects' data structures are for. */
import { attach, open, type Tango } from '../../../index.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { measureRate, rateResult } from '../../harness/measure.ts';
import { addAll, addEach, collectGarbage } from './elements.ts';

/** Adds `count` elements to an object, and resolves to a round that returns its number of operations. */
type Case = (tango: Tango, count: number) => Promise<() => number>;

const CASES: Readonly<Record<string, Case>> = {
  'array keys': async (tango, count) => {
    const map = await tango.map('m');
    await fill(count, (n) => map.set(['user', n], n));
    return () => [...map.keys()].length;
  },
  'Date keys': (tango, count) => timeline(tango, count, (ms) => new Date(ms)),
  // Some builds of Node omit Temporal.
  ...(globalThis.Temporal && {
    'Instant keys': (tango, count) =>
      timeline(tango, count, Temporal.Instant.fromEpochMilliseconds),
  }),
  'sharded map': async (tango, count) => {
    const map = await tango.map('m');
    const keys = Array.from({ length: 3 * count }, (_, n) => `user:profile:${n}`);
    await fill(keys.length, (n) => map.set(keys[n], n));
    return () => keys.filter((key) => map.get(key) !== undefined).length;
  },
  'set and delete one key': async (tango, count) => {
    const map = await tango.map('m');
    return repeat(count / 20, (n) => {
      map.setSync(n, n);
      map.deleteSync(n);
    });
  },
  list: async (tango, count) => {
    const list = await tango.list('l');
    await fill(count, (n) => list.append(n));
    return () => [...list].length;
  },
  'empty ledgers': async (tango, count) => {
    const ledgers = await tango.ledgers('l');
    await fill(count, () => ledgers.create());
    return () => ledgers.list().length;
  },
  'get a node': async (tango, count) => {
    const nodes = await tango.namespace('n');
    await nodes.create('/a', { host: 'example.org', port: 8080, tags: ['a', 'b'] });
    return () => Array.from({ length: count }, () => nodes.get('/a').stat.dataLength).length;
  },
  'add a cron job': async (tango) => {
    const jobs = await tango.jobs('j');
    const options = { key: 'k', cron: '0 3 * * *', timeZone: 'Europe/Berlin' };
    return () => Array.from({ length: 100 }, (_, n) => jobs.addSync(n, options)).length;
  },
  'keys of a table': async (tango, count) => {
    const map = await tableOf(tango, count);
    return () => [...map.keys()].length;
  },
  'scattered keys': async (tango, count) => {
    const groups = Math.ceil(count / 20);
    const map = await tableOf(tango, count, groups);
    // A large prime step keeps consecutive queries from reading neighbouring entries.
    return repeat(groups, (n) => [...map.keys({ index: 'group', equals: (7919 * n) % groups })]);
  },
  'changed table': async (tango, count) => {
    const map = await tableOf(tango, count);
    await fill(count / 5, (n) => Promise.all([map.delete(`${5 * n}`), map.set(`${5 * n}+`, 0)]));
    return () => [...map.values()].length;
  },
  'long strings in a table': async (tango, count) => {
    const map = await tableOf(tango, count);
    const text = 'x'.repeat(4000);
    return repeat(count / 100, (n) => map.setSync(`${100 * n}`, text));
  },
};

const parameters = {
  elements: { quick: 500, full: 100_000 },
  warmUp: { quick: 0, full: 3 },
  rounds: { quick: 1, full: 7 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'structures',
  title: 'Data structures',
  description: 'Rates and memory for which the data structures of the objects are optimized.',
  parameters,
  async run({ elements, ...rounds }, report) {
    for (const [name, prepare] of Object.entries(CASES)) {
      await using tango = await open({ link: 'direct', compaction: false });
      await using client = await attach(tango.handle);
      const before = collectGarbage();
      const rate = await measureRate(await prepare(client, elements), rounds);
      const work = { succeeded: rate.operations, threads: 1 };
      report.add(rateResult(name, 'ops/s', rate, {}), work);
      const value = collectGarbage() - before;
      report.add({ name: `${name}, memory`, unit: 'bytes', value, parameters: {} }, work);
    }
  },
};

function fill(count: number, add: (n: number) => Promise<unknown>): Promise<void> {
  return addAll(addEach(add), count);
}

/** Fills a sorted map whose keys and values have times, and returns a round that searches it. */
async function timeline(tango: Tango, count: number, timeAt: (ms: number) => object) {
  const map = await tango.sortedMap('m');
  const times = Array.from({ length: count }, (_, n) => timeAt(1.8e12 + ((7919 * n) % count)));
  await fill(count, (n) => map.set(times[n], { at: times[n] }));
  return repeat(count / 5, (n) => map.floor(times[n]));
}

/** Returns a round that calls `change` for each number below `count`. */
function repeat(count: number, change: (n: number) => unknown): () => number {
  return () => Array.from({ length: count }, (_, n) => change(n)).length;
}

/**
 * Opens a sorted map from a checkpoint that another client wrote. At the full size, it is a table. With
 * `groups`, the field `group` has that many values, and an index.
 */
async function tableOf(tango: Tango, count: number, groups = 0) {
  await using writer = await attach(tango.handle);
  const map = await writer.sortedMap('m');
  await fill(count, (n) =>
    map.set(`${n}`, { text: 'x'.repeat(50), ...(groups && { group: n % groups }) }),
  );
  await writer.forget(await writer.checkpoint());
  return await tango.sortedMap('m', groups ? { indexes: { group: 'group' } } : {});
}

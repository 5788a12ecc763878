/**
 * A program that fills one kind of object in a store on disk, or opens and checks it. Its argument is
 * `[StoreOptions, Task]` as JSON, and it prints its CPU time and its peak RSS as JSON.
 */
import { equal } from 'node:assert/strict';
import { open, type Tango } from '../../../index.ts';
import type { StoreOptions } from './contenders.ts';
import { nameOf, packageOf } from './package-stores.ts';

export interface Task {
  readonly kind: keyof typeof KINDS;
  readonly elements: number;
  readonly fills: boolean;
}

interface Opened {
  add(n: number, value: unknown): Promise<unknown>;
  size(): number;
}

const [BATCH, MAPS, FOLDERS] = [1000, 1000, 100];

const KINDS = {
  async maps(tango: Tango): Promise<Opened> {
    const maps = await Promise.all(Array.from({ length: MAPS }, (_, i) => tango.map(`map${i}`)));
    return {
      add: (n, value) => maps[n % MAPS].set(nameOf(n), value),
      size: () => maps.reduce((sum, { size }) => sum + size, 0),
    };
  },
  async list(tango: Tango): Promise<Opened> {
    const list = await tango.list('list');
    return { add: (_, value) => list.append(value), size: () => list.length };
  },
  async queue(tango: Tango): Promise<Opened> {
    const queue = await tango.queue('queue');
    return { add: (_, value) => queue.push(value), size: () => queue.length };
  },
  async namespace(tango: Tango): Promise<Opened> {
    const nodes = await tango.namespace('nodes');
    return {
      add: (n, value) => nodes.create(n < FOLDERS ? `/${n}` : `/${n % FOLDERS}/${n}`, value),
      size: () =>
        nodes.children('/').reduce((sum, f) => sum + 1 + nodes.children(`/${f}`).length, 0),
    };
  },
  async jobs(tango: Tango): Promise<Opened> {
    const jobs = await tango.jobs('jobs');
    return { add: (_, value) => jobs.add(value), size: () => jobs.stats().waiting };
  },
};

async function main([{ directory }, { kind, elements, fills }]: [StoreOptions, Task]) {
  const before = process.cpuUsage();
  const tango = await open(directory ? { directory } : {});
  const { add, size } = await KINDS[kind](tango);
  for (let from = 0; fills && from < elements; from += BATCH) {
    const batch = Array.from({ length: Math.min(BATCH, elements - from) }, (_, i) => from + i);
    await Promise.all(batch.map((n) => add(n, packageOf(n))));
  }
  equal(size(), elements);
  await tango.close();
  const { user, system } = process.cpuUsage(before);
  const bytes = 1024 * process.resourceUsage().maxRSS;
  console.log(JSON.stringify({ ns: 1000 * (user + system), bytes }));
}

void main(JSON.parse(process.argv[2]));

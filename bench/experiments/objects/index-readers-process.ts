/**
 * A program that runs one task of the experiment `index-readers`, and the readers of that task. Its argument
 * is `[RecordOptions, Task]` as JSON, and it prints `Metrics` as JSON. Every query is checked.
 */
import { equal, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import type { Metrics } from './contenders.ts';
import {
  openRecords,
  type RecordOptions,
  type RecordStore,
  recordOf,
  SECTIONS,
} from './record-stores.ts';

export interface Task {
  /** In `rewrite`, the readers query after each batch. In `backlog`, the writer queries after all batches. */
  readonly kind: 'load' | 'rewrite' | 'backlog';
  readonly records: number;
  readonly readers: number;
  readonly rewrites: number;
}

const BATCH = 1000;

const [options, task]: [RecordOptions, Task] = workerData ?? JSON.parse(process.argv[2]);
const { records } = task;

async function runTask(store: RecordStore): Promise<Metrics> {
  if (task.kind === 'rewrite') return rewrite(store);
  const metrics = task.kind === 'load' ? await write(store, 0) : await queryAfterWrites(store);
  await store.close();
  return metrics ?? {};
}

/** Writes every record once. `afterBatch` receives the newest `time`. */
async function write(
  store: RecordStore,
  pass: number,
  afterBatch?: (time: number) => unknown,
): Promise<void> {
  for (let from = 0; from < records; from += BATCH) {
    const length = Math.min(BATCH, records - from);
    const batch = Array.from({ length }, (_, i) => recordOf(from + i, pass, records));
    await store.put(batch);
    await afterBatch?.(batch[length - 1].time);
  }
}

/** Makes one query of each index. */
function query(store: RecordStore, newestTime: number): void {
  const { name, section, time } = store.newest();
  equal(time, newestTime);
  equal(store.countIn(section), Math.ceil((records - ((time % records) % SECTIONS)) / SECTIONS));
  ok(store.usersOf(name).includes(name));
}

/** Measures all threads from the first write until the store is closed. */
async function rewrite(store: RecordStore): Promise<Metrics> {
  const readers = Array.from({ length: task.readers }, () => {
    const workerData = [{ ...options, handle: store.tango?.handle }, task];
    return new Worker(new URL(import.meta.url), { workerData });
  });
  const queryInAll = (time: number): Promise<unknown> => {
    for (const reader of readers) reader.postMessage(time);
    return Promise.all(readers.map((reader) => once(reader, 'message')));
  };
  await queryInAll(records - 1);
  const before = process.cpuUsage();
  for (let pass = 1; pass <= task.rewrites; pass++) await write(store, pass, queryInAll);
  await Promise.all(readers.map((reader) => reader.terminate()));
  await store.close();
  const { user, system } = process.cpuUsage(before);
  return { 'CPU time': 1000 * (user + system), 'peak RSS': 1024 * process.resourceUsage().maxRSS };
}

async function queryAfterWrites(store: RecordStore): Promise<Metrics> {
  query(store, records - 1);
  await write(store, 1);
  const startMs = performance.now();
  query(store, 2 * records - 1);
  return { 'query after writes': 1e6 * (performance.now() - startMs) };
}

void openRecords(options).then(async (store) => {
  if (isMainThread) return console.log(JSON.stringify(await runTask(store)));
  parentPort!.on('message', (time: number) => {
    query(store, time);
    parentPort!.postMessage('checked');
  });
});

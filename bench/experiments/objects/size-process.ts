/**
 * A program that takes one measurement of the experiment `size`. Its argument is `[StoreOptions, SizeTask]`
 * as JSON. It prints `Metrics` as lines of JSON, and the last line is the result.
 */
import { writeSync } from 'node:fs';
import { type Metrics, type OpenMap, openerOf, type StoreOptions } from './contenders.ts';

/**
 * The measurement to take:
 *
 *   change   makes `changes` sets on 100 keys, and reports the resident memory
 *   reopen   times opening an existing store and reading one key
 *   load     sets `records` distinct keys, and reports the rate and the `slowdown`: the mean time per
 *            record, divided by the mean time per record of the `first` records
 *   loop     repeats one call for `ms` to warm up and for `ms` again, and reports the rate of the second
 *            period (`rate`) and the mean of both (`overall`)
 */
export type SizeTask =
  | { readonly kind: 'change'; readonly changes: number }
  | { readonly kind: 'reopen' }
  | { readonly kind: 'load'; readonly records: number; readonly first: number }
  | {
      readonly kind: 'loop';
      readonly loop: 'setSync' | 'transaction' | 'get';
      readonly ms: number;
    };

const CHANGED_KEYS = 100;
const LOOP_KEYS = 1000;
/** This many sets are awaited together. */
const BATCH = 1000;

/** Sets the records [from, to). Each describes a file and is about 200 bytes including its key. */
function setRecords(store: OpenMap, from: number, to: number, keys: number): Promise<unknown> {
  const sets = Array.from({ length: to - from }, (_, i) => {
    const n = from + i;
    const hash = n.toString(16).padStart(64, 'a');
    const record = { size: n, modifiedMs: 1.7e12 + n, mode: 0o644, owner: 'ann', hash };
    return store.awaited.put(pathOf(n % keys), record);
  });
  return Promise.all(sets);
}

function pathOf(n: number): string {
  return `/home/ann/projects/folder-${Math.floor(n / 100)}/source/file-${n}.txt`;
}

async function change(store: OpenMap, changes: number): Promise<Metrics> {
  for (let done = 0; done < changes; done += BATCH)
    await setRecords(store, done, Math.min(changes, done + BATCH), CHANGED_KEYS);
  return { succeeded: changes, rssMiB: process.memoryUsage.rss() / 2 ** 20 };
}

/** Stops early if the store is full. Prints the metrics after each batch, since the process may be killed. */
async function load(store: OpenMap, task: SizeTask & { kind: 'load' }): Promise<Metrics> {
  const startMs = performance.now();
  let [records, ms, firstMsPerRecord, wasFull] = [0, 0, 0, 0];
  const metrics = (): Metrics => ({
    succeeded: records,
    failed: wasFull,
    rate: (1000 * records) / ms,
    slowdown: ms / records / firstMsPerRecord,
  });
  try {
    while (records < task.records) {
      const end = Math.min(task.records, records + BATCH);
      await setRecords(store, records, end, task.records);
      [records, ms] = [end, performance.now() - startMs];
      if (records <= task.first) firstMsPerRecord = ms / records;
      print(metrics());
    }
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_LOG_FULL') throw error;
    wasFull = 1;
  }
  return metrics();
}

function print(metrics: Metrics): void {
  writeSync(1, `${JSON.stringify(metrics)}\n`);
}

async function loop(store: OpenMap, task: SizeTask & { kind: 'loop' }): Promise<Metrics> {
  const keys = Array.from({ length: LOOP_KEYS }, (_, i) => `key${i}`);
  let [value, succeeded] = [0, 0];
  const calls = {
    get: (key: string) => store.blocking.get(key),
    setSync: (key: string) => store.blocking.put(key, value++),
    transaction: (key: string) =>
      store.transact(() => void store.blocking.put(key, (store.blocking.get(key) as number) + 1)),
  };
  const call = calls[task.loop];
  const rate = async (): Promise<number> => {
    const startMs = performance.now();
    let count = 0;
    for (; count === 0 || performance.now() - startMs < task.ms; count += keys.length) {
      for (const key of keys) call(key);
      await undefined;
    }
    succeeded += count;
    return (1000 * count) / (performance.now() - startMs);
  };
  for (const key of keys) calls.setSync(key);
  const [warmUp, measured] = [await rate(), await rate()];
  // The first key starts at 0, and every pass of transactions adds 1 to it.
  if (task.loop === 'transaction' && store.blocking.get(keys[0]) !== succeeded / keys.length)
    throw new Error('the counter does not match the number of transactions');
  return { succeeded, rate: measured, overall: (warmUp + measured) / 2 };
}

async function measure(storeOptions: StoreOptions, task: SizeTask): Promise<Metrics> {
  const open = await openerOf(storeOptions, task.kind !== 'loop');
  const startMs = performance.now();
  await using store = await open();
  const run = async (): Promise<Metrics> => {
    if (task.kind === 'change') return change(store, task.changes);
    if (task.kind === 'load') return load(store, task);
    if (task.kind === 'loop') return loop(store, task);
    if (store.blocking.get(pathOf(0)) === undefined)
      throw new Error('a key is missing after reopening the store');
    return { succeeded: 1, ns: 1e6 * (performance.now() - startMs) };
  };
  return { ...(await run()), ...store.tango?.stats().all };
}

const [storeOptions, task] = JSON.parse(process.argv[2]);
void measure(storeOptions, task).then(print);

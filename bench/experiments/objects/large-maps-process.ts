/**
 * A program that runs one task of the experiment `large-maps`, and the threads of that task. Its argument is
 * `[StoreOptions, Task]` as JSON, and it prints `Results` as JSON. Every value that it reads is checked.
 */
import { equal } from 'node:assert/strict';
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { keysOf } from '../../harness/random.ts';
import { type OpenMap, openerOf, type StoreOptions } from './contenders.ts';

/** `load` sets the records from `from` on, `start` starts the threads, and `use` reads and overwrites. */
export type Task = Readonly<Record<'records' | 'threadCount' | 'loopMs' | 'overwriteMs', number>> &
  ({ readonly kind: 'load'; readonly from: number } | { readonly kind: 'start' | 'use' });

export type Results = Record<string, ReturnType<typeof result>>;
type FileRecord = ReturnType<typeof recordOf>;

const BATCH = 1000;
const HOT_KEYS = 1000;
const READS_PER_THREAD = 20_000;

const [options, task]: [StoreOptions, Task] = workerData ?? JSON.parse(process.argv[2]);
const randomRecord = keysOf('uniform', task.records, 1);

const pathOf = (n: number) => `/srv/data/d${n % 1000}/file-${n}.bin`;
const rssMiB = () => process.memoryUsage.rss() / 2 ** 20;
const nsSince = (startMs: number) => 1e6 * (performance.now() - startMs);

function recordOf(n: number, mtime = 1.7e12 + n) {
  const hash = (Math.imul(n, 0x9e37_79b1) >>> 0).toString(16).padStart(40, 'a');
  return { size: n, mtime, hash, owner: `user${n % 100}` };
}

function result(value: number, unit: string, succeeded: number, threads = 1) {
  return { value, unit, succeeded, threads };
}

function check(record: unknown, n: number): void {
  if ((record as FileRecord).size !== n) throw new Error(`a read returned a wrong record: n=${n}`);
}

async function main(): Promise<void> {
  const startMs = performance.now();
  const store = await (await openerOf(options, true))();
  if (task.kind !== 'load') check(store.blocking.get(pathOf(0)), 0);
  const firstGetNs = nsSince(startMs);
  let results: Results = {};
  if (!isMainThread) await runThread(store, firstGetNs);
  else if (task.kind === 'load') await load(store, task.from);
  else if (task.kind === 'start') results = await start(store, firstGetNs);
  else results = { ...read(store), ...(await overwrite(store)) };
  await store[Symbol.asyncDispose]();
  if (isMainThread) console.log(JSON.stringify(results));
}

async function load(store: OpenMap, from: number): Promise<void> {
  for (let n = from; n < task.records; n += BATCH) {
    const batch = Array.from({ length: Math.min(BATCH, task.records - n) }, (_, i) => n + i);
    await Promise.all(batch.map((one) => store.awaited.put(pathOf(one), recordOf(one))));
  }
}

/** Starts a thread. `stop` makes it check the `mtime` of record 0, and resolves to its longest `get`. */
async function startThread({ tango }: OpenMap) {
  const workerData = [{ ...options, handle: tango?.handle }, task];
  const worker = new Worker(new URL(import.meta.url), { workerData });
  const [firstGetNs]: number[] = await once(worker, 'message');
  const stop = async (mtime = recordOf(0).mtime): Promise<number> => {
    worker.postMessage(mtime);
    const [[longestNs]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
    return longestNs;
  };
  return { firstGetNs, stop };
}

async function runThread(store: OpenMap, firstGetNs: number): Promise<void> {
  const get = (n: number) => check(store.blocking.get(pathOf(n)), n);
  for (let i = 0; i < Math.min(READS_PER_THREAD, task.records); i++) get(randomRecord());
  let [longestNs, reads] = [0, 0];
  const timeGet = () => {
    const startMs = performance.now();
    get(reads++ % HOT_KEYS);
    longestNs = Math.max(longestNs, nsSince(startMs));
  };
  const timer = task.kind === 'use' ? setInterval(timeGet, 1) : undefined;
  parentPort!.postMessage(firstGetNs);
  const [mtime] = await once(parentPort!, 'message');
  clearInterval(timer);
  timeGet();
  equal(
    (store.blocking.get(pathOf(0)) as FileRecord).mtime,
    mtime,
    'the thread sees the last overwrite',
  );
  parentPort!.postMessage(longestNs);
}

async function start(store: OpenMap, restartNs: number): Promise<Results> {
  const threads = [];
  while (threads.length < task.threadCount - 1) threads.push(await startThread(store));
  const rss = rssMiB();
  for (const thread of threads) await thread.stop();
  const times = threads.map(({ firstGetNs }) => firstGetNs).sort((a, b) => a - b);
  return {
    'first get, new thread': result(times[times.length >> 1], 'ns', times.length),
    'first get, restart': result(restartNs, 'ns', 1),
    RSS: result(rss, 'MiB', task.threadCount),
  };
}

function read(store: OpenMap): Results {
  const rateOf = (keyCount: number) => {
    const numbers = Array.from({ length: keyCount }, randomRecord);
    // Going through a buffer flattens each string, so that the first `get` of a key does not pay for that.
    const keys = numbers.map((n) => Buffer.from(pathOf(n)).toString());
    let at = 0;
    const loop = () => {
      let [gets, startMs] = [0, performance.now()];
      for (; gets % BATCH !== 0 || nsSince(startMs) < 1e6 * task.loopMs || gets === 0; gets++) {
        check(store.blocking.getRecent(keys[at]), numbers[at]);
        if (++at === keyCount) at = 0;
      }
      return result((1e9 * gets) / nsSince(startMs), 'gets/s', gets);
    };
    loop();
    return loop();
  };
  const gets = { 'get, hot keys': rateOf(HOT_KEYS), 'get, random keys': rateOf(task.records) };
  const [records, startMs] = [task.records, performance.now()];
  let sum = 0;
  store.blocking.visitValues((record) => (sum += (record as FileRecord).size + 1));
  const iteration = result((1e9 * records) / nsSince(startMs), 'records/s', records);
  equal(sum, (records * (records + 1)) / 2, 'the iteration visits every record once');
  return { ...gets, iteration };
}

async function overwrite(store: OpenMap): Promise<Results> {
  const reader = await startThread(store);
  const startMs = performance.now();
  let [sets, pauseNs, peakMiB, tickMs] = [0, 0, 0, startMs];
  const tick = () => {
    [pauseNs, peakMiB] = [Math.max(pauseNs, nsSince(tickMs)), Math.max(peakMiB, rssMiB())];
    tickMs = performance.now();
  };
  const timer = setInterval(tick, 2);
  for (; sets === 0 || performance.now() - startMs < task.overwriteMs; sets += BATCH) {
    const batch = Array.from({ length: BATCH }, randomRecord);
    await Promise.all(batch.map((n) => store.awaited.put(pathOf(n), recordOf(n, 1.8e12 + sets))));
  }
  const rate = (1e9 * sets) / nsSince(startMs);
  clearInterval(timer);
  tick();
  await store.awaited.put(pathOf(0), recordOf(0, sets));
  return {
    overwrites: result(rate, 'sets/s', sets, 2),
    'overwrites, writer pause': result(pauseNs, 'ns', sets, 2),
    'overwrites, reader pause': result(await reader.stop(sets), 'ns', sets, 2),
    'overwrites, peak RSS': result(peakMiB, 'MiB', sets, 2),
  };
}

void main();

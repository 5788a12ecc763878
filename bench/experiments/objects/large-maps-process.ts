/**
 * A program that runs one task of the experiment `large-maps`, and the threads of that task. Its argument is
 * `[PackageOptions, Task]` as JSON, and it prints `Results` as JSON. Every value that it reads is checked.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, createReadStream, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { keysOf } from '../../harness/random.ts';
import {
  fileOf,
  nameOf,
  openPackages,
  type Package,
  type PackageOptions,
  type PackageStore,
  packageOf,
} from './package-stores.ts';

/**
 * `start` is `restart` followed by new threads, and `use` is `read` followed by overwrites. `recover` is the
 * restart after `kill`. `lines` is the path of an export.
 */
export type Task = Readonly<Record<Size, number>> &
  (
    | { readonly kind: 'load' | 'restart' | 'start' | 'read' | 'use' | 'kill' | 'recover' }
    | { readonly kind: 'write lines' | 'import'; readonly lines: string }
  );

type Size = 'records' | 'threadCount' | 'loopMs' | 'overwriteMs' | 'steadyRate' | 'steadyMs';

export type Results = Record<string, ReturnType<typeof result>>;

/** The time from a thread's start to the end of its first `get`, and of its first index query. */
type FirstNs = Readonly<Record<'get' | 'query', number>>;

const BATCH = 1000;
const HOT_KEYS = 1000;
const READS_PER_THREAD = 20_000;
const STEADY_BATCH = 100;
/** A record of the steady load has this `mtime`, plus the number of its batch. */
const STEADY_MTIME = 1.9e12;

const [options, task]: [PackageOptions, Task] = workerData ?? JSON.parse(process.argv[2]);
const randomRecord = keysOf('uniform', task.records, 1);
const steadyBatches = Math.ceil((task.steadyRate * task.steadyMs) / 1000 / STEADY_BATCH);

const rssMiB = () => process.memoryUsage.rss() / 2 ** 20;
const nsSince = (startMs: number) => 1e6 * (performance.now() - startMs);

function cpuNs(): number {
  const { user, system } = process.cpuUsage();
  return 1000 * (user + system);
}

function result(value: number, unit: string, succeeded: number, threads = 1) {
  return { value, unit, succeeded, threads };
}

function check(record: Package, n: number): void {
  if (record.size !== n) throw new Error(`a read returned a wrong record: n=${n}`);
}

function checkOwner(store: PackageStore, n: number): void {
  const owners = store.ownersOf(fileOf(n, 0));
  equal(owners.length, 1);
  equal(owners[0][0], nameOf(n));
  check(owners[0][1], n);
}

function checkOwnerKey(store: PackageStore, n: number): void {
  equal(store.ownerKeysOf(fileOf(n, 0)).join(), nameOf(n));
}

/** Yields the records in batches. */
function* batches(): Generator<[string, Package][]> {
  for (let from = 0; from < task.records; from += BATCH) {
    const length = Math.min(BATCH, task.records - from);
    yield Array.from({ length }, (_, i) => [nameOf(from + i), packageOf(from + i)]);
  }
}

async function runTask(): Promise<Results | undefined> {
  if (task.kind === 'load') return load();
  if (task.kind === 'write lines') return writeLines(task.lines);
  if (task.kind === 'import') return importLines(task.lines);
  const startMs = performance.now();
  await using store = await openPackages(options);
  check(store.get(nameOf(0)), 0);
  const get = nsSince(startMs);
  checkOwner(store, 0);
  const firstNs = { get, query: nsSince(startMs) };
  if (!isMainThread) return void (await runThread(store, firstNs));
  if (task.kind === 'kill') return await overwriteAndDie(store);
  if (task.kind === 'recover') {
    const { mtime } = store.get(nameOf(0));
    ok(mtime >= STEADY_MTIME + steadyBatches, 'the last acknowledged batch survives the kill');
    return { 'first query, kill': result(firstNs.query, 'ns', 1) };
  }
  const restart = {
    'first get, restart': result(get, 'ns', 1),
    'first query, restart': result(firstNs.query, 'ns', 1),
  };
  if (task.kind === 'restart') return restart;
  if (task.kind === 'start') return { ...(await start(store)), ...restart };
  if (task.kind === 'read') return read(store);
  return { ...read(store), ...(await overwrite(store)) };
}

/** Measures the CPU time of all threads from opening to closing, less the time to create the records. */
async function load(): Promise<Results> {
  let [startNs, creatingMs] = [cpuNs(), 0];
  const store = await openPackages(options);
  for (const source = batches(); ;) {
    const startMs = performance.now();
    const { value: batch } = source.next();
    creatingMs += performance.now() - startMs;
    if (batch === undefined) break;
    await store.put(batch);
  }
  await store[Symbol.asyncDispose]();
  return {
    load: result(cpuNs() - startNs - 1e6 * creatingMs, 'ns', task.records),
    'load, peak RSS': result(process.resourceUsage().maxRSS / 1024, 'MiB', task.records),
  };
}

function writeLines(path: string): Results {
  const lineOf = ([key, value]: [string, Package]): string =>
    `${JSON.stringify({ object: 'packages', class: 'map', key, value })}\n`;
  for (const batch of batches()) appendFileSync(path, batch.map(lineOf).join(''));
  return {};
}

/** The equivalent of `tangolog import` for a peer. */
async function importLines(path: string): Promise<Results> {
  const store = await openPackages(options);
  const batch: [string, Package][] = [];
  for await (const line of createInterface({ input: createReadStream(path) })) {
    const { key, value } = JSON.parse(line);
    if (batch.push([key, value]) === 10 * BATCH) await store.put(batch.splice(0));
  }
  await store.put(batch);
  await store[Symbol.asyncDispose]();
  return { import: result(cpuNs(), 'ns', task.records) };
}

/** Starts a thread. `stop` makes it check the `mtime` of record 0, and resolves to its longest `get`. */
async function startThread({ tango }: PackageStore) {
  const workerData = [{ ...options, handle: tango?.handle }, task];
  const worker = new Worker(new URL(import.meta.url), { workerData });
  const [firstNs]: FirstNs[] = await once(worker, 'message');
  const stop = async (mtime = packageOf(0).mtime): Promise<number> => {
    worker.postMessage(mtime);
    const [[longestNs]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
    return longestNs;
  };
  return { firstNs, stop };
}

async function runThread(store: PackageStore, firstNs: FirstNs): Promise<void> {
  const get = (n: number) => check(store.get(nameOf(n)), n);
  for (let i = 0; i < Math.min(READS_PER_THREAD, task.records); i++) get(randomRecord());
  for (let i = 0; i < HOT_KEYS; i++) checkOwner(store, randomRecord());
  let [longestNs, reads] = [0, 0];
  const timeGet = () => {
    const startMs = performance.now();
    get(reads++ % HOT_KEYS);
    longestNs = Math.max(longestNs, nsSince(startMs));
  };
  const timer = task.kind === 'use' ? setInterval(timeGet, 1) : undefined;
  parentPort!.postMessage(firstNs);
  const [mtime] = await once(parentPort!, 'message');
  clearInterval(timer);
  timeGet();
  equal(store.get(nameOf(0)).mtime, mtime, 'the thread sees the last overwrite');
  parentPort!.postMessage(longestNs);
}

async function start(store: PackageStore): Promise<Results> {
  const threads = [];
  while (threads.length < task.threadCount - 1) threads.push(await startThread(store));
  const rss = rssMiB();
  for (const thread of threads) await thread.stop();
  const results: Results = { RSS: result(rss, 'MiB', task.threadCount) };
  for (const call of ['get', 'query'] as const) {
    const times = threads.map(({ firstNs }) => firstNs[call]).sort((a, b) => a - b);
    results[`first ${call}, new thread`] = result(times[times.length >> 1], 'ns', times.length);
  }
  return results;
}

function read(store: PackageStore): Results {
  const rateOf = (keyCount: number) => {
    const numbers = Array.from({ length: keyCount }, randomRecord);
    // Going through a buffer flattens each string, so that the first `get` of a key does not pay for that.
    const keys = numbers.map((n) => Buffer.from(nameOf(n)).toString());
    let at = 0;
    const loop = () => {
      let [gets, startMs] = [0, performance.now()];
      for (; gets % BATCH !== 0 || nsSince(startMs) < 1e6 * task.loopMs || gets === 0; gets++) {
        check(store.get(keys[at]), numbers[at]);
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
  for (const { size } of store.values()) sum += size + 1;
  const iteration = result((1e9 * records) / nsSince(startMs), 'records/s', records);
  equal(sum, (records * (records + 1)) / 2, 'the iteration visits every record once');
  const query = queryRate((n) => checkOwner(store, n));
  const keysQuery = queryRate((n) => checkOwnerKey(store, n));
  // The loops check only one field, because comparing a whole record costs more than the query.
  for (const n of Array.from({ length: 100 }, randomRecord))
    deepEqual(store.ownersOf(fileOf(n, 0)), [[nameOf(n), packageOf(n)]]);
  return { ...gets, iteration, query, 'query, keys': keysQuery };
}

/** Measures queries for random records, after an equally long warm-up. */
function queryRate(query: (n: number) => void): Results[string] {
  const loop = () => {
    let [queries, startMs] = [0, performance.now()];
    for (; queries % 100 !== 0 || nsSince(startMs) < 1e6 * task.loopMs || queries === 0; queries++)
      query(randomRecord());
    return result((1e9 * queries) / nsSince(startMs), 'queries/s', queries);
  };
  loop();
  return loop();
}

async function overwrite(store: PackageStore): Promise<Results> {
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
    await store.put(batch.map((n) => [nameOf(n), packageOf(n, 1.8e12 + sets)]));
  }
  const rate = (1e9 * sets) / nsSince(startMs);
  clearInterval(timer);
  tick();
  await store.put([[nameOf(0), packageOf(0, sets)]]);
  return {
    overwrites: result(rate, 'sets/s', sets, 2),
    'overwrites, writer pause': result(pauseNs, 'ns', sets, 2),
    'overwrites, reader pause': result(await reader.stop(sets), 'ns', sets, 2),
    'overwrites, peak RSS': result(peakMiB, 'MiB', sets, 2),
  };
}

/**
 * Overwrites random records at a steady rate, and kills the process during one more batch. Every store gets
 * the same batches. Each batch ends with record 0.
 */
async function overwriteAndDie(store: PackageStore): Promise<undefined> {
  const put = (batch: number): Promise<unknown> => {
    const numbers = [...Array.from({ length: STEADY_BATCH - 1 }, randomRecord), 0];
    return store.put(numbers.map((n) => [nameOf(n), packageOf(n, STEADY_MTIME + batch)]));
  };
  const startMs = performance.now();
  for (let batch = 1; batch <= steadyBatches; batch++) {
    await put(batch);
    const dueMs = startMs + (task.steadyMs * batch) / steadyBatches;
    await setTimeout(Math.max(0, dueMs - performance.now()));
  }
  writeSync(1, '{}\n');
  void put(steadyBatches + 1);
  await setImmediate();
  process.kill(process.pid, 'SIGKILL');
}

void runTask().then((results) => isMainThread && console.log(JSON.stringify(results)));

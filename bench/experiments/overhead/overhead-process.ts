/**
 * A program that takes one measurement of the experiment `overhead`. Its argument is `[Subject, Task]` as
 * JSON, and it prints `Metrics` as JSON.
 *
 * It uses the stores as an application does, and not through bench/stores/. The modules that those adapters
 * load, including Node's own, would be missing from the measured cost of loading a store.
 */
import { createRequire } from 'node:module';
import type { Tango } from '../../../index.ts';
import type { Lmdb } from '../../stores/lmdb.ts';
import type { Sqlite } from '../../stores/sqlite.ts';
import type { Metrics } from '../objects/contenders.ts';

export interface Subject {
  /** If undefined, the store is in memory. */
  readonly directory?: string | undefined;
  readonly processes?: boolean;
  /** 'better-sqlite3' or 'lmdb'. If undefined, the store is tangolog. */
  readonly peer?: string;
  /** The folder in which the peer is installed. */
  readonly peersFolder?: string | undefined;
}

/**
 * The measurement to take. CPU times cover all threads.
 *
 *   create    fills the store with 100 records, and measures nothing
 *   start     loads the package, opens that store, reads one record and closes the store
 *   cycle     opens a store, changes one record and closes the store, `cycles` times after a first time
 *   idle      does nothing for `ms`, beginning `settleMs` after the last call
 *   requests  serves `perSecond` requests per second for `ms`, after `warmUp` requests at full speed
 *   attach    is the second thread of `idle`
 */
export type Task =
  | { readonly kind: 'create' | 'start' | 'attach' }
  | { readonly kind: 'cycle'; readonly cycles: number; readonly store: 'new' | 'existing' }
  | ({ readonly kind: 'idle'; readonly beside: Beside; readonly calls: number } & Timing)
  | ({ readonly kind: 'requests'; readonly perSecond: number; readonly warmUp: number } & Timing);

/** What an idle process has besides its store: a second thread with the store, or `calls` waiting calls. */
export type Beside = 'nothing' | 'thread' | 'until' | 'feeds';

type Timing = { readonly settleMs: number; readonly ms: number };
type User = { readonly name: string; readonly score: number; readonly tags: readonly string[] };

/** An open store. Each change is durable when it completes, unless the store is in memory. */
interface Users {
  get(key: string): User | undefined;
  /** Stores the records as one batch. */
  fill(keys: readonly string[]): unknown;
  /** Atomically adds 1 to the score of a record, which it creates if necessary. */
  addPoint(key: string): unknown;
  close(): unknown;
  readonly tango?: Tango;
}

/** Node resolves this name through the `exports` of package.json, as it does for an application. */
const PACKAGE: string = 'tangolog';
const SMALL_KEYS = keysOf(100);
const REQUEST_KEYS = keysOf(1000);
const WARM_UP_CLIENTS = 4;
const require = createRequire(import.meta.url);

async function measure(subject: Subject, task: Task): Promise<Metrics> {
  if (task.kind === 'start') return start(subject);
  if (task.kind === 'cycle') return cycle(subject, task);
  const users = await (await load(subject))(subject.directory);
  await users.fill(task.kind === 'requests' ? REQUEST_KEYS : SMALL_KEYS);
  let metrics: Metrics = {};
  if (task.kind === 'idle') metrics = await idle(subject, users, task);
  if (task.kind === 'requests') metrics = await serve(users, task);
  await users.close();
  return metrics;
}

async function start(subject: Subject): Promise<Metrics> {
  const beforeNs = cpuNs();
  const users = await (await load(subject))(subject.directory);
  const user = users.get(SMALL_KEYS[7]);
  const rssMiB = process.memoryUsage.rss() / 2 ** 20;
  await users.close();
  const ns = cpuNs() - beforeNs;
  if (user === undefined && subject.directory !== undefined)
    throw new Error('a record is missing after reopening the store');
  return { succeeded: 1, ns, rssMiB };
}

async function cycle(subject: Subject, task: Task & { kind: 'cycle' }): Promise<Metrics> {
  const { mkdirSync } = require('node:fs') as typeof import('node:fs');
  const open = await load(subject);
  const isNew = task.store === 'new';
  let ns = 0;
  for (let number = 0; number <= task.cycles; number++) {
    const directory = `${subject.directory}/${isNew ? number : 0}`;
    mkdirSync(directory, { recursive: true });
    const beforeNs = cpuNs();
    const users = await open(directory);
    await users.addPoint(SMALL_KEYS[0]);
    checkScores(users, SMALL_KEYS.slice(0, 1), isNew ? 1 : number + 1);
    await users.close();
    if (number > 0) ns += cpuNs() - beforeNs;
  }
  return { succeeded: task.cycles, ns: ns / task.cycles };
}

async function idle(subject: Subject, users: Users, task: Task & { kind: 'idle' }) {
  const stop = await startBeside(subject, users, task);
  await sleep(task.settleMs);
  const [beforeNs, startMs] = [cpuNs(), nowMs()];
  await sleep(task.ms);
  const percent = (100 * (cpuNs() - beforeNs)) / (1e6 * (nowMs() - startMs));
  await users.addPoint(SMALL_KEYS[0]);
  await stop();
  return { succeeded: 1, percent };
}

/** Resolves to a function that waits for the thread to exit, or for all calls to see the first change. */
async function startBeside(
  subject: Subject,
  users: Users,
  { beside, calls }: Task & { kind: 'idle' },
): Promise<() => unknown> {
  if (beside === 'nothing') return () => {};
  if (beside === 'thread') {
    const { once } = require('node:events') as typeof import('node:events');
    const { Worker } = await import('node:worker_threads');
    const argv = [JSON.stringify([subject, { kind: 'attach' }])];
    const worker = new Worker(new URL(import.meta.url), { argv, workerData: users.tango?.handle });
    await once(worker, 'message');
    return () => {
      worker.postMessage('close');
      return once(worker, 'exit');
    };
  }
  const tango = users.tango as Tango;
  const from = await tango.sync();
  const wait = {
    until: () => tango.until(() => users.get(SMALL_KEYS[0])?.score || undefined),
    async feeds() {
      for await (const _change of tango.changes({ from })) break;
    },
  }[beside];
  const waiting = Promise.all(Array.from({ length: calls }, () => wait()));
  return () => waiting;
}

async function attach(subject: Subject): Promise<void> {
  const { parentPort, workerData: handle } = await import('node:worker_threads');
  const users = handle
    ? await usersIn(await (await importPackage()).attach(handle))
    : await (await load(subject))(subject.directory);
  checkScores(users, SMALL_KEYS, 0);
  parentPort?.once('message', () => users.close()).postMessage('attached');
}

/** Three in ten requests add a point, and the others read a record. Each starts from the event loop. */
async function serve(users: Users, task: Task & { kind: 'requests' }): Promise<Metrics> {
  let [requests, points] = [0, 0];
  const request = (): unknown => {
    // The prime factor scatters the keys.
    const key = REQUEST_KEYS[(++requests * 7919) % REQUEST_KEYS.length];
    if ((3 * requests) % 10 >= 3) return users.get(key);
    points++;
    return users.addPoint(key);
  };
  const warmUp = async (): Promise<void> => {
    while (requests < task.warmUp) await new Promise(setImmediate).then(request);
  };
  await Promise.all(Array.from({ length: WARM_UP_CLIENTS }, warmUp));
  await sleep(task.settleMs);
  const [beforeNs, startMs, everyMs] = [cpuNs(), nowMs(), 1000 / task.perSecond];
  const replies: unknown[] = [];
  while (replies.length * everyMs < task.ms) {
    await sleep(everyMs);
    // Requests start on schedule, whether or not the earlier requests have completed.
    while (replies.length * everyMs < nowMs() - startMs) replies.push(request());
  }
  await Promise.all(replies);
  const ns = (cpuNs() - beforeNs) / replies.length;
  checkScores(users, REQUEST_KEYS, points);
  return { succeeded: replies.length, ns };
}

/** Loads the store's package, and resolves to a function that opens a store. */
async function load({ peer, peersFolder, processes }: Subject) {
  if (peer !== undefined) {
    const loaded = createRequire(`${peersFolder}/`)(peer);
    const usersInPeer = peer === 'lmdb' ? usersInLmdb : usersInSqlite;
    return (directory?: string) => usersInPeer(loaded, `${directory}/database`);
  }
  const { open } = await importPackage();
  return async (directory?: string) =>
    usersIn(await open(directory ? { directory, processes } : {}));
}

function importPackage(): Promise<typeof import('../../../index.ts')> {
  return import(PACKAGE);
}

async function usersIn(tango: Tango): Promise<Users> {
  const map = await tango.map<string, User>('users');
  return {
    get: (key) => map.get(key),
    fill: (keys) => Promise.all(keys.map((key) => map.set(key, userOf(key)))),
    addPoint: (key) => map.update(key, (user) => withPoint(user ?? userOf(key))),
    close: () => tango.close(),
    tango,
  };
}

function usersInSqlite(Database: Sqlite, path: string): Users {
  const database = new Database(path).exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS users (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID`);
  const select = database.prepare('SELECT value FROM users WHERE key = ?').pluck();
  const replace = database.prepare('INSERT OR REPLACE INTO users VALUES (?, ?)');
  const get = (key: string): User | undefined => {
    const json = select.get<string | undefined>(key);
    return json === undefined ? undefined : JSON.parse(json);
  };
  const set = (key: string, user: User) => replace.run(key, JSON.stringify(user));
  const { immediate: transact } = database.transaction((change: () => unknown) => change());
  return {
    get,
    fill: (keys) => transact(() => keys.map((key) => set(key, userOf(key)))),
    addPoint: (key) => transact(() => set(key, withPoint(get(key) ?? userOf(key)))),
    close: () => database.close(),
  };
}

function usersInLmdb(lmdb: Lmdb, path: string): Users {
  const database = lmdb.open({ path, noMemInit: true, overlappingSync: false });
  const get = (key: string) => database.get(key) as User | undefined;
  const addPoint = (key: string) => void database.putSync(key, withPoint(get(key) ?? userOf(key)));
  return {
    get,
    fill: (keys) => Promise.all(keys.map((key) => database.put(key, userOf(key)))),
    addPoint: (key) => database.transactionSync(() => addPoint(key)),
    close: () => database.close(),
  };
}

function keysOf(length: number): string[] {
  return Array.from({ length }, (_, number) => `user${number}`);
}

function userOf(name: string): User {
  return { name, score: 0, tags: ['new', name.slice(-1)] };
}

function withPoint(user: User): User {
  return { ...user, score: user.score + 1 };
}

function checkScores(users: Users, keys: readonly string[], points: number): void {
  const sum = keys.reduce((total, key) => total + Number(users.get(key)?.score), 0);
  if (sum !== points) throw new Error(`updates were lost: sum=${sum}, updates=${points}`);
}

function cpuNs(): number {
  const { user, system } = process.cpuUsage();
  return 1000 * (user + system);
}

/** The first use of `performance` would load node:perf_hooks, and add that to the measured CPU time. */
function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const [subject, task]: [Subject, Task] = JSON.parse(process.argv[2]);
if (task.kind === 'attach') void attach(subject);
else void measure(subject, task).then((metrics) => console.log(JSON.stringify(metrics)));

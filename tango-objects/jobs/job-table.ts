/**
 * The jobs of a TangoJobs and what becomes of them, decided by the log alone:
 *
 *   add ──▶ waiting ──take──▶ running ──finish──▶ gone, or waiting for its next time
 *              ▲                 │
 *              └──── a pause ────┴──fail, or its thread ends──▶ failed, once its retries are used up
 *
 * Everything is in trees that are copied on write, so a trial and a checkpoint take O(1), and each change
 * O(log n), however many jobs there are.
 */
import { requirePackage } from '../../actors/start-thread.ts';
import { incarnationOf, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { contentOf, keep, shown } from '../kept-value.ts';
import { compareKeys } from '../key-order.ts';
import { changed, type JobEntry, NewJob, type Next } from './job-entry.ts';
import type { JobTerms, Run } from './job-operation.ts';

type Tree<K, V> = import('sorted-btree').default<K, V>;

const HOUR_MS = 3_600_000;
/** From here on the pause is an hour anyway, and 2 ** 1024 times 0 would be no number. */
const DOUBLINGS_MAX = 40;
/** The failed jobs that are kept. */
const FAILED_MAX = 1000;
/** Of processes that are about to end: more than a cluster has at once. */
const PAUSES_MAX = 256;
export const THREAD_ENDED = 'the thread that ran it has ended';

/** A job that no thread runs, as it is exported and imported. */
export interface SavedJob<T> {
  readonly key: string;
  readonly data: T;
  readonly terms: JobTerms;
  readonly dueAt: number;
  readonly plannedAt: number;
  readonly attempt: number;
  readonly error: string | undefined;
  readonly isFailed: boolean;
}

type Running = readonly [worker: SessionId, key: string];

export class JobTable<T> {
  readonly #jobs: Tree<string, JobEntry<T>>;
  /** In the order in which they are taken. */
  readonly #waiting: Tree<JobEntry<T>, undefined>;
  readonly #running: Tree<Running, true>;
  readonly #failed: Tree<number, string>;
  #added = 0;
  #failures = 0;
  /** Threads [first, last] that take no more jobs, by the first. */
  #paused: ReadonlyMap<number, number> = new Map();

  /** With the jobs of `other`, in O(1); each of the two may be changed. */
  constructor(other?: JobTable<T>) {
    if (other !== undefined) {
      this.#jobs = other.#jobs.clone();
      this.#waiting = other.#waiting.clone();
      this.#running = other.#running.clone();
      this.#failed = other.#failed.clone();
      this.#added = other.#added;
      this.#failures = other.#failures;
      this.#paused = other.#paused;
      return;
    }
    const { default: BTree } = requirePackage('sorted-btree') as typeof import('sorted-btree');
    this.#jobs = new BTree<string, JobEntry<T>>(undefined, compareKeys);
    this.#waiting = new BTree<JobEntry<T>, undefined>(undefined, comparePlaces);
    this.#running = new BTree<Running, true>(undefined, compareRunning);
    this.#failed = new BTree<number, string>(undefined, compareKeys);
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  get running(): number {
    return this.#running.size;
  }

  get failed(): number {
    return this.#failed.size;
  }

  get(key: string): JobEntry<T> | undefined {
    return this.#jobs.get(key);
  }

  has(key: string): boolean {
    return this.#jobs.has(key);
  }

  *list(state: 'waiting' | 'running' | 'failed'): Iterable<JobEntry<T>> {
    if (state === 'waiting') return yield* this.#waiting.keys();
    const keys =
      state === 'running'
        ? Array.from(this.#running.keys(), ([, key]) => key)
        : this.#failed.values();
    for (const key of keys) yield this.#jobs.get(key)!;
  }

  /** When the next job is due; Infinity: none waits. */
  firstDue(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { dueAt } of this.#firsts()) first = Math.min(first, dueAt);
    return first;
  }

  /** The job that a thread would take now: of the highest priority that has one, the longest due. */
  next(worker: SessionId, now: number): JobEntry<T> | undefined {
    if (this.isPaused(incarnationOf(worker))) return undefined;
    for (const job of this.#firsts()) if (job.dueAt <= now) return job;
    return undefined;
  }

  /** Of a job that runs. */
  runOf(key: string): Run {
    const { number, attempt } = this.#jobs.get(key)!;
    return [key, number, attempt];
  }

  isRunning([key, number, attempt]: Run): boolean {
    const job = this.#jobs.get(key);
    return job?.worker !== undefined && job.number === number && job.attempt === attempt;
  }

  hasWorkers(first: number, last: number): boolean {
    for (const worker of this.workers()) {
      const thread = incarnationOf(worker);
      if (thread >= first && thread <= last) return true;
    }
    return false;
  }

  /** Threads that run jobs. */
  *workers(): Iterable<SessionId> {
    for (let at = this.#running.minKey(); at !== undefined; ) {
      yield at[0];
      at = this.#running.nextHigherKey([at[0] + 0.5, '']);
    }
  }

  /** The keys of `most` of its jobs. */
  keysOf(worker: SessionId, most = Number.POSITIVE_INFINITY): string[] {
    const keys: string[] = [];
    for (const [one, key] of this.#running.keys([worker, ''])) {
      if (one !== worker || keys.length === most) break;
      keys.push(key);
    }
    return keys;
  }

  /** `thread`: its incarnation. */
  isPaused(thread: number): boolean {
    for (const [first, last] of this.#paused) if (thread >= first && thread <= last) return true;
    return false;
  }

  pause(first: number, last: number): void {
    const others = [...this.#paused].filter(([one]) => one !== first);
    this.#paused = new Map([...others, [first, last] as const].slice(-PAUSES_MAX));
  }

  /** Under the key of a job that waits, it takes the place of that, and is never due later. */
  add(key: string, data: T, terms: JobTerms, dueAt: number): void {
    const next = { data: keep(data), terms, dueAt };
    const job = this.#jobs.get(key);
    if (job?.worker !== undefined) this.#set(changed(job, { next: merged(job.next, next) }));
    else if (job === undefined || job.failure !== undefined) this.#begin(key, next);
    else {
      const plannedAt = Math.min(job.plannedAt, dueAt);
      this.#set(changed(job, { ...merged(job, next), plannedAt }));
    }
  }

  take(worker: SessionId, now: number): JobEntry<T> | undefined {
    const job = this.next(worker, now);
    if (job === undefined) return undefined;
    const taken = changed(job, { worker, attempt: job.attempt + 1 });
    this.#set(taken);
    return taken;
  }

  /** False: the job was deleted, or is another thread's. */
  finish(run: Run, now: number): boolean {
    if (!this.isRunning(run)) return false;
    const job = this.#jobs.get(run[0])!;
    this.#remove(job);
    this.#goOn(job, now);
    return true;
  }

  /** As finish(). */
  fail(run: Run, now: number, error: string): boolean {
    if (!this.isRunning(run)) return false;
    this.#retry(this.#jobs.get(run[0])!, now, error);
    return true;
  }

  /** As finish(). The attempt does not count. */
  giveBack(run: Run): boolean {
    if (!this.isRunning(run)) return false;
    const job = this.#jobs.get(run[0])!;
    this.#wait(changed(job, { attempt: job.attempt - 1 }));
    return true;
  }

  /** Whether there was one. */
  delete(key: string): boolean {
    const job = this.#jobs.get(key);
    if (job === undefined) return false;
    this.#remove(job);
    return true;
  }

  /** The thread has ended; `keys`: some of its jobs. Returns those that it still had. */
  end(worker: SessionId, now: number, keys: readonly string[]): JobEntry<T>[] {
    const lost: JobEntry<T>[] = [];
    for (const key of keys) {
      const job = this.#jobs.get(key);
      if (job?.worker === worker) lost.push(job);
    }
    for (const job of lost) this.#retry(job, now, THREAD_ENDED);
    return lost;
  }

  /** The counters, then each job: restore() takes them in this order. */
  *states(): Iterable<unknown> {
    yield [this.#added, this.#failures, ...[...this.#paused].flat()];
    for (const job of this.#jobs.values()) {
      const { key, number, attempt, worker, next, error, failure, plannedAt } = job;
      const own = [...listOf(job), plannedAt];
      yield [key, number, attempt, worker, error, failure, own, next && listOf(next)];
    }
  }

  /** In the order in which they would be taken. As if every thread had ended. */
  *saved(): Iterable<SavedJob<T>> {
    for (const state of ['waiting', 'running', 'failed'] as const) {
      for (const job of this.list(state)) {
        const { data, terms, dueAt } = job.next === undefined ? job : merged(job, job.next);
        const { key, plannedAt, attempt, error } = job;
        const isFailed = state === 'failed';
        yield { key, data: shown(data), terms, dueAt, plannedAt, attempt, error, isFailed };
      }
    }
  }

  put({ isFailed, data, ...job }: SavedJob<T>): void {
    const failure = isFailed ? ++this.#failures : undefined;
    const [number, worker, next] = [++this.#added, undefined, undefined];
    this.#set({ ...job, data: keep(data), number, worker, next, failure });
  }

  restore(state: unknown): void {
    const values = state as never[];
    if (typeof values[0] === 'number') {
      const [added, failures, ...paused] = values as number[];
      this.#added = added;
      this.#failures = failures;
      for (let i = 0; i < paused.length; i += 2) this.pause(paused[i], paused[i + 1]);
      return;
    }
    const [key, number, attempt, worker, error, failure, own, next] = values;
    const later = next === undefined ? undefined : nextOf<T>(next);
    const plannedAt = (own as number[])[OWN_PLANNED_AT];
    const job = new NewJob(key, number, nextOf<T>(own));
    this.#set(changed(job, { plannedAt, attempt, worker, error, failure, next: later }));
  }

  /** The earliest job of each priority, the highest priority first. */
  *#firsts(): Iterable<JobEntry<T>> {
    const lowest = this.#waiting.maxKey()?.terms.priority;
    for (let job = this.#waiting.minKey(); job !== undefined; ) {
      yield job;
      if (job.terms.priority === lowest) return;
      job = this.#waiting.nextHigherKey(changed(job, { dueAt: Number.POSITIVE_INFINITY }));
    }
  }

  #begin(key: string, next: Next<T>): void {
    this.#set(new NewJob(key, ++this.#added, next));
  }

  /** What follows a job that has ended for good: what was added meanwhile, or its next time. */
  #goOn(job: JobEntry<T>, now: number): void {
    const { key, data, terms, plannedAt, next } = job;
    const { everyMs } = terms;
    if (everyMs === undefined) {
      if (next !== undefined) this.#begin(key, next);
      return;
    }
    const missed = Math.floor(Math.max(0, now - plannedAt) / everyMs);
    const again = { data, terms, dueAt: plannedAt + (missed + 1) * everyMs };
    this.#begin(key, next === undefined ? again : merged(again, next));
  }

  #retry(job: JobEntry<T>, now: number, error: string): void {
    const { retries, backoffMs, everyMs } = job.terms;
    if (job.attempt <= retries) {
      const pauseMs = Math.min(backoffMs * 2 ** Math.min(job.attempt - 1, DOUBLINGS_MAX), HOUR_MS);
      return this.#wait(changed(job, { error, dueAt: now + pauseMs }));
    }
    if (job.next !== undefined || everyMs !== undefined) {
      this.#remove(job);
      return this.#goOn(job, now);
    }
    this.#set(changed(job, { worker: undefined, error, failure: ++this.#failures }));
    if (this.#failed.size > FAILED_MAX) {
      this.#remove(this.#jobs.get(this.#failed.get(this.#failed.minKey()!)!)!);
    }
  }

  /** The job waits again, with what was added while it ran. */
  #wait(job: JobEntry<T>): void {
    const added = job.next && merged(job, job.next);
    this.#set(changed(job, { ...added, worker: undefined, next: undefined }));
  }

  #set(job: JobEntry<T>): void {
    const before = this.#jobs.get(job.key);
    if (before !== undefined) this.#remove(before);
    this.#jobs.set(job.key, job);
    if (job.worker !== undefined) this.#running.set([job.worker, job.key], true);
    else if (job.failure !== undefined) this.#failed.set(job.failure, job.key);
    else this.#waiting.set(job, undefined);
  }

  #remove(job: JobEntry<T>): void {
    this.#jobs.delete(job.key);
    if (job.worker !== undefined) this.#running.delete([job.worker, job.key]);
    else if (job.failure !== undefined) this.#failed.delete(job.failure);
    else this.#waiting.delete(job);
  }
}

function merged<T>(before: Next<T> | undefined, { data, terms, dueAt }: Next<T>): Next<T> {
  return { data, terms, dueAt: Math.min(before?.dueAt ?? dueAt, dueAt) };
}

/** Where the states of jobs have it, behind what listOf() gives. */
const OWN_PLANNED_AT = 6;

function listOf<T>({ data, terms, dueAt }: Next<T>): unknown[] {
  return [contentOf(data), dueAt, terms.priority, terms.retries, terms.backoffMs, terms.everyMs];
}

function nextOf<T>(list: readonly unknown[]): Next<T> {
  const [data, dueAt, priority, retries, backoffMs, everyMs] = list as [T, ...number[]];
  return { data: keep(data), dueAt, terms: { priority, retries, backoffMs, everyMs } };
}

function comparePlaces<T>(one: JobEntry<T>, other: JobEntry<T>): number {
  return (
    other.terms.priority - one.terms.priority ||
    one.dueAt - other.dueAt ||
    one.number - other.number
  );
}

function compareRunning(one: Running, other: Running): number {
  return one[0] - other[0] || compareKeys(one[1], other[1]);
}

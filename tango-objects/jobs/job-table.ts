/**
 * The jobs of a TangoJobs and what becomes of them, decided by the log alone:
 *
 *   add ──▶ waiting ──take──▶ running ──finish──▶ gone, or waiting for its next time
 *              ▲                 │
 *              └──── a pause ────┴──fail, or its thread ends──▶ failed, once its retries are used up
 *
 * A trial and a checkpoint begin in O(1), however many jobs there are.
 */
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { incarnationOf, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { contentOf, keep, shown } from '../kept-value.ts';
import { SortedEntries } from '../sorted-entries.ts';
import { allOf } from '../versioned-entries.ts';
import { JobEntries, type JobEntry, type Next, newJob } from './job-entry.ts';
import type { JobTerms, Run } from './job-operation.ts';
import { JobQueue } from './job-queue.ts';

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

export class JobTable<T> {
  readonly #jobs = new JobEntries<T>();
  /** The key of each job is in one of these three. */
  readonly #waiting = new JobQueue((key) => this.#jobs.numberOf(key));
  readonly #running = new Map<SessionId, Set<string>>();
  readonly #failed = new SortedEntries<number, string>();
  #added = 0;
  #failures = 0;
  /** Threads [first, last] that take no more jobs, by the first. */
  #paused: ReadonlyMap<number, number> = new Map();
  /** On trial: what each change has replaced. */
  #replaced: { readonly key: string; readonly before: JobEntry<T> | undefined }[] | undefined;

  get waiting(): number {
    return this.#waiting.size;
  }

  get running(): number {
    return [...this.#running.values()].reduce((sum, { size }) => sum + size, 0);
  }

  get failed(): number {
    return this.#failed.size;
  }

  get(key: string): JobEntry<T> | undefined {
    return this.#jobs.get(key);
  }

  has(key: string): boolean {
    return this.#jobs.get(key) !== undefined;
  }

  *list(state: 'waiting' | 'running' | 'failed'): Iterable<JobEntry<T>> {
    let keys = this.#waiting.keys();
    if (state === 'running') keys = this.workers().flatMap((worker) => this.keysOf(worker));
    if (state === 'failed') keys = allOf(this.#failed.cursor(), ({ value }) => value);
    for (const key of keys) yield this.#jobs.get(key)!;
  }

  /** When the next job is due; Infinity: none waits. */
  firstDue(): number {
    return this.#waiting.firstDue();
  }

  /** The key of the job that a thread would take now. */
  next(worker: SessionId, now: number): string | undefined {
    return this.isPaused(incarnationOf(worker)) ? undefined : this.#waiting.next(now);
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
  workers(): SessionId[] {
    return [...this.#running.keys()].sort((one, other) => one - other);
  }

  /** The keys of `most` of its jobs. */
  keysOf(worker: SessionId, most?: number): string[] {
    return [...(this.#running.get(worker) ?? [])].sort().slice(0, most);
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
    if (job?.worker !== undefined) this.#set({ ...job, next: merged(job.next, next) });
    else if (job === undefined || job.failure !== undefined) this.#begin(key, next);
    else {
      const plannedAt = Math.min(job.plannedAt, dueAt);
      this.#set({ ...job, ...merged(job, next), plannedAt });
    }
  }

  take(worker: SessionId, now: number): JobEntry<T> | undefined {
    const key = this.next(worker, now);
    if (key === undefined) return undefined;
    const job = this.#jobs.get(key)!;
    const taken = { ...job, worker, attempt: job.attempt + 1 };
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
    this.#wait({ ...job, attempt: job.attempt - 1 });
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

  /** What follows is on trial, until the returned function takes it back. */
  tryOut(): Undo {
    const below = this.#replaced;
    const replaced = (this.#replaced ??= []);
    const { length } = replaced;
    const added = this.#added;
    const failures = this.#failures;
    const paused = this.#paused;
    return nestable(() => {
      this.#replaced = undefined;
      while (replaced.length > length) {
        const { key, before } = replaced.pop()!;
        this.#replace(key, this.#jobs.get(key), before);
      }
      this.#replaced = below;
      this.#added = added;
      this.#failures = failures;
      this.#paused = paused;
    });
  }

  /** The counters, then each job, as they are now: restore() takes them in this order. */
  states(): Iterable<unknown> {
    return statesOf(
      [this.#added, this.#failures, ...[...this.#paused].flat()],
      this.#jobs.frozen(),
    );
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
    const job = newJob(key, number, nextOf<T>(own));
    this.#set({ ...job, plannedAt, attempt, worker, error, failure, next: later });
  }

  #begin(key: string, next: Next<T>): void {
    this.#set(newJob(key, ++this.#added, next));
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
      return this.#wait({ ...job, error, dueAt: now + pauseMs });
    }
    if (job.next !== undefined || everyMs !== undefined) {
      this.#remove(job);
      return this.#goOn(job, now);
    }
    this.#set({ ...job, worker: undefined, error, failure: ++this.#failures });
    if (this.#failed.size > FAILED_MAX) {
      const [oldest] = this.list('failed');
      this.#remove(oldest);
    }
  }

  /** The job waits again, with what was added while it ran. */
  #wait(job: JobEntry<T>): void {
    const added = job.next && merged(job, job.next);
    this.#set({ ...job, ...added, worker: undefined, next: undefined });
  }

  #set(job: JobEntry<T>): void {
    this.#replace(job.key, this.#jobs.get(job.key), job);
  }

  #remove(job: JobEntry<T>): void {
    this.#replace(job.key, job, undefined);
  }

  /** The queue asks for the numbers of its jobs: a job leaves it BEFORE its entry changes. */
  #replace(key: string, before: JobEntry<T> | undefined, job: JobEntry<T> | undefined): void {
    const running = this.#running;
    this.#replaced?.push({ key, before });
    if (before?.worker !== undefined) {
      const keys = running.get(before.worker)!;
      keys.delete(key);
      if (keys.size === 0) running.delete(before.worker);
    } else if (before?.failure !== undefined) this.#failed.delete(before.failure);
    else if (before !== undefined) this.#waiting.delete(before);
    if (job === undefined) return this.#jobs.delete(key);
    this.#jobs.set(job);
    const { worker, failure } = job;
    if (worker !== undefined)
      running.set(worker, (running.get(worker) ?? new Set<string>()).add(key));
    else if (failure !== undefined) this.#failed.set(failure, key, 0);
    else this.#waiting.add(job);
  }
}

function* statesOf<T>(counters: number[], jobs: Iterable<JobEntry<T>>): Iterable<unknown> {
  yield counters;
  for (const job of jobs) {
    const { key, number, attempt, worker, next, error, failure, plannedAt } = job;
    const own = [...listOf(job), plannedAt];
    yield [key, number, attempt, worker, error, failure, own, next && listOf(next)];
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

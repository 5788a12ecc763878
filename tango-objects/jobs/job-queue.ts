/** The keys of the jobs that wait, in the order in which they are taken: by priority, time and number. */
import type { JobEntry } from './job-entry.ts';

const PAGE_JOBS_MAX = 256;

/** Neighbours of one priority, at least one. In columns, so that a job takes 16 bytes. */
interface Page {
  readonly priority: number;
  readonly keys: string[];
  readonly times: number[];
}

export class JobQueue {
  size = 0;
  readonly #pages: Page[] = [];
  readonly #numberOf: (key: string) => number;

  /** `numberOf` is asked about jobs in the queue that are due at the same time as another one. */
  constructor(numberOf: (key: string) => number) {
    this.#numberOf = numberOf;
  }

  /** The queue must not change meanwhile. */
  *keys(): Iterable<string> {
    for (const { keys } of this.#pages) yield* keys;
  }

  /** When the next job is due; Infinity: none waits. */
  firstDue(): number {
    let first = Number.POSITIVE_INFINITY;
    for (let at = 0; at < this.#pages.length; at = this.#nextPriority(at)) {
      first = Math.min(first, this.#pages[at].times[0]);
    }
    return first;
  }

  /** Of the highest priority that has a job due, the longest due. */
  next(now: number): string | undefined {
    for (let at = 0; at < this.#pages.length; at = this.#nextPriority(at)) {
      if (this.#pages[at].times[0] <= now) return this.#pages[at].keys[0];
    }
    return undefined;
  }

  add(job: JobEntry<unknown>): void {
    const pages = this.#pages;
    const { priority } = job.terms;
    this.size++;
    let at = this.#pageOf(job);
    if (at < 0 || pages[at].priority !== priority) at++;
    const page = pages.at(at);
    if (page?.priority !== priority) {
      pages.splice(at, 0, { priority, keys: [job.key], times: [job.dueAt] });
      return;
    }
    const row = countWhile(page.keys.length, (i) => this.#isUpTo(page, i, job));
    page.keys.splice(row, 0, job.key);
    page.times.splice(row, 0, job.dueAt);
    if (page.keys.length <= PAGE_JOBS_MAX) return;
    pages.splice(at, 1, partOf(page, 0, PAGE_JOBS_MAX / 2), partOf(page, PAGE_JOBS_MAX / 2));
  }

  /** The job is in the queue. */
  delete(job: JobEntry<unknown>): void {
    const pages = this.#pages;
    this.size--;
    const at = pages[0].keys[0] === job.key ? 0 : this.#pageOf(job);
    const { priority, keys, times } = pages[at];
    const row = keys.indexOf(job.key, times.indexOf(job.dueAt));
    keys.splice(row, 1);
    times.splice(row, 1);
    const before = at > 0 ? pages[at - 1] : undefined;
    if (before?.priority === priority && before.keys.length + keys.length <= PAGE_JOBS_MAX / 2) {
      before.keys.push(...keys.splice(0));
      before.times.push(...times);
    }
    if (keys.length === 0) pages.splice(at, 1);
  }

  /** The last page that does not begin behind the job; -1: there is none. */
  #pageOf(job: JobEntry<unknown>): number {
    return countWhile(this.#pages.length, (i) => this.#isUpTo(this.#pages[i], 0, job)) - 1;
  }

  /** Whether the row comes before the job, or is its own. */
  #isUpTo({ priority, keys, times }: Page, row: number, job: JobEntry<unknown>): boolean {
    const order = job.terms.priority - priority || times[row] - job.dueAt;
    return (order || this.#numberOf(keys[row]) - job.number) <= 0;
  }

  /** The first page of a lower priority than this one. */
  #nextPriority(at: number): number {
    const pages = this.#pages;
    return countWhile(pages.length, (i) => pages[i].priority >= pages[at].priority);
  }
}

/** A copy, which has no room to spare. */
function partOf({ priority, keys, times }: Page, from: number, to?: number): Page {
  return { priority, keys: keys.slice(from, to), times: times.slice(from, to) };
}

/** A binary search for the first index that fails the test. It begins at the end, where most jobs belong. */
function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0;
  for (let high = length, at = high - 1; low < high; at = (low + high) >> 1) {
    if (test(at)) low = at + 1;
    else high = at;
  }
  return low;
}

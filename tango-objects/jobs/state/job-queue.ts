/**
 * A priority queue of the keys of waiting jobs, ordered by priority (highest first), due time and job
 * number. It is a sorted list that is split into pages, so an insertion moves only one page's elements, and
 * has the time and memory costs that docs/reference/jobs.md promises.
 */
import { countWhile } from '../../../common/binary-search.ts';

/** What a queue reads of a job. */
export interface Queued {
  readonly key: string;
  readonly number: number;
  readonly dueAt: number;
  readonly terms: { readonly priority: number };
}

/** Limits the elements that an add or a take moves, whatever the backlog (docs/reference/jobs.md#limits). */
const PAGE_JOBS_MAX = 256;

/** One or more consecutive jobs of the same priority. Parallel arrays limit the cost to 16 bytes per job. */
interface Page {
  readonly priority: number;
  readonly keys: string[];
  /** The due time of each key. */
  readonly times: number[];
}

export class JobQueue {
  size = 0;
  readonly #pages: Page[] = [];
  readonly #numberOf: (key: string) => number;

  /**
   * @param numberOf Returns the number of a queued job. It breaks ties between jobs with the same due time.
   */
  constructor(numberOf: (key: string) => number) {
    this.#numberOf = numberOf;
  }

  /** The highest priority, or undefined if the queue is empty. */
  get topPriority(): number | undefined {
    return this.#pages[0]?.priority;
  }

  /** Iterates over the keys in order. The queue must not change during the iteration. */
  *keys(): Iterable<string> {
    for (const { keys } of this.#pages) yield* keys;
  }

  /** Returns the earliest due time, or Infinity if the queue is empty. */
  firstDue(): number {
    let first = Number.POSITIVE_INFINITY;
    for (let at = 0; at < this.#pages.length; at = this.#nextPriority(at)) {
      first = Math.min(first, this.#pages[at].times[0]);
    }
    return first;
  }

  /**
   * Returns the key of the due job with the highest priority and, within that priority, the earliest time.
   */
  next(now: number): string | undefined {
    for (let at = 0; at < this.#pages.length; at = this.#nextPriority(at)) {
      if (this.#pages[at].times[0] <= now) return this.#pages[at].keys[0];
    }
    return undefined;
  }

  /**
   * Appends to `keys` each key that next() returns at some time: the first job of a priority, unless a job
   * with a higher priority is due as early.
   */
  addContenders(keys: string[]): void {
    let earliest = Number.POSITIVE_INFINITY;
    for (let at = 0; at < this.#pages.length; at = this.#nextPriority(at)) {
      const page = this.#pages[at];
      if (page.times[0] >= earliest) continue;
      earliest = page.times[0];
      keys.push(page.keys[0]);
    }
  }

  add(job: Queued): void {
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
    const row = countWhile(page.keys.length, (i) => this.#isAtOrBefore(page, i, job));
    page.keys.splice(row, 0, job.key);
    page.times.splice(row, 0, job.dueAt);
    if (page.keys.length <= PAGE_JOBS_MAX) return;
    pages.splice(at, 1, slicePage(page, 0, PAGE_JOBS_MAX / 2), slicePage(page, PAGE_JOBS_MAX / 2));
  }

  /** Removes a job, which must be in the queue. Merges its page into the previous page if both are small. */
  delete(job: Queued): void {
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

  /** Returns the index of the last page that starts at or before the job, or -1 if there is no such page. */
  #pageOf(job: Queued): number {
    return countWhile(this.#pages.length, (i) => this.#isAtOrBefore(this.#pages[i], 0, job)) - 1;
  }

  /** Returns true if the row sorts before the job or is the job's own row. */
  #isAtOrBefore({ priority, keys, times }: Page, row: number, job: Queued): boolean {
    const order = job.terms.priority - priority || times[row] - job.dueAt;
    return (order || this.#numberOf(keys[row]) - job.number) <= 0;
  }

  /** Returns the index of the first page whose priority is lower than the priority of page `at`. */
  #nextPriority(at: number): number {
    const pages = this.#pages;
    if (pages[at + 1]?.priority !== pages[at].priority) return at + 1;
    return countWhile(pages.length, (i) => pages[i].priority >= pages[at].priority);
  }
}

/** Copies a range of a page. The new arrays have no spare capacity, which saves memory. */
function slicePage({ priority, keys, times }: Page, from: number, to?: number): Page {
  return { priority, keys: keys.slice(from, to), times: times.slice(from, to) };
}

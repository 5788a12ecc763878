/**
 * Collects the data that the dashboard shows about objects; one such collection is a "survey". Objects that
 * are open in this thread are read directly. For other objects, within the limits below, the survey builds
 * private views ("copies") from the log, so the dashboard also works in a thread that has opened nothing.
 * docs/operations/dashboard.md states the limits.
 */
import { firstOf } from '../../runtime/objects/base/inspection.ts';
import { UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { Copies, type ListedObject, listObjects } from '../../runtime/objects/history/copies.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import { type ObjectId, streamOf } from '../../runtime/objects/records/record.ts';
import { countChanges } from '../../runtime/stats/object-stats.ts';
import type { Sizes, StateSizes } from '../../runtime/stats/state-sizes.ts';
import { BUILT_IN_TYPES, type TypeDescriptor } from '../built-in-types.ts';
import type { JobInfo, JobStats } from '../jobs/state/job-types.ts';
import { TangoJobs } from '../jobs/tango-jobs.ts';
import type { LockHolder } from '../lock/lock-hold.ts';
import { LockTable } from '../lock/lock-table.ts';
import { ReplicatedMap } from '../map/replicated-map.ts';
import { elementsOf, isHidden, isLockTable, openView, readIfAvailable } from './object-info.ts';

// docs/operations/dashboard.md states these limits.
/** The most rows in the panel of objects. */
const OBJECTS_MAX = 50;
/** The most rows in the panel of locks. */
const LOCKS_MAX = 20;
/** How many held locks are searched for the longest queues. */
const LOCKS_SEARCHED_MAX = 2000;
/** The most job queues in the panel of jobs. */
const JOB_OBJECTS_MAX = 20;
/** How many jobs are shown per state. */
const JOBS_MAX = 5;
/** Limits on the objects that are copied only to count their elements: their number and their total bytes. */
const [COUNTED_MAX, COUNTED_BYTES_MAX] = [200, 8 * 2 ** 20];

/** The names of the types whose objects have a page of entries. */
export const MAP_TYPE_NAMES = typeNames(({ type }) => type.prototype instanceof ReplicatedMap);
/** The names of the types that are copied to count their elements. Jobs are copied for their own panel. */
const COUNTED_TYPE_NAMES = typeNames(
  ({ type, countElements }) => countElements !== undefined && type !== TangoJobs,
);

export interface ObjectRow extends ListedObject {
  readonly bytes: number;
  readonly elements: number | undefined;
  /** Changes per second since the previous survey, estimated from a sample of the log's entries. */
  readonly changes: number;
}

export interface LockRow {
  readonly name: string;
  readonly holders: readonly LockHolder[];
  readonly waiting: number;
}

export interface JobsRow extends JobStats {
  readonly name: string;
  readonly isPaused: boolean;
  /** Sample jobs: the latest failed jobs, some running jobs, and the first waiting jobs. */
  readonly samples: Readonly<Record<'failed' | 'running' | 'waiting', readonly JobSample[]>>;
}

export interface JobSample extends JobInfo<unknown> {
  readonly progress?: unknown;
}

/** The rows that fit in a panel. */
export interface Rows<R> {
  readonly rows: readonly R[];
  readonly hasMore: boolean;
}

export interface Survey {
  /** The total size of all object states, in bytes. */
  readonly used: number;
  readonly objects: Rows<ObjectRow>;
  readonly locks: Rows<LockRow>;
  readonly jobs: Rows<JobsRow>;
}

export class ObjectSurvey {
  readonly #context: HistoryContext;
  readonly #sizes: StateSizes;
  readonly #copies: Copies;
  /** The tail and the time of the previous survey, from which the rates of change are computed. */
  #before: { readonly tail: number; readonly ms: number } | undefined;

  constructor(context: HistoryContext, sizes: StateSizes) {
    this.#sizes = sizes;
    this.#context = context;
    this.#copies = new Copies(context, { typeOf: ({ id }) => context.hosted.typeOf(id) });
  }

  /**
   * Takes a survey. Calls must not overlap. Does not wait for the cluster, because the dashboard matters
   * most when the cluster is unreachable.
   */
  async collect(): Promise<Survey> {
    const context = this.#context;
    context.openState.check();
    const current = { tail: context.client.tail(), ms: context.client.context.now() };
    const before = this.#before ?? current;
    this.#before = current;
    const counts = await context.run(countChanges(context, before.tail, current.tail));
    context.openState.check();
    const sizes = await this.#sizes.read();
    await this.#copies.follow((all) => this.#toCopy(all, sizes));
    const all = listObjects(context);
    const objects = all
      .filter((object) => !isHidden(object))
      .map((object) => ({
        ...object,
        bytes: sizes.bytes.get(object.id) ?? 0,
        elements: readIfAvailable(() => elementsOf(this.#view(object.id))),
        changes:
          (1000 * (counts.get(streamOf(object.id)) ?? 0)) / Math.max(1, current.ms - before.ms),
      }))
      .sort((a, b) => b.changes - a.changes || b.bytes - a.bytes);
    const table = all.find(isLockTable);
    const jobs = all.filter(isJobs);
    return {
      used: sizes.used,
      objects: firstRows(objects, OBJECTS_MAX),
      locks: firstRows(
        readIfAvailable(() => lockRows(table && this.#view(table.id))) ?? [],
        LOCKS_MAX,
      ),
      jobs: {
        rows: firstOf(jobs, JOB_OBJECTS_MAX).flatMap(
          ({ id }) => readIfAvailable(() => jobsRow(this.#view(id))) ?? [],
        ),
        hasMore: jobs.length > JOB_OBJECTS_MAX,
      },
    };
  }

  #view(object: ObjectId): unknown {
    return openView(this.#context, object) ?? this.#copies.view(object)?.object;
  }

  /** Selects what to copy, if it is not open here: the locks, the shown job queues, and objects to count. */
  #toCopy(all: readonly ListedObject[], sizes: Sizes): ListedObject[] {
    const hasNoView = ({ id }: ListedObject): boolean => openView(this.#context, id) === undefined;
    const shown = [...all.filter(isLockTable), ...firstOf(all.filter(isJobs), JOB_OBJECTS_MAX)];
    const counted: ListedObject[] = [];
    let left = COUNTED_BYTES_MAX;
    for (const object of all.filter(hasNoView)) {
      const bytes = sizes.bytes.get(object.id) ?? 0;
      if (!COUNTED_TYPE_NAMES.includes(object.type) || bytes > left) continue;
      left -= bytes;
      if (counted.push(object) === COUNTED_MAX) break;
    }
    return [...shown.filter(hasNoView), ...counted];
  }
}

function typeNames(matches: (descriptor: TypeDescriptor<unknown>) => boolean): readonly string[] {
  return BUILT_IN_TYPES.filter(matches).map(({ type }) => type.typeName);
}

function isJobs({ type }: ListedObject): boolean {
  return type === TangoJobs.typeName;
}

function lockRows(table: unknown): LockRow[] {
  if (!(table instanceof LockTable)) return [];
  return firstOf(table.held(), LOCKS_SEARCHED_MAX)
    .map((name) => ({ name, holders: table.holders(name), waiting: table.waiting(name) }))
    .filter(({ name, holders }) => holders.length > 0 && name !== UPGRADES_NAME)
    .sort((a, b) => b.waiting - a.waiting);
}

function jobsRow(jobs: unknown): JobsRow | undefined {
  if (!(jobs instanceof TangoJobs)) return undefined;
  const stats = jobs.stats();
  const waiting = firstOf(jobs.iterate('waiting'), JOBS_MAX);
  const running = firstOf(jobs.list('running'), JOBS_MAX).map((job) => {
    return { ...job, progress: jobs.get(job.key)?.progress };
  });
  const failed = firstOf(jobs.list('failed').reverse(), JOBS_MAX);
  return {
    name: jobs.name,
    isPaused: jobs.isPaused,
    ...stats,
    samples: { failed, running, waiting },
  };
}

/** Returns the first `limit` rows, sorted by name so that they do not jump around between refreshes. */
function firstRows<R extends { readonly name: string }>(all: readonly R[], limit: number): Rows<R> {
  const rows = all.slice(0, limit).sort((a, b) => (a.name < b.name ? -1 : 1));
  return { rows, hasMore: all.length > limit };
}

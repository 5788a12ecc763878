/** Implements `tango.metrics()` in the Prometheus text format, version 0.0.4 (docs/operations/metrics.md). */
import { checkKeys } from '../../common/arguments.ts';
import { typeNameOf } from '../../runtime/objects/base/object-type.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import type { TangoStats } from '../../runtime/stats/tango-stats.ts';
import type { JobStats } from '../jobs/state/job-types.ts';
import { TangoJobs } from '../jobs/tango-jobs.ts';
import { checkLabels, familyText, type Sample } from './metrics-text.ts';
import { elementsOf, readIfAvailable } from './object-info.ts';

/** The most objects in each metric about jobs or elements (docs/operations/metrics.md). */
const OBJECTS_MAX = 100;
const JOB_STATES = ['waiting', 'running', 'failed'] as const;
const RESERVED_LABELS = ['object', 'class', 'state'];

/** The options of {@link Tango.metrics}. */
export interface MetricsOptions {
  /**
   * Labels to add to every sample, such as `{ log: 'orders' }`, so that {@link mergeMetrics} can combine
   * several logs. A name consists of ASCII letters, digits and `_`, and must not start with a digit or
   * `__`. The names `object`, `class`, `state`, `le` and `quantile` are reserved. A value is any non-empty
   * string, and is escaped.
   * @default No labels.
   */
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

export function metricsText(
  context: HistoryContext,
  stats: TangoStats,
  options: MetricsOptions,
): string {
  checkKeys('metrics', options, ['labels']);
  const { labels = {} } = options;
  const common = checkLabels(labels, RESERVED_LABELS);
  context.openState.check();
  const { memory, all, attached, disk, cluster, processes, backupStepAt = 0 } = stats;
  const { queues, elements } = objectSamples(context);
  const jobs = queues.flatMap(({ object, stats }) =>
    JOB_STATES.map((state) => ({ labels: { object, state }, value: stats[state] })),
  );
  const perQueue = (read: (queue: Queue) => number): Sample[] =>
    queues.map((queue) => ({ labels: { object: queue.object }, value: read(queue) }));
  const family = (suffix: string, help: string, values: number | readonly Sample[]): string => {
    const samples = typeof values === 'number' ? [{ labels: {}, value: values }] : values;
    const labelled = samples.map((one) => ({ ...one, labels: { ...common, ...one.labels } }));
    return familyText(`tangolog_${suffix}`, help, labelled);
  };
  return [
    family('memory_used_bytes', 'Total size of the states of all objects, in bytes.', memory.used),
    family('memory_limit_bytes', 'Maximum total size of the objects, in bytes.', memory.limit),
    family('appends_total', 'Entries that this process has appended.', all.appends),
    family(
      'conflicts_total',
      'Transaction attempts that failed because of a conflict.',
      all.conflicts,
    ),
    family('cache_hits_total', 'Blocks of large maps that were found in a cache.', all.cacheHits),
    family(
      'cache_misses_total',
      'Blocks of large maps that were read into a cache.',
      all.cacheMisses,
    ),
    family('threads', 'Threads that are attached.', attached),
    family(
      'processes',
      'Processes that have the log open.',
      processes?.length ?? cluster?.processes ?? 1,
    ),
    family('disk_behind', 'Log positions that are not yet on disk.', disk?.behind ?? 0),
    family('backup_step_timestamp_seconds', 'Time of the last backup step.', backupStepAt / 1000),
    family('jobs', 'Jobs by their state.', jobs),
    family(
      'jobs_finished_total',
      'Jobs that have finished.',
      perQueue(({ totals }) => totals.finished),
    ),
    family(
      'jobs_failed_total',
      'Jobs that have failed permanently.',
      perQueue(({ totals }) => totals.failed),
    ),
    family(
      'jobs_oldest_due_seconds',
      'Time since the oldest waiting job became due, in seconds.',
      perQueue(({ stats }) => stats.lateMs / 1000),
    ),
    family('object_elements', 'Elements of the largest open objects.', elements),
  ].join('');
}

/** What the metrics report about one job queue. `value` is its number of jobs. */
interface Queue {
  readonly object: string;
  readonly value: number;
  readonly stats: JobStats;
  readonly totals: ReturnType<TangoJobs['totals']>;
}

function objectSamples({ hosted }: HistoryContext): { queues: Queue[]; elements: Sample[] } {
  const queues: Queue[] = [];
  const elements: Sample[] = [];
  for (const { object: view, name: object, type } of hosted.byId.values()) {
    readIfAvailable(() => {
      const value = elementsOf(view);
      if (value === undefined) return;
      elements.push({ labels: { object, class: typeNameOf(type) }, value });
      if (!(view instanceof TangoJobs)) return;
      queues.push({ object, value, stats: view.stats(), totals: view.totals() });
    });
  }
  return { queues: largest(queues), elements: largest(elements) };
}

/** Returns the OBJECTS_MAX items with the highest values. Sorts `items` in place. */
function largest<T extends { readonly value: number }>(items: T[]): T[] {
  return items.sort((a, b) => b.value - a.value).slice(0, OBJECTS_MAX);
}

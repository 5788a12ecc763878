/**
 * Measures the heap usage and the longest event-loop pause while many expiring map entries or delayed jobs
 * are added. Maps are also measured without expiry, for comparison. The experiment then advances the clock
 * so that everything is due at once, and measures deleting the entries and processing the jobs.
 */
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { open, type TangoJobs, type TangoMap, type TangoSortedMap } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { latencySpread, rateResult, spreadOf } from '../../harness/measure.ts';

const TTL_MS = 3_600_000;
const BATCH_SIZE = 250;
const POLL_MS = 10;

const parameters = {
  logMib: { quick: 32, full: 1024 },
  kinds: { quick: ['map', 'jobs'], default: ['map', 'jobs'], full: ['map', 'sorted map', 'jobs'] },
  entries: { quick: 10_000, full: 1_000_000 },
  /** The number of due jobs that are processed. */
  jobsDone: { quick: 500, full: 100_000 },
} as const;

type Labels = { readonly kind: string; readonly entries: number; readonly expires: boolean };
type AnyMap = TangoMap | TangoSortedMap;

export const experiment: Experiment<typeof parameters> = {
  name: 'expiry',
  title: 'Entries that expire',
  description: 'Memory use and event-loop pauses with a million expiring entries or delayed jobs.',
  parameters,
  async run({ logMib, kinds, entries, jobsDone }, report) {
    for (const kind of kinds) {
      for (const expires of kind === 'jobs' ? [true] : [false, true]) {
        await using tango = await open({ logBytes: logMib * MIB, link: 'direct' });
        const labels = { kind, entries, expires };
        if (kind === 'jobs')
          await measureJobs(await tango.jobs('m'), Math.min(jobsDone, entries), labels, report);
        else
          await measureMap(
            await (kind === 'map' ? tango.map('m') : tango.sortedMap('m')),
            labels,
            report,
          );
        // Drop the object now, or it might be collected while the next case measures its memory.
        await tango.drop('m');
      }
    }
  },
};

async function measureMap(map: AnyMap, labels: Labels, report: Report): Promise<void> {
  const options = labels.expires ? { ttlMs: TTL_MS } : undefined;
  await load((key, value) => map.set(key, value, options), labels, report);
  if (!labels.expires) return;
  await withClockAdvanced(async () => {
    const startMs = performance.now();
    if (!map.keys().next().done) throw new Error('a read returned an expired entry');
    report.add(latencySpread('first read of a backlog', [performance.now() - startMs], labels));
    const ms = await timeAndReportPauses('sweep', labels, report, async () => {
      while (map.size > 0) await setTimeout(POLL_MS);
    });
    const rounds = [(labels.entries * 1000) / ms];
    report.add(rateResult('sweep', 'entries/s', { ...spreadOf(rounds), rounds }, labels));
  });
}

async function measureJobs(
  jobs: TangoJobs,
  count: number,
  labels: Labels,
  report: Report,
): Promise<void> {
  await load((key, value) => jobs.add(value, { key, delayMs: TTL_MS }), labels, report);
  const stop = new AbortController();
  let done = 0;
  const work = () => jobs.work(() => ++done >= count && stop.abort(), { signal: stop.signal });
  const rounds = [
    (count * 1000) /
      (await withClockAdvanced(() => timeAndReportPauses('work', labels, report, work))),
  ];
  report.add(rateResult('work', 'ops/s', { ...spreadOf(rounds), rounds }, labels));
}

async function load(
  add: (key: string, value: number) => Promise<unknown>,
  labels: Labels,
  report: Report,
): Promise<void> {
  const before = heapBytes();
  await timeAndReportPauses('load', labels, report, async () => {
    for (let from = 0; from < labels.entries; from += BATCH_SIZE) {
      const length = Math.min(BATCH_SIZE, labels.entries - from);
      await Promise.all(Array.from({ length }, (_, i) => add(`entry-${from + i}`, i)));
      await setImmediate();
    }
  });
  report.add({ name: 'memory', unit: 'bytes', value: heapBytes() - before, parameters: labels });
}

/**
 * Runs `work` with `Date.now` advanced in this thread, so that all entries have expired and all jobs are
 * due.
 */
async function withClockAdvanced<T>(work: () => Promise<T>): Promise<T> {
  const { now } = Date;
  Date.now = () => now() + TTL_MS;
  try {
    return await work();
  } finally {
    Date.now = now;
  }
}

/**
 * Resolves to the duration of `work` in milliseconds. A pause is the time between two calls of a 1 ms
 * interval timer. Reports the longest pause, the garbage collection time within that pause, and the longest
 * pause after subtracting garbage collection time.
 */
async function timeAndReportPauses(
  name: string,
  labels: Labels,
  report: Report,
  work: () => Promise<void>,
): Promise<number> {
  const collections: PerformanceEntry[] = [];
  const observer = new PerformanceObserver((list) => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });
  const ticks = [performance.now()];
  const timer = setInterval(() => ticks.push(performance.now()), 1);
  try {
    await work();
    const workMs = performance.now() - ticks[0];
    // Pauses and collections are reported in later ticks.
    await setTimeout(POLL_MS);
    const pauses = ticks.slice(1).map((end, i) => {
      const within = collections.filter(
        ({ startTime }) => startTime >= ticks[i] && startTime < end,
      );
      return { ms: end - ticks[i], gcMs: within.reduce((sum, { duration }) => sum + duration, 0) };
    });
    const longest = pauses.reduce((max, pause) => (pause.ms > max.ms ? pause : max));
    const withoutGcMs = pauses.reduce((max, { ms, gcMs }) => Math.max(max, ms - gcMs), 0);
    report.add(latencySpread(`${name}, pause`, [longest.ms], labels));
    report.add(latencySpread(`${name}, collector in that pause`, [longest.gcMs], labels));
    report.add(latencySpread(`${name}, pause without collector`, [withoutGcMs], labels));
    return workMs;
  } finally {
    clearInterval(timer);
    observer.disconnect();
  }
}

/** Collects garbage and returns the bytes that the heap still uses. */
function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}

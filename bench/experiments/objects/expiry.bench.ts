/**
 * Measures the heap usage and the longest event-loop pause while many expiring map entries or delayed jobs
 * are added. Maps are also measured without expiry, for comparison. The experiment then advances the clock
 * so that everything is due at once, and measures deleting the entries and processing the jobs.
 */
import { setTimeout } from 'node:timers/promises';
import { open, type Tango, TangoMap } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { latencySpread, rateResult, spreadOf } from '../../harness/measure.ts';
import { addAll, addEach, collectGarbage, timed } from './elements.ts';

const TTL_MS = 3_600_000;
const POLL_MS = 10;

const parameters = {
  logMib: { quick: 32, full: 1024 },
  kinds: { quick: ['map', 'jobs'], default: ['map', 'jobs'], full: ['map', 'sorted map', 'jobs'] },
  entries: { quick: 10_000, full: 1_000_000 },
  /** The number of due jobs that are processed. */
  jobsDone: { quick: 500, full: 100_000 },
} as const;

type Labels = { readonly kind: string; readonly entries: number; readonly expires: boolean };

/** One log, and the labels of its results. */
interface Case {
  readonly tango: Tango;
  readonly labels: Labels;
  readonly report: Report;
}

export const experiment: Experiment<typeof parameters> = {
  name: 'expiry',
  title: 'Entries that expire',
  description: 'Memory use and event-loop pauses with a million expiring entries or delayed jobs.',
  parameters,
  async run({ logMib, kinds, entries, jobsDone }, report) {
    for (const kind of kinds) {
      for (const expires of kind === 'jobs' ? [true] : [false, true]) {
        await using tango = await open({ logBytes: logMib * MIB, link: 'direct' });
        const one = { tango, labels: { kind, entries, expires }, report };
        await (kind === 'jobs' ? measureJobs(one, Math.min(jobsDone, entries)) : measureMap(one));
        // Drop the object now, or it might be collected while the next case measures its memory.
        await tango.drop('m');
      }
    }
  },
};

async function measureMap(one: Case): Promise<void> {
  const { tango, labels, report } = one;
  const map = await (labels.kind === 'map' ? tango.map('m') : tango.sortedMap('m'));
  const options = labels.expires ? { ttlMs: TTL_MS } : undefined;
  await load(one, (key, value) => map.set(key, value, options));
  if (map.size !== labels.entries) throw new Error(`entries are missing: size=${map.size}`);
  if (!labels.expires) return;
  await withClockAdvanced(async () => {
    const workOf = watchLog(tango, 1);
    const startMs = performance.now();
    if (!map.keys().next().done) throw new Error('a read returned an expired entry');
    const readMs = performance.now() - startMs;
    report.add(latencySpread('first read of a backlog', [readMs], labels), workOf(1));
    await measurePhase(one, 'sweep', 'entries/s', async () => {
      // Unlike `size`, this counts the entries that the sweep has yet to delete.
      while (TangoMap.storedCountOf(map) > 0) await setTimeout(POLL_MS);
      return labels.entries;
    });
  });
}

async function measureJobs(one: Case, count: number): Promise<void> {
  const jobs = await one.tango.jobs('m');
  await load(one, (key, value) => jobs.add(value, { key, delayMs: TTL_MS }));
  const stop = new AbortController();
  let done = 0;
  const work = () => jobs.work(() => ++done >= count && stop.abort(), { signal: stop.signal });
  await withClockAdvanced(() => measurePhase(one, 'work', 'ops/s', () => work().then(() => done)));
}

async function load(one: Case, add: (key: string, value: number) => Promise<unknown>) {
  const { labels: parameters, report } = one;
  const before = collectGarbage();
  const work = await measurePhase(one, 'load', undefined, async () => {
    await addAll(
      addEach((n) => add(`entry-${n}`, n)),
      parameters.entries,
    );
    return parameters.entries;
  });
  report.add({ name: 'memory', unit: 'bytes', value: collectGarbage() - before, parameters }, work);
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

/** Reports the pauses of `run`, which resolves to its operations, and its rate if there is a `unit`. */
async function measurePhase(
  { tango, labels, report }: Case,
  name: string,
  unit: string | undefined,
  run: () => Promise<number>,
) {
  const workOf = watchLog(tango, 1);
  let count = 0;
  const { ms, pauseMs, gcMs, withoutGcMs } = await timed(async () => (count = await run()));
  const work = workOf(count);
  report.add(latencySpread(`${name}, pause`, [pauseMs], labels), work);
  report.add(latencySpread(`${name}, collector in that pause`, [gcMs], labels), work);
  report.add(latencySpread(`${name}, pause without collector`, [withoutGcMs], labels), work);
  if (unit) report.add(rateResult(name, unit, spreadOf([(count * 1000) / ms]), labels), work);
  return work;
}

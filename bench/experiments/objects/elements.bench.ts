/**
 * Measures how fast large objects are loaded, checkpointed and opened from the checkpoint, and how long
 * each step blocks the event loop.
 *
 *   main thread ── 250 elements, a tick, … ──▶ log             load
 *               ── checkpoint() ──▶ log ──▶ another thread      open from the checkpoint
 *
 * A pause is the longest time between two event-loop ticks, from perf_hooks.monitorEventLoopDelay with a
 * resolution of 1 ms. Every measurement uses a new log, and smaller sizes are measured several times.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { latencySpread, rateResult, spreadOf } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/round-threads.ts';
import { KINDS, type Kind, load, type Timing, timed } from './elements.ts';
import { ELEMENTS_WORKER, type OpenerData, type OpenerRequest } from './elements-worker.ts';

/** Large objects get fewer rounds (at least one), so that elements × rounds stays within this number. */
const ELEMENTS_MAX = 1_000_000;

const parameters = {
  logMib: { quick: 32, full: 1024 },
  kinds: { quick: ['map', 'queue'], default: ['map', 'sorted map', 'list', 'queue'], full: KINDS },
  elements: { quick: [3000], default: [1_000_000], full: [10_000, 100_000, 1_000_000] },
  rounds: { quick: 1, full: 5 },
} as const;

interface Measured {
  readonly load: Timing;
  readonly checkpoint: Timing;
  readonly open: Timing;
  readonly bytes: number;
}

export const experiment: Experiment<typeof parameters> = {
  name: 'elements',
  title: 'Large objects',
  description:
    'Loading, checkpointing and opening up to a million elements, with the longest pause.',
  parameters,
  async run({ logMib, kinds, elements, rounds }, report) {
    for (const kind of kinds) {
      for (const count of elements) {
        const roundCount = Math.max(1, Math.min(rounds, Math.floor(ELEMENTS_MAX / count)));
        const measured: Measured[] = [];
        for (let i = 0; i < roundCount; i++)
          measured.push(await measure(logMib * MIB, kind, count));
        reportResults(report, kind, count, measured);
      }
    }
    report.note(
      'A pause is the longest time between two event-loop ticks of the working thread ' +
        '(perf_hooks.monitorEventLoopDelay, resolution 1 ms).',
    );
  },
};

async function measure(logBytes: number, kind: Kind, elements: number): Promise<Measured> {
  collectGarbage();
  await using tango = await open({ logBytes, link: 'direct', compaction: false });
  const loaded = await timed(() => load(tango, kind, elements));
  const before = tango.stats().thread.appendedBytes;
  const checkpoint = await timed(() => tango.checkpoint());
  const bytes = tango.stats().thread.appendedBytes - before;
  const data: OpenerData = { handle: tango.handle, kind, elements };
  await using threads = await RoundThreads.start<OpenerRequest>(ELEMENTS_WORKER, [data]);
  const [ms] = await threads.ask(['open']);
  const [pauseMs] = await threads.ask(['pause']);
  return { load: loaded, checkpoint, open: { ms, pauseMs }, bytes };
}

/** Collects the garbage of the previous log, so that it does not cause a pause in the next measurement. */
function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

function reportResults(
  report: Report,
  kind: Kind,
  elements: number,
  measured: readonly Measured[],
): void {
  const labels = { kind, elements };
  for (const step of ['load', 'checkpoint', 'open'] as const) {
    const times = measured.map((round) => round[step]);
    const rates = times.map(({ ms }) => (elements * 1000) / ms);
    const rate = { ...spreadOf(rates), rounds: rates };
    report.add(rateResult(step, 'elements/s', rate, labels));
    const pauses = times.map(({ pauseMs }) => pauseMs);
    report.add(latencySpread(`${step}, pause`, pauses, labels));
  }
  const bytes = spreadOf(measured.map((round) => round.bytes)).median;
  report.add({ name: 'size of the checkpoint', unit: 'bytes', value: bytes, parameters: labels });
}

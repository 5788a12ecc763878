/**
 * Measures how fast large objects are loaded, checkpointed and opened from the checkpoint, and how long
 * each step blocks the event loop.
 *
 *   main thread ── 250 elements, a tick, … ──▶ log             load
 *               ── checkpoint() ──▶ log ──▶ another thread      open from the checkpoint
 *
 * A pause is the longest time between two calls of a 1 ms timer. Every measurement uses a new log, and
 * smaller sizes are measured several times.
 */
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { sumOfWork, watchLog } from '../../harness/evidence.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { latencySpread, rateResult, spreadOf } from '../../harness/measure.ts';
import { collectGarbage, KINDS, type Kind, load, openInNewThread, timed } from './elements.ts';

/** Large objects get fewer rounds (at least one), so that elements × rounds stays within this number. */
const ELEMENTS_MAX = 1_000_000;

const parameters = {
  logMib: { quick: 32, full: 1024 },
  kinds: { quick: ['map', 'queue'], default: ['map', 'sorted map', 'list', 'queue'], full: KINDS },
  elements: { quick: [3000], default: [1_000_000], full: [10_000, 100_000, 1_000_000] },
  rounds: { quick: 1, full: 5 },
} as const;

type Measured = Awaited<ReturnType<typeof measure>>;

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
      'A pause is the longest time between two calls of a 1 ms timer in the working thread.',
    );
  },
};

async function measure(logBytes: number, kind: Kind, elements: number) {
  collectGarbage();
  await using tango = await open({ logBytes, link: 'direct', compaction: false });
  const workOf = watchLog(tango, 1);
  const loaded = await timed(() => load(tango, kind, elements));
  const before = tango.stats().thread.appendedBytes;
  const checkpoint = await timed(() => tango.checkpoint());
  const bytes = tango.stats().thread.appendedBytes - before;
  const opened = await openInNewThread({ handle: tango.handle, kind, elements });
  return { load: loaded, checkpoint, open: opened, bytes, ...workOf(elements) };
}

function reportResults(report: Report, kind: Kind, elements: number, measured: Measured[]): void {
  const work = sumOfWork(measured);
  const labels = { kind, elements };
  for (const step of ['load', 'checkpoint', 'open'] as const) {
    const times = measured.map((round) => round[step]);
    const rates = times.map(({ ms }) => (elements * 1000) / ms);
    report.add(rateResult(step, 'elements/s', spreadOf(rates), labels), work);
    const pauses = times.map(({ pauseMs }) => pauseMs);
    report.add(latencySpread(`${step}, pause`, pauses, labels), work);
  }
  const bytes = spreadOf(measured.map((round) => round.bytes)).median;
  const size = { name: 'size of the checkpoint', unit: 'bytes', value: bytes, parameters: labels };
  report.add(size, work);
}

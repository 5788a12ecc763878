/**
 * Measures whether the cost of an operation depends on a size that should not affect it. Each operation is
 * timed in two logs, which differ tenfold in one dimension, such as the number of objects.
 *
 *   log with size N      ── operation ──▶ cost ┐
 *   log with size 10 N   ── operation ──▶ cost ┴▶ ratio: 1 if the size does not matter
 */
import { open } from '../../../index.ts';
import { sumOfWork, watchLog } from '../../harness/evidence.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { type Rounds, spreadOf } from '../../harness/measure.ts';
import { CASES, type GrowthCase, LOG_OPTIONS } from './growth-cases.ts';

const SIZE_FACTOR = 10;
const NANOSECONDS_PER_MS = 1e6;

/** The value of each dimension is N, its size in the smaller log. */
const parameters = {
  objects: { quick: 5, full: 500 },
  checkpoints: { quick: 2, full: 50 },
  entries: { quick: 100, full: 20_000 },
  keys: { quick: 20, full: 1000 },
  updates: { quick: 5, full: 400 },
  transactions: { quick: 10, full: 1000 },
  entryKib: { quick: 64, full: 1024 },
  warmUp: { quick: 0, full: 3 },
  rounds: { quick: 1, full: 9 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'growth',
  title: 'Cost by size',
  description: 'How much slower an operation gets when an unrelated size grows tenfold.',
  parameters,
  async run(values, report) {
    for (const growthCase of CASES)
      await measure(growthCase, values[growthCase.dimension], values, report);
  },
};

/** Alternates between the two sizes, so that drift of the machine and code warm-up affect both equally. */
async function measure(growthCase: GrowthCase, size: number, rounds: Rounds, report: Report) {
  const { name, dimension, options = () => ({}), prepare } = growthCase;
  const sizes = [size, size * SIZE_FACTOR];
  await using small = await open({ ...LOG_OPTIONS, ...options(sizes[0]) });
  await using large = await open({ ...LOG_OPTIONS, ...options(sizes[1]) });
  const timed = [await prepare(small, sizes[0]), await prepare(large, sizes[1])];
  const watchers = [small, large].map((tango) => watchLog(tango, 1));
  const costs: number[][] = [[], []];
  for (let round = 0; round < rounds.warmUp + rounds.rounds; round++) {
    for (const [i, time] of timed.entries()) {
      const ms = await time();
      if (round >= rounds.warmUp) costs[i].push(ms * NANOSECONDS_PER_MS);
    }
  }
  const [smallCost, largeCost] = costs.map((samples) => spreadOf(samples).median);
  const details = { details: { N: smallCost, '10 N': largeCost }, detailsUnit: 'ns' };
  const result = {
    name,
    unit: '×',
    value: largeCost / smallCost,
    parameters: { [dimension]: size },
  };
  const work = watchers.map((workOf) => workOf(rounds.warmUp + rounds.rounds));
  report.add({ ...result, ...details }, sumOfWork(work));
}

/**
 * Measures what an open dashboard costs the thread that serves it. That thread runs transactions, in
 * alternating rounds with and without a viewer.
 *
 *   main thread   ── transactions, and one dashboard update per second ──▶
 *   viewer        ── GET /events ─────────────┤  nothing  ├── GET /events ──
 */
import { open } from '../../../index.ts';
import { ratioOf } from '../../compare/ratio.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { callFor, measureRate, rateResult, spreadOf } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/threads.ts';
import type { ViewerRequest } from './dashboard-viewer-worker.ts';

const VIEWER = new URL('./dashboard-viewer-worker.js', import.meta.url);

const parameters = {
  /** Each pair is one round with a viewer and one round without. */
  pairs: { quick: 2, default: 10, full: 40 },
  /** The duration of a round. Use whole seconds, because the dashboard updates once per second. */
  ms: { quick: 50, full: 2000 },
  /** The number of transactions in flight. */
  underWay: { quick: 16, full: 64 },
  keys: { quick: 100, full: 10_000 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'dashboard',
  title: 'Overhead of the dashboard',
  description:
    'Transaction rate of the thread that serves the dashboard, with and without a viewer.',
  parameters,
  async run(values, report) {
    await using tango = await open();
    const { url } = await tango.dashboard();
    await using viewer = await RoundThreads.start<ViewerRequest>(VIEWER, [{}]);
    const { ms, underWay: window, keys } = values;
    const map = await tango.map<number, number>('map');
    const increment = (key: number) =>
      tango.transact(() => void map.set(key, (map.get(key) ?? 0) + 1));
    const workOf = watchLog(tango, 1);
    let transactions = 0;
    const runRound = async (): Promise<number> => {
      const round = () => callFor({ ms, window }, (n) => increment(n % keys));
      const { median, operations } = await measureRate(round, { warmUp: 0, rounds: 1 });
      transactions += operations;
      return median;
    };
    // Warm up the code before the first viewer connects.
    await runRound();
    const unwatched: number[] = [];
    const watched: number[] = [];
    let updates = 0;
    for (let pair = 0; pair < values.pairs; pair++) {
      // Alternate which kind of round comes first.
      for (const isWatched of pair % 2 === 0 ? [false, true] : [true, false]) {
        const received = isWatched ? viewer.ask([{ url, ms }]) : [0];
        (isWatched ? watched : unwatched).push(await runRound());
        updates += (await received)[0];
      }
    }
    if (updates === 0 && ms >= 1000) throw new Error('the viewer received no update');
    const result = rateResult('transactions', 'transactions/s', spreadOf(watched), {});
    const peers = { 'nobody looks': spreadOf(unwatched).median };
    report.add({ ...result, peers }, workOf(transactions));
    report.note(`The viewer received ${updates} updates in ${values.pairs} rounds.`);
    report.note(describeCost(unwatched, watched));
  },
};

/** Compares adjacent rounds, so that slow drift of the machine cancels out. */
function describeCost(unwatched: readonly number[], watched: readonly number[]): string {
  const ratios = watched.map((rate, pair) => rate / unwatched[pair]);
  // Comparing the ratios with a list of ones yields their geometric mean and its confidence interval.
  const { ratio, interval } = ratioOf(
    ratios.map(() => 1),
    ratios,
  );
  const percentLost = (fraction: number): string => `${(100 * (1 - fraction)).toFixed(1)} %`;
  const cost = `A viewer reduces the transaction rate by ${percentLost(ratio)}`;
  if (interval === undefined) return `${cost}, but there are too few rounds to be sure.`;
  const { low, high } = interval;
  return `${cost} (95 % confidence interval: ${percentLost(high)} to ${percentLost(low)}).`;
}

/**
 * What it costs a thread that its log is looked at: rounds with a page open and rounds without one, in
 * turn, while the thread that serves the page makes transactions.
 *
 *   main thread   ── transactions, and a look at the log each second ──▶
 *   viewer        ── GET /events ─────────────┤  nothing  ├── GET /events ──
 */
import { open, type Tango } from '../../../index.ts';
import { ratioOf } from '../../compare/ratio.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { rateResult, spreadOf } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/round-threads.ts';
import type { ViewerOrder } from './dashboard-viewer-worker.ts';

const VIEWER = new URL('./dashboard-viewer-worker.js', import.meta.url);

const parameters = {
  /** Each a round with a viewer and one without. */
  pairs: { quick: 2, full: 40 },
  /** Of a round. Whole seconds: the log is looked at once in each. */
  ms: { quick: 50, full: 2000 },
  underWay: { quick: 16, full: 64 },
  keys: { quick: 100, full: 10_000 },
} as const;

type Values = { readonly [Name in keyof typeof parameters]: number };

export const experiment: Experiment<typeof parameters> = {
  name: 'dashboard',
  title: 'Looking at a log',
  description: 'Transactions of the thread that serves the dashboard, with a viewer and without.',
  parameters,
  async run(values, report) {
    await using tango = await open();
    const { url } = await tango.dashboard();
    await using viewer = await RoundThreads.start<ViewerOrder>(VIEWER, [{}]);
    const transact = await transactions(tango, values);
    // The code is compiled before the first viewer.
    await transact();
    const alone: number[] = [];
    const watched: number[] = [];
    let looks = 0;
    for (let pair = 0; pair < values.pairs; pair++) {
      // Each comes first as often as the other.
      for (const isWatched of pair % 2 === 0 ? [false, true] : [true, false]) {
        const shown = isWatched ? viewer.ask([{ url, ms: values.ms }]) : [0];
        (isWatched ? watched : alone).push(await transact());
        looks += (await shown)[0];
      }
    }
    const rate = { ...spreadOf(watched), rounds: watched };
    const peers = { 'nobody looks': spreadOf(alone).median };
    report.add({ ...rateResult('transactions', 'transactions/s', rate, {}), peers });
    report.note(`The viewer was shown the log ${looks} times in ${values.pairs} rounds.`);
    report.note(costOf(alone, watched));
  },
};

/** Of rounds that are neighbours: what changes slowly on the machine is in both. */
function costOf(alone: readonly number[], watched: readonly number[]): string {
  const shares = watched.map((rate, pair) => rate / alone[pair]);
  const { ratio, interval } = ratioOf(
    shares.map(() => 1),
    shares,
  );
  const percent = (share: number): string => `${(100 * (1 - share)).toFixed(1)} %`;
  const cost = `A viewer costs ${percent(ratio)} of the transactions`;
  if (interval === undefined) return `${cost}, as far as so few rounds can tell.`;
  const { low, high } = interval;
  return `${cost}: with 95 % confidence from ${percent(high)} to ${percent(low)}.`;
}

/** What is returned makes transactions for a round, and resolves to how many a second. */
async function transactions(
  tango: Tango,
  { ms, underWay, keys }: Values,
): Promise<() => Promise<number>> {
  const map = await tango.map<number, number>('map');
  let made = 0;
  const one = async (endMs: number): Promise<void> => {
    do {
      const key = made++ % keys;
      await tango.transact(() => void map.set(key, (map.get(key) ?? 0) + 1));
    } while (performance.now() < endMs);
  };
  return async () => {
    const before = made;
    const startMs = performance.now();
    await Promise.all(Array.from({ length: underWay }, () => one(startMs + ms)));
    return ((made - before) * 1000) / (performance.now() - startMs);
  };
}

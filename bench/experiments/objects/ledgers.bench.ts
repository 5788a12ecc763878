/**
 * Measures appends and reads of 4 KiB ledger entries, as the paper does for TangoBK (Tango, section 6.3).
 *
 *   thread 0 ── append, append, … ──▶ its own ledger
 *   thread 1 ── the same, or reads the ledger of thread 0
 *
 * The limit is the rate of the same appends and reads on the bare log. The paper reports more than 200,000
 * writes of 4 KB per second on a log of 18 nodes. Between rounds, the ledgers are deleted and the bare log
 * is trimmed. Compaction runs during the rounds, as it would in an application.
 *
 * This is not a workload, because a round is a fixed number of appends: a timed load would fill the log.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { type Rate, type Rounds, rateResult } from '../../harness/measure.ts';
import { measureThreads, RoundThreads } from '../../harness/round-threads.ts';
import type { LedgerClientData, LedgerOrder } from './ledger-bench-worker.ts';

const WORKER = new URL(
  `./ledger-bench-worker${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);
/** A time limit that is never reached, because a round ends after its last append. */
const MS_MAX = 60_000;

const parameters = {
  logMib: { quick: 32, full: 256 },
  entryBytes: { quick: 4096, full: 4096 },
  writers: { quick: [1, 2], full: [1, 2] },
  windows: { quick: [0, 64], full: [0, 1, 64] },
  appends: { quick: 100, full: 5000 },
  readMs: { quick: 5, full: 200 },
  // Enough warm-up rounds to touch every page of the log.
  warmUp: { quick: 1, full: 10 },
  rounds: { quick: 1, full: 5 },
} as const;

interface Plan extends Rounds {
  readonly logMib: number;
  readonly entryBytes: number;
  readonly writers: readonly number[];
  readonly windows: readonly number[];
  readonly appends: number;
  readonly readMs: number;
}

interface Measured {
  /** Keyed by writer count and window. */
  readonly appends: ReadonlyMap<string, Rate>;
  readonly reads: Rate;
}

export const experiment: Experiment<typeof parameters> = {
  name: 'ledgers',
  title: 'Ledgers of 4 KiB entries',
  description: 'TangoBK: ledger appends by 1 and 2 writers, and reads, compared with the bare log.',
  parameters,
  async run(values, report) {
    const bare = await measure(values, true);
    const ledgers = await measure(values, false);
    for (const writers of values.writers) {
      for (const window of values.windows) {
        const key = [writers, window].join();
        const call = window === 0 ? 'blocking' : 'awaited';
        const labels = { writers, call, window: Math.max(1, window) };
        const rate = ledgers.appends.get(key) as Rate;
        const limit = bare.appends.get(key)?.median ?? Number.NaN;
        report.add({ ...rateResult('append', 'appends/s', rate, labels), limit });
      }
    }
    const reads = rateResult('read', 'reads/s', ledgers.reads, { entries: values.appends });
    report.add({ ...reads, limit: bare.reads.median });
    report.note(
      'The limits are the same appends, with the same window, and the same reads on the bare log. ' +
        'The paper, with 18 nodes: more than 200,000 writes of 4 KB per second (Tango, section 6.3).',
    );
  },
};

async function measure(plan: Plan, isBare: boolean): Promise<Measured> {
  const { logMib, entryBytes, appends, windows } = plan;
  await using tango = await open({
    logBytes: logMib * MIB,
    link: 'direct',
    compaction: !isBare,
  });
  const data: LedgerClientData = { handle: tango.handle, entryBytes, isBare };
  const most = Math.max(...plan.writers);
  await using threads = await RoundThreads.start<LedgerOrder>(WORKER, Array(most).fill(data));
  const reset = async (): Promise<void> => {
    if (isBare) await tango.log.trimPrefix(tango.log.tailSync());
    await threads.ask(Array(most).fill({ what: 'start anew', ms: 0, window: 0 }));
  };
  await reset();
  const measured = new Map<string, Rate>();
  for (const writers of plan.writers) {
    for (const window of windows) {
      const order: LedgerOrder = { what: 'append', window, ms: MS_MAX, callsMax: appends };
      const orders = Array<LedgerOrder>(writers).fill(order);
      measured.set([writers, window].join(), await measureThreads(threads, orders, plan, reset));
    }
  }
  return { appends: measured, reads: await measureReads(threads, plan) };
}

/** Measures how fast the last thread reads the entries that the first thread has written. */
async function measureReads(
  threads: RoundThreads<LedgerOrder>,
  { appends, readMs: ms, writers, warmUp, rounds }: Plan,
): Promise<Rate> {
  await threads.ask([{ what: 'append', window: 64, ms: MS_MAX, callsMax: appends }]);
  const read: LedgerOrder = { what: 'read', window: 0, ms };
  const rest: LedgerOrder = { what: 'rest', window: 0, ms: 0 };
  const orders = [...Array<LedgerOrder>(Math.max(...writers) - 1).fill(rest), read];
  return await measureThreads(threads, orders, { warmUp: Math.min(1, warmUp), rounds });
}

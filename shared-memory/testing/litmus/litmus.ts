/**
 * Litmus tests on real threads. Two workers run the two sides of a tiny program simultaneously, thousands
 * of times on fresh words. The observed outcomes are then compared with a table of allowed outcomes.
 *
 *     const tally = await runLitmus('two writers, one slot', 50_000);
 *     assert.equal(findProblems(tally, {
 *       'OK WRITTEN': 'acceptable: the first side wins',
 *       'WRITTEN OK': 'acceptable: the second side wins',
 *       'OK OK': 'FORBIDDEN: two winners',
 *     }), []);
 *
 * A run with only one outcome is also reported as a problem, because the two sides did not actually race.
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { IS_LONG } from '../amounts.ts';
import { within } from '../within.ts';
import { GATE_BYTES } from './gate.ts';
import { type LitmusProgramName, litmusPrograms } from './litmus-programs.ts';

const WORKER = new URL(
  `./litmus-worker${extname(fileURLToPath(import.meta.url))}`,
  import.meta.url,
);
const BUDGET_MS = IS_LONG ? 1000 : 100;
const RUNS_MAX = 40;
const TIMEOUT_MS = 20_000;
const PAGE_WORDS = 1024;

/** The `workerData` for one side of a litmus program. */
export interface LitmusTask {
  readonly program: LitmusProgramName;
  readonly side: 0 | 1;
  readonly rounds: number;
  readonly gate: SharedArrayBuffer;
  readonly memory: SharedArrayBuffer;
  /** No further round begins after this many milliseconds, since other processes may want the cores. */
  readonly budgetMs: number;
  /** This side's observation for each round, followed by the number of rounds. Read after it has exited. */
  readonly seen: SharedArrayBuffer;
}

/** How often each outcome occurred. */
export type LitmusTally = ReadonlyMap<string, number>;

/** What each outcome means; it starts with `acceptable` or `FORBIDDEN`. */
export type LitmusTable = Readonly<
  Record<string, `acceptable: ${string}` | `FORBIDDEN: ${string}`>
>;

/**
 * Runs a program from litmus-programs.ts in two workers, for up to `rounds` rounds or a time budget. It
 * repeats the run until `enough` accepts the outcomes, at most RUNS_MAX times, because on a busy machine
 * the two sides may not run simultaneously for a while.
 */
export async function runLitmus(
  program: LitmusProgramName,
  rounds: number,
  enough: (tally: LitmusTally) => boolean = (tally) => tally.size > 1,
): Promise<LitmusTally> {
  const sum = new Map<string, number>();
  for (let run = 0; run < RUNS_MAX; run++) {
    for (const [outcome, count] of await runOnce(program, rounds)) {
      sum.set(outcome, (sum.get(outcome) ?? 0) + count);
    }
    if (enough(sum)) break;
  }
  return sum;
}

async function runOnce(program: LitmusProgramName, rounds: number): Promise<LitmusTally> {
  const shared = {
    program,
    rounds,
    budgetMs: BUDGET_MS,
    gate: new SharedArrayBuffer(GATE_BYTES),
    memory: litmusPrograms[program].allocate(rounds),
  };
  // Touches every page: a page fault in the middle of a round would decide who is first.
  const touched = new Int32Array(shared.memory);
  for (let word = 0; word < touched.length; word += PAGE_WORDS) Atomics.or(touched, word, 0);
  const seenBySide = await Promise.all([
    runSide({ ...shared, side: 0, seen: new SharedArrayBuffer((rounds + 1) * 4) }),
    runSide({ ...shared, side: 1, seen: new SharedArrayBuffer((rounds + 1) * 4) }),
  ]);
  const tally = new Map<string, number>();
  const done = seenBySide[0][rounds];
  for (let round = 0; round < done; round++) {
    const outcome = litmusPrograms[program].describe(seenBySide[0][round], seenBySide[1][round]);
    tally.set(outcome, (tally.get(outcome) ?? 0) + 1);
  }
  return tally;
}

async function runSide(task: LitmusTask): Promise<Int32Array> {
  const worker = new Worker(WORKER, { workerData: task });
  try {
    // `once` rejects when the worker throws.
    await within(TIMEOUT_MS, `side ${task.side} of '${task.program}'`, once(worker, 'exit'));
  } finally {
    await worker.terminate();
  }
  return new Int32Array(task.seen);
}

/** Lists the outcomes that the table does not allow. The list is empty if the test has passed. */
export function findProblems(tally: LitmusTally, table: LitmusTable): string[] {
  const problems: string[] = [];
  for (const [outcome, count] of tally) {
    const meaning = table[outcome] ?? 'FORBIDDEN: not in the table';
    if (meaning.startsWith('FORBIDDEN')) problems.push(`${count} x '${outcome}': ${meaning}`);
  }
  if (tally.size < 2) problems.push(`the sides have not raced: only '${[...tally.keys()]}'`);
  return problems;
}

/** The tally as text, for the output of a test that failed. */
export function showTally(tally: LitmusTally): string {
  return [...tally].map(([outcome, count]) => `${outcome}: ${count}`).join(', ');
}

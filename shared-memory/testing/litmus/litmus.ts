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
 * A round is a race only if both sides are running at that moment. Sides that take turns also produce several
 * outcomes, but cannot show a reordering. So each side gets its own cores, and a test continues until it has
 * counted enough races.
 */
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { IS_LONG } from '../amounts.ts';
import { within } from '../within.ts';
import { GATE_BYTES } from './gate.ts';
import { type LitmusProgramName, litmusPrograms } from './litmus-programs.ts';

const WORKER = new URL(`./litmus-worker${extname(import.meta.filename)}`, import.meta.url);
const BUDGET_MS = IS_LONG ? 1000 : 100;
const RACES_MIN = 10_000;
const RUNS_MAX = 40;
const TIMEOUT_MS = 100_000;
const PAGE_WORDS = 1024;

/** Two threads cannot race on one core, so the tests are skipped there. */
export const CAN_RACE = availableParallelism() > 1;

/** The `workerData` for one side of a litmus program. */
export interface LitmusTask {
  readonly program: LitmusProgramName;
  readonly side: 0 | 1;
  readonly rounds: number;
  readonly gate: SharedArrayBuffer;
  readonly memory: SharedArrayBuffer;
  /** The run ends before its last round once it has lasted `budgetMs` and has had `racesMin` races. */
  readonly budgetMs: number;
  readonly racesMin: number;
  /** One word, in which side 0 counts the races. Read after it has exited. */
  readonly races: SharedArrayBuffer;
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
 * Runs a program from litmus-programs.ts in two workers, for up to `rounds` rounds. It repeats the run until
 * there have been RACES_MIN races and `enough` accepts the outcomes, and rejects after RUNS_MAX runs.
 */
export async function runLitmus(
  program: LitmusProgramName,
  rounds: number,
  enough: (tally: LitmusTally) => boolean = (tally) => tally.size > 1,
): Promise<LitmusTally> {
  const sum = new Map<string, number>();
  let races = 0;
  for (let runs = 0; runs < RUNS_MAX; runs++) {
    const run = await runOnce(program, rounds);
    for (const [outcome, count] of run.tally) sum.set(outcome, (sum.get(outcome) ?? 0) + count);
    races += run.races;
    if (races >= RACES_MIN && enough(sum)) return sum;
  }
  throw new Error(
    `the program had too few races or outcomes: races=${races} outcomes=${showTally(sum)}`,
  );
}

async function runOnce(
  program: LitmusProgramName,
  rounds: number,
): Promise<{ tally: LitmusTally; races: number }> {
  const shared = {
    program,
    rounds,
    budgetMs: BUDGET_MS,
    racesMin: RACES_MIN,
    races: new SharedArrayBuffer(4),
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
  return { tally, races: new Int32Array(shared.races)[0] };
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

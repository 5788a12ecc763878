/**
 * Runs the steps of the page in rounds. A round measures every store once for every row. The samples of a
 * row are therefore minutes apart, and their range includes the drift of the machine's speed.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Round, type Step, type StepResults, sampleOf } from './page-plan.ts';

/** With five samples each, the ranges of two equally fast stores are disjoint in 1 of 126 rows. */
export const ROUNDS = 5;
/** These rounds always run, and include the slow steps. With fewer, one disturbance would move a median. */
const ROUNDS_MIN = 3;
/** A further round starts only if it should end within this time. That leaves a margin to 40 minutes. */
const SECONDS_MAX = 39 * 60;

/** The results of a step, and its duration including the start of its process. */
export type StepRun = StepResults & { readonly seconds: number };
export type RunStep = (step: Step, round: number) => Promise<StepRun>;

/**
 * Runs up to `count` rounds. Each complete step is saved in `folder`, and a later call does not repeat it.
 * Rejects as soon as a step lacks a value, unless a peer has failed. `seconds` includes the saved steps.
 */
export async function runRounds(
  steps: readonly Step[],
  count: number,
  folder: string,
  run: RunStep,
): Promise<{ rounds: Round[]; seconds: number }> {
  const rounds: Round[] = [];
  let [seconds, furtherSeconds] = [0, 0];
  for (let number = 1; number <= count; number++) {
    const isFurther = number > ROUNDS_MIN;
    const due = steps.filter(({ isSlow }) => !(isSlow && isFurther));
    if (due.length === 0 || (isFurther && seconds + furtherSeconds > SECONDS_MAX)) break;
    const round: Record<string, StepRun> = {};
    let withoutSlow = 0;
    for (const step of due) {
      const measured = await runOnce(step, number, folder, run);
      round[step.line] = measured;
      seconds += measured.seconds;
      if (!step.isSlow) withoutSlow += measured.seconds;
    }
    rounds.push(round);
    furtherSeconds = Math.max(furtherSeconds, withoutSlow);
  }
  return { rounds, seconds };
}

async function runOnce(step: Step, round: number, folder: string, run: RunStep): Promise<StepRun> {
  const plan = JSON.stringify([step.parameters, step.rows.map(({ peers }) => peers)]);
  const hash = createHash('sha1').update(plan).digest('hex').slice(0, 8);
  const saved = join(folder, `${round}-${step.experiment}-${hash}.json`);
  if (existsSync(saved)) return JSON.parse(readFileSync(saved, 'utf8'));
  const measured = await run(step, round);
  for (const row of step.rows) sampleOf(row, measured);
  // A kill must not leave half a file under the final name.
  writeFileSync(`${saved}.new`, JSON.stringify(measured, null, 2));
  renameSync(`${saved}.new`, saved);
  return measured;
}

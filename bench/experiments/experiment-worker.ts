/** The task of the process pool: runs one experiment in a new process. */

import { type ExperimentRun, runExperiment, type Size } from '../harness/experiment.ts';
import { findExperiment } from './experiments.ts';

export interface ExperimentTask {
  readonly name: string;
  readonly size: Size;
<<<<<<< HEAD
  readonly parameters?: ExperimentRun['parameters'] | undefined;
=======
  readonly share: number;
>>>>>>> try35
}

// Exit if the parent is gone, because the results could not be delivered.
process.once('disconnect', () => process.exit(1));

<<<<<<< HEAD
export default async function runTask({ name, size, parameters }: ExperimentTask) {
  const experiment = findExperiment(name);
  if (experiment === undefined) throw new Error(`unknown experiment: name=${name}`);
  return await runExperiment(experiment, size, (status) => process.send?.(status), parameters);
=======
export default async function runTask(task: ExperimentTask): Promise<ExperimentRun> {
  const { name, size, share } = task;
  const experiment = findExperiment(name);
  if (experiment === undefined) throw new Error(`unknown experiment: name=${name}`);
  return await runExperiment(experiment, size, (status) => process.send?.(status), share);
>>>>>>> try35
}

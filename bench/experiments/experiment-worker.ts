/** The task of the process pool: runs one experiment in a new process. */

import { type ExperimentRun, runExperiment, type Size } from '../harness/experiment.ts';
import { findExperiment } from './experiments.ts';

export interface ExperimentTask {
  readonly name: string;
  readonly size: Size;
  readonly parameters?: ExperimentRun['parameters'] | undefined;
  readonly share: number;
}

// Exit if the parent is gone, because the results could not be delivered.
process.once('disconnect', () => process.exit(1));

export default async function runTask(task: ExperimentTask): Promise<ExperimentRun> {
  const { name, size, parameters, share } = task;
  const experiment = findExperiment(name);
  if (experiment === undefined) throw new Error(`unknown experiment: name=${name}`);
  const progress = (status: string) => process.send?.(status);
  return await runExperiment(experiment, size, progress, parameters, share);
}

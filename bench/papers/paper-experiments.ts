/** The registry of the papers' experiments. */

import { show } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { corfuExperiments } from './corfu-experiments.ts';
import type { PaperExperiment } from './paper-experiment.ts';
import { tangoExperiments } from './tango-experiments.ts';

export const paperExperiments: readonly PaperExperiment[] = [
  ...corfuExperiments,
  ...tangoExperiments,
];

/** Finds an experiment by name, ignoring case. Throws a UsageError if there is none. */
export function paperExperiment(name: string): PaperExperiment {
  const wanted = name.toUpperCase();
  const found = paperExperiments.find((one) => one.name === wanted);
  if (found !== undefined) return found;
  throw new UsageError(
    `unknown experiment, expected one of C1 to C10 and T1 to T14: experiment=${show(name)}`,
  );
}

/** All experiments of the papers, and how one is found. */

import { UsageError } from '../../cli/text/option-values.ts';
import { show } from '../../common/arguments.ts';
import { corfuExperiments } from './corfu-experiments.ts';
import type { PaperExperiment } from './paper-experiment.ts';
import { tangoExperiments } from './tango-experiments.ts';

export const paperExperiments: readonly PaperExperiment[] = [
  ...corfuExperiments,
  ...tangoExperiments,
];

/** In capitals or not. Throws UsageError. */
export function paperExperiment(name: string): PaperExperiment {
  const wanted = name.toUpperCase();
  const found = paperExperiments.find((one) => one.name === wanted);
  if (found !== undefined) return found;
  throw new UsageError(
    `the experiments of the papers are C1 to C10 and T1 to T14: experiment=${show(name)}`,
  );
}

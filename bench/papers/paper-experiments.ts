/** The registry of the papers' experiments. */

import { show } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { corfuExperiments } from './corfu-experiments.ts';
import { corfuValues } from './corfu-values.ts';
import type { PaperExperiment, PaperSeries } from './paper-experiment.ts';
import { tangoExperiments } from './tango-experiments.ts';
import { tangoValues } from './tango-values.ts';

export const paperExperiments: readonly PaperExperiment[] = [
  ...corfuExperiments,
  ...tangoExperiments,
];

/** The papers' published results, which reports show next to local results. */
export const paperValues: readonly PaperSeries[] = [...corfuValues, ...tangoValues];

/** Finds an experiment by name, ignoring case. Throws a UsageError if there is none. */
export function paperExperiment(name: string): PaperExperiment {
  const wanted = name.toUpperCase();
  const found = paperExperiments.find((one) => one.name === wanted);
  if (found !== undefined) return found;
  throw new UsageError(
    `the papers have no such experiment: experiment=${show(name)}; choose from C1 to C10 and T1 to T14`,
  );
}

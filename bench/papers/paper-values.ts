/**
 * The papers' published results, which reports show next to local results. `C…` is CORFU and `T…` is Tango.
 * The experiments are numbered as in docs/internals/papers.md.
 */
import { corfuValues } from './corfu-values.ts';
import type { PaperSeries } from './paper-series.ts';
import { tangoValues } from './tango-values.ts';

export type { PaperSeries } from './paper-series.ts';

export const paperValues: readonly PaperSeries[] = [...corfuValues, ...tangoValues];

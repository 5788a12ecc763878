/**
 * What the papers measured, as data: a report shows it beside our figures. `C…` is CORFU, `T…` is Tango, and
 * the numbers are those of the experiments in docs/internals/papers.md.
 */
import { corfuValues } from './corfu-values.ts';
import type { PaperSeries } from './paper-series.ts';
import { tangoValues } from './tango-values.ts';

export type { PaperSeries } from './paper-series.ts';

export const paperValues: readonly PaperSeries[] = [...corfuValues, ...tangoValues];

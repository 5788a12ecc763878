/**
 * Writes `report.html`, a self-contained file that loads no other resources.
 *
 *   a sweep, a model, experiments ──▶ plots (`Figure` in plot.ts) ──▶ page with uPlot and the code of page/
 */
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Constant } from '../papers/paper-experiment.ts';
import { paperExperiments } from '../papers/paper-experiments.ts';
import { paperValues } from '../papers/paper-values.ts';
import type { RunFile } from '../sweep/run-file.ts';
import { knobFigure } from './knob-figure.ts';
import { loadFigure } from './load-figure.ts';
import { summarizeRun } from './measured-run.ts';
import { type PaperParts, paperFigure } from './paper-figure.ts';
import { percentileFigure } from './percentile-figure.ts';
import { reportPage } from './report-page.ts';
import { timelineFigure } from './timeline-figure.ts';

/** The results that a paper's experiment has in addition to a sweep, or instead of one. */
export interface ReportParts extends Omit<PaperParts, 'compared'> {
  readonly constants?: readonly Constant[];
}

/** Writes the report into `folder`, where the run's histograms are. Replaces an old report atomically. */
export async function writeReport(
  folder: string,
  file: RunFile,
  parts: ReportParts = {},
): Promise<void> {
  const run = summarizeRun(folder, file);
  const { compared = [] } = paperExperiments.find(({ name }) => name === file.paper) ?? {};
  const ofSweep =
    run.points.length === 0
      ? []
      : [timelineFigure(run), loadFigure(run), knobFigure(run), percentileFigure(run)];
  const figures = [paperFigure(run, paperValues, { ...parts, compared }), ...ofSweep];
  const page = await reportPage(
    run,
    figures.filter((figure) => figure !== undefined),
    parts,
  );
  const path = join(folder, 'report.html');
  await writeFile(`${path}.new`, page);
  await rename(`${path}.new`, path);
}

/**
 * The output folder of a sweep. It is updated after each trial, and its files are replaced atomically:
 *
 *   results.csv      one row per trial
 *   run.json         everything except the histograms (RunFile)
 *   timeline.csv     only for the workload `failover`
 *   histograms/      <point>-<repeat>-<name>.hgrm, percentiles in microseconds
 *   report.html      written at the end
 *
 * The papers' experiments add model.csv, constants.txt and experiments.json.
 */

import { access, constants, mkdir, readdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeFromCompressedBase64 } from 'hdr-histogram-js';
import { type Cell, CsvWriter } from '../../common/text/csv.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { makeFolder } from '../../runtime/store/files/disk-folder.ts';
import type { RunFile, RunTrial } from './run-file.ts';
import type { PlannedTrial } from './trial-runner.ts';

/** The CSV column of `Point.rate`. It is empty at full speed. */
export const TARGET_COLUMN = 'target_rate_per_s';
const HISTOGRAMS = 'histograms';
/** The rows of an .hgrm file for each halving of the distance to 100 %, as in the HdrHistogram tools. */
const TICKS_PER_HALF_DISTANCE = 5;
const NS_PER_US = 1000;

export class ResultsFolder {
  readonly path: string;
  readonly csv: CsvWriter;

  private constructor(path: string, escapesFormulas?: boolean) {
    this.path = path;
    this.csv = new CsvWriter(escapesFormulas);
  }

  /** Creates the folder. Throws a UsageError if it is not empty or cannot be created. */
  static async create(path: string, escapesFormulas?: boolean): Promise<ResultsFolder> {
    let isEmpty: boolean;
    try {
      makeFolder(path);
      await access(path, constants.W_OK);
      isEmpty = (await readdir(path)).length === 0;
    } catch (error) {
      throw new UsageError(`--out must be a writable folder: ${(error as Error).message}`);
    }
    if (!isEmpty) throw new UsageError(`--out must be a new or an empty folder: --out=${path}`);
    return new ResultsFolder(path, escapesFormulas);
  }

  /** Writes the histograms of a trial. Resolves to their paths relative to the folder, by histogram name. */
  async addHistograms(
    { point, repeat }: PlannedTrial,
    histograms: Readonly<Record<string, string>>,
  ): Promise<Record<string, string>> {
    const files: Record<string, string> = {};
    await mkdir(join(this.path, HISTOGRAMS), { recursive: true });
    for (const [name, encoded] of Object.entries(histograms)) {
      const file = `${HISTOGRAMS}/${point}-${repeat}-${name}.hgrm`;
      await writeFile(join(this.path, file), percentilesOf(encoded));
      files[name] = file;
    }
    return files;
  }

  /** Rewrites the files that describe the run. */
  async write(run: RunFile): Promise<void> {
    const timeline = timelineRows(run.trials);
    if (timeline.length > 1) await this.replace('timeline.csv', this.csv.format(timeline));
    await this.replace('results.csv', this.csv.format(resultRows(run)));
    await this.replace('run.json', `${JSON.stringify(run, null, 2)}\n`);
  }

  /** Replaces a file atomically, so that a reader never sees a partial file. */
  async replace(name: string, text: string): Promise<void> {
    const path = join(this.path, name);
    await writeFile(`${path}.new`, text);
    await rename(`${path}.new`, path);
  }
}

function percentilesOf(encoded: string): string {
  const histogram = decodeFromCompressedBase64(encoded);
  return histogram.outputPercentileDistribution(TICKS_PER_HALF_DISTANCE, NS_PER_US);
}

/** Returns the rows of results.csv. Knobs are named in snake case, and a failed trial has no metrics. */
function resultRows({ points, trials }: Pick<RunFile, 'points' | 'trials'>): Cell[][] {
  const knobs = namesOf(points.map((point) => point.knobs));
  const metrics = namesOf(trials.map((trial) => trial.figures));
  const columns = knobs.map((name) =>
    name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
  );
  const heads = [
    'workload',
    ...columns,
    'point',
    'repeat',
    ...metrics,
    TARGET_COLUMN,
    'other_load',
    'is_still_rising',
    'warmed_up_ms',
  ];
  return [
    heads,
    ...trials.map(({ point, repeat, figures, otherLoad, warmUp }) => [
      points[point].workload,
      ...knobs.map((name) => points[point].knobs[name]),
      point,
      repeat,
      ...metrics.map((name) => figures[name]),
      points[point].rate,
      otherLoad,
      warmUp?.rule === 'steady' ? Number(warmUp.isRising) : undefined,
      warmUp?.ms,
    ]),
  ];
}

function timelineRows(trials: readonly RunTrial[]): Cell[][] {
  const rows = trials.flatMap(({ point, repeat, timeline = [] }) =>
    timeline.map(({ ms, operations, event }) => [point, repeat, ms, operations, event]),
  );
  return [['point', 'repeat', 'end_ms', 'operations', 'event'], ...rows];
}

/**
 * Returns the distinct keys of all records. Each key is inserted after the key that precedes it in the first
 * record that has it.
 */
export function namesOf(records: readonly object[]): string[] {
  const names: string[] = [];
  for (const record of records) {
    let before = -1;
    for (const name of Object.keys(record)) {
      const at = names.indexOf(name);
      if (at < 0) names.splice(before + 1, 0, name);
      before = at < 0 ? before + 1 : at;
    }
  }
  return names;
}

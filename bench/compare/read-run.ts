/** Reads and validates the run.json in the folder of a sweep. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { show } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { loadWorkloads } from '../sweep/load-workloads.ts';
import { RUN_FORMAT, type RunFile } from '../sweep/run-file.ts';
import { pointOf } from '../workloads/workload.ts';

/** Rejects with a UsageError if the file is missing, unreadable, damaged or in another format. */
export async function readRun(folder: string): Promise<RunFile> {
  const path = join(folder, 'run.json');
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const message =
      code === 'ENOENT' || code === 'ENOTDIR'
        ? `${show(folder)} is not the folder of a sweep: it has no run.json`
        : `${path} cannot be read: ${code}`;
    throw new UsageError(message);
  }
  const run = parse(text);
  if (!isObject(run)) throw new UsageError(`${path} is damaged: it is not a JSON object`);
  if (run.format !== RUN_FORMAT) {
    const found = run.format === undefined ? 'none' : show(run.format);
    throw new UsageError(
      `${path} has an unsupported format: expected ${RUN_FORMAT}, found ${found}`,
    );
  }
  const problem = describeInvalidField(run);
  if (problem !== undefined) throw new UsageError(`${path} is damaged: ${problem}`);
  return withAllKnobs(run as unknown as RunFile);
}

/** Fills in default values for the knobs that a run from an older version does not have. */
async function withAllKnobs(run: RunFile): Promise<RunFile> {
  const workloads = await loadWorkloads();
  const points = run.points.map((point) => {
    const workload = workloads.find(({ name }) => name === point.workload);
    return workload === undefined ? point : pointOf(workload, point.knobs);
  });
  return { ...run, points };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Checks the fields that a comparison reads. Returns the first problem, or undefined if there is none. */
function describeInvalidField(run: Readonly<Record<string, unknown>>): string | undefined {
  const { machine, seconds, coreToCoreNs, points, trials } = run;
  if (!isObject(machine) || typeof machine.processor !== 'string' || !isNumber(machine.cores)) {
    return 'the field "machine" is missing or invalid';
  }
  if (!isNumber(seconds) || !isNumber(coreToCoreNs))
    return 'the field "seconds" or "coreToCoreNs" is not a number';
  const isPoint = (one: unknown): boolean =>
    isObject(one) && typeof one.workload === 'string' && isObject(one.knobs);
  if (!Array.isArray(points) || !points.every(isPoint))
    return 'the field "points" is missing or invalid';
  const isTrial = (one: unknown): boolean =>
    isObject(one) && isObject(one.figures) && points[one.point as number] !== undefined;
  if (!Array.isArray(trials) || !trials.every(isTrial))
    return 'the field "trials" is missing or invalid';
  return undefined;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value);
}

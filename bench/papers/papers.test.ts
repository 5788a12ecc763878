import { readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { CsvWriter } from '../../common/text/csv.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory, thrownBy } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { findExperiment } from '../experiments/experiments.ts';
import {
  describeFit,
  type ModelResult,
  modelRows,
  modelTable,
  planModel,
} from './model-results.ts';
import { paperExperiment, paperExperiments, paperValues } from './paper-experiments.ts';
import { pointsOf, runPaper } from './run-paper.ts';

const RUN_MS_MAX = 120_000;
const measureCoreToCoreNs = async () => 50;
const names = (letter: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${letter}${index + 1}`);
const NAMES = [...names('C', 10), ...names('T', 14)];

const papers = suite('papers');

async function usageErrorOf(call: () => unknown): Promise<string> {
  const error = await thrownBy(call);
  assert.instance(error, UsageError);
  return (error as UsageError).message;
}

papers('defines every experiment with valid sweeps, experiments and modelled points', async () => {
  assert.is(paperExperiments.map(({ name }) => name).join(), NAMES.join());
  for (const experiment of paperExperiments) {
    const { name, sweep = [], experiments = [], model } = experiment;
    for (const one of experiments) assert.ok(findExperiment(one), `${name}: ${one}`);
    const isPublished = paperValues.some((series) => series.experiment === name);
    assert.is(isPublished, name !== 'T13', `${name}: only T13 has no published values`);
    const points = await pointsOf(sweep);
    assert.is(new Set(points.map((point) => JSON.stringify(point))).size, sweep.length, name);
    const planned = planModel(experiment, false);
    assert.ok(planned.every(({ paper = 1 }) => paper > 0) && (!model || planned.length > 0), name);
  }
});

papers('has unique curves that are sorted by x and have known units', () => {
  const seen = new Set<string>();
  for (const { experiment, series, x, y, setup, points } of paperValues) {
    const name = `${experiment} ${series} ${x} ${y}`;
    assert.not(seen.has(name), name);
    seen.add(name);
    assert.ok(points.length > 0 && setup !== '', name);
    assert.match(y, /^[a-z0-9_]+_(per_s|us|percent|months|w|mb|bytes)$/, name);
    for (const [i, [px, py]] of points.entries()) {
      assert.ok(px >= (points[i - 1]?.[0] ?? 0) && py >= 0, name);
    }
  }
});

papers('rejects an unknown name, and trial options for an experiment without a sweep', async () => {
  const context = { print: () => assert.unreachable('nothing runs') };
  for (const name of ['T15', 'C0', '', 'append']) {
    assert.match(await usageErrorOf(() => runPaper(name, {}, context)), `experiment="${name}"`);
  }
  assert.match(await usageErrorOf(() => runPaper('C6', { repeat: 9 }, context)), '--repeat=9');
  assert.match(
    await usageErrorOf(() => runPaper('C6', { warmUpMs: 9 }, context)),
    '--warm-up-ms=9',
  );
  assert.is(paperExperiment('t5').name, 'T5');
});

papers('writes report.html and a separate model.csv into an empty folder', async () => {
  const out = join(temporaryDirectory(), 'new');
  const printed: string[] = [];
  const context = { print: (text: string) => printed.push(text), measureCoreToCoreNs };
  const run = (folder: string) => runPaper('C6', { out: folder, quick: true }, context);
  assert.is(await within(RUN_MS_MAX, 'the model and an experiment', run(out)), 0);
  const [heads, first, last, end] = (await readFile(join(out, 'model.csv'), 'utf8')).split('\r\n');
  assert.is(heads, 'experiment,series,x_name,x,y_name,paper,model,given');
  assert.match(first, /^C6,seal,units,4,latency_us,2700,\d+/);
  assert.match(last, /^C6,seal,units,32,latency_us,5200,\d+/);
  assert.is(end, '');
  assert.match(printed.join('\n'), 'Not measured');
  const page = await readFile(join(out, 'report.html'), 'utf8');
  for (const side of ['The paper', 'The model', 'This run']) assert.match(page, `<h3>${side}</h3>`);
  assert.match(page, 'measured by the experiment seal');
  assert.match(page, '>next projection<');

  printed.length = 0;
  assert.match(await usageErrorOf(() => run(out)), '--out must be a new or an empty folder');
  assert.match(await usageErrorOf(() => run(join(out, 'model.csv'))), '--out must be a writable');
  assert.equal(printed, []);
});

inLongRun(papers)('runs its experiments after a failed trial, and reports both', async () => {
  const out = temporaryDirectory();
  // This module lacks the workload of C4, so the trial fails.
  const workloads = new URL(
    `../sweep/testing/tiny-workloads${extname(import.meta.url)}`,
    import.meta.url,
  );
  const run = runPaper('C4', { out, quick: true }, { workloads, print() {}, measureCoreToCoreNs });
  assert.is(await within(RUN_MS_MAX, 'a sweep and an experiment', run), 1);
  const page = await readFile(join(out, 'report.html'), 'utf8');
  assert.match(page, '1 of 1 trials failed');
  assert.match(page, 'Results of the experiment unit-failure.');
});

papers('summarizes deviations of the model in both directions', () => {
  const figure = (x: number, model: number): ModelResult => {
    const isGiven = false;
    return { series: 'a, b', xName: 'clients', x, yName: 'rate_per_s', paper: 100, isGiven, model };
  };
  const figures = [figure(1, 100), figure(2, 300), figure(3, 20), figure(4, 120)];
  assert.match(describeFit(figures), /^a, b +1\.10 +0\.20 +3 clients +4 points$/m);
  assert.match(
    new CsvWriter().format(modelRows('T1', figures)),
    '\r\nT1,"a, b",clients,1,rate_per_s,100,100,\r\n',
  );

  const given = figures.map((one) => ({ ...one, isGiven: one.x > 1 }));
  assert.match(describeFit(given), /^a, b +1\.00 +1\.00 +1 client +1 point$/m);
  assert.match(describeFit(given), 'Parameters are calibrated from 3 points');

  const limits = figures.map((one) => ({ ...one, series: 'reads, more than' }));
  assert.is(describeFit(limits), "The model meets 3 of the paper's 4 bounds.");
  const made = limits.map((one) => ({ ...one, isGiven: one.x === 3 }));
  assert.match(describeFit(made), "The model meets 3 of the paper's 3 bounds.");
  assert.match(modelTable(made), /^reads, more than +3 +100 \/s +20 \/s +given$/m);
});

papers.run();

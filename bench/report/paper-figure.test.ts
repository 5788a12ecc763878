/** Tests the plots that compare a run with a paper: their curves, axes and captions. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type ModelResult, planModel } from '../papers/model-results.ts';
import type { PaperExperiment } from '../papers/paper-experiment.ts';
import { paperExperiment, paperExperiments } from '../papers/paper-experiments.ts';
import type { PaperSeries } from '../papers/paper-series.ts';
import { paperValues } from '../papers/paper-values.ts';
import { pointsOf } from '../papers/run-paper.ts';
import { type MeasuredRun, summarizeRun } from './measured-run.ts';
import { type PaperParts, paperFigure } from './paper-figure.ts';
import { syntheticRun } from './testing/synthetic-runs.ts';

const paper = suite('figures of a paper');

function measured(): MeasuredRun {
  const knobs = { clients: [1, 2, 4], store: ['a,"b"'] };
  return summarizeRun(
    '',
    syntheticRun({ workload: 'append', knobs, repeats: 4, paper: 'T0' }).file,
  );
}

const PAPER: PaperSeries = {
  experiment: 'T0',
  series: 'appends',
  x: 'clients',
  y: 'rate_per_s',
  setup: '36 machines',
  isReadOff: true,
  points: [
    [1, 10],
    [2, 20],
    [8, 50],
  ],
};

paper('plots the values of a paper next to the results of the run', () => {
  const figure = paperFigure(measured(), [PAPER, { ...PAPER, y: 'unknown_ms' }]);
  assert.is(figure?.views.length, 1);
  const [{ panels, caption }] = figure?.views ?? [];
  assert.equal(
    panels.map(({ note }) => note),
    ['36 machines', 'Made-up CPU @ 2.00GHz, 2 cores, one process'],
  );
  assert.equal(panels[0].x, panels[1].x);
  assert.match(caption, /read from a plot/);
  assert.is(paperFigure(measured(), [{ ...PAPER, experiment: 'T9' }]), undefined);
});

const computed: readonly ModelResult[] = [
  { series: 'appends', x: 1, model: 12, paper: 10 },
  { series: 'appends', x: 2, model: 18, paper: 20 },
  { series: 'appends, "as\r\nused"', x: 2, model: 0.5, paper: undefined },
].map((one) => ({ ...one, xName: 'clients', yName: 'rate_per_s', isGiven: one.x > 1 }));

paper('plots the results of the model separately and labels them as modelled', () => {
  const elsewhere = { ...computed[0], xName: 'keys' };
  const figure = paperFigure(measured(), [PAPER], { model: [...computed, elsewhere] });
  const [{ panels, findings, caption }] = figure?.views ?? [];
  assert.equal(
    panels.map(({ heading }) => heading),
    ['The paper', 'The model', 'This run'],
  );
  const [paper, model] = panels;
  assert.match(model.note ?? '', /^Modelled, not measured/);
  assert.equal([model.x, model.y], [paper.x, paper.y], 'they have the same scale');
  assert.equal(
    model.curves.map(({ line }) => line.length),
    [2, 1],
  );
  assert.match(findings?.[0] ?? '', /^The median ratio of model to paper is 1\.20; /);
  assert.match(caption, /^The model uses the paper’s scale/);
});

/** Builds synthetic results for an experiment, with one or two values per metric. */
async function partsOf(experiment: PaperExperiment): Promise<[MeasuredRun, PaperParts]> {
  const { name, sweep = [], model, compared = [] } = experiment;
  const { file } = syntheticRun({ workload: 'append', knobs: {}, repeats: 3, paper: name });
  const points = await pointsOf(sweep);
  const trials = points.flatMap(({ workload }, point) => {
    const isFailure = workload === 'failover';
    const figures = {
      ...{ rate_per_s: 1000 * (point + 1), attempts_per_s: 2000, latency_p50_us: 10 },
      ...(workload === 'transactions' && { aborted_percent: 25 }),
      ...(isFailure && { gap_median_ms: 3 }),
    };
    const timeline = ['', 'unit killed', ''].map((event, index) => ({
      ...{ ms: 10 * (index + 1), operations: index },
      ...(event !== '' && { event }),
    }));
    return { ...file.trials[0], point, figures, ...(isFailure && { timeline }) };
  });
  const results = compared.flatMap(({ names, y, parameter = 'other' }) =>
    [1, 2].flatMap((value) =>
      names.map((one) => {
        const unit = y.endsWith('_us') ? 'ns' : 'calls/s';
        return { name: one, unit, value: 1000 * value, parameters: { [parameter]: value } };
      }),
    ),
  );
  const planned = model === undefined ? [] : planModel(experiment, model, true);
  const run = { name: 'made-up', title: '', quick: true, parameters: {}, notes: [], seconds: 1 };
  return [
    summarizeRun('', { ...file, points, trials }),
    {
      model: planned.map(({ compute: _compute, ...figure }) => ({ ...figure, model: 5 })),
      experiments: results.length === 0 ? [] : [{ ...run, results }],
      compared,
    },
  ];
}

paper('plots every experiment, including local results where they exist', async () => {
  const withoutRun: string[] = [];
  for (const experiment of paperExperiments) {
    const [run, parts] = await partsOf(experiment);
    const views = paperFigure(run, paperValues, parts)?.views ?? [];
    assert.ok(views.length > 0, experiment.name);
    const headings = views.flatMap(({ panels }) => panels.map(({ heading }) => heading));
    if (!headings.includes('This run')) withoutRun.push(experiment.name);
    const ofExperiments = views.filter(({ panels }) =>
      panels.some(({ note }) => note?.includes('by the experiment made-up')),
    );
    assert.is(ofExperiments.length, parts.compared?.length, experiment.name);
  }
  assert.equal(withoutRun, ['T7', 'T12', 'T14'], 'these are only modelled');
});

paper('matches metrics that the paper names differently', async () => {
  const panelsOf = async (name: string, view: string) => {
    const [run, parts] = await partsOf(paperExperiment(name));
    const found = paperFigure(run, paperValues, parts)?.views.find((one) => one.name === view);
    return found?.panels.map(({ y, curves }) => [y.label, curves[0].line[0].y]) ?? [];
  };
  assert.equal(await panelsOf('T11', 'gap, median by servers'), [
    ['Latency', 10_000],
    ['Latency', 5],
    ['Gap, median', 3],
  ]);
  assert.equal((await panelsOf('T5', 'goodput by keys')).at(-1), ['Goodput', 75]);
  assert.equal((await panelsOf('T8', 'goodput by share percent')).at(-1), ['Goodput', 75]);
});

paper.run();

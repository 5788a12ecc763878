/** Tests the charts that compare a run with a paper. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { planModel } from '../papers/model-results.ts';
import { paperExperiment, paperExperiments, paperValues } from '../papers/paper-experiments.ts';
import { pointsOf } from '../papers/run-paper.ts';
import { summarizeRun } from '../sweep/measured-run.ts';
import type { Chart } from './chart.ts';
import { paperSection } from './paper-section.ts';
import { shapes, syntheticRun } from './testing/synthetic-runs.ts';

const paper = suite('paper-section');
const { file } = syntheticRun({ ...shapes.failover, repeats: 1 });

/** Builds the charts of an experiment from synthetic results. The model yields 1.2 times the paper. */
async function chartsOf(name: string): Promise<readonly Chart[]> {
  const experiment = paperExperiment(name);
  const points = await pointsOf(experiment.sweep ?? []);
  const trials = points.map(({ workload }, point) => {
    const figures = {
      ...{ rate_per_s: 1000 * (point + 1), attempts_per_s: 2000, latency_p50_us: 10 },
      ...(workload === 'transactions' && { aborted_percent: 25 }),
      ...(workload === 'failover' && { gap_median_ms: 3 }),
    };
    return { ...file.trials[0], point, figures };
  });
  const results = (experiment.compared ?? []).flatMap(({ names, y, parameter = 'other' }) =>
    names.flatMap((name) => {
      const unit = y.endsWith('_us') ? 'ns' : 'calls/s';
      return [1, 2].map((x) => ({ name, unit, value: 1000 * x, parameters: { [parameter]: x } }));
    }),
  );
  const run = { name: 'made-up', title: '', quick: true, parameters: {}, notes: [], seconds: 1 };
  return paperSection(summarizeRun({ ...file, points, trials }), {
    experiment,
    published: paperValues.filter((series) => series.experiment === name),
    model: planModel(experiment, true).map((one) => ({ ...one, model: 1.2 * (one.paper ?? 5) })),
    experiments: [{ ...run, results }],
  }).charts;
}

paper('shows the paper and the model on one scale, and this run on its own', async () => {
  const [{ panels, findings = [], caption }] = await chartsOf('C3');
  assert.is(panels.map(({ heading }) => heading).join(), 'The paper,The model,This run');
  const [published, model, run] = panels;
  assert.equal([model.x, model.y, model.colours], [published.x, published.y, published.colours]);
  assert.not.equal(run.y.range, model.y.range);
  assert.match(model.note ?? '', /^Modelled, not measured/);
  assert.match(findings[0], /^The median ratio of model to paper is 1\.20/);
  assert.match(caption, /read from a plot/);
});

paper('plots every experiment, including local results where they exist', async () => {
  const withoutRun: string[] = [];
  for (const { name, compared = [] } of paperExperiments) {
    const panels = (await chartsOf(name)).flatMap((chart) => chart.panels);
    assert.ok(panels.length > 0, name);
    if (!panels.some(({ heading }) => heading === 'This run')) withoutRun.push(name);
    const ofExperiments = panels.filter(({ note }) => note?.includes('the experiment made-up'));
    assert.is(ofExperiments.length, compared.length, name);
  }
  assert.equal(withoutRun, ['T7', 'T12', 'T14'], 'these are only modelled');
});

paper('matches metrics that the paper names differently', async () => {
  for (const [experiment, chart, label, y] of [
    ['T11', 'latency by servers', 'Median gap', 3],
    ['T5', 'goodput by keys', 'Goodput', 75],
    ['T8', 'goodput by share', 'Goodput', 75],
  ] as const) {
    const panel = (await chartsOf(experiment)).find(({ name }) => name === chart)?.panels.at(-1);
    assert.equal([panel?.y.label, panel?.curves[0].points[0].y], [label, y]);
  }
});

paper.run();

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import type { Experiment, Result } from '../harness/experiment.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

const EXPERIMENT_MS_MAX = 60_000;

const points = suite('experiment of points');

const parameters = { unit: 'appends' };
const append = { workload: 'append', knobs: { entryBytes: 1 }, parameters };
const ROWS: readonly Row[] = [
  {
    ...append,
    name: 'rate',
    unit: 'appends/s',
    factor: 2,
    limit: (figures) => 4 * figures.rate_per_s,
    peers: {
      'the same': append,
      none: { workload: 'append', knobs: { units: 3 } },
    },
  },
  { ...append, name: 'latency', unit: 'ns', limit: 1 },
  { ...append, name: 'count', unit: '%', figure: 'count' },
  { ...append, name: 'impossible', unit: 'appends/s', knobs: { units: 3 } },
];

async function run(values: object): Promise<{ results: Result[]; notes: string[] }> {
  const found = { results: [] as Result[], notes: [] as string[] };
  const one: Experiment = pointsExperiment({
    name: 'made up',
    title: 'Made up',
    description: 'Appends.',
    parameters: {},
    rows: () => ROWS,
  });
  const report = {
    add: (result: Result) => found.results.push(result),
    note: (sentence: string) => found.notes.push(sentence),
  };
  const ran = one.run(values as Parameters<typeof one.run>[0], report);
  await within(EXPERIMENT_MS_MAX, 'an experiment', ran);
  return found;
}

const TRIALS = {
  'in this process': { seconds: 0.02, repeats: 1 },
  'in separate processes': { seconds: 0.02, repeats: 2 },
};

for (const [how, values] of someOf(Object.entries(TRIALS), 1)) {
  points(`measures each point once for all its rows, ${how}`, async () => {
    const { results, notes } = await run(values);
    assert.equal(
      results.map(({ name }) => name),
      ['rate', 'latency', 'count'],
    );
    const [rate, latency] = results;
    assert.equal(Object.keys(rate.peers ?? {}), ['the same']);
    assert.is(rate.value, rate.peers?.['the same']);
    assert.is(rate.limit, 2 * rate.value);
    assert.ok(latency.value > 0 && (latency.details?.max ?? 0) >= latency.value);
    assert.is(notes[0], 'Left out: units must be a multiple of replicas: units=3, replicas=2.');
  });
}

points.run();

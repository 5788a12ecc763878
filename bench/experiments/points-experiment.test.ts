import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { type Experiment, runExperiment } from '../harness/experiment.ts';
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

function run(seconds: number, repeats: number, budgetSeconds: number) {
  const fixed = (value: number) => ({ quick: value, full: value });
  const parameters = {
    seconds: fixed(seconds),
    repeats: fixed(repeats),
    budgetSeconds: fixed(budgetSeconds),
  };
  const plan = { name: 'x', title: 'X', description: 'Appends.', parameters, rows: () => ROWS };
  const experiment: Experiment = pointsExperiment(plan);
  return within(EXPERIMENT_MS_MAX, 'an experiment', runExperiment(experiment, 'default'));
}

const TRIALS = { 'in this process': 1, 'in separate processes, within the budget': 2 };

for (const [how, repeats] of someOf(Object.entries(TRIALS), 1)) {
  points(`measures each point once for all its rows, ${how}`, async () => {
    const { results, notes } = await run(0.02, repeats, 0.001);
    assert.equal(
      results.map(({ name }) => name),
      ['rate', 'latency', 'count'],
    );
    const [rate, latency] = results;
    assert.equal(Object.keys(rate.peers ?? {}), ['the same']);
    assert.is(rate.value, rate.peers?.['the same']);
    assert.is(rate.limit, 2 * rate.value);
    assert.ok(latency.value > 0 && (latency.details?.max ?? 0) >= latency.value);
    assert.ok(rate.evidence && rate.evidence.succeeded > 0 && rate.evidence.busyThreads > 0);
    assert.is(notes.includes('The time budget allowed 1 of 2 repeats.'), repeats === 2);
    assert.is(notes[0], 'Left out: units must be a multiple of replicas: units=3, replicas=2.');
  });
}

points('passes its warm-up to the process of a trial', async () => {
  // Only a warm-up of fixed duration yields a cold rate, and this point would not have one by itself.
  const knobs = { clientsAs: 'processes', durability: 'later', clients: 1, records: 10 };
  const row = { name: 'cold', unit: 'calls/s', figure: 'cold_rate_per_s', parameters: {} };
  const rows = () => [{ ...row, workload: 'ycsb', knobs }];
  const experiment = pointsExperiment({
    name: 'x',
    title: 'X',
    description: '',
    parameters: {},
    rows,
  });
  const values = { warmUpMs: 50, seconds: 0.5, repeats: 2, budgetSeconds: 0.001 };
  const running = runExperiment(experiment, 'quick', undefined, values);
  const { results } = await within(EXPERIMENT_MS_MAX, 'an experiment', running);
  assert.ok(Number.isFinite(results[0].value));
});

points("repeats a peer's failed trial once, and still yields tangolog's result", async () => {
  // The trial's process inherits this variable, and so exits before it loads a store.
  const failing = 'data:text/javascript,if(process.send)process.exit(3)';
  const knobs = { keys: 10 };
  const peers = { other: { workload: 'objects', knobs: { ...knobs, store: 'postMessage' } } };
  const row = { name: 'set', unit: 'sets/s', parameters: {}, workload: 'objects', knobs, peers };
  const plan = { name: 'x', title: 'X', description: '', parameters: {}, rows: () => [row] };
  const { NODE_OPTIONS = '' } = process.env;
  process.env.NODE_OPTIONS = `${NODE_OPTIONS} --import=${failing}`;
  const running = runExperiment(pointsExperiment(plan), 'quick');
  const { results, peerFailures = [] } = await within(EXPERIMENT_MS_MAX, 'a run', running).finally(
    () => Object.assign(process.env, { NODE_OPTIONS }),
  );
  assert.ok(results[0].value > 0);
  assert.equal(results[0].peers, {});
  assert.equal(
    peerFailures.map(({ peer, reason, isRepeat }) => [peer, /code 3/.test(reason), isRepeat]),
    [false, true].map((isRepeat) => ['other', true, isRepeat]),
  );
});

points.run();

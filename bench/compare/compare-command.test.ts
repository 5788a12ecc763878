/** Tests `tangolog compare` on synthetic runs. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { UsageError } from '../../common/text/option-values.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { syntheticRun } from '../report/testing/synthetic-runs.ts';
import type { RunFile, RunTrial } from '../sweep/run-file.ts';
import { select } from '../sweep/testing/select.ts';
import type { Point, WarmUpRule } from '../sweep/trial.ts';
import {
  type CompareOptions,
  commonPoints,
  compareFolders,
  comparePoints,
  readRun,
} from './compare-command.ts';

const compare = suite('compare-command');
const SHAPE = {
  workload: 'append',
  knobs: { clients: [1, 2], window: [16], entryBytes: [64], link: ['direct'] },
  repeats: 5,
};
const { file: A } = syntheticRun(SHAPE, 1);
const { file: B } = syntheticRun(SHAPE, 2);

/** Returns a copy of the run in which `change` may replace the metrics of each trial. */
function changed(
  run: RunFile,
  change: (trial: RunTrial) => Readonly<Record<string, number>> | undefined,
): RunFile {
  const trials = run.trials.map((trial) => ({ ...trial, figures: change(trial) ?? trial.figures }));
  return { ...run, trials };
}

function written(run: unknown): string {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'run.json'), typeof run === 'string' ? run : JSON.stringify(run));
  return folder;
}

/** Resolves to the printed lines and to the message of the UsageError, if one is thrown. */
async function compared(a: unknown, b: unknown, options: CompareOptions = {}) {
  const lines: string[] = [];
  let refusal = '';
  try {
    await compareFolders(written(a), written(b), (line) => lines.push(line), options);
  } catch (error) {
    assert.instance(error, UsageError);
    refusal = (error as UsageError).message;
  }
  return { lines, refusal };
}

compare('sorts significant differences first and those with too few repeats last', () => {
  const figures = (trial: RunTrial, factor: number) => ({
    rate_per_s: 1000 + trial.repeat,
    latency_p50_us: (10 + trial.repeat) * factor,
    latency_p99_us: (20 + trial.repeat / 10) * factor,
    gap_median_ms: (20 + trial.repeat / 10) * factor ** 2,
    gap_max_ms: (30 + trial.repeat / 10) * factor ** 3,
    // Only one trial had enough operations for this percentile.
    ...(trial.repeat === 1 && { latency_p999_us: 30 * factor ** 9 }),
  });
  const [a, b] = [1, 1.05].map((factor) => changed(A, (trial) => figures(trial, factor)));
  const found = comparePoints(commonPoints(a, b)).filter(({ point }) => point.knobs.clients === 1);
  assert.is(
    found.map(({ metric }) => metric).join(' '),
    'gap_max_ms gap_median_ms latency_p99_us latency_p50_us rate_per_s latency_p999_us',
  );
});

compare('names a metric that some trials lack', async () => {
  const b = changed(B, ({ figures, repeat }) =>
    repeat < 3 ? { ...figures, latency_p999_us: 40 } : undefined,
  );
  const { lines } = await compared(A, b);
  const sentence = (trials: number, run: string): string =>
    `In ${trials} trials of ${run}, a metric such as latency p999 is 0 or missing and was skipped.`;
  assert.ok(
    lines.includes(sentence(10, 'A')) && lines.includes(sentence(6, 'B')),
    lines.join('\n'),
  );
});

compare('matches points that ran alike, however their knobs were given', async () => {
  const runOf = (cores: number, point: Omit<Point, 'workload'>): RunFile => ({
    ...A,
    machine: { ...A.machine, cores },
    points: A.points.map((one) => ({ ...one, ...point, knobs: { ...one.knobs, ...point.knobs } })),
  });
  const requested = { actorThreads: 0 };
  // Version 0.3.0 records the 0 that stands for the default.
  const old = runOf(16, { knobs: requested });
  const fixed = runOf(16, { knobs: { actorThreads: 4 } });
  for (const [a, b] of [
    [old, runOf(16, { knobs: { actorThreads: 4, chains: 1 }, requested })],
    [old, runOf(2, { knobs: { actorThreads: 1 }, requested })],
    [old, fixed],
    [fixed, runOf(2, { knobs: { actorThreads: 4 } })],
  ]) {
    const { lines, refusal } = await compared(a, b, { anyway: true });
    assert.is(refusal, '');
    assert.match(lines.join(' '), ' actor-threads=4 ');
  }
  const { refusal } = await compared(old, runOf(16, { knobs: { actorThreads: 2 } }));
  assert.match(refusal, '--actor-threads is 4 in A and 2 in B');
});

compare('keeps apart the default and the same number of actor threads in an old run', async () => {
  const knobs = { actorThreads: [0, 1] };
  const { file } = syntheticRun({ ...SHAPE, knobs });
  const run = await readRun(written(file));
  for (const { a, b } of commonPoints(run, run)) assert.equal(a, b);
});

compare('does not call the units fixed if they follow from the chains', async () => {
  const { points } = await select('append', '--replicas=1,2', '--chains=1');
  const { lines } = await compared({ ...A, points }, { ...B, points });
  assert.match(lines.join(' '), /all points: .* chains=1 .* replicas=2/);
  assert.not.match(lines.join(' '), 'units=');
});

compare('prints in 100 columns', async () => {
  const knobs = {
    clients: 1,
    window: 256,
    entryBytes: 65_536,
    replicas: 2,
    units: 4,
    link: 'mailbox',
  };
  const other = { clients: 2, window: 16, entryBytes: 64, replicas: 1, units: 2, link: 'direct' };
  const points: Point[] = [knobs, other].map((one) => ({ workload: 'append', knobs: one }));
  const faster = changed(B, ({ point, figures }) =>
    point === 1 ? { ...figures, rate_per_s: 1.5 * figures.rate_per_s } : undefined,
  );
  const { lines } = await compared({ ...A, points }, { ...faster, points });
  assert.equal(
    lines.filter((line) => line.length > 100 && !/^[AB]: /.test(line)),
    [],
  );
  const rows = lines.slice(lines.findIndex((line) => line.startsWith('figure')) + 1);
  assert.match(rows[0], /^rate .* clients=2 /);
  assert.match(lines.join('\n'), /no difference seen \(0\.\d+–1\.\d+\)/);
});

compare('prints a ratio without an interval for fewer than 3 repeats', async () => {
  const { lines } = await compared(syntheticRun({ ...SHAPE, repeats: 2 }).file, B);
  assert.match(lines.join('\n'), /\d, too few repeats/);
  assert.not.match(lines.join('\n'), /–/);
});

compare(
  'warns of a different core-to-core latency, and of notes that only one run has',
  async () => {
    const trials = B.trials.with(0, { ...B.trials[0], notes: ['The rate was not reached.'] });
    const { lines } = await compared(A, { ...B, trials, coreToCoreNs: 2.5 * A.coreToCoreNs });
    assert.match(lines.join('\n'), /more than twice as long/);
    assert.match(lines.join('\n'), /notes in 1 trial of B, for example: The rate was not reached/);
  },
);

compare('compares different machines only with --anyway, and names the difference', async () => {
  const b = { ...B, machine: { ...B.machine, cores: 8 } };
  const { refusal } = await compared(A, b);
  assert.match(refusal, /2 and 8 cores.*--anyway/);
  const { lines } = await compared(A, b, { anyway: true });
  assert.match(lines.join('\n'), /The machines differ: 2 and 8 cores/);
});

const [first] = B.points;
compare('assumes the default for a knob that one run lacks', async () => {
  const points = B.points.map((point) => ({ ...point, knobs: { ...point.knobs, call: 'usual' } }));
  const { lines, refusal } = await compared(A, { ...B, points });
  assert.is(refusal, '');
  assert.match(lines.join('\n'), /clients=2/);
});

compare('matches points by their target rate, also with a run of an earlier release', async () => {
  const runAt = (...rate: number[]) =>
    syntheticRun({ ...SHAPE, knobs: { ...SHAPE.knobs, rate } }).file;
  const rates = (await compared(runAt(100, 200, 300), runAt(300, 100, 50))).lines.filter((line) =>
    line.startsWith('rate '),
  );
  assert.is(rates.length, 4);
  for (const line of rates) assert.match(line, /^rate +([13]00) ?\/s +\1 ?\/s .* rate=\1$/);
  const { lines } = await compared({ ...A, rate: 200 }, runAt(100, 200));
  assert.match(lines.join(' '), /all points: .* rate=200 /);
  const { refusal } = await compared(runAt(1, 2), runAt(3));
  assert.is(refusal, 'A ran with rate 1,2 and B with rate 3: use the same --rate');
});

compare(
  'matches YCSB of an earlier release with the same properties, and with no others',
  async () => {
    const knobs = { mix: ['b'], store: ['tangolog', 'postMessage'], records: [10_000] };
    const { file: earlier } = syntheticRun({ workload: 'ycsb', knobs, repeats: 3 });
    const comparedWith = async (...more: string[]) => {
      const args = ['--store=tangolog,postMessage', '-prequestdistribution=zipfian', ...more];
      return compared(earlier, { ...earlier, points: (await select('ycsb', ...args)).points });
    };
    const { lines } = await comparedWith();
    assert.is(lines.filter((line) => line.startsWith('rate ')).length, 2);
    const { refusal } = await comparedWith('-pfieldlength=50');
    assert.match(refusal, /no point in common: fieldlength is 100 in A and 50 in B$/);
  },
);

compare('compares runs with different warm-ups, and says so', async () => {
  for (const workload of ['append', 'ycsb', 'own.mjs']) {
    const runOf = (rule?: WarmUpRule, warmUpMs?: number[], isRising = false): RunFile => {
      const knobs = { clients: [1], ...(warmUpMs && { warmUpMs }) };
      const { file } = syntheticRun({ workload, knobs, repeats: 1 });
      const recorded = rule !== undefined && { warmUp: { rule, ms: 1, isRising, rates: [] } };
      return { ...file, trials: file.trials.map((trial) => ({ ...trial, ...recorded })) };
    };
    const textOf = async (a: RunFile, b: RunFile): Promise<string> => {
      const { lines, refusal } = await compared(a, b);
      assert.is(refusal, '');
      return lines.join(' ');
    };
    const [steady, fixed, list] = [runOf('steady'), runOf(500, [500]), runOf(500, [500, 900])];
    assert.match(
      await textOf(steady, fixed),
      /different warm-up rules .* stops rising\. B: 500 ms\./,
    );
    assert.match(await textOf(runOf(), steady), /different warm-up rules .* A: not recorded/);
    assert.match(
      await textOf(steady, runOf('steady', undefined, true)),
      /of B, the rate was still rising/,
    );
    assert.not.match(await textOf(steady, steady), /rules|rising/);
    assert.not.match(await textOf(runOf(undefined, [500]), fixed), /rules/);
    assert.match(await textOf(list, list), /warm-up-ms=500 .* warm-up-ms=900/);
  }
});

const REJECTED: Readonly<Record<string, readonly [b: unknown, why: RegExp]>> = {
  'an unsupported format': [{ ...B, format: 2 }, /unsupported format: expected 1, found 2$/],
  'a truncated file': ['{"format":1,', /damaged/],
  'a file without trials': [{ ...B, trials: 1 }, /"trials" is missing or invalid$/],
  'a run that was interrupted before its first trial': [{ ...B, trials: [] }, /^B has no trial/],
  'a different duration': [{ ...B, seconds: 2 }, /^the trials lasted 1 s in A and 2 s in B/],
  'a different rate': [{ ...B, rate: 500 }, /no rate and B with rate 500/],
  'a different workload': [
    { ...B, points: B.points.map((point) => ({ ...point, workload: 'read' })) },
    /^the workloads differ: A has append, B has read$/,
  ],
  'no common point': [
    {
      ...B,
      points: B.points.map(({ workload }) => ({
        workload,
        knobs: { ...first.knobs, entryBytes: 4096 },
      })),
    },
    /no point in common: --entry-bytes is 64 in A and 4096 in B$/,
  ],
};

for (const [what, [b, why]] of Object.entries(REJECTED)) {
  compare(`rejects ${what} with a one-line message`, async () => {
    const { lines, refusal } = await compared(A, b);
    assert.equal(lines, []);
    assert.match(refusal, why);
    assert.not.match(refusal, /\n/);
  });
}

compare('rejects a folder without run.json', async () => {
  const folder = temporaryDirectory();
  const error = await compareFolders(folder, folder, () => {}).catch((thrown) => thrown);
  assert.instance(error, UsageError);
  assert.match(error.message, /^".*" is not the folder of a sweep: it has no run.json$/);
});

compare.run();
